// Runs a rehearsal from start to end (docs/how-to/rehearse.md).
//
//   find the backups ─► check the disk space ─► create the environment ─► restore ─► start ─► check ─► report ─► remove everything
//
// The environment exists before any data is fetched. Repositories are read outside it, so their credentials never enter.
import { OutlastError } from "../../core/outcome.ts";
import { problemFromFailure } from "../../core/problem.ts";
import { newBackupId } from "../../engines/backup/backup-id.ts";
import { provideSandboxTools } from "../../platform/linux/sandbox/sandbox.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";
import { removeAllLeftoverScans } from "../../storage/backup/external/scan-directory.ts";
import { planAddresses } from "./addresses.ts";
import { openEnvironment } from "./environment.ts";
import { concludeRehearsal, type RehearsalResult } from "./result.ts";
import { secretMasker } from "./secrets.ts";
import { resolveSources, type SourceContext } from "./sources.ts";
import type { RehearsalSpec } from "./spec.ts";
import { type Journal, newJournal, recordAftermath, runSteps, updateSource } from "./steps.ts";
import { createWorkspace, removeLeftoverWorkspaces, requireDiskSpace, watchDiskSpace } from "./workspace.ts";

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

const interruptedError = (): OutlastError =>
  new OutlastError(
    {
      code: "INTERRUPTED",
      definite: false,
      what: "the rehearsal was interrupted, and its copy was removed",
      where: "outlast rehearse",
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

async function run(
  spec: RehearsalSpec,
  outerContext: RehearsalContext,
  stop: AbortController,
): Promise<FinishedRehearsal> {
  const mask = secretMasker(spec);
  const progress = (line: string) => outerContext.progress(mask(line));
  const context = { ...outerContext, progress, signal: AbortSignal.any([outerContext.signal, stop.signal]) };
  const { clock, signal, cacheDirectory } = context;
  await removeLeftoverWorkspaces(cacheDirectory, progress);
  await removeAllLeftoverScans(cacheDirectory);
  const tools = await provideSandboxTools(cacheDirectory, context);
  await using cleanup = new AsyncDisposableStack();
  const workspace = cleanup.use(await createWorkspace(context.directory, cacheDirectory)).directory;

  const start = clock.wall();
  const journal = newJournal(spec, clock);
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
    return Object.assign(cleanup.move(), { result: concludeRehearsal(spec, metadata, masked), enterCommand });
  }

  const sources = await resolveSources(spec, context).catch(recordFailure);
  if (sources === null) return finish(null);
  for (const {
    spec: { name },
    engine,
    server,
    backup,
  } of sources)
    updateSource(journal, name, {
      engine,
      version: server?.installation.version ?? null,
      backup: backup.kind === "repository" ? backup.choice.backup.id : null,
    });
  await requireDiskSpace(
    workspace,
    sources.reduce((sum, { bytes }) => sum + bytes, 0),
  );
  cleanup.use(watchDiskSpace(workspace, clock, (error) => stop.abort(error)));
  const databases = sources.flatMap(({ spec: { name, hosts }, engine, server }) =>
    server === null ? [] : [{ name, hosts, engine, port: server.port }],
  );
  const plan = { spec, sources, workspace, tools, addressPlan: planAddresses(databases, spec.services) };
  const environment = cleanup.use(await openEnvironment(plan, context));
  journal.endPhase("prepare");

  function showOutput(title: string, text: string): void {
    // Control characters in a log could rewrite the user's terminal.
    if (text !== "")
      progress(`${title}:\n${text.replaceAll(/(?![\n\t])\p{Cc}/gu, "").replaceAll(/^/gm, "  | ")}`);
  }
  const steps = { ...context, ...plan, environment, journal, mask, showOutput };
  await runSteps(steps).catch(recordFailure);
  if (journal.problems.some(({ code }) => code === "ENVIRONMENT_FAILED")) return finish(null);
  await recordAftermath(steps).catch(recordFailure);
  return finish(environment.enterCommand);
}

/** Throws if the rehearsal cannot begin or is interrupted. A failure of the recovery itself is in the result. */
export async function rehearse(spec: RehearsalSpec, context: RehearsalContext): Promise<FinishedRehearsal> {
  const stop = new AbortController();
  try {
    return await run(spec, context, stop);
  } catch (cause) {
    // A failed clean-up is wrapped in a SuppressedError, and must not be reported as a clean interruption.
    if (cause instanceof SuppressedError) throw cause;
    stop.signal.throwIfAborted();
    throw context.signal.aborted ? interruptedError() : cause;
  }
}
