// Finds file systems that are full, almost full or read-only, and names what retains WAL on them.
import { formatMegabytes } from "../../../core/text/units.ts";
import { failing, type Problem, warning } from "../../../core/problem.ts";
import type { WalHolder } from "../../../engines/contracts/engine.ts";
import type { DiskState } from "../../../platform/runtime/files/disk-state.ts";
import { currentHost } from "../../host.ts";

const MB = 1024 ** 2;
/** A promotion creates a WAL segment, and the next one soon follows. */
const NEEDED_BYTES = 32 * MB;
const NEEDED_INODES = 64;
const LOW_SHARE = 0.1;
/** On a large disk, a tenth is more free space than a warning needs. */
const LOW_BYTES_MAX = 50 * 1024 * MB;
const HOLDERS_NAMED_MAX = 3;

export function spaceProblems(disk: DiskState, walHolders: readonly WalHolder[]): Problem[] {
  const { directory, totalBytes, freeBytes, totalInodes, freeInodes } = disk;
  const problems: Problem[] = [];
  const lowBytes = Math.max(4 * NEEDED_BYTES, Math.min(LOW_SHARE * totalBytes, LOW_BYTES_MAX));
  if (totalBytes > 0 && freeBytes < lowBytes) {
    const holders = walHolders.filter(({ bytes }) => bytes >= NEEDED_BYTES).slice(0, HOLDERS_NAMED_MAX);
    const holdersText = holders
      .map(({ name, bytes }) => `; ${name} retains up to ${formatMegabytes(bytes)} of WAL`)
      .join("");
    const cause = `the disk of ${directory} has ${formatMegabytes(freeBytes)} of ${formatMegabytes(totalBytes)} free${holdersText}`;
    const remedy = ["free or add disk space", ...holders.map((each) => each.remedy)].join(", or ");
    problems.push(
      freeBytes < NEEDED_BYTES ? failing("DISK_FULL", cause, remedy) : warning("DISK_LOW", cause, remedy),
    );
  }
  if (totalInodes > 0 && freeInodes < Math.max(NEEDED_INODES, (LOW_SHARE / 2) * totalInodes)) {
    const cause = `the disk of ${directory} has ${freeInodes} of ${totalInodes} inodes free`;
    const remedy = "delete files that are not needed ('du --inodes -x' finds them)";
    problems.push(
      freeInodes < NEEDED_INODES
        ? failing("INODES_EXHAUSTED", cause, remedy)
        : warning("INODES_LOW", cause, remedy),
    );
  }
  return problems;
}

export async function diskProblems(
  directories: readonly string[],
  walHolders: readonly WalHolder[],
): Promise<Problem[]> {
  const problems: Problem[] = [];
  const devices = new Set<number>();
  // One at a time, so that a disk that hangs blocks one thread of the agent at most.
  for (const directory of directories) {
    const disk = await currentHost().diskState(directory);
    if (typeof disk === "string")
      problems.push(
        failing(
          "DIRECTORY_NOT_WRITABLE",
          `${directory} cannot be written to (${disk === "EROFS" ? "read-only file system" : disk})`,
          "look for disk errors in the kernel log, then mount the file system read-write",
        ),
      );
    else if (!devices.has(disk.device)) {
      devices.add(disk.device);
      problems.push(...spaceProblems(disk, walHolders));
    }
  }
  return problems;
}
