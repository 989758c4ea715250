// Looks up values in sorted lists.

/** The length of the prefix for which `isBefore` holds, by binary search. It must be false for all later elements. */
export function partitionPoint<T>(sorted: ArrayLike<T>, isBefore: (element: T) => boolean): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(sorted[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The nearest-rank percentile of a list that is not empty. 0 < share <= 1. */
export const nearestRank = (sorted: ArrayLike<number>, share: number): number =>
  sorted[Math.ceil(share * sorted.length) - 1] as number;
