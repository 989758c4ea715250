// Remembers that this site has lost files, until it is reseeded or the affected databases are dropped. WAL replay recreates a missing
// file with only the pages that it changes, and a rewind adds the files that are still missing. The databases then open again, but lack rows.
import { impairmentProblem } from "../../../core/problem.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { tryWriting } from "./write-failures.ts";

interface Loss {
  /** Null if the files belong to the whole server. */
  readonly databaseIds: readonly string[] | null;
}

export interface LostFilesProbe {
  /** "unknown" if the probe was inconclusive, or found another failure. */
  readonly files: Loss | "sound" | "unknown";
  /** The databases that exist, or null if they are unknown. */
  readonly listedIds: readonly string[] | null;
  /** Earlier probes had the same finding. */
  readonly isConfirmed: boolean;
  /** The engine's process if it is the primary, which replays no WAL. */
  readonly primaryProcess: string | null;
}

/** Null if no loss is recorded. `primaryProcess` found the loss; it is null if the site may have replayed WAL since. */
export type RecordedLoss = (Loss & { readonly primaryProcess: string | null }) | null;

/**
 * Pure. A primary records a loss at once, because it may crash at its next checkpoint, and withdraws it if the files are back. A standby
 * cannot withdraw it, and so waits for a confirmation.
 */
export function nextRecordedLoss(
  recorded: RecordedLoss,
  { files, listedIds, isConfirmed, primaryProcess }: LostFilesProbe,
): RecordedLoss {
  const found = typeof files === "object" && (primaryProcess !== null || isConfirmed) ? files : null;
  if (recorded === null) return found && { ...found, primaryProcess };
  if (files === "sound" && primaryProcess !== null && primaryProcess === recorded.primaryProcess) return null;
  if (recorded.databaseIds === null || found?.databaseIds === null) return { ...recorded, databaseIds: null };
  const databaseIds = [...new Set([...recorded.databaseIds, ...(found?.databaseIds ?? [])])].filter(
    (id) => listedIds?.includes(id) ?? true,
  );
  return databaseIds.length === 0 ? null : { ...recorded, databaseIds };
}

const FILES_LOST = impairmentProblem(
  "FILES_LOST",
  "database files were missing or corrupt at this site, so its tables may lack rows",
  "put the files back before the server restarts",
);

export interface LostFilesRecord {
  note(probe: LostFilesProbe): Promise<void>;
  /** Updates the site's problems, as is needed after a reseed. */
  report(): void;
}

export function openLostFilesRecord({
  metadataFile,
  problems,
}: Pick<AgentContext, "metadataFile" | "problems">): LostFilesRecord {
  let primaryProcess: string | null = null;
  const isRecorded = () => metadataFile.current().hasLostFiles === true;
  const report = () => problems.report("lost files", isRecorded() ? [FILES_LOST] : []);
  report();
  return {
    report,
    async note(probe) {
      const databaseIds = metadataFile.current().lostDatabaseIds ?? null;
      const recorded = isRecorded() ? { databaseIds, primaryProcess } : null;
      const next = nextRecordedLoss(recorded, probe);
      primaryProcess = next?.primaryProcess ?? null;
      const isChanged = JSON.stringify(recorded?.databaseIds) !== JSON.stringify(next?.databaseIds);
      const written = isChanged
        ? metadataFile.update(() => ({
            hasLostFiles: next === null ? undefined : true,
            lostDatabaseIds: next?.databaseIds ?? undefined,
          }))
        : Promise.resolve();
      await tryWriting(problems, "its record of lost files", written);
      report();
    },
  };
}
