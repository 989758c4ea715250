// Runs inside the namespaces of test/support/rig/run-rig.ts: two sites with a volume. Both sites fail, and the primary
// returns first, with its replica as it was before the last writes. The last argument is the plan's `whenReplicaLost`.
// Prints one JSON line.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Plan, WhenReplicaLost } from "../../../src/core/plan/plan.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { type RigAgents, printKeys } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { type WriteAttempt, writeAtAll } from "../../support/rig/two-clients.ts";
import { until } from "../../support/until.ts";
import { disksAreEqual, VOLUME_SITES } from "./volume-sites.ts";

const [role = "main", folder = "", policy] = process.argv.slice(2);
const whenReplicaLost: WhenReplicaLost = policy === "continue" ? "continue" : "block";
const self = fileURLToPath(import.meta.url);
const FILES = ["counters", "volume.json", "marks", "image"];

const copyReplica = (from: string, to: string) =>
  runCommandOk(["cp", "--sparse=always", ...FILES.map((name) => join(from, name)), to]);

async function drill(agents: RigAgents): Promise<unknown> {
  const { primary: reverted } = await agents.whole(120_000);
  const replica = join(folder, reverted, "member/volume");
  await copyReplica(replica, folder);
  const acknowledged: string[] = [];
  const client = await startClientProcess<WriteAttempt>([process.execPath, self, "write"], (one) => {
    if (one.outcome === "ok") acknowledged.push(one.key);
  });
  // At 25 a second, these writes span several reports of the flush counter.
  await until("writes are acknowledged", 60_000, () => acknowledged.length >= 100);
  await client.stop();
  await Promise.all(VOLUME_SITES.map((site) => agents.lose(site)));
  await copyReplica(folder, replica);
  logProgress(`${reverted} is reverted`);
  await agents.comeBack(reverted);
  const log = () => readFile(join(folder, reverted, "member.log"), "utf8");
  await until("it is promoted", 30_000, async () => (await log()).includes("primary in epoch 2"));
  const recovery = async () => (await agents.status(reverted))?.recovery;
  if (policy === "continue")
    await until("it serves alone", 60_000, async () => (await recovery())?.fenceOpenFor === 2);
  await agents.comeBack(reverted === "paris" ? "frankfurt" : "paris");
  if (policy === "continue") {
    await until("it asks for a decision", 60_000, async () => (await recovery())?.loss?.within === false);
    const refused = await agents.ask(null, "failover", "--reason", "test");
    const accepted = await agents.ask(null, "failover", "--allow-data-loss", "--reason", "test");
    await agents.whole(120_000);
    return { exitCodes: [refused.code, accepted.code], disksAreEqual: await disksAreEqual(folder) };
  }
  const { primary } = await agents.whole(120_000);
  const missing = await agents.missing(primary, acknowledged);
  return { missing: missing.length, disksAreEqual: await disksAreEqual(folder) };
}

/** With "block", the reverted site cannot serve clients before its peer has returned. */
const withPolicy = ({ strategy, ...plan }: Plan): Plan => ({
  ...plan,
  strategy: strategy.kind === "distributed" ? strategy : { ...strategy, whenReplicaLost },
});

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main: () =>
    runRigDrill(
      folder,
      { frontend: false, listRole: [process.execPath, self, "list"], example: "volume", change: withPolicy },
      drill,
    ),
  write: () => writeAtAll(VOLUME_SITES, 25),
  list: () => printKeys(folder),
};
await ROLES[role]?.();
