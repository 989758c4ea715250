// Which settings wait for a restart, and when a standby can restart without stopping commits. Pure.
import type { RoomHere } from "./room.ts";

interface Settings {
  readonly room: RoomHere;
  readonly pendingRestart?: readonly string[] | undefined;
}

/**
 * A site starts with the highest connection, worker and lock limits that any site asks for (room.ts). So a limit above the site's own setting
 * is pending only if no other site asks for as much. `others`: null for a site that does not answer.
 */
export function pendingRestart(own: Settings, others: readonly (RoomHere | null)[]): string[] {
  const limits = Object.entries(own.room)
    .filter(
      ([name, { has, wants }]) =>
        has < wants || (has > wants && others.every((room) => (room?.[name]?.wants ?? has) < has)),
    )
    .map(([name]) => name);
  return [...(own.pendingRestart ?? []), ...limits].toSorted();
}

/**
 * Why a restart is not complete at this site; null: it is. A standby's agent restarts its server by itself until the limits are those that
 * all sites need (room.ts), so that counts as outstanding too. A site that does not answer may just be restarting, and proves nothing.
 */
export function whyRestartIncomplete(
  own: Settings,
  others: readonly (RoomHere | null)[],
  role: "primary" | "standby",
): string | null {
  const limits = Object.entries(own.room).map(([name, { has, wants }]) => ({
    name,
    has,
    needs: Math.max(wants, ...others.map((room) => room?.[name]?.wants ?? 0)),
  }));
  const raised = limits.filter(({ has, needs }) => role === "standby" && has < needs);
  const names = new Set([...pendingRestart(own, others), ...raised.map(({ name }) => name)]);
  if (names.size > 0) return stillPending([...names]);
  const unknown = limits.find(({ has, needs }) => has > needs);
  return unknown === undefined
    ? null
    : `${unknown.name} is ${unknown.has} instead of ${unknown.needs}, and another site does not report whether it needs that; see 'outlast status'`;
}

export const stillPending = (names: readonly string[]): string =>
  `a restart is still pending for ${names.join(", ")}. A lower connection, worker or lock limit takes effect on the primary first, and on a standby after it has replayed that change: run 'outlast restart --pending'`;

export interface Acknowledgers {
  /** Standbys that stream now and count for acknowledgements. */
  readonly counted: readonly string[];
  readonly required: number;
}

/** null: commits continue while `site` restarts. */
export function whyCommitsWouldStop(site: string, { counted, required }: Acknowledgers): string | null {
  const left = counted.filter((name) => name !== site).length;
  if (!counted.includes(site) || left >= required) return null;
  return `restarting ${site} would stop commits: they need ${required} streaming standby${required === 1 ? "" : "s"}, and ${left} would be left. Bring another standby back first, or accept the pause with --force`;
}
