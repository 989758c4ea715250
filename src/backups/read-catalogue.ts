// Reads the records from which a restore chooses.
import type { BackupRecord } from "../domain/backup.ts";
import type { Failure } from "../domain/outcome.ts";
import type { Surroundings } from "./contract.ts";

/** `workload` null: all of them. Without `onUnreadable`, an unreadable record is an error: it may be the one that decides the target. */
export async function readCatalogue(
  task: Pick<Surroundings, "repository" | "signal" | "progress">,
  workload: string | null,
  onUnreadable?: (problem: Failure) => void,
): Promise<BackupRecord[]> {
  const records = await task.repository.records(workload, task.signal, onUnreadable);
  if (!records.some(({ engine, branch }) => engine === "postgresql" && branch == null)) return records;
  const { withBranches } = await import("./postgresql/earlier-records.ts");
  return await withBranches(records, task);
}

/** For callers that can go on with an incomplete catalogue. */
export const warnAbout =
  (progress: (line: string) => void) =>
  ({ code, what, next }: Failure): void =>
    progress(`warning: ${code} ${what}; ${next}`);
