import assert from "node:assert/strict";
import { mkdtempDisposable, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { startWebhookReceiver } from "../../../test/support/webhook-receiver.ts";
import type { Observation } from "../../core/notify/changes.ts";
import type { NotifySpec } from "../../core/notify/message.ts";
import { failing } from "../../core/problem.ts";
import { systemClock } from "../runtime/clock.ts";
import { CONTINUOUS, openNotifier } from "./notifier.ts";

const { signal } = new AbortController();
const DOWN = {
  ...failing("TARGET_UNAVAILABLE", "writes fail <!channel> `$(id)` at postgres://a:hunter2@db/x", "look"),
  where: "db",
};
const titles = (messages: readonly { title: string }[]) => messages.map(({ title }) => title);

async function setUp(t: TestContext, more: (directory: string) => Partial<NotifySpec> = () => ({})) {
  const root = await mkdtempDisposable(join(tmpdir(), "outlast-notify-"));
  const receiver = await startWebhookReceiver(root.path);
  t.after(() => Promise.all([receiver[Symbol.asyncDispose](), root.remove()]));
  let nowMs = Date.parse("2027-01-01T00:00:00Z");
  const clock = {
    ...systemClock,
    nowMs: () => nowMs,
    wall: () => new Date(nowMs).toISOString(),
    sleep: async () => undefined,
  };
  const warnings: string[] = [];
  const spec = { ...receiver.spec, ...more(root.path) };
  const open = () =>
    openNotifier({
      spec,
      name: "shop",
      stateFile: join(root.path, "state"),
      timing: CONTINUOUS,
      clock,
      warn: (line) => warnings.push(line),
    });
  let notifier = await open();
  return {
    receiver,
    warnings,
    clock,
    directory: root.path,
    advance: (ms: number) => void (nowMs += ms),
    problems: () => notifier.problems(),
    restart: async () => void (notifier = await open()),
    /** Observes the same thing every five seconds. */
    async pass(seconds: number, observation: Partial<Observation> = {}) {
      for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 5_000)
        await notifier.step({ problems: [], events: [], cost: "some", ...observation }, signal);
    },
  };
}

test("a problem is told once when it begins and once when it ends, also across restarts, and a blip is not", async (t) => {
  const { receiver, pass, restart } = await setUp(t);
  await pass(5, { problems: [DOWN] });
  await pass(120);
  const { heartbeats } = receiver;
  assert.deepEqual([receiver.bodies, heartbeats], [[], 2]);
  await pass(60, { problems: [DOWN] });
  await restart();
  await pass(120, { problems: [DOWN] });
  assert.equal(receiver.heartbeats, heartbeats);
  await restart();
  await pass(60);
  assert.deepEqual(titles(receiver.messages()), [
    "shop: TARGET_UNAVAILABLE began: db",
    "shop: TARGET_UNAVAILABLE ended: db",
  ]);
  assert.doesNotMatch(receiver.bodies.join(), /hunter2/);
});

test("hours of flapping are summarised, however quick it is", async (t) => {
  for (const [seconds, count] of [
    [5, 2],
    [60, 4],
  ] as const) {
    const { receiver, pass } = await setUp(t);
    for (let round = 0; round < 30; round += 1) {
      await pass(seconds, { problems: [DOWN] });
      await pass(seconds);
    }
    await pass(1_900);
    assert.equal(receiver.bodies.length, count);
    assert.ok(receiver.messages().at(-1).ended[0].returns >= 28);
  }
});

test("an event takes the problems around it into one message, and an earlier event is no news", async (t) => {
  const { receiver, pass, clock } = await setUp(t);
  const event = (id: string, at: string) => ({
    id,
    at,
    what: `failover ${id}`,
    cost: "none",
    remedy: "look",
  });
  const earlier = event("1", "2026-01-01T00:00:00Z");
  await pass(30, { problems: [DOWN], events: [earlier], isSettling: true });
  const events = [earlier, event("2", clock.wall())];
  await pass(5, { problems: [DOWN, { ...DOWN, where: "standby" }], events });
  await pass(300, { problems: [DOWN], events });
  assert.deepEqual(titles(receiver.messages()), ["shop: failover 2"]);
});

test("a message that is refused keeps its ID, is reported through the other channel, and stops the heartbeat", async (t) => {
  const { receiver, pass, restart, problems, warnings, directory } = await setUp(t, (root) => ({
    command: ["sh", "-c", 'cat >>"$0"', join(root, "mail")],
  }));
  receiver.status = 302;
  await pass(60, { problems: [DOWN] });
  await restart();
  await pass(3_600);
  assert.deepEqual([problems().map(({ where }) => where), receiver.heartbeats], [["webhook"], 0]);
  assert.ok(receiver.bodies.length < 15 && new Set(receiver.bodies).size === 1);
  const mail = await readFile(join(directory, "mail"), "utf8");
  assert.match(mail, /`\$\(id\)`[^]*webhook: POST to \S+ HTTP 302/);
  assert.doesNotMatch(mail + warnings.join(), /secret-token/);
  receiver.status = 200;
  await pass(1_000);
  assert.deepEqual(
    [problems(), titles(receiver.messages()).at(-1)],
    [[], "shop: TARGET_UNAVAILABLE ended: db"],
  );
});

test("a user's text mentions nobody in a chat", async (t) => {
  const { receiver, pass } = await setUp(t, () => ({ format: "slack" }));
  await pass(20, { problems: [DOWN] });
  assert.match(receiver.messages()[0].text, /^```\n[^`<]*&lt;!channel&gt;[^`<]*\n```$/);
});

test("a series of events is summarised after the third, and none is left out", async (t) => {
  const { receiver, pass, clock } = await setUp(t);
  const events = [];
  while (events.length < 20) {
    events.push({
      id: `e${events.length}`,
      at: clock.wall(),
      what: "an outage",
      cost: "none",
      remedy: "look",
    });
    await pass(30, { events });
  }
  await pass(1_800, { events });
  assert.deepEqual(
    receiver.messages().map((message) => message.events.length + message.omitted),
    [1, 1, 1, 17],
  );
});

test("a receiver that works again after days hears that a message was dropped, and the failure ends", async (t) => {
  const { receiver, pass, problems } = await setUp(t);
  receiver.status = 400;
  await pass(90_000, { problems: [DOWN] });
  receiver.status = 200;
  await pass(1_000, { problems: [DOWN] });
  assert.deepEqual(problems(), []);
  assert.match(titles(receiver.messages()).slice(-2).join(), /was dropped,shop: TARGET_UNAVAILABLE began/);
});

test("whichever of three sites is the sender, each change is told once, and again with its ID only if the sender was lost unheard", async (t) => {
  const { receiver, clock, directory, advance } = await setUp(t);
  const options = { spec: receiver.spec, name: "shop", timing: CONTINUOUS, clock, warn: () => undefined };
  const sites = await Promise.all(
    [0, 1, 2].map((site) => openNotifier({ ...options, stateFile: join(directory, `site${site}`) })),
  );
  async function pass(seconds: number, running: readonly number[], observation: Partial<Observation>) {
    for (let second = 0; second < seconds; second += 1, advance(1_000)) {
      const others = running.map((site) => sites[site]?.told() ?? {});
      for (const site of running)
        await sites[site]?.step({ problems: [], events: [], cost: "", ...observation }, signal, {
          isSender: site === running[0],
          others,
        });
    }
  }
  await pass(60, [0, 1, 2], { problems: [DOWN] });
  await pass(60, [1, 2], { problems: [DOWN] });
  await pass(60, [2], {});
  await pass(60, [0, 1, 2], {});
  assert.deepEqual(titles(receiver.messages()), [
    "shop: TARGET_UNAVAILABLE began: db",
    "shop: TARGET_UNAVAILABLE ended: db",
  ]);
  assert.ok(receiver.heartbeats <= 3);

  const events = [{ id: "1", at: clock.wall(), what: "failover", cost: "none", remedy: "look" }];
  await pass(1, [0, 1, 2], { events });
  await pass(60, [1, 2], { events });
  await pass(60, [0, 1, 2], { events });
  const [first, ...again] = receiver.messages().slice(2);
  assert.deepEqual(
    again.map(({ id }) => id),
    [first.id],
  );
});

test("a URL file that is missing is a problem before any message needs it", async (t) => {
  const { receiver, pass, problems } = await setUp(t, (root) => ({ webhookFile: join(root, "absent") }));
  await pass(5);
  assert.deepEqual([problems().map(({ code }) => code), receiver.heartbeats], [["NOTIFY_FAILED"], 0]);
});

test("a long message stays one chat post", async (t) => {
  const { receiver, pass } = await setUp(t, () => ({ format: "slack" }));
  await pass(20, {
    problems: Array.from({ length: 12 }, (_, at) => ({ ...DOWN, what: "<".repeat(400), where: `db${at}` })),
  });
  assert.match(receiver.messages()[0].text, /^```\n[^`]{1,3900}\nmessage \w+\n```$/);
});

test("after a message that an outage is over, the next one is told even if its problem was flapping", async (t) => {
  const { receiver, pass, clock } = await setUp(t);
  const events = [];
  for (const id of ["1", "2"]) {
    await pass(30, { problems: [DOWN], events });
    await pass(15, { events, isSettling: true });
    events.push({
      id,
      at: clock.wall(),
      what: "it is over",
      cost: "none",
      remedy: "see postgres://a:hunter2@db/x",
    });
    await pass(60, { events });
  }
  await pass(60, { problems: [DOWN], events });
  assert.equal(titles(receiver.messages()).at(-1), "shop: TARGET_UNAVAILABLE began: db");
  assert.doesNotMatch(receiver.bodies.join(), /hunter2/);
});
