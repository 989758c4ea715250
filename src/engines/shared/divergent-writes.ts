// Saves a member's divergent writes before a rewind discards them: a report to read, and the log records themselves,
// which are the only exact copy.
//
//   NAME.txt    the report, written last
//   NAME.raw/   parts of binlog files, or WAL segments; absent if there are none
import { open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { done, type Outcome } from "../../core/outcome.ts";
import { formatPlural } from "../../core/text/quantities.ts";
import { orDiskFailure } from "../../platform/runtime/files/disk-failure.ts";
import {
  makeDirectory,
  OWNER_ONLY,
  removeTree,
  syncDirectory,
  writeFileAtomic,
} from "../../platform/runtime/files/files.ts";
import { diskSpace } from "../../platform/runtime/files/disk-space.ts";
import type { MemberSpec } from "../contracts/engine.ts";
import { definiteFailure } from "./failures.ts";
import { describeMemberData } from "./stopped-member.ts";

/** The changes that a report lists. Escaping can make them four times as long, and the report must fit in one string. */
export const REPORT_BYTES_MAX = 120_000_000;
const MB = 2 ** 20;

/** The bytes with start <= offset < end. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

/** The `ranges` of the file `source`, which are saved one after the other as `name`. */
export interface LogExtract {
  readonly source: string;
  readonly name: string;
  readonly ranges: readonly ByteRange[];
}

export const rawLogDirectory = (reportFile: string): string => `${reportFile.replace(/\.txt$/, "")}.raw`;

/** If `isComplete` is false, the member may have had more. The history decides whether finding none proves anything. */
export function describeSaved(count: number, isComplete: boolean, reportFile: string): string {
  if (count === 0) return `a report saved to ${reportFile}`;
  return `${isComplete ? "" : "at least "}${formatPlural(count, "divergent transaction")} saved to ${reportFile}`;
}

export async function removeDivergentWrites(reportFile: string): Promise<void> {
  await removeTree(reportFile);
  await removeTree(rawLogDirectory(reportFile));
}

/** A hard link would not do, because recovery truncates binlog files and overwrites WAL segments in place. */
async function copyExtract({ source, name, ranges }: LogExtract, directory: string): Promise<void> {
  await using input = await open(source);
  await using output = await open(join(directory, name), "w", OWNER_ONLY);
  const buffer = Buffer.allocUnsafe(MB);
  for (const { start, end } of ranges)
    for (let at = start; at < end; ) {
      const { bytesRead } = await input.read(buffer, 0, Math.min(buffer.length, end - at), at);
      if (bytesRead === 0) throw new RangeError(`${source} ends at ${at}, before ${end}`);
      await output.writeFile(buffer.subarray(0, bytesRead));
      at += bytesRead;
    }
  await output.sync();
}

async function writeDurably(reportFile: string, report: string, extracts: readonly LogExtract[]) {
  if (extracts.length > 0) {
    const directory = await makeDirectory(rawLogDirectory(reportFile), 0o700);
    for (const extract of extracts) await copyExtract(extract, directory);
    await syncDirectory(directory);
  }
  await writeFileAtomic(reportFile, report, OWNER_ONLY);
  await syncDirectory(dirname(dirname(reportFile))); // the report's directory may be new
}

/** If this succeeds, everything is on disk. Otherwise nothing is left behind, and the member's data must be kept. */
export async function saveDivergentWrites(
  member: Pick<MemberSpec, "name" | "memberDirectory">,
  reportFile: string,
  report: string,
  extracts: readonly LogExtract[],
): Promise<Outcome> {
  const directory = dirname(reportFile);
  // The status shows only the message of a failed action, so it includes the remedy.
  const refuse = (cause: string, remedy: string) =>
    definiteFailure(
      "DISK_ERROR",
      `${member.name} keeps its data and is not rewound, because its divergent writes cannot be saved in ${directory} (${cause}): ${remedy}`,
      describeMemberData(member),
      `${remedy}; the agent then tries again`,
    );
  const bytes = extracts
    .flatMap(({ ranges }) => ranges)
    .reduce((sum, { start, end }) => sum + end - start, Buffer.byteLength(report));
  // Checked first, so that the repeated attempts do not fill the disk.
  const { freeBytes } = await diskSpace(directory);
  if (bytes > freeBytes)
    return refuse("not enough disk space", `make ${Math.ceil(bytes / MB)} MB available on that file system`);
  const written = await orDiskFailure(writeDurably(reportFile, report, extracts));
  if (written.kind === "done") return done(undefined);
  await orDiskFailure(removeDivergentWrites(reportFile));
  return refuse(written.failure.what, written.failure.next);
}

/** A report with a remark may be incomplete, so its count is not that of the divergent writes. Pure. */
export const describeDivergentCount = (listedCount: number, remark: string | null): string =>
  remark === null
    ? `${listedCount} transactions`
    : `An unknown number of transactions (${listedCount} listed)`;
