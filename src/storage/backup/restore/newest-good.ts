// Finds the newest good backup. Each check is a restore, so the search goes back exponentially and then bisects. Pure.

/**
 * Returns an index (0 is the newest backup), or null if none is good. The next newer backup, if there is one, is bad.
 */
export async function findNewestGoodBackup(
  count: number,
  checkBackup: (index: number) => Promise<boolean>,
): Promise<number | null> {
  const bad = new Set<number>();
  const isGood = async (index: number): Promise<boolean> => {
    const good = !bad.has(index) && (await checkBackup(index));
    if (!good) bad.add(index);
    return good;
  };
  let after = -1;
  let good: number | null = null;
  for (let step = 1; after < count - 1 && good === null; step *= 2) {
    const index = Math.min(after + step, count - 1);
    if (await isGood(index)) good = index;
    else after = index;
  }
  // The good backups may all lie between two probes, because the oldest ones can predate the data.
  if (good === null) return await findFirstGoodBackup(count, isGood);
  while (good - after > 1) {
    const middle: number = (good + after) >> 1;
    if (await isGood(middle)) good = middle;
    else after = middle;
  }
  return good;
}

/** Like `findNewestGoodBackup`, but skips no backup. */
export async function findFirstGoodBackup(
  count: number,
  checkBackup: (index: number) => Promise<boolean>,
): Promise<number | null> {
  for (let index = 0; index < count; index += 1) if (await checkBackup(index)) return index;
  return null;
}
