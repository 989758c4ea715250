// Runs a rehearsal from start to end (docs/how-to/rehearse.md).
//
//   find the backups ─► check the disk space ─► create the environment ─► restore ─► start ─► verify ─► check ─► report ─► remove everything
//
// The environment exists before any data is fetched. Repositories are read outside it, so their credentials never enter.
import { hostname } from "node:os";
import type { BackupIdentity } from "../../core/api/proof-record.ts";
import type { BackupRecord } from "../../core/backup.ts";
import { OutlastError } from "../../core/outcome.ts";
import type { Problem } from "../../core/problem.ts";
import { newBackupId } from "../../engines/backup/backup-id.ts";
import type { SandboxTools } from "../../platform/linux/sandbox/command.ts";
import { provideSandboxTools } from "../../platform/linux/sandbox/sandbox.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { systemUserName } from "../../platform/linux/user-name.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";
import { removeAllLeftoverScans } from "../../storage/backup/external/scan-directory.ts";
import { planAddresses } from "./addresses.ts";
import { isCausedByHost } from "./blame.ts";
import type { DumpBackup } from "./dump-source.ts";
import { credentialPaths, type EnvironmentPlan, openEnvironment } from "./environment.ts";
import { hostFileLimitations } from "./host-files/limitations.ts";
import { type HostData, NO_HOST_DATA, searchHostData } from "./host-files/search.ts";
import { type BaselineOptions, compareWithBaseline, type SaveBaseline } from "./inventory/baseline.ts";
import { concludeRehearsal, type Observations, type RehearsalResult, withDoubts } from "./result.ts";
import { secretMasker } from "./secrets.ts";
import { showProgress } from "./show-progress.ts";
import { type ResolvedSource, resolveSources, type SourceContext } from "./sources.ts";
import type { RehearsalSpec } from "./spec.ts";
import { type Journal, newJournal, updateSource } from "./journal.ts";
import { recordAftermath, startApplication, startCopies, type StepContext } from "./steps.ts";
import {
  createWorkspace,
  removeLeftoverWorkspaces,
  requireDiskSpace,
  watchDiskSpace,
  type Workspace,
} from "./workspace.ts";

export interface RehearsalContext extends SourceContext {
  readonly clock: Clock;
  /** The directory in which the copy is made. */
  readonly directory: string;
}

/** Disposing of it stops the environment and removes the copy. */
export interface FinishedRehearsal extends AsyncDisposable {
  readonly result: RehearsalResult;
  /** The script that enters the environment; null if the rehearsal failed before there was one. */
  readonly enterCommand: string | null;
  /** Makes its inventories those with which the next rehearsal is compared. Only for one that has passed. Returns warnings. */
  saveBaselines(): Promise<Problem[]>;
}

/** The command that uses the environment. */
type Purpose = keyof typeof COMMANDS;
const COMMANDS = {
  rehearsal: "outlast rehearse",
  drill: "outlast drill run",
  restore: "outlast restore",
} as const;

const interruptedError = (purpose: Purpose): OutlastError =>
  new OutlastError(
    {
      code: "INTERRUPTED",
      definite: false,
      what: `the ${purpose} was interrupted, and its copy was removed`,
      where: COMMANDS[purpose],
      next: "run it again",
    },
    130,
  );

export interface RehearsalWorkspace extends Workspace {
  readonly tools: SandboxTools;
}

/** Also removes what killed rehearsals have left behind. */
export async function openWorkspace(context: RehearsalContext): Promise<RehearsalWorkspace> {
  const { cacheDirectory, progress } = context;
  await removeLeftoverWorkspaces(cacheDirectory, progress);
  await removeAllLeftoverScans(cacheDirectory);
  const tools = await provideSandboxTools(cacheDirectory, context);
  return Object.assign(await createWorkspace(context.directory, cacheDirectory), { tools });
}

export const findHostData = (
  spec: RehearsalSpec,
  { directory }: Workspace,
  context: RehearsalContext,
): Promise<HostData> =>
  searchHostData(
    spec,
    [directory, context.cacheDirectory, ...credentialPaths(spec, context)],
    context.signal,
  );

/** Throws DISK_FULL now, or aborts `stop` with it until the result is disposed of. */
export async function reserveDiskSpace(
  { directory }: Workspace,
  sources: readonly ResolvedSource[],
  otherBytes: number,
  { clock }: RehearsalContext,
  stop: AbortController,
): Promise<AsyncDisposable> {
  await requireDiskSpace(
    directory,
    sources.reduce((sum, { bytes }) => sum + bytes, otherBytes),
  );
  return watchDiskSpace(directory, clock, (error) => stop.abort(error));
}

/** The ID of a restic snapshot is the SHA-256 of a file that covers all of its data. Other tools keep no checksum of a whole backup. */
const identityOfRecord = ({ id, at, bytes, snapshot }: BackupRecord): BackupIdentity => ({
  name: id,
  time: new Date(at).toISOString(),
  bytes,
  checksum: /^[\da-f]{64}$/.test(snapshot) ? `restic-snapshot:${snapshot}` : null,
});

/** Creates the environment in which the steps run. Disposing of the result stops it. */
export async function openSteps(
  {
    spec,
    sources,
    workspace,
    network,
    hiddenFiles,
  }: Pick<EnvironmentPlan, "hiddenFiles" | "spec" | "sources" | "network"> & {
    readonly workspace: RehearsalWorkspace;
  },
  journal: Journal,
  context: RehearsalContext,
): Promise<StepContext & AsyncDisposable> {
  for (const { spec: source, engine, server, backup } of sources)
    updateSource(journal, source.name, {
      engine,
      identity: backup.kind === "repository" ? identityOfRecord(backup.choice.backup) : backup.identity,
      version: server?.installation.version ?? null,
      backup: backup.kind === "repository" ? backup.choice.backup.id : null,
    });
  const databases = sources.flatMap(({ spec: { name, hosts }, engine, server }) =>
    server === null ? [] : [{ name, hosts, engine, port: server.port }],
  );
  const addressPlan = planAddresses(databases, spec.services);
  const plan = {
    spec,
    sources,
    workspace: workspace.directory,
    tools: workspace.tools,
    addressPlan,
    network,
    hiddenFiles,
  };
  const environment = await openEnvironment(plan, context);
  journal.endPhase("prepare");
  function showOutput(title: string, text: string): void {
    // Control characters in a log could rewrite the user's terminal.
    if (text !== "")
      context.progress(`${title}:\n${text.replaceAll(/(?![\n\t])\p{Cc}/gu, "").replaceAll(/^/gm, "  | ")}`);
  }
  return {
    ...context,
    ...plan,
    environment,
    journal,
    mask: secretMasker(spec),
    showOutput,
    [Symbol.asyncDispose]: () => environment[Symbol.asyncDispose](),
  };
}

function withoutSecrets(observed: Observations, mask: (text: string) => string): Observations {
  return {
    ...observed,
    unresolvedNames: observed.unresolvedNames.map(mask),
    sources: observed.sources.map((source) => ({
      ...source,
      location: mask(source.location),
      identity: source.identity && { ...source.identity, name: mask(source.identity.name) },
      additions: source.additions.map(mask),
    })),
    checks: observed.checks.map((check) => ({ ...check, reason: check.reason && mask(check.reason) })),
    problems: observed.problems.map((each) => ({
      ...each,
      what: mask(each.what),
      next: mask(each.next),
      where: each.where && mask(each.where),
    })),
  };
}

async function resolveWithProgress(
  spec: RehearsalSpec,
  { directory }: Workspace,
  context: RehearsalContext,
): Promise<ResolvedSource[]> {
  await using _progress = showProgress("finding and fetching the backups", directory, context);
  return await resolveSources(spec, directory, context);
}

/** Pure. */
function ageLimitations(
  { objectives, isScheduled }: RehearsalSpec,
  sources: Observations["sources"],
  dumps: readonly (DumpBackup & { readonly name: string })[],
): string[] {
  if (objectives.rpoMs !== null || isScheduled === true) return [];
  const names = sources
    .filter(
      ({ name, isRestored }) => isRestored && !dumps.some((dump) => dump.name === name && dump.hasAgeLimit),
    )
    .map(({ name }) => name);
  return names.length === 0
    ? []
    : [
        `No age limit (${names.join(", ")}): a backup of any age would pass. Set an RPO objective, or --max-age for a dump file.`,
      ];
}

async function run(
  spec: RehearsalSpec,
  baselineOptions: BaselineOptions,
  context: RehearsalContext,
  stop: AbortController,
): Promise<FinishedRehearsal> {
  const { clock, signal } = context;
  await using cleanup = new AsyncDisposableStack();
  const baselines: SaveBaseline[] = [];
  let hostData = NO_HOST_DATA;
  let start = clock.wall();
  let journal = newJournal(spec, [], clock);
  let dumps: (DumpBackup & { readonly name: string })[] = [];
  let steps = null as StepContext | null;
  const id = `${newBackupId(start)}-${spec.name}`;

  /** A bad backup and a host that cannot test it are results. Wrong usage, a refusal and an interruption are not. */
  function recordFailure(thrown: unknown): void {
    const cause: unknown = stop.signal.aborted ? stop.signal.reason : thrown;
    if (!(cause instanceof OutlastError) || (signal.aborted && !stop.signal.aborted)) throw cause;
    if (cause.exitCode === 2 || cause.failure.code === "ISOLATION_FAILED") throw cause;
    const { failure } = cause;
    const isOfHost = isCausedByHost(failure, steps === null ? "find" : "recover");
    journal.addProblems([failure], failure.where, () => isOfHost);
  }

  async function recover(): Promise<void> {
    const workspace = cleanup.use(await openWorkspace(context));
    // The search is no part of a recovery, so it comes before the start.
    hostData = await findHostData(spec, workspace, context);
    const { hiddenFiles, hiddenPaths } = hostData;
    [start, journal] = [clock.wall(), newJournal(spec, hiddenPaths, clock)];
    const sources = await resolveWithProgress(spec, workspace, context);
    dumps = sources.flatMap(({ spec: { name }, backup }) =>
      backup.kind === "dump" ? [{ name, ...backup }] : [],
    );
    cleanup.use(await reserveDiskSpace(workspace, sources, 0, context, stop));
    steps = cleanup.use(await openSteps({ spec, sources, workspace, hiddenFiles }, journal, context));
    for (const { fetchMs } of dumps) {
      journal.phasesMs.prepare -= fetchMs;
      journal.phasesMs.fetch += fetchMs;
    }
    if (!(await startCopies(steps))) return;
    for (const source of sources) {
      const save = await compareWithBaseline(source, id, baselineOptions, steps);
      if (save !== null) baselines.push(save);
    }
    journal.endPhase("verification");
    await startApplication(steps);
  }

  await recover()
    .then(() => signal.throwIfAborted())
    .catch(recordFailure);
  // These come last, so that a stale backup is still tested.
  for (const { name, problems } of dumps) journal.addProblems(problems, name);
  const hasEnded = () => signal.aborted || journal.problems.some(({ code }) => code === "ENVIRONMENT_FAILED");
  if (steps !== null && !hasEnded()) await recordAftermath(steps).catch(recordFailure);

  const { endPhase: _endPhase, addProblems: _addProblems, ...observed } = journal;
  const limitations = [
    ...observed.limitations,
    ...hostFileLimitations(spec, hostData, observed.sources),
    ...ageLimitations(spec, observed.sources, dumps),
  ];
  const origin = { outlastVersion: outlastVersion(), host: hostname(), user: systemUserName() };
  const result = concludeRehearsal(
    spec,
    { id, name: spec.name, start, ...origin },
    withoutSecrets({ ...observed, limitations }, secretMasker(spec)),
  );
  // A full disk may also hold the report, so the copy is removed first.
  if (stop.signal.aborted) await cleanup.disposeAsync();
  return Object.assign(stop.signal.aborted ? new AsyncDisposableStack() : cleanup.move(), {
    result: withDoubts(result, hostData.problems),
    enterCommand: hasEnded() ? null : (steps?.environment.enterCommand ?? null),
    saveBaselines: async () => (await Promise.all(baselines.map((save) => save()))).flat(),
  });
}

/** Runs `work` with a context that masks the rehearsal's secrets. If `work` aborts `stop`, the reason is thrown. */
export async function withRehearsalContext<T>(
  purpose: Purpose,
  spec: RehearsalSpec,
  context: RehearsalContext,
  work: (context: RehearsalContext, stop: AbortController) => Promise<T>,
): Promise<T> {
  const mask = secretMasker(spec);
  const stop = new AbortController();
  const progress = (line: string) => context.progress(mask(line));
  try {
    return await work({ ...context, progress, signal: AbortSignal.any([context.signal, stop.signal]) }, stop);
  } catch (cause) {
    // A failed clean-up is wrapped in a SuppressedError, and must not be reported as a clean interruption.
    if (cause instanceof SuppressedError) throw cause;
    stop.signal.throwIfAborted();
    throw context.signal.aborted ? interruptedError(purpose) : cause;
  }
}

/** Throws if the rehearsal is invalid, refused or interrupted. Any other failure is in the result. */
export const rehearse = (
  spec: RehearsalSpec,
  baselineOptions: BaselineOptions,
  outer: RehearsalContext,
): Promise<FinishedRehearsal> =>
  withRehearsalContext("rehearsal", spec, outer, (context, stop) =>
    run(spec, baselineOptions, context, stop),
  );
