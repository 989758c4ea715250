// States what a rehearsal or a drill does not show, because the application ran with files of this host. The result, the report and the
// proof record all have these sentences. Pure.
import { summariseFileCounts } from "../report/wording.ts";
import type { FileCount, SourceResult } from "../result.ts";
import type { RehearsalSpec } from "../spec.ts";

export interface HostFileSummary {
  readonly hiddenPaths: readonly FileCount[];
  /** When each file in `paths` that is declared replaceable last changed. */
  readonly visiblePaths: readonly { readonly path: string; readonly ctimesMs: readonly number[] }[];
}

/** A deployment changes files too, so these are no reason to doubt the result. */
function changedSinceBackup(
  { visiblePaths }: HostFileSummary,
  sources: readonly Pick<SourceResult, "dataTime">[],
): FileCount[] {
  const oldestMs = Math.min(
    ...sources.flatMap(({ dataTime }) => (dataTime === null ? [] : Date.parse(dataTime))),
  );
  return visiblePaths
    .map(({ path, ctimesMs }) => ({ path, files: ctimesMs.filter((ms) => ms > oldestMs).length }))
    .filter(({ files }) => files > 0);
}

/** False if nothing runs but SQL. */
export const mayReadHostFiles = ({ services, checks }: RehearsalSpec): boolean =>
  services.length > 0 || checks.some(({ probe }) => probe.kind !== "sql");

export function hostFileLimitations(
  spec: RehearsalSpec,
  files: HostFileSummary,
  sources: readonly Pick<SourceResult, "dataTime">[],
): string[] {
  const { paths, replaceablePaths } = spec;
  const statement = (title: string, list: string, meaning: string) =>
    list === "" ? [] : [`${title}: ${list}. ${meaning}`];
  return [
    ...statement(
      "Not from a backup",
      [...paths, ...(mayReadHostFiles(spec) ? ["/usr"] : [])].join(", "),
      "Their recovery was not tested.",
    ),
    ...statement(
      "Changed on the host since the backup",
      summariseFileCounts(changedSinceBackup(files, sources)),
      "They are declared replaceable. If the application writes them, they are data that no backup provided.",
    ),
    ...statement(
      "Declared replaceable without a backup",
      replaceablePaths.join(", "),
      "This was not verified.",
    ),
    ...statement(
      "Hidden files",
      summariseFileCounts(files.hiddenPaths),
      "No package has their contents and they are not in spec.paths, so the environment did not have them.",
    ),
  ];
}
