// Repairs the unlogged sequences that PostgreSQL leaves unusable at the end of recovery ("bad magic number in sequence").
//
// Recovery resets an unlogged relation by copying its init fork on disk, but seq_redo (sequence.c) leaves a new init fork in shared buffers,
// so the copy is a page of zeros. PostgreSQL fixed this in commit 8e684ce11dda, "Fix unlogged sequence corruption after standby promotion".
// 15.18 has the bug, and 18.6 does not.
import { constants, open, readFile } from "node:fs/promises";
import { fileSize } from "../../../../platform/runtime/files/files.ts";
import { unloggedRelationFiles } from "../../data/init-forks.ts";

/** A sequence has one page, and this is the largest page size. */
const PAGE_MAX_BYTES = 32_768;

async function zeroedMainForks(data: string): Promise<string[]> {
  const zeroed: string[] = [];
  for (const file of await unloggedRelationFiles(data)) {
    const bytes = (await fileSize(file)) ?? 0;
    if (bytes > 0 && bytes <= PAGE_MAX_BYTES && (await readFile(file)).every((byte) => byte === 0))
      zeroed.push(file);
  }
  return zeroed;
}

/** The server must have just left recovery, and no session may have read an unlogged relation. `checkpoint` runs CHECKPOINT on it. */
export async function repairSequences(data: string, checkpoint: () => Promise<unknown>): Promise<void> {
  const files = await zeroedMainForks(data);
  if (files.length === 0) return;
  await checkpoint();
  for (const file of files) {
    await using mainFork = await open(file, constants.O_WRONLY | constants.O_NOFOLLOW);
    await mainFork.writeFile(await readFile(`${file}_init`));
    await mainFork.datasync();
  }
}
