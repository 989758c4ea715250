// States what a rehearsal or a drill does not show, because the application ran with files of this host. The result, the report and the
// proof record all have these sentences. Pure.
import { summariseFileCounts } from "../report/wording.ts";
import type { FileCount, SourceResult } from "../result.ts";
import type { RehearsalSpec } from "../spec.ts";

export interface HostFileSummary {
  readonly hiddenPaths: readonly FileCount[];
  /** When each file in `paths` that counts as a program or configuration last changed. */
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

export function hostFileLimitations(
  { paths, replaceablePaths, services, checks }: RehearsalSpec,
  files: HostFileSummary,
  sources: readonly Pick<SourceResult, "dataTime">[],
): string[] {
  const runsCommands = services.length > 0 || checks.some(({ probe }) => probe.kind === "command");
  const statement = (title: string, list: string, meaning: string) =>
    list === "" ? [] : [`${title}: ${list}. ${meaning}`];
  return [
    ...statement(
      "Not from a backup",
      [...paths, ...(runsCommands ? ["/usr"] : [])].join(", "),
      "Their recovery was not tested, and the checks could read any data in them that is named like a program or configuration.",
    ),
    ...statement(
      "Changed on the host since the backup",
      summariseFileCounts(changedSinceBackup(files, sources)),
      "They were visible as programs or configuration. If the application writes them, they are data that no backup provided.",
    ),
    ...statement(
      "Declared replaceable without a backup",
      replaceablePaths.join(", "),
      "This was not verified.",
    ),
    ...statement(
      "Hidden files",
      summariseFileCounts(files.hiddenPaths),
      "They may be data that no backup provided. A check that skips missing input may have passed because they were absent.",
    ),
  ];
}
