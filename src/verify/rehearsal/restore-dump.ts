// Restores a dump as a rehearsal does, and leaves a server's directory that is fit for production (docs/how-to/restore.md).
//
// The work directory is inside the target, so that the loaded files only have to be renamed, and a failure leaves the target empty.
import { rename } from "node:fs/promises";
import { join } from "node:path";
import type { BackupIdentity } from "../../core/api/proof-record.ts";
import { OutlastError, usageError } from "../../core/outcome.ts";
import { type Problem, warning } from "../../core/problem.ts";
import { rehearsalDriverFor } from "../../engines/table.ts";
import { listDirectory } from "../../platform/runtime/files/files.ts";
import { syncFileSystem, syncWhileWriting } from "../../platform/runtime/files/syncfs.ts";
import { claimRestoreDirectory } from "../../storage/backup/restore/target-directory.ts";
import { isCausedByHost } from "./blame.ts";
import { dataDirectoryOf } from "./environment.ts";
import {
  openSteps,
  openWorkspace,
  type RehearsalContext,
  reserveDiskSpace,
  withRehearsalContext,
} from "./rehearse.ts";
import { summariseList } from "./report/wording.ts";
import { resolveSources } from "./sources.ts";
import type { RehearsalSpec } from "./spec.ts";
import { newJournal } from "./journal.ts";
import { restoreSource } from "./steps.ts";
import { removeLeftoverWorkspaces } from "./workspace.ts";

export interface RestoredDump {
  readonly backup: string;
  readonly identity: BackupIdentity;
  readonly engine: string;
  readonly version: string;
  readonly folder: string;
  readonly tookMs: number;
  /** What the dump lacked, and had to be added. */
  readonly additions: readonly string[];
  /** The command that starts the server. */
  readonly start: string;
  readonly problems: readonly Problem[];
}

/** Leaves the server's files in `context.directory`. */
async function load(spec: RehearsalSpec, context: RehearsalContext, stop: AbortController) {
  await using workspace = await openWorkspace(context);
  const sources = await resolveSources(spec, workspace.directory, context);
  const [source] = sources;
  if (source?.backup.kind !== "dump" || source.server === null)
    throw usageError(
      "this location is a repository of Outlast's",
      "outlast restore",
      "give it with --repository",
    );
  const { engine, backup, server } = source;
  const target = { programs: server.installation.programs, dataDirectory: context.directory };
  const delivery = await (await rehearsalDriverFor(engine))?.planDelivery?.(target, context.signal);
  if (delivery === undefined)
    throw usageError(
      `this is a dump of ${engine}, and Outlast restores only those of PostgreSQL and MariaDB`,
      backup.identity.name,
      "load it with the engine's own client; 'outlast rehearse' can test it",
    );
  const journal = newJournal(spec, [], context.clock);
  // Nothing that the dump has started outlives this block.
  {
    await using _diskWatch = await reserveDiskSpace(workspace, sources, 0, context, stop);
    await using steps = await openSteps(
      { spec: { ...spec, user: delivery.user }, sources, workspace, hiddenFiles: [] },
      journal,
      context,
    );
    await syncWhileWriting(
      context.directory,
      context.signal,
      restoreSource(source, { ...steps, isDurable: true }),
    );
  }
  const loaded = dataDirectoryOf(workspace.directory, source.spec.name);
  for (const name of await listDirectory(loaded))
    await rename(join(loaded, name), join(context.directory, name));
  const { additions = [], omittedTables = [] } = journal.sources[0] ?? {};
  // An old or filtered backup may be all that is left.
  const warnings = backup.problems.map((problem): Problem => ({ ...problem, severity: "warning" }));
  if (omittedTables.length > 0)
    warnings.push(
      warning(
        "DUMP_FILTERED",
        `the dump leaves out the rows of ${summariseList(omittedTables)}`,
        "restore them from another backup, if they are needed",
      ),
    );
  return {
    delivery,
    facts: {
      backup: backup.identity.name,
      identity: backup.identity,
      engine,
      version: server.installation.version,
      additions,
      problems: [...warnings, ...journal.problems],
    },
  };
}

/** `spec` has one source, and `outer.directory` is the target, which must be empty or not exist. */
export const restoreDump = (spec: RehearsalSpec, outer: RehearsalContext): Promise<RestoredDump> =>
  withRehearsalContext("restore", spec, outer, async (context, stop) => {
    const { clock, signal } = context;
    const startMs = clock.nowMs();
    await removeLeftoverWorkspaces(context.cacheDirectory, context.progress);
    await using claimed = await claimRestoreDirectory(context.directory, context);
    await claimed.empty();
    const { delivery, facts } = await load(spec, context, stop).catch((cause: unknown) => {
      // The environment reports every failure with one exit code.
      if (!(cause instanceof OutlastError) || cause.exitCode !== 1) throw cause;
      throw isCausedByHost(cause.failure, "recover") ? new OutlastError(cause.failure, 3) : cause;
    });
    const start = await delivery.finish();
    await syncFileSystem(claimed.directory, signal);
    await claimed.handOver();
    return { ...facts, folder: claimed.directory, tookMs: Math.round(clock.nowMs() - startMs), start };
  });
