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
