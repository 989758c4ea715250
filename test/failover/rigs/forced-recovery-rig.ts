// Runs inside the namespaces of test/support/rig/run-rig.ts: three sites lose their majority while a client writes to whichever
// site acknowledges. The operator's commands are those of docs/how-to/outage.md#the-majority-is-lost.
// Arguments: the example plan, then scenarios from SCENARIOS. Prints one JSON line for each.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type EngineKind, type Plan } from "../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { startEtcdClient } from "../../../src/platform/protocols/etcd/client.ts";
import { Maintenance } from "../../../src/platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { logProgress, missingWritesAt, runRigDrill } from "../../support/rig/rig-drill.ts";
import { RIG_SITES, rigAddressOf, type RigSiteName, setRigPartition } from "../../support/rig/sites.ts";
import { type AcknowledgedWrite, printWrittenIds, runWriter } from "../../support/rig/writer.ts";
import { startStoreRelay } from "../../support/rig/store-relay.ts";
import { until } from "../../support/until.ts";

const [role = "main", engineName = "", directory = "", example = "", ...scenarios] = process.argv.slice(2);
const engine = engineName as EngineKind;
const self = fileURLToPath(import.meta.url);
const acknowledged: AcknowledgedWrite[] = [];

interface Cast {
  readonly agents: RigAgents;
  readonly workload: string;
  readonly dataSites: readonly RigSiteName[];
  readonly primary: RigSiteName;
  readonly survivor: RigSiteName;
  /** The primary first. */
  readonly lost: readonly [RigSiteName, RigSiteName];
}

/** The arguments of the runbook's commands after the plan, with this run's names: the preview, then the recovery. */
function runbookCommands({ survivor, lost, workload }: Cast): string[][] {
  const names: Readonly<Record<string, string>> = {
    london: survivor,
    "paris,frankfurt": lost.join(),
    shop: workload,
  };
  const lines =
    readFileSync("docs/how-to/outage.md", "utf8").match(/^outlast failover --to london .*/gm) ?? [];
  return lines.map((line) =>
    (line.match(/"[^"]*"|\S+/g) ?? []).slice(2).map((word) => names[word] ?? word.replaceAll('"', "")),
  );
}

async function failover(cast: Cast, args: readonly string[] = runbookCommands(cast)[1] ?? []) {
  const { code, stdout, stderr } = await cast.agents.runCli(null, "failover", ...args);
  logProgress(`failover ${args.join(" ")}: ${code}\n${stdout}${stderr}`);
  return { code, output: stdout + stderr };
}

async function jsonOf(verb: string) {
  const { code, stdout } = await runCommand(
    outlastCommand(verb, "-f", join(directory, "plan.yaml"), "-o", "json"),
  );
  return { code, ...JSON.parse(stdout) };
}

function nextWriteAt(site: RigSiteName): Promise<AcknowledgedWrite> {
  const sinceMs = clock.nowMs();
  const isNew = (each: AcknowledgedWrite) => each.site === site && each.scheduledMs > sinceMs;
  return until(`${site} acknowledges`, 90_000, () => acknowledged.findLast(isNew) ?? null, 20);
}

/** Waits until all sites share one store, and the plan's rule for a lost standby applies again. */
async function untilRejoined({ agents }: Cast) {
  await until("all sites vote in one store", 120_000, async () => {
    const stores = (await Promise.all(RIG_SITES.map(agents.status))).map((each) => each?.recovery?.store);
    const generations = new Set(stores.map((store) => store?.forcedRecovery?.generation));
    return generations.size === 1 && stores.every((store) => store?.inContact === true);
  });
  const serving = await agents.untilHealthy(180_000);
  await until("the primary is protected", 30_000, async () => {
    const problems = (await agents.status(serving.primary))?.recovery?.readiness?.problems;
    return problems?.every(({ code }) => code !== "UNPROTECTED_AFTER_RECOVERY") === true;
  });
  return serving;
}

/** Counts the acknowledged writes since `sinceMs` that the survivor's cluster lacks, and those that no site has saved either. */
async function auditWrites({ agents, dataSites, survivor }: Cast, sinceMs: number) {
  const recent = acknowledged.filter(({ scheduledMs }) => scheduledMs > sinceMs);
  // The standby of a volume runs no database.
  const missing = await missingWritesAt(example === "volume" ? [survivor] : dataSites, agents, recent);
  const savedIds = `find "$1" '(' -name divergent -o -name 'member-before-*' -o -name 'only-here-*' ')' -prune -exec grep -rahoE 'w/[a-z]+/[0-9]+' {} + | sort -u`;
  const { stdout } = await runCommand(["sh", "-c", savedIds, "sh", directory], { timeoutMs: 120_000 });
  return {
    lostBySurvivor: missing.filter(({ site }) => site === survivor).length,
    divergent: missing.length,
    unsaved: missing.filter(({ id }) => !stdout.includes(id)).length,
  };
}

async function returnSingly(cast: Cast) {
  const { agents, survivor, lost } = cast;
  const sinceMs = clock.nowMs();
  const [preview = [], recovery = []] = runbookCommands(cast);
  const whileAnswering = await failover(cast);
  await Promise.all(lost.map((site) => agents.lose(site)));
  const storeFiles = () => readdirSync(join(directory, survivor, "store")).join();
  const filesBefore = storeFiles();
  const refusals = [
    whileAnswering,
    await failover(
      cast,
      recovery.map((word) => (word === lost.join() ? lost[0] : word)),
    ),
    await failover(
      cast,
      recovery.map((word) => (word === cast.workload ? "another" : word)),
    ),
    await failover(cast, preview),
  ];
  const isUnchanged = storeFiles() === filesBefore;
  const advice = await until(
    "status advises a recovery",
    30_000,
    async () => (await jsonOf("status")).status.next[0] ?? null,
  );
  const { code } = await failover(cast);
  await nextWriteAt(survivor);
  const repeated = (await failover(cast)).code;
  const { code: statusCode, status } = await until(
    "status knows whether clients are served",
    30_000,
    async () => {
      const report = await jsonOf("status");
      return report.status.conditions[0].status === "Unknown" ? null : report;
    },
  );
  const history = await jsonOf("history");
  for (const site of lost) {
    await agents.comeBack(site);
    await until(`${site} joins`, 120_000, async () => {
      const store = (await agents.status(site))?.recovery?.store;
      const generation = (await agents.status(survivor))?.recovery?.store.forcedRecovery?.generation;
      return store?.inContact === true && store.forcedRecovery?.generation === generation;
    });
  }
  const { primary } = await untilRejoined(cast);
  const audit = await auditWrites(cast, sinceMs);
  // A standby is a voter in the store before it has caught up, and a failover then rightly waits for an operator.
  await until("status reports that a site may fail", 120_000, async () => {
    // A loss may become known only once a rejoin has been recorded.
    await agents.runCli(survivor, "review", "--reason", "a test");
    return (await jsonOf("status")).code === 0;
  });
  // The rebuilt store must survive the loss of the site that created it.
  await agents.lose(survivor);
  const successor = await until("another site acknowledges", 90_000, async () => {
    const statuses = await Promise.all(lost.map(agents.status));
    return statuses.find((each) => each?.recovery?.fenceOpenFor != null)?.site ?? null;
  });
  await nextWriteAt(successor as RigSiteName);
  await agents.comeBack(survivor);
  return {
    refusals,
    isUnchanged,
    advice,
    codes: [code, repeated, statusCode],
    conditions: status.conditions.slice(0, 2).map((each: { status: string }) => each.status),
    history: history.status.items.map((each: { kind: string }) => each.kind),
    staysPrimary: primary === survivor,
    ...audit,
  };
}

/** The operator was wrong: the lost sites are only cut off, and fail over among themselves. */
async function returnTogether(cast: Cast) {
  const { agents, survivor, lost, primary } = cast;
  const sinceMs = clock.nowMs();
  const epochBefore = (await agents.status(primary))?.recovery?.fenceOpenFor ?? 0;
  await setRigPartition([survivor], lost, true);
  const { code } = await failover(cast);
  await nextWriteAt(survivor);
  await agents.lose(primary);
  await agents.comeBack(primary);
  const rival = await until("the lost sites open a higher epoch", 120_000, async () => {
    const statuses = await Promise.all(lost.map(agents.status));
    return statuses.find((each) => (each?.recovery?.fenceOpenFor ?? 0) > epochBefore) ?? null;
  });
  await nextWriteAt(rival.site as RigSiteName);
  await setRigPartition([survivor], lost, false);
  const healedAtMs = clock.nowMs();
  const serving = await untilRejoined(cast);
  const lastRivalWriteMs = acknowledged.findLast(({ site }) => site !== survivor)?.atMs ?? 0;
  return {
    code,
    staysPrimary: serving.primary === survivor,
    acknowledgedAfterHealMs: Math.round(lastRivalWriteMs - healedAtMs),
    leaseMs: rival.recovery?.leaseLifeMs,
    ...(await auditWrites(cast, sinceMs)),
  };
}

/** Kills the survivor's agent once after each step. The command is not repeated. */
async function killAtEachStep(cast: Cast) {
  const { agents, survivor, lost } = cast;
  const sinceMs = clock.nowMs();
  const generation = ((await agents.status(survivor))?.recovery?.store.forcedRecovery?.generation ?? 1) + 1;
  await Promise.all(lost.map((site) => agents.lose(site)));
  const hasFile = (name: string) => existsSync(join(directory, survivor, "store", name));
  const events = () => readFileSync(join(directory, `${survivor}.jsonl`), "utf8");
  const earlierLength = events().length;
  const hasLogged = (text: string) => () => events().includes(text, earlierLength);
  const steps = {
    recorded: () => hasFile("next.json"),
    "old store moved": () => hasFile(`before-${generation}`),
    "new store started": () => hasFile("member/member/wal"),
    seeded: () => !hasFile("next.json"),
    sealed: hasLogged('"action":"seal"'),
    named: hasLogged('"phase":"named"'),
    promoted: hasLogged('"action":"promote"'),
    opened: hasLogged('"phase":"opened","coordinator":"' + survivor),
  };
  const agentPid = () => readFileSync(join(directory, `${survivor}.pid`), "utf8");
  const command = failover(cast);
  for (const [step, isDone] of Object.entries(steps)) {
    await until(`step: ${step}`, 90_000, isDone, 2);
    const pid = agentPid();
    agents.killAgent(survivor);
    logProgress(`killed after: ${step}`);
    await until("the agent is started again", 10_000, () => ![pid, ""].includes(agentPid()), 5);
  }
  await command;
  const forced = await until(
    "the last agent answers",
    60_000,
    async () => (await agents.status(survivor))?.recovery?.store.forcedRecovery?.generation ?? null,
  );
  await nextWriteAt(survivor);
  await Promise.all(lost.map((site) => agents.comeBack(site)));
  await untilRejoined(cast);
  return { isForcedOnce: forced === generation, ...(await auditWrites(cast, sinceMs)) };
}

/** The lost sites were reinstalled before anybody forced the recovery, so they answer, but have neither data nor a store. */
async function reinstallFirst(cast: Cast) {
  const { agents, survivor, lost } = cast;
  await Promise.all(lost.map((site) => agents.lose(site)));
  for (const site of lost) {
    rmSync(join(directory, site), { recursive: true });
    await agents.comeBack(site);
  }
  await until(
    "the new agents answer",
    60_000,
    async () => !(await Promise.all(lost.map(agents.status))).includes(null),
  );
  const sinceMs = clock.nowMs();
  const { code } = await failover(cast);
  await nextWriteAt(survivor);
  await untilRejoined(cast);
  return { code, ...(await auditWrites(cast, sinceMs)) };
}

/** Two operators each force a recovery at their own site. When the sites meet, one of them is chosen. */
async function forceTwice(cast: Cast) {
  const { agents, survivor, primary, lost } = cast;
  const [, rival] = lost;
  const sinceMs = clock.nowMs();
  await setRigPartition([survivor], [rival], true);
  await agents.lose(primary);
  const codes = [
    (await failover(cast)).code,
    (await failover({ ...cast, survivor: rival, lost: [primary, survivor] })).code,
  ];
  await Promise.all([nextWriteAt(survivor), nextWriteAt(rival)]);
  await setRigPartition([survivor], [rival], false);
  await until("both sites stop", 10_000, async () => {
    const statuses = await Promise.all([survivor, rival].map(agents.status));
    return statuses.every(
      (each) => each?.recovery?.fenceOpenFor === null && /split brain/.test(each.recovery.distrust ?? ""),
    );
  });
  codes.push((await failover(cast)).code);
  await agents.comeBack(primary);
  const serving = await untilRejoined(cast);
  return { codes, staysPrimary: serving.primary === survivor, ...(await auditWrites(cast, sinceMs)) };
}

/** The lost sites are only cut off, and their primary serves on in its epoch, so that it could be rewound. */
async function returnUnchanged(cast: Cast) {
  const { survivor, lost, primary } = cast;
  const sinceMs = clock.nowMs();
  await setRigPartition([survivor], lost, true);
  const { code } = await failover(cast);
  await Promise.all([nextWriteAt(survivor), nextWriteAt(primary)]);
  await setRigPartition([survivor], lost, false);
  await untilRejoined(cast);
  await until("the former primary warns of its writes", 30_000, async () => {
    const problems = (await cast.agents.status(primary))?.recovery?.readiness?.problems ?? [];
    return problems.some((problem) => problem.code === "DIVERGENT_WRITES_UNREVIEWED");
  });
  return { code, ...(await auditWrites(cast, sinceMs)) };
}

/** Repeats the preview until the survivor's database has started, and then forces the recovery. */
async function forceWhenPossible(cast: Cast): Promise<number | null> {
  await until("the recovery can be forced", 60_000, async () =>
    (await failover(cast, runbookCommands(cast)[0])).output.includes("will continue"),
  );
  const { code } = await failover(cast);
  await nextWriteAt(cast.survivor);
  return code;
}

/**
 * All sites fail while automatic failover is paused, and only the former primary starts again. The first site to join then
 * fails too, which takes the new store's quorum with it.
 */
async function rebootPrimary(original: Cast) {
  const { agents, primary, survivor: standby } = original;
  const cast: Cast = { ...original, survivor: primary, lost: [standby, original.lost[1]] };
  const sinceMs = clock.nowMs();
  const codes = [(await agents.runCli(null, "pause", "--reason", "maintenance")).code];
  await Promise.all(RIG_SITES.map((site) => agents.lose(site)));
  await agents.comeBack(primary);
  codes.push(await forceWhenPossible(cast));
  await agents.comeBack(standby);
  await until("the standby follows in the new store", 120_000, async () => {
    const [own, other] = await Promise.all([primary, standby].map(agents.status));
    const epoch = own?.recovery?.fenceOpenFor;
    return epoch != null && other?.recovery?.logEpoch === epoch && other.recovery.store.inContact;
  });
  // It joins as a learner, whose loss would leave the quorum intact.
  await using relay = await startStoreRelay(standby);
  await until("the standby votes", 60_000, async () => {
    await using etcd = startEtcdClient(rigAddressOf(standby), relay.port);
    const options = { signal: AbortSignal.timeout(2_000), readOnly: true };
    const status = await etcd.call(Maintenance.method.status, {}, options);
    return status.kind === "done" && !status.value.isLearner;
  });
  await agents.lose(standby);
  codes.push(await forceWhenPossible(cast));
  await Promise.all(cast.lost.map((site) => agents.comeBack(site)));
  await untilRejoined(cast);
  codes.push((await agents.runCli(null, "resume")).code);
  return { codes, ...(await auditWrites(cast, sinceMs)) };
}

/** The survivor's copy of the store's keys is damaged. */
async function damageStoreCopy(cast: Cast) {
  const { agents, survivor, lost } = cast;
  const sinceMs = clock.nowMs();
  await Promise.all(RIG_SITES.map((site) => agents.lose(site)));
  writeFileSync(join(directory, survivor, "store", "copy.json"), '[{"key":');
  await agents.comeBack(survivor);
  const code = await forceWhenPossible(cast);
  await Promise.all(lost.map((site) => agents.comeBack(site)));
  await untilRejoined(cast);
  return { code, ...(await auditWrites(cast, sinceMs)) };
}

const SCENARIOS: Readonly<Record<string, (cast: Cast) => Promise<object>>> = {
  singly: returnSingly,
  together: returnTogether,
  killed: killAtEachStep,
  reinstalled: reinstallFirst,
  rivals: forceTwice,
  unchanged: returnUnchanged,
  rebooted: rebootPrimary,
  damaged: damageStoreCopy,
};

async function drill(agents: RigAgents, report: (line: unknown) => void): Promise<unknown> {
  const plan = await loadPlan(`examples/${example}.yaml`);
  const dataSites = plan.sites
    .filter(({ witness }) => witness !== true)
    .map(({ name }) => name as RigSiteName);
  await agents.untilHealthy(120_000);
  await startClientProcess<AcknowledgedWrite>(
    [process.execPath, self, "write", engine],
    (one) => void acknowledged.push(one),
  );
  for (const scenario of scenarios) {
    logProgress(scenario);
    const { primary } = await agents.untilHealthy(180_000);
    await nextWriteAt(primary);
    const [survivor = primary] = dataSites.filter((site) => site !== primary);
    const [third = primary] = RIG_SITES.filter((site) => site !== primary && site !== survivor);
    const cast = {
      agents,
      workload: plan.name,
      dataSites,
      primary,
      survivor,
      lost: [primary, third] as const,
    };
    report({ scenario, ...(await SCENARIOS[scenario]?.(cast)) });
  }
  return { scenario: "all", acknowledged: acknowledged.length };
}

/** An asynchronous survivor must not wait for a standby either. */
const blockWhenBehind = (plan: Plan): Plan =>
  plan.strategy.kind === "distributed" || plan.strategy.acknowledgements > 0
    ? plan
    : { ...plan, strategy: { ...plan.strategy, whenBehind: "block" } };

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main: () =>
    runRigDrill(
      directory,
      {
        frontend: false,
        serviced: true,
        listRole: [process.execPath, self, "list", engine],
        example,
        change: blockWhenBehind,
      },
      drill,
    ),
  write: () => runWriter(engine),
  list: () => printWrittenIds(engine, directory),
};
await ROLES[role]?.();
