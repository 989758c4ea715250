// Tracks the new voters that have yet to reconnect with their acknowledging account (docs/adr/0035). Pure.
//
// Such a voter looks stalled. Removing it locks that account again, so a standby that is slow to reconnect would be added and
// removed forever. It gets more time from its second admission on, which a standby that has really failed never reaches.
// Between distant sites it gets that time at once, because a failed admission costs two more slow reconnections.
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** Standby → until when it remains a voter without streaming. */
export type ReconnectDeadlines = ReadonlyMap<string, number>;

export const RECONNECT_MAX_MS = 30_000;

export function recordAdmissions(
  deadlines: ReconnectDeadlines,
  admitted: readonly string[],
  nowMs: number,
  delay: LinkDelay = {},
): ReconnectDeadlines {
  const isDistant = delay.excessRoundTripMs !== undefined;
  const limitMs = (site: string) =>
    isDistant || deadlines.has(site) ? linkTimeoutMs(RECONNECT_MAX_MS, "readmission", delay) : 0;
  return new Map([...deadlines, ...admitted.map((site) => [site, nowMs + limitMs(site)] as const)]);
}

export const acknowledgesCommits = ({ standbys }: Pick<ReplicationView, "standbys">, site: string): boolean =>
  standbys.some(({ name, state, synchronous }) => name === site && state === "streaming" && synchronous);

export const withoutReconnected = (
  deadlines: ReconnectDeadlines,
  replication: Pick<ReplicationView, "standbys">,
): ReconnectDeadlines => new Map([...deadlines].filter(([site]) => !acknowledgesCommits(replication, site)));
