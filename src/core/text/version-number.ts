// Compares dotted version numbers, such as "1.0.6". Pure.

/** Negative if `one` is older than `other`, and positive if it is newer. A missing component counts as 0. */
export function compareVersions(one: string, other: string): number {
  const [left = [], right = []] = [one, other].map((version) => version.split(".").map(Number));
  for (let index = 0; index < Math.max(left.length, right.length); index += 1) {
    const difference = (left[index] ?? 0) - (right[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Returns the first two components: "10.11" for "10.11.6". */
export const versionSeries = (version: string): string => version.split(".").slice(0, 2).join(".");
