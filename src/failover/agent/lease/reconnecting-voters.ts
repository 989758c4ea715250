// Tracks the new voters that have yet to reconnect with their acknowledging account (docs/adr/0035). Pure.
//
// Such a voter looks stalled. Removing it locks that account again, so a standby that is slow to reconnect would be added and
// removed forever. It gets more time from its second admission on, which a standby that has really failed never reaches.
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** Standby → until when it remains a voter without streaming. */
export type ReconnectDeadlines = ReadonlyMap<string, number>;

export const RECONNECT_MAX_MS = 30_000;

export const recordAdmissions = (
  deadlines: ReconnectDeadlines,
  admitted: readonly string[],
  nowMs: number,
  delay: LinkDelay = {},
): ReconnectDeadlines =>
  new Map([
    ...deadlines,
    ...admitted.map(
      (site) =>
        [
          site,
          nowMs + linkTimeoutMs(deadlines.has(site) ? RECONNECT_MAX_MS : 0, "readmission", delay),
        ] as const,
    ),
  ]);

export const acknowledgesCommits = ({ standbys }: Pick<ReplicationView, "standbys">, site: string): boolean =>
  standbys.some(({ name, state, synchronous }) => name === site && state === "streaming" && synchronous);

export const withoutReconnected = (
  deadlines: ReconnectDeadlines,
  replication: Pick<ReplicationView, "standbys">,
): ReconnectDeadlines => new Map([...deadlines].filter(([site]) => !acknowledgesCommits(replication, site)));
