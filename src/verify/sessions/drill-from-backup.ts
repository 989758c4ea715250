// Runs a drill whose sites start from the user's backup, with their application beside the measuring clients
// (docs/how-to/drills.md#drill-with-your-data-and-application). The lab and the application each run in a sandbox, which exists before any data is fetched.
import { dataSites, type Plan } from "../../core/plan/plan.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { checkPlan } from "../../plan/load.ts";
import { requireSupervisorSandbox } from "../../platform/linux/sandbox/sandbox.ts";
import { joinNetworkCommand } from "../lab/apply-network.ts";
import { labSandbox } from "../lab/lab-sandbox.ts";
import { resolverAddress } from "../lab/lab-config.ts";
import { labHostOf } from "../lab/topology.ts";
import { runDrill } from "../drills/run-drill.ts";
import { provideDumpServer } from "../rehearsal/dump-source.ts";
import { credentialPaths, type EnvironmentNetwork } from "../rehearsal/environment.ts";
import {
  findHostData,
  openSteps,
  openWorkspace,
  type RehearsalContext,
  reserveDiskSpace,
  withRehearsalContext,
} from "../rehearsal/rehearse.ts";
import { hostFileLimitations } from "../rehearsal/host-files/limitations.ts";
import {
  ADDITIONS_TITLE,
  additionsOf,
  HIDDEN_PATHS_REMEDY,
  summariseFileCounts,
  summariseList,
} from "../rehearsal/report/wording.ts";
import { resolveSources } from "../rehearsal/sources.ts";
import type { RehearsalSpec } from "../rehearsal/spec.ts";
import { newJournal } from "../rehearsal/journal.ts";
import { engineWorkload } from "../sites/engine/engine-workload.ts";
import { loseSiteWithDisks } from "../sites/lab/faults/lose-site.ts";
import { applicationRoutes } from "../sites/lab/from-backup/application-routes.ts";
import {
  drilledSource,
  hasPlanVersion,
  withApplicationCertificate,
  wrongVersionError,
} from "../sites/lab/from-backup/support.ts";
import { userApplication } from "../sites/lab/from-backup/user-application.ts";
import { withUserApplication } from "../sites/lab/from-backup/workload.ts";
import { labSites } from "../sites/lab/lab-sites.ts";
import type { LabDrillContext, LabDrillRequest } from "../sites/lab/request.ts";
import { type DrillSession, labOptionsFor, openDrillLab } from "./lab-drill.ts";
import { rehearsalDriverFor } from "../../engines/table.ts";
import { runbookForFault } from "../sites/lab/operator-runbook.ts";
import { problemLines } from "../../core/problem.ts";
import { planProofSubject } from "../../plan/analysis/proof.ts";
import { schedulesOf, staleBackupProblems } from "../proof/stale-backups.ts";

export interface DrillFromBackup {
  readonly rehearsal: RehearsalSpec;
  readonly context: RehearsalContext;
  readonly planFile: string;
  /** True unless the user has chosen how long the fault lasts. */
  readonly extendsHold: boolean;
}

/** The RTO does not count the clients in the region of the lost site, so the application runs in another one. Pure. */
function applicationRegion({ sites, regions, strategy }: Plan, request: LabDrillRequest): string {
  const lost = sites.find(({ name }) => name === (request.site ?? strategy.candidates?.[0]));
  return (regions.find(({ name }) => name !== lost?.region) ?? regions[0])?.name ?? "";
}

/** Finds the backups. A dump of the drilled database is loaded into the plan's version, unless it names its own. */
async function resolveForPlan(spec: RehearsalSpec, plan: Plan, workspace: string, context: RehearsalContext) {
  const resolved = await resolveSources(spec, workspace, context);
  const drilled = drilledSource(plan, resolved);
  if (hasPlanVersion(plan, drilled)) return { resolved, drilled };
  if (drilled.backup.kind !== "dump" || drilled.spec.dump.version !== undefined)
    throw wrongVersionError(plan, drilled);
  const dump = { ...drilled.spec.dump, version: plan.workload.version ?? undefined };
  const server = await provideDumpServer(
    { ...drilled.spec, dump },
    drilled.engine,
    drilled.backup.header,
    context,
  );
  const inPlanVersion = resolved.map((source) => (source === drilled ? { ...source, server } : source));
  return { resolved: inPlanVersion, drilled: drilledSource(plan, inPlanVersion) };
}

async function run(
  session: DrillSession & { readonly request: LabDrillRequest },
  { rehearsal: spec, planFile, extendsHold }: DrillFromBackup,
  context: RehearsalContext,
  stop: AbortController,
): Promise<DrillResult> {
  const { plan, request } = session;
  await using workspace = await openWorkspace(context);
  await requireSupervisorSandbox(workspace.tools, context.signal);
  const start = context.clock.wall();
  const hostData = await findHostData(spec, workspace, context);
  const { problems: liveData, hiddenFiles, hiddenPaths } = hostData;
  if (hiddenPaths.length > 0)
    context.progress(`Hidden files: ${summariseFileCounts(hiddenPaths)}\n${HIDDEN_PATHS_REMEDY}`);
  for (const line of liveData.flatMap(problemLines)) context.progress(line);
  const { resolved, drilled } = await resolveForPlan(spec, plan, workspace.directory, context);
  // The restored copy is not on a site's disk, so it stays when that disk is wiped.
  const cloneCount = dataSites(plan).length - (request.fault.kind === loseSiteWithDisks.kind ? 0 : 1);
  const clonesBytes = drilled.bytes * cloneCount;
  await using _diskWatch = await reserveDiskSpace(workspace, resolved, clonesBytes, context, stop);

  const engine = { ...drilled.server.installation, engine: plan.workload.engine };
  const software = { ...session.software, engine };
  const sandbox = await labSandbox(
    workspace,
    software,
    credentialPaths(spec, context),
    context.cacheDirectory,
  );
  await using lab = await openDrillLab(
    { ...session, plan: withApplicationCertificate(plan), software, signal: context.signal },
    { ...labOptionsFor(session), sandbox },
  );
  const { topology } = lab.context;
  const region = applicationRegion(plan, request);
  const plans = { written: (await checkPlan(planFile, session.planText)).plan, resolved: plan };
  const routes = applicationRoutes(drilled.spec.hosts, plans, topology.plan);
  const network: EnvironmentNetwork = {
    joinCommand: joinNetworkCommand(
      workspace.tools.nsenter,
      lab.context.lab.supervisorPid,
      labHostOf(topology, `clients/${region}`),
    ),
    names: routes.siteNames,
    addresses: Object.keys(routes.addresses),
    forwarding: { names: routes.balancedNames, server: resolverAddress(topology, region) },
  };
  const sources = resolved.map((source) =>
    source === drilled ? { ...source, spec: { ...source.spec, hosts: routes.virtualHosts } } : source,
  );
  await using steps = await openSteps(
    { spec, sources, workspace, network, hiddenFiles },
    newJournal(spec, hiddenPaths, context.clock),
    context,
  );

  const driver = await rehearsalDriverFor(drilled.engine);
  if (driver === undefined) throw new RangeError(`${drilled.engine} cannot be rehearsed`);
  const drill: LabDrillContext = { ...lab.context, dataBytes: () => application.dataBytes() };
  const { disksDirectory } = sandbox;
  const application = userApplication(
    { steps, drilled, driver, disksDirectory, routes, region, cloneCount },
    drill,
  );
  const runbookOf = driver.seedMember === undefined ? runbookForFault : session.userDatabaseDrill?.runbookOf;
  const schedules = (await schedulesOf(planProofSubject(plans.written), context.signal)).filter(
    ({ needsUserData }) => needsUserData,
  );
  const staleBackups = () =>
    staleBackupProblems(steps.journal.sources, start, schedules, spec.objectives.rpoMs);
  const workload = withUserApplication(
    engineWorkload(request, drill, runbookOf),
    application,
    {
      extendsHold,
      doubts: () => [
        ...liveData,
        ...staleBackups(),
        ...resolved.flatMap(({ backup }) => (backup.kind === "dump" ? backup.problems : [])),
      ],
      limitations: () => [
        ...steps.journal.limitations,
        ...additionsOf(steps.journal.sources).map((each) => `${ADDITIONS_TITLE}: ${steps.mask(each)}`),
        ...steps.journal.sources
          .filter(({ omittedTables }) => omittedTables.length > 0)
          .map(({ omittedTables }) => `The dump leaves out the rows of ${summariseList(omittedTables)}.`),
        ...hostFileLimitations(spec, hostData, steps.journal.sources),
      ],
    },
    drill,
  );
  return await runDrill(labSites(request, drill, workload), { ...drill, series: request.series });
}

export const drillFromBackup = (
  session: DrillSession & { readonly request: LabDrillRequest },
  from: DrillFromBackup,
): Promise<DrillResult> =>
  withRehearsalContext("drill", from.rehearsal, from.context, (context, stop) =>
    run(session, from, context, stop),
  );
