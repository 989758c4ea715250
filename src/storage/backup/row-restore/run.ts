// Runs a row restore or its undo: connects, shows the differences, asks for confirmation, and writes.
import { resolve } from "node:path";
import { OutlastError, usageError } from "../../../core/outcome.ts";
import type { Problem } from "../../../core/problem.ts";
import type {
  LiveRowTarget,
  RestoredRowSource,
  RowRestoreContext,
} from "../../../engines/backup/row-restore-contract.ts";
import { parseTargetUrl, redactedUrl } from "../../../engines/connection-string/target-url.ts";
import { readConnectionString } from "../../../engines/shared/read-connection-string.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { driverEnvironment } from "../../../platform/runtime/directories.ts";
import { printJson, printProgress } from "../../../platform/runtime/print.ts";
import { rowRestoreDriverFor } from "../drivers.ts";
import {
  printRestoredRows,
  printRestoreProblems,
  printRowDifferences,
  printRowRestoreJson,
  printUndoneRows,
} from "../output/row-restore-messages.ts";
import { readRestoreProblems } from "../restore/problem-record.ts";
import { executeRowRestore, planRowRestore, shouldFireTriggers } from "./plan.ts";
import type { TableArgument } from "./select-tables.ts";
import { readUndoRecordHeader } from "./undo-record.ts";
import { requireAllRows } from "./still-missing.ts";
import { tablesWrittenByUndo, undoRowRestore } from "./undo.ts";

export interface RowRestoreRequest {
  readonly from?: string;
  readonly undo?: string;
  readonly into: string;
  readonly table: readonly TableArgument[];
  readonly changedBy: readonly string[];
  readonly assumeUpdated: readonly string[];
  readonly triggers?: "run" | "off";
  readonly record?: string;
  readonly dryRun?: boolean;
  /** Throws unless the user agrees. `verb` is the command that needs the confirmation. */
  readonly confirm: (verb: string) => Promise<void>;
  readonly output: "text" | "json";
}

/** Returns the problems of the restore that created `from`. */
export async function runRowRestore(
  options: RowRestoreRequest,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  let isCommitted = false;
  try {
    return await restoreOrUndo(options, signal, () => (isCommitted = true));
  } catch (cause) {
    const isUnknown = cause instanceof OutlastError && cause.failure.code === "PUT_BACK_UNKNOWN";
    throw signal.aborted && !isUnknown && !isCommitted ? interrupted(options.into, cause) : cause;
  }
}

const interrupted = (into: string, cause: unknown): OutlastError =>
  new OutlastError(
    {
      code: "INTERRUPTED",
      definite: true,
      what: "interrupted; nothing was changed",
      where: redactedUrl(parseTargetUrl(into)),
      next: "run the same command again",
      cause,
    },
    130,
  );

async function restoreOrUndo(
  options: RowRestoreRequest,
  signal: AbortSignal,
  onCommit: () => void,
): Promise<readonly Problem[]> {
  const { from, undo: undoDirectory, into } = options;
  if ((from === undefined) === (undoDirectory === undefined))
    throw usageError(
      "exactly one of --from and --undo is required",
      "outlast restore-rows",
      "use --from with the directory that 'outlast restore' created, or --undo with the undo record of an earlier run",
    );
  const url = readConnectionString(into, "--into");
  const driver = await rowRestoreDriverFor(url.scheme);
  const task: RowRestoreContext = { ...driverEnvironment(), url, signal, progress: printProgress };
  if (undoDirectory !== undefined) {
    const header = await readUndoRecordHeader(resolve(undoDirectory));
    await using live = await driver.openLive(task);
    await undoRows(options, resolve(undoDirectory), header, live);
    return [];
  }
  await using live = await driver.openLive(task);
  const directory = resolve(from ?? "");
  return await driver.withRestored(directory, live.database, task, (restored) =>
    copyRows(options, directory, { restored, live }, signal, onCommit),
  );
}

async function copyRows(
  options: RowRestoreRequest,
  directory: string,
  databases: { readonly restored: RestoredRowSource; readonly live: LiveRowTarget },
  signal: AbortSignal,
  onCommit: () => void,
): Promise<readonly Problem[]> {
  const { changedBy, assumeUpdated, output } = options;
  const problems = await readRestoreProblems(directory);
  const context = { ...databases, progress: printProgress };
  const plan = await planRowRestore(context, { tables: options.table, changedBy, assumeUpdated });
  if (output === "text") printRowDifferences(plan, changedBy.length > 0);
  printRestoreProblems(problems, directory);
  if (options.dryRun === true || plan.tablesToChange.length === 0) {
    if (output === "json") printRowRestoreJson(plan, null, null, problems);
    if (options.dryRun !== true) requireAllRows(plan, null);
    return problems;
  }
  const triggers = shouldFireTriggers(options.triggers, plan.tablesWritten);
  await options.confirm("restore-rows");
  const at = clock.wall();
  const undoDirectory = resolve(options.record ?? `${directory}.put-back-${at.replaceAll(/[:.]/g, "-")}`);
  const result = await executeRowRestore({ ...context, plan, triggers, undoDirectory, at, signal });
  onCommit();
  if (output === "json") printRowRestoreJson(plan, result, undoDirectory, problems);
  else printRestoredRows(result, undoDirectory, databases.live.displayUrl, options.triggers);
  requireAllRows(plan, result);
  if (problems.length > 0)
    printProgress("next: the rows were committed; check them for the problems that the restore reported");
  return problems;
}

async function undoRows(
  options: RowRestoreRequest,
  directory: string,
  header: Awaited<ReturnType<typeof readUndoRecordHeader>>,
  live: LiveRowTarget,
): Promise<void> {
  const firesTriggers = shouldFireTriggers(
    options.triggers,
    tablesWrittenByUndo(header, await live.tables()),
  );
  printProgress(
    `undoing the rows restored into ${header.into} at ${header.at}: ${header.tables.map(({ name }) => name).join(", ")}`,
  );
  if (options.dryRun === true) return;
  await options.confirm("restore-rows --undo");
  const undone = await undoRowRestore({ live, directory, header, firesTriggers });
  if (options.output === "json") printJson({ items: undone });
  else printUndoneRows(undone);
}
