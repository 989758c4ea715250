// Checks that evidence can be stored before a drill starts, because a drill without evidence proves nothing.
import { join } from "node:path";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { makeDirectory, removeTree, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { newId } from "../../platform/runtime/random.ts";
import { diskSpace } from "../../platform/runtime/files/disk-space.ts";

/** A one-minute drill leaves 2-10 MB, and its history briefly exists both compressed and uncompressed. */
const FREE_MIN_BYTES = 32 * 1024 * 1024;

/** Creates the directory and tests a write. Throws EVIDENCE_NOT_WRITABLE or EVIDENCE_DISK_FULL. `option` chooses `root`. */
export async function prepareEvidenceRoot(
  root: string,
  option = "--evidence DIR or OUTLAST_EVIDENCE",
): Promise<void> {
  const probe = join(root, `.writable-${newId()}`);
  try {
    await makeDirectory(root);
    await writeFileAtomic(probe, "");
    await removeTree(probe);
  } catch (cause) {
    throw new OutlastError({
      code: "EVIDENCE_NOT_WRITABLE",
      definite: true,
      what: `the evidence directory is not writable: ${errorMessage(cause)}`,
      where: root,
      next: `choose a writable directory with ${option}`,
      cause,
    });
  }
  const { freeBytes } = await diskSpace(root);
  if (freeBytes >= FREE_MIN_BYTES) return;
  throw definiteError(
    "EVIDENCE_DISK_FULL",
    3,
    `only ${Math.floor(freeBytes / 1e6)} MB of disk space is free; a drill's evidence needs up to ${Math.ceil(FREE_MIN_BYTES / 1e6)} MB`,
    root,
    `free disk space, or choose another directory with ${option}`,
  );
}
