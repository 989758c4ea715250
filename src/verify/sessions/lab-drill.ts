// Starts a lab, runs a drill in it, and removes it. The demo instead keeps one lab for several drills.
import { definiteError } from "../../core/outcome.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { evidenceDirectory } from "../../platform/runtime/directories.ts";
import { readUserText } from "../../platform/runtime/files/files.ts";
import { prepareEvidenceRoot } from "../evidence/prepare-root.ts";
import type { LinkDriverKind } from "../lab/link.ts";
import { agentControlArguments, planWithControls } from "../sites/lab/positive-controls.ts";
import type { LabFault } from "../sites/lab/faults/fault.ts";
import { runDrill } from "../drills/run-drill.ts";
import type { DiskKind } from "../lab/disks/disks.ts";
import { LAB_PLAN_FILE } from "../lab/supervisor/supervisor.ts";
import { LEDGER_PLAN_FILE } from "../lab/standalone-ledger.ts";
import type { Lab } from "../lab/start-lab.ts";
import type { LabTopology } from "../lab/topology.ts";
import type { DrillProgress } from "../sites/contract.ts";
import type { UserDatabaseDrill } from "../sites/lab/user-databases/user-database-drill.ts";
import { engineWorkload } from "../sites/engine/engine-workload.ts";
import { labSites } from "../sites/lab/lab-sites.ts";
import type { RunbookFactory } from "../sites/lab/runbook.ts";
import type { LabDrillRequest, LabDrillContext } from "../sites/lab/request.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { newId } from "../../platform/runtime/random.ts";
import { outlastCommand } from "../../platform/runtime/process.ts";
import { readWriteServiceOf } from "../sites/kubernetes/cluster.ts";
import { waitForClusters, type ClusterParts } from "../sites/kubernetes/lab-with-clusters.ts";
import { liveOutput } from "./live-output.ts";
import { type LabSoftware, openLab, type OpenLabOptions, provisionLab } from "./open-lab.ts";
import { describeThisMachine } from "./run-identity.ts";

export interface DrillSession {
  readonly plan: Plan;
  readonly planText: string;
  readonly software: LabSoftware;
  readonly evidenceRoot: string;
  readonly signal: AbortSignal;
  readonly onProgress: (progress: DrillProgress) => void;
  /** If null, the fault determines the kind. */
  readonly disks?: DiskKind | null;
  /** Absent if the agents run the ledger themselves. */
  readonly userDatabaseDrill?: UserDatabaseDrill;
  /** Set if each site is a Kubernetes cluster. */
  readonly clusters?: ClusterParts;
}

/** Throws DISKS_WITHOUT_POWER (exit 2). */
export function disksFor(fault: LabFault, requested: DiskKind | null = null): DiskKind {
  if (fault.disks === undefined || requested === null || requested === fault.disks)
    return fault.disks ?? requested ?? "memory";
  throw definiteError(
    "DISKS_WITHOUT_POWER",
    2,
    `${fault.kind} needs disks that can lose power, and in-memory disks cannot`,
    `--disks ${requested}`,
    "omit --disks, or use --disks loop",
  );
}

export const newLabName = (plan: Pick<Plan, "name">): string => `${plan.name}-${newId().slice(0, 6)}`;

/** Collects everything that a drill needs to know about a running lab. */
async function labDrillContext(
  session: DrillSession,
  lab: Lab,
  topology: LabTopology<Plan>,
): Promise<LabDrillContext> {
  const { software, plan } = session;
  const { versions, ...hardware } = describeThisMachine();
  return {
    clientsPlanFile: session.userDatabaseDrill === undefined ? LAB_PLAN_FILE : LEDGER_PLAN_FILE,
    lab,
    topology,
    plan,
    planText: session.planText,
    machine: {
      versions: { ...versions, [software.engine.engine]: software.engine.version },
      engineSource: software.engine.source,
      ...hardware,
    },
    earlierTags: [],
    evidenceRoot: session.evidenceRoot,
    clock: systemClock,
    signal: session.signal,
    outlast: outlastCommand,
    onProgress: session.onProgress,
    ...(session.clusters === undefined
      ? {}
      : { waitForReturningSites: (sites: readonly string[]) => waitForClusters(lab, sites, session.signal) }),
    ...(session.clusters?.managed ? { clientService: readWriteServiceOf(plan.name) } : {}),
  };
}

export interface DrillLab extends AsyncDisposable {
  readonly context: LabDrillContext;
}

/** Starts a lab for one or more drills. */
export async function openDrillLab(
  session: DrillSession,
  options: Pick<OpenLabOptions, "seed"> & Partial<OpenLabOptions>,
): Promise<DrillLab> {
  const { plan, software, signal, clusters } = session;
  await using resources = new AsyncDisposableStack();
  const { lab, topology } = await openLab(plan, software, {
    name: newLabName(plan),
    detached: false,
    signal,
    agentArguments: [],
    ...(clusters === undefined ? {} : { clusters }),
    ...options,
  });
  resources.use(lab);
  const context = await labDrillContext(session, lab, topology);
  const owned = resources.move();
  return { context, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

export const labOptionsFor = ({
  request,
  disks,
  userDatabaseDrill,
}: DrillSession & { readonly request: LabDrillRequest }) => ({
  seed: request.seed,
  disks: disksFor(request.fault, disks),
  agentArguments: agentControlArguments(request.controls ?? []),
  transformPlan: (plan: Plan) => planWithControls(plan, request.controls ?? []),
  standaloneLedger: userDatabaseDrill,
});

export async function drillInNewLab(
  session: DrillSession & { readonly request: LabDrillRequest },
  runbook: RunbookFactory | undefined = session.userDatabaseDrill?.runbookOf,
): Promise<DrillResult> {
  await using lab = await openDrillLab(session, labOptionsFor(session));
  return await drillInLab(session.request, lab.context, runbook);
}

export const drillInLab = (
  request: LabDrillRequest,
  context: LabDrillContext,
  runbookOf?: RunbookFactory,
): Promise<DrillResult> =>
  runDrill(labSites(request, context, engineWorkload(request, context, runbookOf)), {
    ...context,
    series: request.series,
  });

/** Prepares the evidence directory and provisions the lab's software. `file` is the plan's file. */
export async function prepareDrillSession(
  plan: Plan,
  options: { readonly file: string; readonly evidence?: string | undefined; readonly links?: LinkDriverKind },
  signal: AbortSignal,
  provisionClusters?: () => Promise<Pick<DrillSession, "clusters">>,
): Promise<DrillSession> {
  const evidenceRoot = options.evidence ?? evidenceDirectory();
  await prepareEvidenceRoot(evidenceRoot);
  const clusters = await provisionClusters?.();
  const software = await provisionLab(plan, signal, options.links);
  const planText = await readUserText(options.file);
  return { plan, planText, software, ...clusters, evidenceRoot, signal, onProgress: liveOutput() };
}
