// Describes how far a site has come with a clone, a rewind, a replay or a catch-up, and how long the rest should take. Pure.
import type { AgentStatus } from "../../core/api/agent.ts";

type Recovery = NonNullable<AgentStatus["recovery"]>;

export function formatAge(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${(ms / 1_000).toFixed(1)} s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.floor(ms / 3_600_000)} h` : `${Math.floor(ms / 86_400_000)} days`;
}

const megabytes = (bytes: number) => Math.round(bytes / 1e6);

const timeLeft = (ms: number | null | undefined): string =>
  ms == null ? "" : `, about ${formatAge(ms)} left`;

export function describeTransfer({
  kind,
  source,
  bytes,
  ofBytes,
  remainingMs,
}: NonNullable<Recovery["copy"]>): string {
  if (kind === "rewind" && ofBytes === null)
    return `preparing to rewind from ${source}: crash recovery, then saving divergent writes`;
  const total = ofBytes === null ? "" : ` of ${megabytes(ofBytes)}`;
  return `${kind === "rewind" ? "rewinding" : "cloning"} from ${source}: ${megabytes(bytes)}${total} MB${timeLeft(remainingMs)}`;
}

/** A shorter replay is over before anybody could read about it. */
const REPLAY_SHOWN_MS = 1_000;

/** Returns null if the standby keeps up, or delays its replay on purpose. */
export function describeReplay({ recovery, engine }: AgentStatus): string | null {
  if (recovery?.replay === undefined || recovery.applyDelayMs !== undefined) return null;
  const { backlog, remainingMs } = recovery.replay;
  if (backlog === null) return `an unknown amount of log to replay, now at position ${recovery.position}`;
  if (backlog === 0 || (remainingMs ?? REPLAY_SHOWN_MS) < REPLAY_SHOWN_MS) return null;
  const amount = engine.kind === "mariadb" ? `${backlog} transactions` : `${megabytes(backlog)} MB of WAL`;
  return `${amount} to replay${timeLeft(remainingMs)}`;
}

/** `catchUpMs` is as the primary reports it. */
export const describeCatchUp = (catchUpMs: number | null | undefined): string | null =>
  catchUpMs === undefined
    ? null
    : `catching up${catchUpMs === null ? ", but not gaining yet" : timeLeft(catchUpMs)}`;

export const describeReadsWithoutPrimary = ({
  stalenessMs,
  remainingMs,
}: NonNullable<Recovery["readsWithoutPrimary"]>): string =>
  `read-only without a primary: its data is up to ${formatAge(stalenessMs)} old, and readers are cut off in ${formatAge(remainingMs)}`;
