// Measures loss, round trip and the largest packet on a link, with probes through the tunnel.
import type { TunnelPath } from "../../core/api/tunnel.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import type { ProbeSocket } from "./sockets.ts";

const PROBES = 10;
/** Twice the longest supported round trip. A probe takes one. */
const TIMEOUT_MS = 1_000;
/** A size counts as too large only if this many probes are all lost. */
const ATTEMPTS = 3;

/** Sends one probe. Resolves to its round trip, or to null after the timeout. */
export type Ping = (packetBytes: number, timeoutMs: number) => Promise<number | null>;

export function startPinger(socket: ProbeSocket): (address: string) => Ping {
  const waiting = new Map<number, () => void>();
  let lastId = 0;
  socket.onReply(({ purpose, id }) => {
    if (purpose === "path") waiting.get(id)?.();
  });
  return (address) => async (packetBytes, timeoutMs) => {
    const id = (lastId += 1);
    const answered = new AbortController();
    waiting.set(id, () => answered.abort(null));
    const sentMs = clock.nowMs();
    await socket.send({ address, purpose: "path", id, packetBytes });
    await clock.sleep(timeoutMs, answered.signal);
    waiting.delete(id);
    return answered.signal.aborted ? clock.nowMs() - sentMs : null;
  };
}

export async function measurePath(ping: Ping, smallestBytes: number, mtu: number): Promise<TunnelPath> {
  const times: number[] = [];
  let sent = 0;
  // A dead link ends the measurement after a few probes.
  for (; sent < PROBES && (times.length > 0 || sent < ATTEMPTS); sent += 1) {
    const ms = await ping(smallestBytes, TIMEOUT_MS);
    if (ms !== null) times.push(ms);
  }
  const medianMs = times.sort((a, b) => a - b)[Math.floor(times.length / 2)];
  if (medianMs === undefined) return { sent, received: 0, roundTripMs: null, mtu, largestPacketBytes: null };
  const timeoutMs = Math.min(TIMEOUT_MS, 200 + 3 * medianMs);
  const passes = async (bytes: number): Promise<boolean> => {
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1)
      if ((await ping(bytes, timeoutMs)) !== null) return true;
    return false;
  };
  // Invariant: `passing` passes, and `failing` does not or exceeds the MTU.
  let [passing, failing] = [smallestBytes, mtu + 1];
  for (let bytes = mtu; failing - passing > 1; bytes = Math.floor((passing + failing) / 2))
    if (await passes(bytes)) passing = bytes;
    else failing = bytes;
  const roundTripMs = Math.round(medianMs * 100) / 100;
  return { sent, received: times.length, roundTripMs, mtu, largestPacketBytes: passing };
}
