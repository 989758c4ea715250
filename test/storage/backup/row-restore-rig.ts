// Runs the logic of `outlast restore-rows` in this process, so that the restored server starts only once per test file.
import { join } from "node:path";
import type {
  RestoredRowSource,
  RowRestoreDriver,
} from "../../../src/engines/backup/row-restore-contract.ts";
import { parseTableArgument } from "../../../src/storage/backup/row-restore/select-tables.ts";
import {
  executeRowRestore,
  type RowRestorePlan,
  planRowRestore,
  shouldFireTriggers,
} from "../../../src/storage/backup/row-restore/plan.ts";
import { requireAllRows, skippedRowsOf } from "../../../src/storage/backup/row-restore/still-missing.ts";
import type { SkippedRows } from "../../../src/storage/backup/row-restore/skipped-rows.ts";
import type { CopiedTable } from "../../../src/storage/backup/row-restore/copy-rows.ts";
import { readUndoRecordHeader } from "../../../src/storage/backup/row-restore/undo-record.ts";
import { type UndoneTable, undoRowRestore } from "../../../src/storage/backup/row-restore/undo.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { parseTargetUrl } from "../../../src/engines/connection-string/target-url.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";

export interface RowRestoreArguments {
  readonly tables?: readonly string[];
  readonly changedBy?: readonly string[];
  readonly assumeUpdated?: readonly string[];
  readonly triggers?: "run" | "off";
  /** Hides the tables whose names lack this text, so that independent cases can share one database. */
  readonly within?: string;
  /** Defaults to the rig's own database. */
  readonly into?: string;
}

export interface RowRestoreRun {
  readonly plan: RowRestorePlan;
  readonly done: readonly CopiedTable[];
  readonly skipped: readonly SkippedRows[];
  readonly record: string;
  /** Throws what the command throws after it has printed the result. */
  requireAllRows(): void;
}

export interface RowRestoreRig extends AsyncDisposable {
  plan(request?: RowRestoreArguments): Promise<RowRestorePlan>;
  putBack(request?: RowRestoreArguments): Promise<RowRestoreRun>;
  undo(record: string, triggers?: "run" | "off"): Promise<readonly UndoneTable[]>;
}

export async function openRowRestoreRig(
  driver: RowRestoreDriver,
  { from, into, root }: { readonly from: string; readonly into: string; readonly root: string },
): Promise<RowRestoreRig> {
  const signal = AbortSignal.timeout(1_200_000);
  const task = (url: string) => ({
    url: parseTargetUrl(url),
    cacheDirectory: defaultCacheDirectory(),
    env: {},
    home: root,
    signal,
    progress: () => undefined,
  });
  const opened = Promise.withResolvers<RestoredRowSource>();
  const closed = Promise.withResolvers<void>();
  const holding = driver.withRestored(from, "shop", task(into), async (rows) => {
    opened.resolve(rows);
    await closed.promise;
  });
  holding.catch(opened.reject);
  const restored = await opened.promise;
  let records = 0;
  const planned = async (
    request: RowRestoreArguments,
    running: Awaited<ReturnType<RowRestoreDriver["openLive"]>>,
  ) => {
    const tables = (request.tables ?? []).flatMap((text) => parseTableArgument(text) ?? []);
    const visible = <T extends Pick<RestoredRowSource, "tables">>(database: T): T => ({
      ...database,
      tables: async () => (await database.tables()).filter(({ name }) => name.includes(request.within ?? "")),
    });
    const both = { restored: visible(restored), live: visible(running), progress: () => undefined };
    return {
      both,
      plan: await planRowRestore(both, {
        tables,
        changedBy: request.changedBy ?? [],
        assumeUpdated: request.assumeUpdated ?? [],
      }),
    };
  };
  return {
    async plan(request = {}) {
      await using running = await driver.openLive(task(request.into ?? into));
      return (await planned(request, running)).plan;
    },
    async putBack(request = {}) {
      await using running = await driver.openLive(task(request.into ?? into));
      const { both, plan } = await planned(request, running);
      const triggers = shouldFireTriggers(request.triggers, plan.tablesWritten);
      const undoDirectory = join(root, `record-${(records += 1)}`);
      const at = systemClock.wall();
      const result = await executeRowRestore({ ...both, plan, triggers, undoDirectory, at, signal });
      const skipped = skippedRowsOf(plan, result);
      return {
        plan,
        done: result.tables,
        skipped,
        record: undoDirectory,
        requireAllRows: () => requireAllRows(plan, result),
      };
    },
    async undo(directory, triggers = "run") {
      await using live = await driver.openLive(task(into));
      return await undoRowRestore({
        live,
        directory,
        header: await readUndoRecordHeader(directory),
        firesTriggers: triggers === "run",
      });
    },
    async [Symbol.asyncDispose]() {
      closed.resolve();
      await holding;
    },
  };
}
