// Notices that two processes send health reports or offers in one site's name, as when a plan was copied with its addresses.
// A process is known by its start time. After a restart the earlier one is silent, so the two are never heard over the same period.

/** Allows for a request that is still in flight, and for a pod that is replaced. */
const OVERLAP_MS = 15_000;
/** Longer than the pause of an operator whose offer was refused. */
const REMEMBER_MS = 90_000;
const PROCESSES_MAX = 8;

export interface DuplicateSenders {
  /** Call it for refused messages too. */
  record(site: string, startedAt: string, nowMs: number): void;
  sites(nowMs: number): string[];
}

interface Period {
  readonly startedAt: string;
  readonly firstMs: number;
  readonly lastMs: number;
}

const overlaps = (a: Period, b: Period): boolean =>
  a !== b && Math.min(a.lastMs, b.lastMs) - Math.max(a.firstMs, b.firstMs) >= OVERLAP_MS;

export function trackDuplicateSenders(sites: readonly string[]): DuplicateSenders {
  const periods = new Map<string, readonly Period[]>();
  const recent = (site: string, nowMs: number) =>
    (periods.get(site) ?? []).filter(({ lastMs }) => nowMs - lastMs < REMEMBER_MS);
  return {
    record(site, startedAt, nowMs) {
      if (!sites.includes(site)) return;
      const known = recent(site, nowMs);
      const own = known.find((each) => each.startedAt === startedAt);
      const period = { startedAt, firstMs: own?.firstMs ?? nowMs, lastMs: nowMs };
      periods.set(site, [period, ...known.filter((each) => each !== own)].slice(0, PROCESSES_MAX));
    },
    sites: (nowMs) =>
      sites.filter((site) => recent(site, nowMs).some((a, _, all) => all.some((b) => overlaps(a, b)))),
  };
}
