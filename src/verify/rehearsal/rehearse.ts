// Runs a rehearsal from start to end (docs/how-to/rehearse.md).
//
//   find the backups ─► check the disk space ─► create the environment ─► restore ─► start ─► check ─► report ─► remove everything
//
// The environment exists before any data is fetched. Repositories are read outside it, so their credentials never enter.
import { OutlastError } from "../../core/outcome.ts";
import { problemFromFailure } from "../../core/problem.ts";
import { newBackupId } from "../../engines/backup/backup-id.ts";
import type { SandboxTools } from "../../platform/linux/sandbox/command.ts";
import { provideSandboxTools } from "../../platform/linux/sandbox/sandbox.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";
import { removeAllLeftoverScans } from "../../storage/backup/external/scan-directory.ts";
import { planAddresses } from "./addresses.ts";
import { credentialPaths, type EnvironmentPlan, openEnvironment } from "./environment.ts";
import { hostFileLimitations } from "./host-files/limitations.ts";
import { type HostData, searchHostData } from "./host-files/search.ts";
import { concludeRehearsal, type RehearsalResult, withDoubts } from "./result.ts";
import { secretMasker } from "./secrets.ts";
import { type ResolvedSource, resolveSources, type SourceContext } from "./sources.ts";
import type { RehearsalSpec } from "./spec.ts";
import {
  type Journal,
  newJournal,
  recordAftermath,
  startApplication,
  startCopies,
  type StepContext,
  updateSource,
} from "./steps.ts";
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
}

/** The command that uses the environment. */
type Purpose = "rehearsal" | "drill";

const interruptedError = (purpose: Purpose): OutlastError =>
  new OutlastError(
    {
      code: "INTERRUPTED",
      definite: false,
      what: `the ${purpose} was interrupted, and its copy was removed`,
      where: purpose === "drill" ? "outlast drill run" : "outlast rehearse",
      next: "run it again",
    },
    130,
  );

/** A recovery would fail in the same way, so a failure is a result. Only a wrong command line or file is not. */
const recordingFailureIn =
  (journal: Journal, signal: AbortSignal) =>
  (cause: unknown): null => {
    if (!(cause instanceof OutlastError) || signal.aborted || cause.exitCode === 2) throw cause;
    journal.problems.push({ ...problemFromFailure("failing", cause.failure), location: cause.failure.where });
    return null;
  };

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

async function run(
  spec: RehearsalSpec,
  context: RehearsalContext,
  stop: AbortController,
): Promise<FinishedRehearsal> {
  const mask = secretMasker(spec);
  const { clock, signal } = context;
  await using cleanup = new AsyncDisposableStack();
  const workspace = cleanup.use(await openWorkspace(context));
  // The search is no part of a recovery, so it comes before the start.
  const hostData = await findHostData(spec, workspace, context);
  const { problems: liveData, hiddenFiles, hiddenPaths } = hostData;

  const start = clock.wall();
  const journal = newJournal(spec, hiddenPaths, clock);
  const recordFailure = recordingFailureIn(journal, signal);
  function finish(enterCommand: string | null): FinishedRehearsal {
    const { endPhase: _endPhase, ...observed } = journal;
    const metadata = {
      id: `${newBackupId(start)}-${spec.name}`,
      name: spec.name,
      start,
      outlastVersion: outlastVersion(),
    };
    const masked = {
      ...observed,
      unresolvedNames: observed.unresolvedNames.map(mask),
      sources: observed.sources.map((source) => ({ ...source, location: mask(source.location) })),
      checks: observed.checks.map((check) => ({ ...check, reason: check.reason && mask(check.reason) })),
      problems: observed.problems.map((each) => ({
        ...each,
        cause: mask(each.cause),
        remedy: mask(each.remedy),
        location: each.location && mask(each.location),
      })),
    };
    const limitations = hostFileLimitations(spec, hostData, observed.sources);
    const result = withDoubts(concludeRehearsal(spec, metadata, masked, limitations), liveData);
    return Object.assign(cleanup.move(), { result, enterCommand });
  }

  const sources = await resolveSources(spec, context).catch(recordFailure);
  if (sources === null) return finish(null);
  cleanup.use(await reserveDiskSpace(workspace, sources, 0, context, stop));
  const steps = cleanup.use(await openSteps({ spec, sources, workspace, hiddenFiles }, journal, context));
  if (await startCopies(steps).catch(recordFailure)) await startApplication(steps).catch(recordFailure);
  if (journal.problems.some(({ code }) => code === "ENVIRONMENT_FAILED")) return finish(null);
  await recordAftermath(steps).catch(recordFailure);
  return finish(steps.environment.enterCommand);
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

/** Throws if the rehearsal cannot begin or is interrupted. A failure of the recovery itself is in the result. */
export const rehearse = (spec: RehearsalSpec, outer: RehearsalContext): Promise<FinishedRehearsal> =>
  withRehearsalContext("rehearsal", spec, outer, (context, stop) => run(spec, context, stop));
