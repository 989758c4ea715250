// Runs one seed (docs/adr/0091-deterministic-simulation.md), and checks liveness between its phases:
//
//   bootstrap ─► faults and commands ─► only the lasting faults remain ─► all faults end ─► steady state
//   healthy       safety, always         commands return; a promised       serves; healthy   no failover, no write gap
//                                        failover happens
import { isFailing } from "../../../src/core/problem.ts";
import type { EpochRecord } from "../../../src/core/failover/epoch-records.ts";
import { SILENCE_MAX_MS } from "../../../src/failover/client/call-agent.ts";
import type { WorkloadStatus } from "../../../src/failover/status/workload-status.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";
import { clockOn, startVirtualTime } from "../../support/virtual-time.ts";
import { type Cluster, MEMBER_DIRECTORY, type Site, startCluster } from "./cluster.ts";
import { settingsAt } from "./fakes/configuration.ts";
import { databaseAt, databaseFilesAt } from "./fakes/database-server.ts";
import type { World } from "./fakes/machine.ts";
import { storeServerAt } from "./fakes/store-server.ts";
import { SITE_FAULTS } from "./faults.ts";
import { type Incident, type IncidentName, INCIDENTS } from "./incidents.ts";
import {
  type InjectedFault,
  injectFaults,
  type Injection,
  latestEpoch,
  type NemesisOptions,
} from "./nemesis.ts";
import { newOperator, REFUSED } from "./operator.ts";
import { newOracle, type Violate } from "./oracle.ts";
import { chooseSetup, type Scenario, scenarioOf } from "./scenario.ts";

export interface SimulationResult {
  readonly seed: number;
  readonly incidentName: IncidentName | undefined;
  readonly scenario: Scenario;
  readonly violation: { readonly rule: string; readonly detail: string } | null;
  readonly trace: readonly string[];
  readonly simulatedMs: number;
  readonly acknowledgedCount: number;
  readonly epochCount: number;
}

type Run = NemesisOptions;

const WRITE_EVERY_MS = 200;
const POLL_MS = 250;
const STATUS_POLL_MS = 1_000;
const SERVES_WITHIN_MS = 60_000;
const HEALTHY_WITHIN_MS = 90_000;
/** A command whose record was lost with the store gives up after SILENCE_MAX_MS, and the old store may answer until just after the faults end. */
const COMMAND_MAX_MS = SILENCE_MAX_MS + 5_000;
/** A database that froze before it listened looks like one in crash recovery, for which a workflow waits this long. */
const RECOVERY_MAX_MS = 600_000;
/** A fault may have begun a failover that has not shown yet. */
const SETTLE_MS = 3_000;
/** A restart tries its switchover three times, for a minute each. */
const OPERATION_MAX_MS = 300_000;
/** How long an operator watches an outage before acting. */
const PATIENCE_MS = 8_000;
/** An accepted loss first waits 10 s for the logs of silent standbys. */
const REFUSAL_MAX_MS = 20_000;
const WRITE_GAP_MAX_MS = 1_500;

const nowMsOf = ({ cluster }: Run): number => cluster.world.time.nowMs();

async function holdsWithin(
  run: Run,
  ms: number,
  holds: () => boolean | Promise<boolean>,
  pollMs = POLL_MS,
): Promise<boolean> {
  const deadlineMs = nowMsOf(run) + ms;
  while (!(await holds())) {
    if (nowMsOf(run) >= deadlineMs) return false;
    await run.sleep(pollMs);
  }
  return true;
}

function servesWithin(run: Run, ms: number): Promise<boolean> {
  const sinceMs = nowMsOf(run);
  return holdsWithin(run, ms, () => run.oracle.acknowledgedAtMs() > sinceMs);
}

async function expectService(run: Run, when: string): Promise<void> {
  if (!(await servesWithin(run, SERVES_WITHIN_MS)))
    run.violate("no service", `no write succeeded within ${SERVES_WITHIN_MS} ms ${when}`);
}

async function expectCommandsToReturn(run: Run, lasting: readonly InjectedFault[] = []): Promise<void> {
  const isFrozenInRecovery = lasting.some(
    ({ name, site }) => name === "paused database" && databaseAt(site.machine) === undefined,
  );
  const maxMs = COMMAND_MAX_MS + (isFrozenInRecovery ? RECOVERY_MAX_MS : 0);
  if (!(await holdsWithin(run, maxMs, () => run.operator.running().length === 0)))
    run.violate("command hangs", `${run.operator.running().join(", ")} did not return within ${maxMs} ms`);
}

/** With two data sites, `whenReplicaLost: block` can never survive the loss of one, and the status rightly says so. */
function isHealthy({ layout, plan }: Scenario, { asPromised, phase, sites }: WorkloadStatus): boolean {
  const { acknowledgements, whenReplicaLost } = plan.strategy;
  const needsBothSites =
    layout.startsWith("two sites") && acknowledgements > 0 && whenReplicaLost !== "continue";
  const isReady = ({ role, data, problems }: WorkloadStatus["sites"][number]) =>
    role !== "down" &&
    role !== "unknown" &&
    (role === "witness" || data === "yes") &&
    !problems.some(isFailing);
  return phase === "serving" && sites.every(isReady) && (needsBothSites || asPromised === true);
}

async function expectHealth(run: Run, when: string): Promise<void> {
  if (
    await holdsWithin(
      run,
      HEALTHY_WITHIN_MS,
      async () => isHealthy(run.cluster.scenario, await run.operator.status()),
      STATUS_POLL_MS,
    )
  )
    return;
  const { conditions, sites } = await run.operator.status();
  const reasons = [
    ...conditions.filter(({ status }) => status !== "True").map(({ type, message }) => `${type}: ${message}`),
    ...sites.flatMap(({ site, problems }) => problems.map(({ code }) => `${site}: ${code}`)),
  ];
  run.violate("not healthy", `${HEALTHY_WITHIN_MS} ms ${when}: ${reasons.join("; ")}`);
}

async function expectSteadyState(run: Run, ms: number): Promise<void> {
  const { oracle } = run;
  const epochCount = oracle.openings.length;
  const isDisturbed = () =>
    oracle.openings.length > epochCount || nowMsOf(run) - oracle.acknowledgedAtMs() > WRITE_GAP_MAX_MS;
  if (await holdsWithin(run, ms, isDisturbed))
    run.violate(
      "unsteady",
      oracle.openings.length > epochCount
        ? "a failover happened without a fault"
        : "writes stopped without a fault",
    );
}

async function expectSwitchover(run: Run): Promise<void> {
  const { cluster, oracle, operator } = run;
  const standbys = cluster.sites.filter((site) => !site.isWitness && site !== oracle.openings.at(-1)?.site);
  const exitCode = await operator.run({ kind: "switchover", to: cluster.world.random.pick(standbys).name });
  if (exitCode !== 0) run.violate("switchover fails", `without a fault, it exited with ${exitCode}`);
}

/** Begins a routine operation. The result is called once the faults have ended, and waits for its end. */
function beginOperation(run: Run): (isUndisturbed: boolean) => Promise<void> {
  const { sites, world } = run.cluster;
  let exitCode: number | null = null;
  void run.operator
    .operate(world.random.pick(["restart", "config"] as const))
    .then((code) => (exitCode = code));
  const hasEnded = () =>
    exitCode !== null &&
    sites.every(({ machine }) => !storeServerAt(machine)?.entries.has("operations/running"));
  const sitesAgree = () =>
    new Set(sites.flatMap(({ isWitness, machine }) => (isWitness ? [] : JSON.stringify(settingsAt(machine)))))
      .size === 1;
  const reportsDifference = async () =>
    (await run.operator.status()).sites.some(({ problems }) =>
      problems.some(({ code }) => code === "SETTING_DIFFERS"),
    );
  return async (isUndisturbed) => {
    if (!(await holdsWithin(run, OPERATION_MAX_MS, hasEnded)))
      run.violate("command hangs", `an operation did not end within ${OPERATION_MAX_MS} ms`);
    if (isUndisturbed && exitCode !== 0)
      run.violate("operation fails", `without a fault, it exited with ${exitCode}`);
    if (await holdsWithin(run, HEALTHY_WITHIN_MS, sitesAgree)) return;
    // A rebuilt store may lack the change. The status must then say so, and its remedy must work.
    if (run.operator.hasDeclaredLost() && (await reportsDifference())) await run.operator.operate("config");
    if (!sitesAgree()) run.violate("settings differ", "a change has reached only some of the sites");
  };
}

const hasLostDisk = (faults: readonly InjectedFault[]): boolean =>
  faults.some(({ name }) => name === "lost disk");

/** Whether the plan promises to ride out these faults without an operator. */
function isSurvivable({ cluster, operator }: Run, faults: readonly InjectedFault[]): boolean {
  const { layout, plan } = cluster.scenario;
  const { trigger, acknowledgements, whenReplicaLost } = plan.strategy;
  const lasting = faults.filter(({ isLasting }) => isLasting);
  return (
    (layout === "three sites" || layout === "five sites") &&
    trigger === "automatic" &&
    acknowledgements > 0 &&
    whenReplicaLost !== "continue" &&
    new Set(lasting.map(({ site }) => site)).size === 1 &&
    !hasLostDisk(faults) &&
    operator.requests.every(({ kind }) => kind !== "pause" && kind !== "fence")
  );
}

/**
 * With a quorum in the store and a sound standby, a failover that has accepted a loss is either refused or promotes a site.
 * An estimate from just before a hang was noticed finds no loss to accept, and the command then rightly asks to be repeated.
 */
async function expectPromotion(
  run: Run,
  failover: Promise<number>,
  survivors: readonly Site[],
): Promise<void> {
  await expectCommandsToReturn(run);
  const exitCode = await failover;
  const isPromoted = survivors.some(({ machine }) => databaseAt(machine)?.isPrimary() === true);
  if (run.oracle.hasEstimatedLoss() && exitCode !== 0 && exitCode !== REFUSED && !isPromoted)
    run.violate("failover fails", `it accepted a loss, but exited with ${exitCode} and promoted no site`);
}

/**
 * An interrupted rewind leaves no usable data, so the old primary cannot seal, and the plan has lost two sites' logs. The status
 * must say what may be lost. Returns false if no rewind was interrupted.
 */
async function acceptLossOfRewoundSite(run: Run, lasting: readonly InjectedFault[]): Promise<boolean> {
  const { cluster, oracle, operator } = run;
  const oldPrimary = oracle.openings.at(-1)?.site;
  const isUnusable = oldPrimary && databaseFilesAt(oldPrimary.machine, MEMBER_DIRECTORY)?.isUsable === false;
  const standby = cluster.sites.find(
    (each) => each !== oldPrimary && lasting.every(({ site }) => site !== each),
  );
  if (!isUnusable || standby === undefined || latestEpoch(cluster).phase !== "sealing") return false;
  if ((await operator.status()).failoverLoss === null)
    run.violate("untrue status", "a failover waits for an operator, but no data loss is reported");
  void operator.run({ kind: "failover", allowDataLoss: true, to: standby.name });
  await expectService(run, "after the loss of a site with an interrupted rewind was accepted");
  return true;
}

/** No agent abandons a promotion for being slow, so a database that hangs during its own needs `outlast fence`. */
async function expectFailover(run: Run, lasting: readonly InjectedFault[]): Promise<void> {
  if (await servesWithin(run, SERVES_WITHIN_MS)) return;
  const site = lasting.find(({ name }) => name === "paused database")?.site;
  const epoch = site && storeServerAt(site.machine)?.entries.get("state/epoch");
  const { phase, primary } = JSON.parse(epoch?.value ?? "{}") as Partial<EpochRecord>;
  const isPromotionHung = site !== undefined && phase === "named" && primary === site.name;
  if (isPromotionHung) {
    void run.operator.run({ kind: "fence", site: site.name });
    if (await servesWithin(run, SERVES_WITHIN_MS)) return;
  }
  if (await acceptLossOfRewoundSite(run, lasting)) return;
  const when = isPromotionHung ? "the site whose promotion hung was fenced" : "the loss of one site";
  run.violate("no service", `no write succeeded within ${SERVES_WITHIN_MS} ms after ${when}`);
}

async function endureLastingFaults(run: Run, { faults, undisturbedFailover }: Injection): Promise<void> {
  const { cluster, operator } = run;
  const lasting = faults.filter(({ isLasting }) => isLasting);
  const survivors = cluster.sites.filter((site) => lasting.every((fault) => fault.site !== site));
  const voters = cluster.sites.filter((site) =>
    lasting.every((fault) => fault.site !== site || !(fault.name in SITE_FAULTS)),
  );
  const survivor = survivors.find(({ isWitness }) => !isWitness);
  if (lasting.length === 0 || survivor === undefined) return;
  if (isSurvivable(run, faults)) await expectFailover(run, lasting);
  const isServing = await servesWithin(run, cluster.world.random.below(PATIENCE_MS));
  if (2 * voters.length > cluster.sites.length) {
    if (undisturbedFailover !== null) await expectPromotion(run, undisturbedFailover, survivors);
    if (!isServing) void operator.run({ kind: "failover", allowDataLoss: true });
    // A member without data, or one that has yet to join, has no vote.
    if (!hasLostDisk(faults)) await expectCommandsToReturn(run, lasting);
  } else if (!isServing && !hasLostDisk(faults)) {
    const lost = cluster.sites.filter((site) => !voters.includes(site)).map(({ name }) => name);
    const cancel = cluster.world.time.after(OPERATION_MAX_MS, () =>
      run.violate("command hangs", `failover --lost did not return within ${OPERATION_MAX_MS} ms`),
    );
    await operator.declareLost(survivor.name, lost);
    cancel();
  }
}

/** Undoes what operators have asked for, and decides what the plan leaves to them. */
async function recover(run: Run, faults: readonly InjectedFault[]): Promise<void> {
  const { cluster, operator } = run;
  const insist = (request: Parameters<typeof operator.run>[0]) =>
    holdsWithin(run, COMMAND_MAX_MS, async () => (await operator.run(request)) === 0, STATUS_POLL_MS);
  await expectCommandsToReturn(run);
  const fenced = new Set(
    operator.requests.flatMap(({ kind, site }) => (kind === "fence" ? (site ?? []) : [])),
  );
  for (const site of fenced) await insist({ kind: "unfence", site });
  if (operator.requests.some(({ kind }) => kind === "pause")) await insist({ kind: "resume" });
  const { trigger, acknowledgements, whenReplicaLost } = cluster.scenario.plan.strategy;
  const mayLackWrites = hasLostDisk(faults) && (acknowledgements === 0 || whenReplicaLost === "continue");
  if (trigger === "human" || mayLackWrites)
    for (let tries = 0; tries < 3 && !(await servesWithin(run, PATIENCE_MS)); tries += 1)
      await operator.run({ kind: "failover", allowDataLoss: mayLackWrites });
}

/** No site may be promoted if the last epoch's log is gone, so the run ends with a refusal instead of service. */
async function expectRefusal(run: Run): Promise<void> {
  const { cluster, operator } = run;
  const lastEpoch = () => latestEpoch(cluster).epoch;
  const [epoch, sinceMs] = [lastEpoch(), nowMsOf(run)];
  const exitCode = await operator.run({ kind: "failover", allowDataLoss: true });
  const isPrompt = nowMsOf(run) - sinceMs <= REFUSAL_MAX_MS;
  if (exitCode !== REFUSED || !isPrompt || !/any log of the last primary's epoch/.test(operator.lastError()))
    run.violate("no refusal", `the last epoch's log is gone, but a failover exited with ${exitCode}`);
  if ((await servesWithin(run, PATIENCE_MS)) || lastEpoch() !== epoch)
    run.violate("no refusal", "the last epoch's log is gone, but a new epoch has begun");
  operator.checkRefusals();
}

/** A restarted agent first switches over, and stops its members only afterwards, so that fault can outlast the others. */
async function expectAgentsToStop(run: Run): Promise<void> {
  const haveStopped = () => run.cluster.sites.every(({ isAgentStopping }) => !isAgentStopping);
  if (!(await holdsWithin(run, COMMAND_MAX_MS, haveStopped)))
    run.violate("agent hangs", `an agent did not stop within ${COMMAND_MAX_MS} ms`);
  await run.sleep(SETTLE_MS);
  await expectService(run, "after an agent had stopped");
}

async function runPhases(run: Run, seed: number, incident: Incident | undefined): Promise<void> {
  const { cluster, oracle, operator } = run;
  const { random, trace } = cluster.world;
  await expectService(run, "after the first start");
  await expectHealth(run, "after the first start");
  const style = incident?.play ?? (seed % 2 === 0 ? "mix" : "incident");
  const expectOperationToEnd = cluster.scenario.hasOperation ? beginOperation(run) : null;
  if (style === "mix" && random.below(8) === 0) {
    await expectOperationToEnd?.(true);
    await expectSteadyState(run, 6_000);
    await expectSwitchover(run);
  } else {
    const injection = await injectFaults(run, style);
    const { faults } = injection;
    trace("run", "only the lasting faults remain");
    await endureLastingFaults(run, injection);
    for (const { heal } of faults) heal();
    trace("run", "all faults have ended");
    await recover(run, faults);
    if (oracle.isEpochLost()) return await expectRefusal(run);
    await expectOperationToEnd?.(false);
  }
  await expectService(run, "after the faults had ended");
  await run.sleep(SETTLE_MS);
  if (cluster.sites.some(({ isAgentStopping }) => isAgentStopping)) await expectAgentsToStop(run);
  await expectCommandsToReturn(run);
  await expectHealth(run, "after the faults had ended");
  await expectService(run, "although the workload is reported as healthy");
  await expectSteadyState(run, 4_000);
  oracle.checkFinalData();
  await operator.checkHistory();
  operator.checkRefusals();
}

/** Runs must not overlap in one process, because an unhandled rejection is attributed to the current one. */
export async function simulate(seed: number, incidentName?: IncidentName): Promise<SimulationResult> {
  const time = startVirtualTime();
  const random = seededRandom(seed);
  const incident = incidentName && INCIDENTS[incidentName];
  const scenario = scenarioOf(incident ?? chooseSetup(random), incident === undefined && seed % 10 === 0);
  const trace = [`seed ${seed}: ${scenario.description}`];
  const ended = Promise.withResolvers<SimulationResult["violation"]>();
  let onMilestone: ((site: string, message: string) => void) | null = null;
  const world: World = {
    time,
    random,
    trace: (source, message) =>
      void trace.push(`${(time.nowMs() / 1_000).toFixed(3).padStart(8)} ${source.padEnd(10)} ${message}`),
    milestone(site, message) {
      world.trace(site, message);
      onMilestone?.(site, message);
    },
  };
  const violate: Violate = (rule, detail) => {
    world.trace("VIOLATION", `${rule}: ${detail}`);
    time.stop();
    ended.resolve({ rule, detail });
  };
  const onCrash = (cause: unknown) =>
    violate("crash", cause instanceof Error ? String(cause.stack) : String(cause));
  const oracle = newOracle(world, scenario, () => cluster.sites, violate);
  const cluster: Cluster = startCluster(world, scenario, { ...oracle, onCrash });
  const nextMilestone = (ms: number, kind?: RegExp) =>
    new Promise<Site | null>((resolve) => {
      let skippedCount = kind === undefined ? random.below(random.pick([2, 8, 24])) : 0;
      time.after(ms, () => resolve(null));
      onMilestone = (name, message) => {
        if (kind?.test(message) === false) return;
        // The fakes report milestones from quiet timers, which must not settle a promise.
        skippedCount -= 1;
        if (skippedCount < 0)
          time.after(0, () => resolve(cluster.sites.find((site) => site.name === name) ?? null));
      };
    });
  function keepWriting(): void {
    oracle.write();
    time.afterQuietly(WRITE_EVERY_MS, keepWriting);
  }
  keepWriting();

  process.on("unhandledRejection", onCrash);
  const operator = newOperator(cluster, oracle, violate);
  runPhases(
    { cluster, oracle, operator, violate, nextMilestone, sleep: clockOn(time).sleep },
    seed,
    incident,
  ).then(() => ended.resolve(null), onCrash);
  const violation = await ended.promise;
  time.stop();
  process.off("unhandledRejection", onCrash);
  return {
    seed,
    incidentName,
    scenario,
    violation,
    trace,
    simulatedMs: time.nowMs(),
    acknowledgedCount: oracle.acknowledgedCount(),
    epochCount: oracle.openings.length,
  };
}

const TRACE_END_LINES = 60;

export const describeViolation = ({
  seed,
  incidentName,
  scenario,
  violation,
  trace,
}: SimulationResult): string =>
  [
    `seed ${seed} (${scenario.description}): ${violation?.rule}: ${violation?.detail}`,
    ...trace.slice(-TRACE_END_LINES),
    `replay: sh scripts/run-node test/failover/simulation/replay.ts ${seed} ${incidentName ?? ""}`.trimEnd(),
  ].join("\n");
