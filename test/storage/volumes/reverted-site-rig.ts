// Runs inside the namespaces of test/support/rig/run-rig.ts: two data sites with a volume or with PostgreSQL's own
// replication. Both sites fail, and one returns first, with its data as it was before the last writes. The last argument
// names the scenario. Prints one JSON line.
import { open, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Plan, type WhenReplicaLost } from "../../../src/core/plan/plan.ts";
import { moveEtcdLeader } from "../../../src/engines/etcd/cluster/membership.ts";
import { ETCD_PORTS } from "../../../src/engines/etcd/ports.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { type RigAgents, printKeys } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { patient } from "../../support/rig/patient-plan.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { servedEpochLoss } from "../../support/rig/served-epoch-loss.ts";
import { RIG_SITES, rigAddressOf } from "../../support/rig/sites.ts";
import { type WriteAttempt, writeAtAll } from "../../support/rig/two-clients.ts";
import { startStoreRelay } from "../../support/rig/store-relay.ts";
import { until } from "../../support/until.ts";
import { disksAreEqual, VOLUME_SITES } from "./volume-sites.ts";

type Site = Parameters<RigAgents["status"]>[0];

const [role = "main", directory = "", scenario = ""] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const DATA_FILES = ["volume.json", "marks", "image"];

const isVolume = !scenario.startsWith("postgresql");
const replicaOf = (site: string) => join(directory, site, isVolume ? "member/volume" : "member");
const peerOf = (site: string) => (site === "paris" ? "frankfurt" : "paris");
const memberLog = (site: string) => readFile(join(directory, site, "member.log"), "utf8");
const recoveryOf = async (agents: RigAgents, site: Site) => (await agents.status(site))?.recovery;

/** Leaves both sites down, and returns the keys that were acknowledged after the state to which `site` is reverted. */
async function revert(
  agents: RigAgents,
  site: string,
  files: readonly string[],
  runningSites: readonly Site[] = VOLUME_SITES,
  parent = replicaOf(site),
): Promise<string[]> {
  const copy = async (from: string, to: string) => {
    for (const name of files) await removeTree(join(to, name));
    await runCommandOk(["cp", "--archive", "--sparse=always", ...files.map((name) => join(from, name)), to]);
  };
  await copy(parent, directory);
  const acknowledged: string[] = [];
  const client = await startClientProcess<WriteAttempt>([process.execPath, self, "write"], (one) => {
    if (one.outcome === "ok") acknowledged.push(one.key);
  });
  // At 25 a second, these writes span several reports of the flush counter.
  await until("writes are acknowledged", 60_000, () => acknowledged.length >= 125);
  await client.stop();
  await Promise.all(runningSites.map((each) => agents.lose(each)));
  await copy(directory, parent);
  logProgress(`${site} is reverted`);
  return acknowledged;
}

/** Reverts the primary so that only its peer can notice, as if the last counters had not reached the store. */
async function revertUnpublished(agents: RigAgents): Promise<{ reverted: Site; acknowledged: string[] }> {
  const { primary: reverted } = await agents.untilHealthy(120_000);
  const acknowledged = await revert(agents, reverted, DATA_FILES);
  const seenByPeer = Buffer.alloc(8);
  seenByPeer.writeBigUInt64BE(10_000n);
  await using counters = await open(join(replicaOf(peerOf(reverted)), "counters"), "r+");
  await counters.write(seenByPeer, 0, 8, 8);
  await agents.comeBack(reverted);
  await until("it is promoted", 30_000, async () =>
    (await memberLog(reverted)).includes("primary in epoch 2"),
  );
  return { reverted, acknowledged };
}

const decisionIsNeeded = (agents: RigAgents, site: Site) =>
  until(
    "it asks for a decision",
    60_000,
    async () => (await recoveryOf(agents, site))?.loss?.within === false,
  );

/** Returns the exit codes of a failover without and with the flag. */
async function acceptLoss(agents: RigAgents): Promise<unknown[]> {
  const refused = await agents.runCli(null, "failover", "--reason", "test");
  const accepted = await agents.runCli(null, "failover", "--allow-data-loss", "--reason", "test");
  return [refused.code, accepted.code];
}

async function countMissing(agents: RigAgents, acknowledged: string[]): Promise<unknown> {
  const { primary } = await agents.untilHealthy(120_000);
  const missing = await agents.missing(primary, acknowledged);
  return { missing: missing.length, disksAreEqual: await disksAreEqual(directory) };
}

/**
 * Only a leader that stays in office remembers what a member had acknowledged, which makes that member exit after a rollback. A new
 * leader sends it the missing entries instead.
 */
async function revertWholeStandby(agents: RigAgents, isStoreLeader: boolean): Promise<unknown> {
  const reverted = peerOf((await agents.untilHealthy(120_000)).primary);
  const leader = isStoreLeader ? reverted : "london";
  await until(`${leader} leads the store`, 60_000, async () => {
    for (const name of RIG_SITES) {
      const member = { name, address: rigAddressOf(name) };
      await using relay = await startStoreRelay(name);
      const ports = { ...ETCD_PORTS, client: relay.port };
      // Every member but the leader refuses.
      if ((await moveEtcdLeader(member, leader, AbortSignal.timeout(5_000), ports)).kind === "done")
        return true;
    }
    return false;
  });
  await revert(agents, reverted, ["member", "store"], [reverted], join(directory, reverted));
  await agents.comeBack(reverted);
  await agents.untilHealthy(120_000);
  await until(
    "its member of the store is back",
    90_000,
    async () => (await recoveryOf(agents, reverted))?.store.inContact === true,
  );
  return {
    isReplaced: (await readFile(join(directory, `${reverted}.jsonl`), "utf8")).includes("member-replaced"),
  };
}

async function untilStandbyHasCaughtUp(agents: RigAgents): Promise<Site> {
  const { primary } = await agents.untilHealthy(120_000);
  await until("the standby has caught up", 30_000, async () => {
    const recovery = await recoveryOf(agents, peerOf(primary));
    return recovery !== undefined && recovery.voterRestarted === undefined;
  });
  return primary;
}

/** Without its agent, the primary serves until its lease ends, but publishes no position that would show the rollback. */
async function revertStandbyUnnoticed(agents: RigAgents, files: readonly string[]): Promise<unknown> {
  const first = await untilStandbyHasCaughtUp(agents);
  await agents.lose(first);
  const ordinary = await servedEpochLoss(agents, directory, [peerOf(first)]);
  await agents.comeBack(first);
  const lost = await untilStandbyHasCaughtUp(agents);
  const reverted = peerOf(lost);
  agents.killAgent(lost);
  const acknowledged = await revert(agents, reverted, files);
  await agents.comeBack(reverted);
  const { predictedMs } = await servedEpochLoss(agents, directory, [reverted]);
  const missing = await agents.keys(reverted).then((keys) => acknowledged.filter((key) => !keys.has(key)));
  return { ordinaryMs: ordinary.predictedMs, hasLostWrites: missing.length > 0, predictedMs };
}

const SCENARIOS: Readonly<Record<string, (agents: RigAgents) => Promise<unknown>>> = {
  async primary(agents) {
    const { primary: reverted } = await agents.untilHealthy(120_000);
    const acknowledged = await revert(agents, reverted, [...DATA_FILES, "counters"]);
    await agents.comeBack(reverted);
    await decisionIsNeeded(agents, reverted);
    await agents.comeBack(peerOf(reverted));
    return await countMissing(agents, acknowledged);
  },
  async secondary(agents) {
    const { primary: lost } = await agents.untilHealthy(120_000);
    const reverted = peerOf(lost);
    await revert(agents, reverted, [...DATA_FILES, "counters"]);
    await agents.comeBack(reverted);
    await decisionIsNeeded(agents, reverted);
    const exitCodes = await acceptLoss(agents);
    const epoch = (await recoveryOf(agents, reverted))?.logEpoch;
    await agents.comeBack(lost);
    await agents.untilHealthy(120_000);
    return {
      exitCodes,
      hasFailedOverAgain: (await recoveryOf(agents, reverted))?.logEpoch !== epoch,
      areLostWritesSaved: (await readdir(replicaOf(lost))).some((name) => name.startsWith("only-here")),
      disksAreEqual: await disksAreEqual(directory),
    };
  },
  async restarted(agents) {
    const { primary } = await agents.moveTo(peerOf((await agents.untilHealthy(120_000)).primary));
    const switchover = await servedEpochLoss(agents, directory, [primary]);
    await Promise.all(VOLUME_SITES.map((site) => agents.lose(site)));
    await agents.comeBack(primary);
    return {
      switchoverMs: switchover.predictedMs,
      restart: await servedEpochLoss(agents, directory, [primary]),
    };
  },
  async degraded(agents) {
    const { primary: reverted } = await agents.untilHealthy(120_000);
    await agents.lose(peerOf(reverted));
    // It was also alone when the volume was new.
    await until(
      "it serves alone",
      60_000,
      async () => (await memberLog(reverted)).split("continuing in degraded mode").length > 2,
    );
    await revert(agents, reverted, [...DATA_FILES, "counters"], [reverted]);
    await agents.comeBack(reverted);
    await decisionIsNeeded(agents, reverted);
    return { exitCodes: await acceptLoss(agents) };
  },
  async "postgresql-primary"(agents) {
    const { primary: reverted } = await agents.untilHealthy(120_000);
    const acknowledged = await revert(agents, reverted, ["data"]);
    await agents.comeBack(reverted);
    await decisionIsNeeded(agents, reverted);
    await agents.comeBack(peerOf(reverted));
    const { primary } = await agents.untilHealthy(120_000);
    return { missing: (await agents.missing(primary, acknowledged)).length };
  },
  async "postgresql-last-site"(agents) {
    const { primary: reverted } = await agents.untilHealthy(120_000);
    await revert(agents, reverted, ["data"]);
    await agents.comeBack(reverted);
    await decisionIsNeeded(agents, reverted);
    return { exitCodes: await acceptLoss(agents) };
  },
  async "postgresql-alone"(agents) {
    const { primary: reverted } = await agents.untilHealthy(120_000);
    await agents.lose(peerOf(reverted));
    await revert(agents, reverted, ["data"], [reverted]);
    await agents.comeBack(reverted);
    await decisionIsNeeded(agents, reverted);
    return { exitCodes: await acceptLoss(agents) };
  },
  "postgresql-whole-site": (agents) => revertWholeStandby(agents, false),
  "postgresql-whole-leader": (agents) => revertWholeStandby(agents, true),
  async "postgresql-standby"(agents) {
    const reverted = peerOf((await agents.untilHealthy(120_000)).primary);
    await revert(agents, reverted, ["data"]);
    await agents.comeBack(reverted);
    await decisionIsNeeded(agents, reverted);
    return { exitCodes: await acceptLoss(agents) };
  },
  "postgresql-unnoticed": (agents) => revertStandbyUnnoticed(agents, ["data"]),
  unnoticed: (agents) => revertStandbyUnnoticed(agents, [...DATA_FILES, "counters"]),
  async unpublished(agents) {
    const { reverted, acknowledged } = await revertUnpublished(agents);
    await agents.comeBack(peerOf(reverted));
    return await countMissing(agents, acknowledged);
  },
  async "unpublished-degraded"(agents) {
    const { reverted } = await revertUnpublished(agents);
    await until(
      "it serves alone",
      60_000,
      async () => (await recoveryOf(agents, reverted))?.fenceOpenFor === 2,
    );
    await agents.comeBack(peerOf(reverted));
    await decisionIsNeeded(agents, reverted);
    const exitCodes = await acceptLoss(agents);
    await agents.untilHealthy(120_000);
    return { exitCodes, disksAreEqual: await disksAreEqual(directory) };
  },
};

/** With "block", the reverted site cannot serve clients before its peer has returned. */
const whenReplicaLost: WhenReplicaLost = scenario === "unpublished" ? "block" : "continue";
function withPolicy(example: Plan): Plan {
  const { strategy, ...plan } = scenario.endsWith("unnoticed") ? patient(example, 7) : example;
  return { ...plan, strategy: strategy.kind === "distributed" ? strategy : { ...strategy, whenReplicaLost } };
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main: () =>
    runRigDrill(
      directory,
      {
        frontend: false,
        listRole: [process.execPath, self, "list"],
        example: isVolume ? "volume" : "postgresql-witness",
        change: withPolicy,
      },
      async (agents) => await SCENARIOS[scenario]?.(agents),
    ),
  write: () => writeAtAll(VOLUME_SITES, 25),
  list: () => printKeys(directory),
};
await ROLES[role]?.();
