// Tracks the positions of a primary's standbys. A MariaDB primary does not know them, because an acknowledgement shows
// only that some standby has a position. Each standby is therefore polled in the background. A reported position stays
// on its disk, so an old response is a safe lower bound as long as the same stream lasts.
import * as z from "zod";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { startMariadbAgentPool, mariadbPeerOptions } from "../connection/agent-pool.ts";
import type { MariadbPool } from "../connection/pool.ts";
import {
  gtidPositionSchema,
  POSITION_FIELDS_SQL,
  positionsSchema,
  replicatedPositionOf,
} from "./replica-position.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface BinlogStream {
  readonly name: string;
  /** The thread ID, which changes with each reconnection. */
  readonly id: number;
  /** Whether the standby is connected with its acknowledging account. */
  readonly acknowledges: boolean;
}

/** The last known positions of a standby. */
export interface StandbyPositions {
  readonly flushed: number;
  readonly replayed: number;
  /** The standby has responded within the last two seconds. */
  readonly inContact: boolean;
}

export interface StandbyProgress extends AsyncDisposable {
  /** Returns the cached progress of the given streams without blocking, and keeps polling them for a while. */
  positionsOf(streams: readonly BinlogStream[]): ReadonlyMap<string, StandbyPositions>;
}

const QUERY_TIMEOUT_MS = 1_000;
const CONTACT_MS = 2_000;
/** The poll interval. It is short so that a standby that keeps up under load is seen to do so. */
const POLL_MS = 80;
/** Polling stops if there has been no call to `positionsOf` for this long. */
const IDLE_AFTER_MS = 2_000;

const POSITIONS = `SELECT JSON_OBJECT(${POSITION_FIELDS_SQL}) AS seen`;
const receivedSchema = z.object({ Gtid_IO_Pos: gtidPositionSchema });

interface TrackedStandby {
  readonly streamId: number;
  readonly connections: MariadbPool;
  flushed: number;
  replayed: number;
  /** Null if the last poll succeeded. */
  silentSinceMs: number | null;
  isPolling: boolean;
  requestedAtMs: number;
  pollNow: () => void;
}

export function startStandbyProgress(
  primary: Pick<MemberSpec, "members" | "replicationPort" | "passwordFile" | "excessRoundTripMs">,
  clock: Clock,
): StandbyProgress {
  const standbys = new Map<string, TrackedStandby>();
  const closing = new AbortController();

  const forget = async (name: string) => {
    const removed = standbys.get(name);
    standbys.delete(name);
    removed?.pollNow();
    await removed?.connections[Symbol.asyncDispose]();
  };

  async function queryPositions({
    connections,
  }: TrackedStandby): Promise<{ flushed: number; replayed: number } | null> {
    const bounded = AbortSignal.any([
      closing.signal,
      AbortSignal.timeout(linkTimeoutMs(QUERY_TIMEOUT_MS, "session", primary)),
    ]);
    const positionRows = await connections.query({ text: POSITIONS, readOnly: true }, bounded);
    if (positionRows.kind !== "done") return null;
    const replicaStatus = await connections.query({ text: "SHOW SLAVE STATUS", readOnly: true }, bounded);
    if (replicaStatus.kind !== "done") return null;
    const row = positionsSchema.safeParse(JSON.parse(String(positionRows.value[0]?.["seen"])));
    if (!row.success) return null;
    const ioPosition = receivedSchema.safeParse(replicaStatus.value[0]).data?.Gtid_IO_Pos ?? "";
    return { flushed: replicatedPositionOf(row.data, ioPosition), replayed: replicatedPositionOf(row.data) };
  }

  async function pollStandby(name: string, standby: TrackedStandby): Promise<void> {
    standby.isPolling = true;
    while (standbys.get(name) === standby && clock.nowMs() - standby.requestedAtMs < IDLE_AFTER_MS) {
      const queriedMs = clock.nowMs();
      const positions = await queryPositions(standby);
      if (positions === null) standby.silentSinceMs ??= queriedMs;
      else {
        standby.flushed = positions.flushed;
        standby.replayed = positions.replayed;
        standby.silentSinceMs = null;
      }
      const pause = new AbortController();
      standby.pollNow = () => pause.abort();
      await clock.sleep(POLL_MS, AbortSignal.any([pause.signal, closing.signal]));
    }
    standby.isPolling = false;
  }

  return {
    positionsOf(streams) {
      for (const name of standbys.keys())
        if (!streams.some((stream) => stream.name === name && stream.id === standbys.get(name)?.streamId))
          void forget(name);
      const positionsByName = new Map<string, StandbyPositions>();
      for (const { name, id } of streams) {
        const address = primary.members.find((member) => member.name === name)?.address;
        if (address === undefined || closing.signal.aborted) continue;
        const standby = standbys.get(name) ?? {
          streamId: id,
          connections: startMariadbAgentPool(mariadbPeerOptions(primary, { name, address }), 1),
          flushed: 0,
          replayed: 0,
          silentSinceMs: null, // the stream has just started
          isPolling: false,
          requestedAtMs: 0,
          pollNow: () => undefined,
        };
        standbys.set(name, standby);
        standby.requestedAtMs = clock.nowMs();
        if (standby.isPolling) standby.pollNow();
        else void pollStandby(name, standby);
        positionsByName.set(name, {
          flushed: standby.flushed,
          replayed: standby.replayed,
          inContact:
            standby.silentSinceMs === null ||
            clock.nowMs() - standby.silentSinceMs < linkTimeoutMs(CONTACT_MS, "session", primary),
        });
      }
      return positionsByName;
    },
    [Symbol.asyncDispose]: async () => {
      closing.abort();
      for (const name of standbys.keys()) await forget(name);
    },
  };
}
