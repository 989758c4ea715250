// Writes from each cluster directly to its own pod, past the gateways and the site's fence, and finds what was lost.
import { setTimeout as sleep } from "node:timers/promises";
import { DATA_SITES } from "./application.ts";
import type { ClaimClusters } from "./clusters.ts";

const WRITE_EVERY_MS = 500;

export interface Write {
  id: number;
  site: string;
  atMs: number;
}

export function startWriters({ query, retry }: ClaimClusters) {
  const acknowledged: Write[] = [];
  const lostEarlier = new Set<number>();
  let lastId = 0;
  let isStopped = false;
  const loops = DATA_SITES.map(async (site) => {
    for (; !isStopped; await sleep(WRITE_EVERY_MS)) {
      const id = ++lastId;
      if ((await query(site, "db", `INSERT INTO orders VALUES (${id})`)) !== null)
        acknowledged.push({ id, site, atMs: performance.now() });
    }
  });
  return {
    nextWrite: (sites: string[], afterMs = performance.now()) =>
      retry(
        `a write in ${sites.join(" or ")}`,
        async () => acknowledged.find(({ site, atMs }) => sites.includes(site) && atMs > afterMs) ?? false,
      ),
    /** Reads through the plan's Service. `resumed` is the first write after the outage. */
    async assess(resumed: Write, reader = resumed.site) {
      const expected = acknowledged.filter(({ id }) => !lostEarlier.has(id));
      const rows = await retry(
        `a read in ${reader}`,
        async () => (await query(reader, "shop-rw", "SELECT id FROM orders"))?.split("\n") ?? false,
      );
      const lastBeforeMs = acknowledged[acknowledged.indexOf(resumed) - 1]?.atMs ?? 0;
      const lost = expected.filter(({ id }) => !rows.includes(String(id)));
      for (const { id } of lost) lostEarlier.add(id);
      return {
        gapMs: Math.round(resumed.atMs - lastBeforeMs),
        lost: lost.length,
        /** From the first lost write to the last one before the outage. */
        lostMs: Math.round(lastBeforeMs - (lost[0]?.atMs ?? lastBeforeMs)),
        lostAfterwards: lost.filter(({ atMs }) => atMs > lastBeforeMs).length,
        byOldPrimary: acknowledged.filter(({ site, atMs }) => site !== resumed.site && atMs > resumed.atMs)
          .length,
      };
    },
    async [Symbol.asyncDispose]() {
      isStopped = true;
      await Promise.all(loops);
    },
  };
}
