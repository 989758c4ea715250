// The overview of a records location: what it remembers, and what it tells.
import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";
import { encodeProof, fileOf, type ProofDocument } from "../../../src/storage/proof/encoding.ts";
import { readProofs } from "../../../src/storage/proof/store.ts";
import { overviewReader } from "../../../src/verify/overview/read.ts";
import { overviewRows } from "../../../src/verify/overview/summary.ts";
import { DAY_MS, exampleDrill, exampleProof, exampleSchedule } from "../../support/example-proofs.ts";
import { startWebhookReceiver } from "../../support/webhook-receiver.ts";

const { signal } = new AbortController();
const DAILY = { timing: { kind: "every", ms: DAY_MS }, graceMs: DAY_MS } as const;
const at = (ms: number) => new Date(ms).toISOString();
const named = <T extends ProofDocument>(name: string, document: T): T => ({
  ...document,
  scope: { ...document.scope, name },
});

async function setUp(t: TestContext) {
  const root = await mkdtempDisposable(join(tmpdir(), "outlast-overview-"));
  t.after(() => root.remove());
  const location = { kind: "folder", path: join(root.path, "records") } as const;
  async function store(document: ProofDocument): Promise<string> {
    await mkdir(join(location.path, document.scope.name), { recursive: true });
    await writeFile(join(location.path, fileOf(document)), encodeProof(document));
    return join(location.path, fileOf(document));
  }
  return { root: root.path, location, store };
}

test("a remembered reading gives the same row as a complete one, while records are added, damaged and deleted", async (t) => {
  for (let seed = 1; seed <= 3; seed += 1) {
    const [random, { root, location, store }] = [seededRandom(seed), await setUp(t)];
    let nowMs = Date.parse("2026-01-01T00:00:00Z");
    const files = [await store(exampleSchedule(at(nowMs), DAILY))];
    for (let step = 0; step < 150; step += 1) {
      const choice = random.below(40);
      // Changes to old files show within an hour.
      nowMs += choice < 2 ? DAY_MS : random.pick([60_000, DAY_MS]);
      const outcome = random.next() < 0.1 ? "failed" : "passed";
      if (choice === 0) await writeFile(random.pick(files), "{");
      else if (choice === 1) await rm(random.pick(files), { force: true });
      else if (choice < 20) files.push(await store(exampleProof(at(nowMs), outcome)));
      else
        files.push(
          await store(
            exampleDrill(at(nowMs), outcome, { site: outcome === "failed" && step < 9 ? "dublin" : "paris" }),
          ),
        );
      const remembered = await overviewReader(location, root)(nowMs, signal);
      if (choice >= 2 && step % 10 !== 9) continue;
      const complete = new Map([["shop", await readProofs(location, signal)]]);
      assert.deepEqual(
        overviewRows(location, remembered, nowMs),
        overviewRows(location, complete, nowMs),
        `seed ${seed}, step ${step}`,
      );
    }
  }
});

test("a failed, an overdue and a recovered test, and a silent watcher, each send one message, and the worst row is first", async (t) => {
  const { root, location, store } = await setUp(t);
  await using receiver = await startWebhookReceiver(root);
  const env = { OUTLAST_STATE: root, OUTLAST_CACHE: root };
  const status = () =>
    runCommand(outlastCommand("status", "--records", location.path, "--notify", receiver.file), { env });
  const ago = (days: number) => at(Date.now() - days * DAY_MS);
  await store(named("fine", exampleProof(ago(0.5))));
  assert.deepEqual([(await status()).code, receiver.bodies, receiver.heartbeats], [0, [], 1]);
  await store(exampleProof(ago(0.4), "failed"));
  await status();
  await store(named("late", exampleSchedule(ago(9), DAILY)));
  await status();
  await store(exampleProof(ago(0.3)));
  await status();
  const observed = {
    availableMs: 9_000,
    unavailableMs: 1_000,
    resolutionMs: 2_000,
    outageSince: null,
    isLast: false,
  };
  const day = exampleProof(ago(0.1), "completed", { type: "watch", observed });
  await store({ ...day, scope: { ...day.scope, name: "db", subject: "lost-host" } });
  await status();
  const { code, stdout } = await status();
  assert.deepEqual(
    receiver.messages().map(({ title }) => title),
    [
      "overview: PROOF_FAILED began: rehearsal of shop",
      "overview: PROOF_OVERDUE began: rehearsal of late",
      "overview: PROOF_FAILED ended: rehearsal of shop",
      "overview: WATCH_SILENT began: watcher of db on lost-host",
    ],
  );
  assert.deepEqual([code, receiver.heartbeats], [1, 1]);
  assert.match(stdout, /^late +failing.*\ndb +unknown.*\(90 % available\)\nfine +healthy.*\nshop +healthy/m);

  await rm(location.path, { recursive: true });
  assert.equal((await status()).code, 5);
  assert.deepEqual(
    [receiver.messages().at(-1).title, receiver.messages().at(-1).ended],
    ["overview: RECORDS_UNREADABLE began", []],
  );
});

test("an incident whose loss is unknown is not shown as healthy for a week", () => {
  const startMs = Date.parse("2026-01-01T00:00:00Z");
  function stateAfter(days: number, lostWrites: number | null) {
    const incident = exampleProof(at(startMs), "completed", { type: "incident", objectives: [] });
    const nowMs = startMs + days * DAY_MS;
    const records = [
      { ...incident, result: { ...incident.result, lostWrites } },
      exampleProof(at(nowMs - 3_600_000)),
    ];
    const names = new Map([["shop", { records, schedules: [], damaged: [] }]]);
    return overviewRows({ kind: "folder", path: "/records" }, names, nowMs)[0]?.state;
  }
  assert.deepEqual(
    [stateAfter(1, 0), stateAfter(1, null), stateAfter(8, null)],
    ["healthy", "warning", "healthy"],
  );
});

test("an entry that cannot be listed hides no other name", async (t) => {
  const { root, location, store } = await setUp(t);
  await store(exampleProof(at(Date.now() - 1_000)));
  await symlink("/nowhere", join(location.path, "dangling"));
  const rows = overviewRows(location, await overviewReader(location, root)(Date.now(), signal), Date.now());
  assert.deepEqual(
    rows.map(({ name, state }) => [name, state]),
    [
      ["dangling", "unknown"],
      ["shop", "healthy"],
    ],
  );
});
