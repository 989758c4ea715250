// Copies that have only what has changed since a complete one (PostgreSQL 17 and newer, with summarize_wal on). Each stands on a complete copy
// and on no other one, so a restore needs two at most, and losing one harms no other. Pure.
import { z } from "zod";
import type { BackupRecord } from "../../domain/backup.ts";
import { VERIFY_FAILED } from "../doubts.ts";

/** When this part of a complete copy has changed, reading both takes so much longer that a new one is due. */
const CHANGED_MOST = 0.25;
/** PostgreSQL forgets after ten days which pages have changed (wal_summary_keep_time), and there is a day for each that fails. */
const AGE_MAX_MS = 7 * 86_400_000;

interface Present {
  readonly cluster: string;
  readonly version: string;
  readonly nowMs: number;
}

const seriesOf = (version: string): string => version.split(".")[0] ?? version;

/** The copy that the next one can stand on; null: it has to be complete. */
export function completeBefore(
  records: readonly BackupRecord[],
  { cluster, version, nowMs }: Present,
): BackupRecord | null {
  // It is not known which backups the damage affects.
  if (records.some(({ failed }) => failed === VERIFY_FAILED)) return null;
  const own = records
    .filter((record) => record.kind === "whole" && record.cluster === cluster)
    .toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
  // Of all complete ones only the newest: retention never takes it, as the newest copy is or needs it.
  const complete = own.find(({ on = null }) => on === null);
  if (complete === undefined || (complete.manifest ?? null) === null) return null;
  const age = nowMs - Date.parse(complete.at);
  if (seriesOf(complete.version) !== seriesOf(version) || age < 0 || age > AGE_MAX_MS) return null;
  const last = own.find(({ on = null }) => on === complete.id);
  return (last?.brought ?? 0) > CHANGED_MOST * complete.bytes ? null : complete;
}

const manifest = z.object({
  Files: z.array(
    z.object({ Path: z.string().optional(), "Encoded-Path": z.string().optional(), Size: z.number() }),
  ),
});

/** PostgreSQL's names for a file of which it sends only the changed pages. */
const PARTIAL = /(^|\/)INCREMENTAL\.([^/]+)$/;

/** How large a database two manifests come to: as much of a file as the complete copy had, where only its changed pages came. */
export function bytesTogether(completeText: string, changesText: string): number {
  const filesIn = (text: string) =>
    manifest
      .parse(JSON.parse(text))
      .Files.map(
        ({ Path: path, "Encoded-Path": encoded = "", Size: size }) =>
          [path ?? Buffer.from(encoded, "hex").toString("latin1"), size] as const,
      );
  const complete = new Map(filesIn(completeText));
  return filesIn(changesText).reduce((sum, [path, size]) => {
    const whole = path.replace(PARTIAL, "$1$2");
    return sum + (whole === path ? size : Math.max(size, complete.get(whole) ?? 0));
  }, 0);
}
