import assert from "node:assert/strict";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { newProblemBoard } from "../../failover/agent/readiness/problem-board.ts";
import { currentHost, withHost } from "../../failover/host.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { checkPlan } from "../load.ts";
import { followAgents } from "./follow-agents.ts";
import { installRefusal, localChangeRefusal, openPlanFile } from "./plan-file.ts";
import { appliedPlanFile, readInstalledRecord } from "./record.ts";
import { describeSettingsChange, planSettingsOf } from "./settings.ts";

const PLAN = `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: west, address: 192.0.2.1 }
    - { name: frankfurt, region: central, address: 192.0.2.2 }
    - { name: london, region: north, address: 192.0.2.3 }
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [frankfurt, london], roundTrip: 14ms }
  workload: { engine: postgresql, databases: yours }
  strategy: { kind: transaction-replication, mode: synchronous }
  objectives: [{ survive: site, rto: 30s, rpo: 0s }]
  backup: { repository: /mnt/backups }
  balancer: { hostname: shop.example.test }
`;
const SLOWER = PLAN.replace("rto: 30s", "rto: 60s");
const withManualTrigger = (text: string) =>
  text.replace("mode: synchronous", "mode: synchronous, trigger: human");

/** Returns a function that starts a service in one directory, with this installed plan. */
function machine(context: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), "outlast-applied-"));
  context.after(() => rmSync(directory, { recursive: true }));
  let installed = PLAN;
  const install = (text: string) => void (installed = text);
  const start = () =>
    openPlanFile({
      directory,
      readInstalled: async () => installed,
      load: async (text) => ({
        ...(await checkPlan("plan.yaml", text)),
        watch: async () => new AsyncDisposableStack(),
      }),
    });
  const running = async () => {
    const { objectives, strategy } = (await start()).current().plan;
    return [objectives[0]?.recoveryTimeMs, strategy.trigger];
  };
  return { directory, install, start, running };
}

test("the difference names each changed key, and list items by their names", () => {
  const target = withManualTrigger(SLOWER).replace(/.*name: london.*\n/, "");
  assert.deepEqual(describeSettingsChange(planSettingsOf(PLAN), planSettingsOf(target)), [
    "- spec.sites[london]: { name: london, region: north, address: 192.0.2.3 }",
    "~ spec.objectives[site].rto: 30s → 60s",
    "+ spec.strategy.trigger: human",
  ]);
});

test("a change to a program, path or port needs an installation, and its value is not shown", () => {
  assert.equal(localChangeRefusal(PLAN, SLOWER.replace(", databases: yours", "")), null);
  for (const [text, key] of [
    [`${PLAN}  hooks: { onRoleChange: { command: [/bin/secret] } }\n`, "spec.hooks"],
    [PLAN.replace("/mnt/backups", "/mnt/secret"), "spec.backup.repository"],
    [`${PLAN}  proof: { records: /mnt/secret }\n`, "spec.proof"],
    [
      PLAN.replace("shop.example.test", "shop.example.test, readers: { maximumLag: 20s }"),
      "spec.balancer.readers",
    ],
  ] as const) {
    const refusal = localChangeRefusal(PLAN, text) ?? "";
    assert.ok(refusal.startsWith(`a change to ${key} needs 'outlast install'`), refusal);
    assert.doesNotMatch(refusal, /\/secret/);
  }
  assert.match(localChangeRefusal(PLAN, PLAN.replace("name: shop", "name: bank")) ?? "", /workload bank/);
});

test("a site adopts neither other keys than the listed ones, nor an invalid plan", async (context) => {
  const { start, running } = machine(context);
  const file = await start();
  for (const [extra, reason] of [
    [{ hooks: { onRoleChange: { command: ["/bin/true"] } } }, /cannot change spec\.hooks/],
    [{ objectives: [] }, /at least one objective/],
  ] as const) {
    const refusal = await file.adopt(
      { revision: 1, settings: { ...planSettingsOf(SLOWER), ...extra } },
      "adopt",
    );
    assert.match(refusal?.refused ?? "", reason);
  }
  assert.deepEqual([file.current().revision, await running()], [null, [30_000, "automatic"]]);
});

test("of an applied and an installed change, the later one wins for each key", async (context) => {
  const { install, start, running } = machine(context);
  await (await start()).adopt({ revision: 1, settings: planSettingsOf(SLOWER) }, "adopt");
  assert.deepEqual(await running(), [60_000, "automatic"]);
  install(withManualTrigger(PLAN));
  assert.deepEqual(await running(), [60_000, "human"], "a stale file undoes nothing");
  install(PLAN.replace("rto: 30s", "rto: 90s"));
  assert.deepEqual(await running(), [90_000, "automatic"]);
  await (await start()).keep(1);
  await (await start()).adopt({ revision: 2, settings: planSettingsOf(SLOWER) }, "catch-up");
  assert.deepEqual(await running(), [60_000, "automatic"]);
});

test("a site that catches up keeps what was installed while it was down", async (context) => {
  const { install, start, running } = machine(context);
  await (await start()).keep(0);
  install(withManualTrigger(PLAN));
  await (await start()).adopt({ revision: 1, settings: planSettingsOf(SLOWER) }, "catch-up");
  assert.deepEqual(await running(), [60_000, "human"]);
});

test("a new balancer takes the first applied plan that lists it", async (context) => {
  const withLondon = (text: string) => text.replace("192.0.2.3", "192.0.2.4");
  async function follow(...published: (readonly [number, string])[]) {
    const { install, start } = machine(context);
    install(withLondon(PLAN));
    const planFile = await start();
    const stop = new AbortController();
    const requestJson = async () => {
      const [revision, text] = published.shift() ?? assert.fail();
      if (published.length === 0) stop.abort();
      return { status: 200, body: { workload: "shop", revision, settings: planSettingsOf(text) } };
    };
    const ended = await withHost({ ...currentHost(), requestJson }, () =>
      followAgents({
        planFile,
        addressIn: ({ sites }) => sites.find(({ name }) => name === "london")?.address,
        problems: newProblemBoard({ info: assert.fail, warning: assert.fail }),
        clock: { ...systemClock, sleep: async () => {} },
        signal: stop.signal,
      }),
    );
    const { revision, plan } = planFile.current();
    return [ended, revision, plan.objectives[0]?.recoveryTimeMs];
  }
  assert.deepEqual(await follow([1, withLondon(SLOWER)]), ["changed", 1, 60_000]);
  assert.deepEqual(await follow([1, PLAN], [2, SLOWER], [3, withLondon(SLOWER)]), ["changed", 3, 60_000]);
  assert.deepEqual(await follow([0, SLOWER]), ["interrupted", 0, 30_000], "nothing was ever applied");
});

test("a plan is refused if it would undo an installed change that is not in effect yet", async (context) => {
  const { install, start } = machine(context);
  const file = await start();
  install(withManualTrigger(PLAN));
  assert.match(JSON.stringify(await file.compare(SLOWER)), /spec\.strategy\.trigger was installed here/);
  assert.ok("changes" in (await file.compare(withManualTrigger(SLOWER))));
});

test("a removed site does not start again", async (context) => {
  const { start } = machine(context);
  await (await start()).adopt({ revision: 1, settings: planSettingsOf(SLOWER) }, "leave");
  await assert.rejects(start(), { exitCode: 4, message: /has removed this site from shop/ });
});

test("an applied value outlasts one that was installed earlier without a restart", async (context) => {
  const { install, start, running } = machine(context);
  const file = await start();
  await file.keep(0);
  install(withManualTrigger(PLAN.replace("rto: 30s", "rto: 90s")));
  await file.adopt({ revision: 1, settings: planSettingsOf(SLOWER) }, "catch-up");
  await file.keep(1);
  assert.deepEqual(await running(), [60_000, "human"]);
});

test("an installation is refused if it undoes a change of the sites, or is invalid with the applied values", () => {
  const links = ["paris", "frankfurt", "london"].map(
    (site) => `    - { between: [oslo, ${site}], roundTrip: 20ms }\n`,
  );
  const larger = PLAN.replace(
    "  links:\n",
    `    - { name: oslo, region: far, address: 192.0.2.4 }\n  links:\n${links.join("")}`,
  );
  const refusal = (before: string, applied: string, text: string) =>
    installRefusal(text, {
      version: 1,
      workload: "shop",
      revision: 1,
      installed: planSettingsOf(before),
      settings: planSettingsOf(applied),
    });
  const moved = (text: string) => text.replace("region: north", "region: britain");
  for (const text of [PLAN, SLOWER, moved(larger)]) assert.equal(refusal(PLAN, larger, text), null);
  assert.match(refusal(PLAN, larger, PLAN.replace("14ms", "15ms")) ?? "", /not valid.*oslo/);
  assert.match(refusal(PLAN, larger, moved(PLAN)) ?? "", /would undo .* oslo/);
  assert.match(refusal(larger, PLAN, moved(larger)) ?? "", /would undo .* oslo/);
});

/** Returns a function that reads the record as a command does, and returns the warnings. */
function commandOn(directory: string) {
  const paths = { installRecord: join(directory, "install.json"), cache: directory };
  writeFileSync(paths.installRecord, JSON.stringify({ workload: "shop", dataFolder: directory }));
  return async () => {
    const warnings: string[] = [];
    assert.equal(await readInstalledRecord(PLAN, (message) => warnings.push(message), paths), null);
    return warnings.join("\n");
  };
}

test("a command warns and goes on if the record is damaged or cannot be read", async (context) => {
  const { directory } = machine(context);
  const [warnings, file] = [commandOn(directory), appliedPlanFile(directory)];
  assert.equal(await warnings(), "");
  writeFileSync(file, "{");
  assert.match(await warnings(), /may lack .* is damaged/);
  rmSync(file);
  mkdirSync(file);
  assert.match(await warnings(), /^cannot read .*applied-plan\.json/);
});

test("a user who may not read the record is warned only if a plan has been applied", async (context) => {
  const { directory, start } = machine(context);
  const read = commandOn(directory);
  await (await start()).keep(0);
  chmodSync(appliedPlanFile(directory), 0);
  chmodSync(directory, 0o755);
  async function warnings(): Promise<string> {
    if (process.geteuid?.() !== 0) return await read();
    process.seteuid?.("nobody");
    return await read().finally(() => process.seteuid?.(0));
  }
  assert.equal(await warnings(), "");
  writeFileSync(join(directory, "plan-applied"), "");
  assert.match(await warnings(), /permission denied/i);
});
