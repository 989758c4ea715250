// Drives the members of a replicated volume as an agent would, without agents. An incomplete replica starts nothing, a
// killed site's acknowledged writes are on the other site, and its divergent writes are saved when it rejoins.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createPlanEngine } from "../../../../src/strategies/wiring/engine-drivers.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import type {
  Engine,
  EngineInstallation,
  ReplicationAction,
  ReplicationView,
} from "../../../../src/engines/contracts/engine.ts";
import { engineFacts } from "../../../../src/engines/table.ts";
import { hasUserDatabases, type Plan } from "../../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../../src/plan/load.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { type ManagedProcess, runCommandOk, startProcess } from "../../../../src/platform/runtime/process.ts";
import { detachVolume, volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { until } from "../../../support/until.ts";

const PARIS = { name: "paris", address: "127.77.0.1" };
const ROME = { name: "rome", address: "127.77.0.2" };
const WITHIN_MS = 60_000;
const soon = () => AbortSignal.timeout(WITHIN_MS);
const skip = (await volumeMountObstacle())?.message ?? false;

function site(
  undo: AsyncDisposableStack,
  {
    engine,
    installed,
    plan,
    root,
  }: { engine: Engine; installed: EngineInstallation; plan: Plan; root: string },
  own: typeof PARIS,
) {
  const member = {
    ...own,
    memberDirectory: join(root, own.name, "member"),
    members: [PARIS, ROME],
    clusterState: "existing" as const,
    // All loopback connections come from 127.0.0.1, which user databases would not admit as their own address.
    ...(hasUserDatabases(plan) ? { hasUserDatabases: true } : { listenAddress: own.address }),
    passwordFile: join(root, "secret"),
  };
  const attached = engine.replication?.attach({ installed, member, plan });
  assert.ok(attached !== undefined);
  undo.use(attached);
  const side = join(member.memberDirectory, "volume");
  undo.defer(() => detachVolume(side, join(member.memberDirectory, "disk"))); // a killed member leaves its disk attached
  return {
    side,
    async start(): Promise<ManagedProcess> {
      const { argv } = engine.launch(installed, member, plan);
      const child = await startProcess(argv, { stdio: ["ignore", "ignore", "ignore"] });
      undo.defer(() => child.stop(10_000));
      return child;
    },
    perform: (action: ReplicationAction) => attached.perform(action, soon()),
    async until(what: string, holds: (view: ReplicationView) => boolean) {
      for (const endMs = clock.nowMs() + WITHIN_MS; clock.nowMs() < endMs; await clock.sleep(50)) {
        const seen = await attached.observe(soon());
        if (seen.kind === "known" && seen.value.replication !== undefined && holds(seen.value.replication))
          return;
      }
      assert.fail(`never at ${own.name}: ${what}`);
    },
  };
}

test("a killed site's engine resumes at the other site, and its divergent writes are saved", {
  skip,
}, async () => {
  const root = mkdtempSync("/var/tmp/outlast-volume-member-");
  await using undo = new AsyncDisposableStack();
  undo.defer(() => rmSync(root, { recursive: true, force: true }));
  writeFileSync(join(root, "secret"), "known to both");
  const plan = await loadPlan("examples/volume.yaml");
  const engine = await createPlanEngine(plan, {
    cacheDirectory: defaultCacheDirectory(),
    progress: () => undefined,
  });
  const around = { engine, installed: orThrow(await engine.provision("15", soon())), plan, root };
  const [paris, rome] = [site(undo, around, PARIS), site(undo, around, ROME)];
  const waitsFor = (...members: string[]) => ({ count: members.length, members });

  orThrow(await rome.perform({ kind: "reseed", source: PARIS }));
  await rome.start();
  await rome.until("it has nothing, and says so", ({ replaying }) => replaying);
  const early = await rome.perform({ kind: "promote", epoch: 1, acknowledgement: waitsFor() });
  assert.equal(early.kind === "done" ? null : early.failure.code, "VOLUME_EMPTY");
  orThrow(await rome.perform({ kind: "follow", source: PARIS }));

  orThrow(await paris.perform({ kind: "found" }));
  const first = await paris.start();
  await paris.until("it answers", () => true);
  orThrow(await paris.perform({ kind: "promote", epoch: 1, acknowledgement: waitsFor("rome") }));
  orThrow(await paris.perform({ kind: "record-epoch", epoch: 1 }));
  await paris.until("rome has everything", ({ standbys }) => standbys[0]?.state === "streaming");
  await using before = engine.client(PARIS);
  orThrow(await before.write("paid", "yes", soon()));

  const nested = join(paris.side, "../disk/tablespace");
  await runCommandOk(["mount", "--mkdir", "--bind", mkdtempSync(join(root, "outside-")), nested]);
  const refused = await paris.perform({ kind: "checkpoint", switchover: "optional" });
  orThrow(await paris.perform({ kind: "checkpoint" })); // The synchronous set must still be confirmed.
  await runCommandOk(["umount", nested]);
  assert.equal(refused.kind === "done" ? null : refused.failure.code, "NESTED_MOUNT");

  orThrow(await rome.perform({ kind: "follow", source: null }));
  const late = await before.write("paid", "twice", AbortSignal.timeout(500));
  assert.notEqual(late.kind, "done", "nobody else has it");
  orThrow(await paris.perform({ kind: "checkpoint" })); // otherwise nothing would reveal that paris no longer waits for rome
  first.process.kill("SIGKILL");
  orThrow(await rome.perform({ kind: "promote", epoch: 2, acknowledgement: waitsFor() }));
  orThrow(await rome.perform({ kind: "record-epoch", epoch: 2 }));
  await using after = engine.client(ROME);
  const { value, term } = orThrow(await after.read("paid", "linearizable", soon()));
  assert.deepEqual([value, term], ["yes", 2]);

  orThrow(await paris.perform({ kind: "rewind", source: ROME, divergentFile: join(root, "unused") }));
  await paris.start();
  await paris.until("it has everything", (view) => !view.replaying && view.timeline === 2);
  await paris.until("what only it had is kept", () =>
    readdirSync(paris.side).includes("only-here-before-epoch-2"),
  );
});

for (const kind of ["postgresql", "mariadb"] as const)
  test(`user databases of ${kind} resume at a site whose directory has another path`, { skip }, async () => {
    const root = mkdtempSync("/var/tmp/outlast-volume-member-");
    await using undo = new AsyncDisposableStack();
    undo.defer(() => rmSync(root, { recursive: true, force: true }));
    const example = await loadPlan("examples/volume.yaml");
    const plan: Plan = { ...example, workload: { ...example.workload, engine: kind, databases: "yours" } };
    const engine = await createPlanEngine(plan, {
      cacheDirectory: defaultCacheDirectory(),
      progress: () => undefined,
    });
    writeFileSync(join(root, "secret"), engine.replication?.formatPasswordFile?.("0123456789abcdef") ?? "");
    const around = { engine, installed: orThrow(await engine.provision(null, soon())), plan, root };
    const [paris, rome] = [site(undo, around, PARIS), site(undo, around, ROME)];

    orThrow(await rome.perform({ kind: "reseed", source: PARIS }));
    await rome.start();
    orThrow(await paris.perform({ kind: "found" }));
    const first = await paris.start();
    await paris.until("it answers", () => true);
    orThrow(
      await paris.perform({ kind: "promote", epoch: 1, acknowledgement: { count: 1, members: ["rome"] } }),
    );
    orThrow(await paris.perform({ kind: "record-epoch", epoch: 1 }));
    await paris.until("rome has everything", ({ standbys }) => standbys[0]?.state === "streaming");
    orThrow(await paris.perform({ kind: "keep" }));
    const facts = engineFacts(kind);
    const installer = "ledgerInstaller" in facts ? await facts.ledgerInstaller?.() : undefined;
    await installer?.install?.(join(paris.side, "../disk/engine"), "127.0.0.0/8", soon());
    await using before = engine.client(PARIS);
    await until("the access rules are in effect", WITHIN_MS, async () => {
      await paris.until("it answers", () => true);
      return (await before.write("paid", "yes", soon())).kind === "done";
    });

    first.process.kill("SIGKILL");
    orThrow(await rome.perform({ kind: "follow", source: null }));
    orThrow(await rome.perform({ kind: "promote", epoch: 2, acknowledgement: { count: 0, members: [] } }));
    orThrow(await rome.perform({ kind: "record-epoch", epoch: 2 }));
    await using after = engine.client(ROME);
    assert.equal(orThrow(await after.read("paid", "linearizable", soon())).value, "yes");
    assert.deepEqual(await engine.externalLocations?.(join(rome.side, "..")), []);
    await paris.start(); // Its host ends the engine that it left behind.
    await paris.until("it answers", () => true);
  });
