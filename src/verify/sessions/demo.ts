// The demo: fails a site and partitions another in one lab, and narrates what the clients see. Without
// --verbose it fits in 40 lines, including the four that npm prints and one for each repeated act.
import pc from "picocolors";
import type { Plan } from "../../core/plan/plan.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { formatPlan } from "../../plan/format.ts";
import { loadPlan } from "../../plan/load.ts";
import { DEMO_PLAN_FILE } from "../../platform/runtime/directories.ts";
import { printLine, printProgress } from "../../platform/runtime/print.ts";
import { newSeed } from "../../platform/runtime/random.ts";
import { UNTIL_HEALED } from "../drills/assess.ts";
import { WORST_CASE_DOUBT } from "../drills/margin-of-error.ts";
import { objectiveOf } from "../evidence/run-figures.ts";
import { objectiveOverRuns } from "../evidence/summary.ts";
import { compareClients } from "../evidence/text/client-comparison.ts";
import { drillHeadline } from "../evidence/text/headline.ts";
import { describeMissedObjective } from "../evidence/text/objectives.ts";
import { EVIDENCE_FILES } from "../evidence/write-evidence.ts";
import type { LabTopology } from "../lab/topology.ts";
import { loseSite } from "../sites/lab/faults/lose-site.ts";
import { isolateSite } from "../sites/lab/faults/partitions.ts";
import type { LabDrillRequest, LabDrillContext } from "../sites/lab/request.ts";
import { drillInLab, openDrillLab, prepareDrillSession } from "./lab-drill.ts";
import type { StoryTopic } from "./drill-story.ts";
import { liveOutput, type VerboseOption } from "./live-output.ts";
import { type OutlastEvent, eventLocationOf } from "../../core/event.ts";
import { OutlastError } from "../../core/outcome.ts";
import { followLabLogs } from "../lab/follow-logs.ts";
import { LAB_LOGS_DIRECTORY } from "../lab/supervisor/supervisor.ts";
import { throwIfInterrupted } from "../../platform/runtime/interrupted.ts";

const RATE_PER_SECOND = 15;
const DEADLINE_MS = 1000;

/** The seed offset of a repeated run, larger than the distance between the acts' seeds. */
const REPEATED_SEED = 100;

const ACT_TOPICS: readonly StoryTopic[] = ["outage", "notice"];

/** Prints the headline, and the reasons that it does not already give. */
function printOutcome(result: DrillResult): DrillResult {
  const headline = drillHeadline(result);
  printProgress(pc.bold(`  ${headline}`));
  const others = result.status.reasons.filter((reason) => !headline.includes(reason));
  if (others.length > 0) printProgress(pc.dim(`  ${others.join("; ")}`));
  return result;
}

/** With a port check, the outage is meant to last until the heal, so neither that nor an RTO that may be missed needs a remark. */
export function withoutExpectedReasons(result: DrillResult): DrillResult {
  const { status } = result;
  const rto = objectiveOf(status, "recovery time");
  const expected = [UNTIL_HEALED, ...(rto?.met === false ? [describeMissedObjective(rto, status)] : [])];
  const reasons = status.reasons.filter(
    (reason) => !expected.includes(reason) && !reason.startsWith(WORST_CASE_DOUBT),
  );
  return { ...result, status: { ...status, reasons, conclusive: status.conclusive || reasons.length === 0 } };
}

function requestOf(
  part: Pick<LabDrillRequest, "fault" | "site" | "seed">,
  beforeMs: number,
  holdMs: number,
): LabDrillRequest {
  return {
    ...part,
    peer: null,
    load: { ratePerSecond: RATE_PER_SECOND, deadlineMs: DEADLINE_MS, profiles: ["kernel", "dns", "pinned"] },
    phasesMs: { before: beforeMs, hold: holdMs, after: 2_300 },
    series: null,
  };
}

/** Returns the daemons' plan, with the lab's addresses and this plan's health check. */
const daemonPlan = ({ balancer }: Plan, topology: LabTopology<Plan>): string =>
  formatPlan({ ...topology.plan, balancer });

/** Returns whether the objectives were met, or null if that is unknown. */
export async function demonstrateSiteFailure(
  { evidence, seed, verbose = false }: VerboseOption & { readonly evidence?: string; readonly seed?: number },
  signal: AbortSignal,
): Promise<boolean | null> {
  const plan = await loadPlan(DEMO_PLAN_FILE);
  printProgress(pc.bold("Outlast: fail a site and measure what its clients see"));
  printProgress(
    `Starting 3 etcd sites, ${plan.links.map((link) => link.roundTripMs).join("/")} ms apart, and clients in ${plan.regions.length} regions (${RATE_PER_SECOND} operations/s per client type, ${DEADLINE_MS / 1000} s timeout)`,
  );
  const session = await prepareDrillSession(plan, { file: DEMO_PLAN_FILE, evidence }, signal);
  const firstSeed = seed ?? newSeed();
  await using lab = await openDrillLab(session, { seed: firstSeed });
  const { context } = lab;
  const { topology } = context;
  const printAct = (title: string, explanation: string) =>
    printProgress(verbose ? `${pc.bold(title)}\n${pc.dim(explanation)}` : pc.bold(title));
  // The acts are the demo's phases. Each drill has its own printer, so that its stamps count from its own fault.
  const drill = (request: LabDrillRequest, inContext = context, topics = ACT_TOPICS) =>
    drillInLab(request, { ...inContext, onProgress: liveOutput({ verbose }, topics) });

  /** An inconclusive run is reported and kept, then repeated once at half the load. */
  const measure = async (request: LabDrillRequest): Promise<DrillResult> => {
    const first = await drill(request);
    if (first.status.conclusive || first.status.objectiveMet === false) return printOutcome(first);
    printProgress(pc.dim(`  ${drillHeadline(first)} Repeating it at half the load:`));
    const load = { ...request.load, ratePerSecond: request.load.ratePerSecond / 2 };
    return printOutcome(
      await drill({ ...request, load, seed: request.seed + REPEATED_SEED }, context, ["notice"]),
    );
  };

  printAct(
    "Act 1: the site of the etcd leader fails",
    "Every process there is killed at once: etcd, the front-end, the agent and the DNS server.",
  );
  const siteLoss = await measure(requestOf({ fault: loseSite, site: null, seed: firstSeed }, 3_000, 4_500));
  const isolatedSite = plan.sites.find((site) => site.name !== siteLoss.spec.site);
  if (isolatedSite === undefined) throw new RangeError(`${DEMO_PLAN_FILE} has one site`);
  const isolation = (actSeed: number) =>
    requestOf({ fault: isolateSite, site: isolatedSite.name, seed: actSeed }, 2_000, 3_500);

  printProgress("");
  printAct(
    "Act 2, first half: a site is partitioned, and the health check asks “is the port open?”",
    "Its clients can still reach it, but it cannot reach a majority. Its port stays open.",
  );
  const portPlan: Plan = { ...plan, balancer: { ...plan.balancer, check: { kind: "tcp" } } };
  await replanGateways(daemonPlan(portPlan, topology), context);
  const withPortCheck = { ...context, plan: portPlan, planText: formatPlan(portPlan) };
  const portCheck = await drill(isolation(firstSeed + 1), withPortCheck);
  printOutcome(withoutExpectedReasons(portCheck));

  printProgress("");
  printAct(
    "Act 2, second half: the same partition, and the health check asks “can this site commit?”",
    "This measures the paper's argument (“if the health check is sophisticated enough”).",
  );
  await replanGateways(daemonPlan(plan, topology), context);
  const commitCheck = await measure(isolation(firstSeed + 2));

  const met = objectiveOverRuns([siteLoss, commitCheck].map((result) => result.status.objectiveMet));
  printProgress("");
  const checks = [
    { title: "is the port open?", result: portCheck },
    { title: "can this site commit?", result: commitCheck },
  ];
  printLine(compareClients("Outage (write gap) in the isolated site", isolatedSite.region, checks).trimEnd());
  printLine(
    `Objectives (acts 1 and 2, second half): ${met === true ? "met" : met === false ? "MISSED" : "inconclusive"}.`,
  );
  printLine(`Report: ${session.evidenceRoot}/${siteLoss.metadata.id}/${EVIDENCE_FILES.report}`);
  printLine(`Next: outlast drill run lose-site-with-disks -f examples/etcd.yaml --runs 3`);
  return met;
}

const RESTARTED_WITHIN_MS = 20_000;

/**
 * Changes the health check of a running lab's gateways as an operator would, with a new plan and a restart. Resolves
 * once each has applied a route again. DNS servers need no restart, because they rely on the gateways' reports.
 */
async function replanGateways(
  planText: string,
  { lab, topology, clock, signal }: LabDrillContext,
): Promise<void> {
  const gateways = topology.hosts.filter((host) => host.kind === "gateway").map((host) => host.name);
  await lab.call("writePlan", { text: planText });
  const sinceNs = clock.nowNs();
  const routed = new Set<string>();
  const onEvent = (event: OutlastEvent) => {
    if (event.component !== "balancer" || BigInt(event.at) < sinceNs) return;
    // The old process applies nothing once it is told to stop, and the new one may apply a route before it logs
    // "started".
    if (event.event === "route-applied" && event.plane === "kernel") routed.add(eventLocationOf(event));
  };
  await Promise.all(gateways.map((gateway) => lab.call("stopProcess", { host: gateway, name: "balancer" })));
  using logs = followLabLogs(lab.pathOf(LAB_LOGS_DIRECTORY), onEvent, clock);
  const allRouted = () => gateways.every((gateway) => routed.has(gateway));
  if (await logs.until(allRouted, RESTARTED_WITHIN_MS, signal)) return;
  throwIfInterrupted(signal);
  throw new OutlastError({
    code: "GATEWAYS_NOT_BACK",
    definite: false,
    what: `not all gateways resumed routing within ${RESTARTED_WITHIN_MS / 1000} s of their restart`,
    where: gateways.filter((gateway) => !routed.has(gateway)).join(", "),
    next: "try again on a less busy machine",
  });
}
