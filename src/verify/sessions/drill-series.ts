// Runs a scenario one or more times, each time in a new lab.
import { definiteError, OutlastError, usageError } from "../../core/outcome.ts";
import { rejectUnknownSites } from "../../core/plan/known-sites.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { loadPlan } from "../../plan/load.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { newId, newSeed, SEED_MAX } from "../../platform/runtime/random.ts";
import { rewriteReports } from "../evidence/build-report.ts";
import type { DiskKind } from "../lab/disks/disks.ts";
import type { LinkDriverKind } from "../lab/link.ts";
import { assertProfilesSupported } from "../load/profiles.ts";
import { checkClusterFaultSupport, checkProfileSupport } from "../sites/kubernetes/plan-support.ts";
import { restoreDrillOf } from "../sites/lab/backups/restore-drill.ts";
import type { LabFault } from "../sites/lab/faults/fault.ts";
import type { PositiveControl } from "../sites/lab/positive-controls.ts";
import { checkScenarioSupport } from "../sites/lab/scenario-support.ts";
import { userDatabaseDrillOf } from "../sites/lab/user-databases/user-database-drill.ts";
import { chooseHold } from "./hold.ts";
import { drillInNewLab, type DrillSession, prepareDrillSession } from "./lab-drill.ts";
import { liveOutput, type VerboseOption } from "./live-output.ts";
import type { DrillFromBackup } from "./drill-from-backup.ts";
import { requireDrillFromBackup } from "../sites/lab/from-backup/support.ts";

/** The options of a drill wherever it runs. `deadline` is in milliseconds, and the phases are in seconds. */
export interface DrillCommandOptions extends VerboseOption {
  readonly file: string;
  readonly site?: string;
  readonly seed?: number;
  readonly rate: number;
  readonly deadline: number;
  readonly before: number;
  readonly hold: number;
  readonly after: number;
  readonly evidence?: string;
}

export interface DrillSeriesOptions extends DrillCommandOptions {
  readonly peer?: string;
  readonly runs: number;
  /** False if `rate` is only the default. */
  readonly isRateExplicit: boolean;
  /** True if `hold` is only the default, which is then extended to outlast the plan's recovery. */
  readonly extendsHold?: boolean;
  readonly profiles: readonly string[];
  /** True if `profiles` is only the default, which clients in clusters replace. */
  readonly hasDefaultProfiles?: boolean;
  readonly disks?: DiskKind;
  readonly links: LinkDriverKind;
  readonly kubernetes?: boolean;
  /** Set if the sites start from the user's backup. */
  readonly userData?: Pick<DrillFromBackup, "rehearsal" | "context"> | undefined;
  readonly unsafeNoFsync?: boolean;
  readonly unsafeStaleReads?: boolean;
  readonly unsafeDeleteAcknowledged?: boolean;
  readonly unsafeClockApart?: boolean;
  readonly unsafeHoldCopies?: boolean;
  readonly unsafeNoHints?: boolean;
}

/**
 * The default rate if each operation spawns a process, or if all sites sync to one real disk beside the user's
 * application. A higher one would measure this machine instead.
 */
const REDUCED_RATE = 5;

function rateOf({ workload }: Plan, { rate, isRateExplicit, userData }: DrillSeriesOptions): number {
  // The clusters leave little of a small machine for clients that are processes.
  if (workload.program?.claims !== undefined && !isRateExplicit) return 1;
  const isCostly = workload.program !== undefined || userData !== undefined;
  return isCostly && !isRateExplicit ? REDUCED_RATE : rate;
}

/** `provisionClusters` is called once the options have been validated. `loadedPlan` is the plan, if its file has been read. */
export async function runDrillSeries(
  fault: LabFault,
  options: DrillSeriesOptions,
  provisionClusters: (plan: Plan) => Promise<Pick<DrillSession, "clusters">>,
  signal: AbortSignal,
  loadedPlan?: Plan,
): Promise<DrillResult[]> {
  const userPlan = loadedPlan ?? (await loadPlan(options.file));
  const scenarioProblem = checkScenarioSupport(userPlan, fault, options.file);
  if (scenarioProblem !== null) throw new OutlastError(scenarioProblem, 2);
  if (fault.needs === "clusters" && options.kubernetes !== true) throw needsClusters(fault);
  const { userData } = options;
  if (userData !== undefined) requireDrillFromBackup(userPlan, fault);
  const userDatabaseDrill = (await restoreDrillOf(userPlan, fault)) ?? (await userDatabaseDrillOf(userPlan));
  const plan = userDatabaseDrill?.plan ?? userPlan;
  rejectUnknownSites(plan, { "--site": options.site, "--peer": options.peer });
  refusePeer(fault, options);
  const inClusters = options.kubernetes === true && plan.eastWest !== undefined;
  const profiles = inClusters && options.hasDefaultProfiles === true ? ["service"] : options.profiles;
  const unsupported =
    (options.kubernetes === true ? checkClusterFaultSupport(plan, fault) : null) ??
    checkProfileSupport(profiles, inClusters);
  if (unsupported !== null) throw new OutlastError(unsupported, 2);
  assertProfilesSupported(plan, profiles);
  const hold = await chooseHold(plan, fault, options);
  if (hold.notice !== null) printProgress(hold.notice);
  const session = await prepareDrillSession(plan, options, signal, () => provisionClusters(plan));
  const controls: PositiveControl[] = [
    ...(options.unsafeNoFsync === true ? (["no-fsync"] as const) : []),
    ...(options.unsafeStaleReads === true ? (["stale-reads"] as const) : []),
    ...(options.unsafeClockApart === true ? (["clock-apart"] as const) : []),
    ...(options.unsafeHoldCopies === true ? (["hold-copies"] as const) : []),
    ...(options.unsafeNoHints === true ? (["no-hints"] as const) : []),
    ...(options.unsafeDeleteAcknowledged === true ? (["delete-acknowledged"] as const) : []),
  ];
  async function drill(run: Parameters<typeof drillInNewLab>[0]): Promise<DrillResult> {
    if (userData === undefined) return await drillInNewLab(run);
    const { drillFromBackup } = await import("./drill-from-backup.ts");
    const extendsHold = options.extendsHold === true;
    return await drillFromBackup(run, { ...userData, planFile: options.file, extendsHold });
  }
  return await repeatDrill(options, session.evidenceRoot, ({ seed, series }) =>
    drill({
      ...session,
      ...(userDatabaseDrill === null ? {} : { userDatabaseDrill }),
      onProgress: liveOutput(options),
      request: {
        fault,
        site: options.site ?? null,
        peer: options.peer ?? null,
        load: {
          ratePerSecond: rateOf(plan, options),
          deadlineMs: options.deadline,
          profiles,
        },
        seed,
        phasesMs: { before: options.before * 1000, hold: hold.seconds * 1000, after: options.after * 1000 },
        series,
        controls,
      },
      disks: options.disks ?? null,
    }),
  );
}

/** Runs the drills of a series in turn, each with its own seed, and then adds the other runs to each one's report. */
export async function repeatDrill(
  { runs, seed: firstSeed = newSeed() }: Pick<DrillSeriesOptions, "runs" | "seed">,
  evidenceRoot: string,
  drill: (run: {
    readonly seed: number;
    readonly series: DrillResult["metadata"]["series"];
  }) => Promise<DrillResult>,
): Promise<DrillResult[]> {
  const id = newId().slice(0, 8);
  const results: DrillResult[] = [];
  for (let run = 1; run <= runs; run += 1) {
    if (runs > 1) printProgress(`run ${run} of ${runs}`);
    results.push(
      await drill({
        seed: (firstSeed + run - 1) % SEED_MAX,
        series: runs > 1 ? { id, run, of: runs } : null,
      }),
    );
  }
  if (results.length > 1)
    await rewriteReports(
      evidenceRoot,
      results.map((result) => result.metadata.id),
    );
  return results;
}

const needsClusters = ({ kind }: LabFault): OutlastError =>
  definiteError(
    "DRILL_NEEDS_CLUSTERS",
    2,
    `${kind} targets a Kubernetes cluster, but this lab does not run Kubernetes`,
    `outlast drill run ${kind}`,
    "add --kubernetes, which needs root",
  );

/** Throws OutlastError (USAGE) if the fault takes no peer, or the peer is the site itself. */
export function refusePeer({ kind, takesPeer }: LabFault, { site, peer }: DrillSeriesOptions): void {
  if (peer === undefined) return;
  const what =
    takesPeer !== true
      ? `${kind} affects a single site and takes no --peer`
      : site === peer
        ? `--site and --peer are both ${site}`
        : null;
  if (what !== null)
    throw usageError(
      what,
      `--peer ${peer}`,
      takesPeer === true ? "choose another site, or omit --peer" : "omit --peer",
    );
}
