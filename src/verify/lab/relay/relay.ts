// The relay, a non-learning switch between VXLAN devices. It emulates delay, loss, bandwidth and silent partitions for
// each pair of hosts and direction.
//
//    vxlan of host A ──UDP, VNI = A──► receive ─► transit() ─► lane queue ─► send, VNI = B ──► vxlan of host B
//
// A packet's VNI identifies its sender, and the last byte of its inner destination MAC its receiver. The relay is a
// separate process in its own network namespace, because its scheduling delay determines the lab's accuracy.
import { createSocket } from "node:dgram";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Random } from "../../../platform/runtime/random.ts";
import type { LinkEnd, LinkFidelity, LinkSetting, LinkState } from "../link.ts";
import { INITIAL_LEAD_MS, nextLeadMs } from "./lead.ts";
import { type LinkLane, newLinkLane, transit } from "./transit.ts";
import { createHistogram, type RecordableHistogram } from "node:perf_hooks";

const VXLAN_HEADER_BYTES = 8;
const US_PER_MS = 1000;
const toMicroseconds = (ms: number) => Math.max(1, Math.round(ms * US_PER_MS));

interface FidelityMeter {
  /** Each direction must always be the same object. */
  sent(link: LinkEnd, packet: Buffer, latenessMs: number, transitMs: number): void;
  dropped(reason: keyof LinkFidelity["dropped"]): void;
  report(): LinkFidelity;
  reset(): void;
}

/** Measures the accuracy of the relay: the lateness of all packets, and the transit time and bytes per direction. */
function startFidelityMeter(): FidelityMeter {
  const lateness = createHistogram();
  const transits = new Map<LinkEnd, LinkEnd & { readonly times: RecordableHistogram; bytes: number }>();
  let drops = { cut: 0, loss: 0, overflow: 0 };
  const percentileMs = (percent: number) =>
    lateness.count === 0 ? 0 : lateness.percentile(percent) / US_PER_MS;
  return {
    sent(link, packet, latenessMs, transitMs) {
      lateness.record(toMicroseconds(latenessMs));
      let direction = transits.get(link);
      if (direction === undefined) {
        direction = { from: link.from, to: link.to, times: createHistogram(), bytes: 0 };
        transits.set(link, direction);
      }
      direction.times.record(toMicroseconds(transitMs));
      direction.bytes += packet.length - VXLAN_HEADER_BYTES;
    },
    dropped(reason) {
      drops[reason] += 1;
    },
    report: () => ({
      latenessMs: {
        p50: percentileMs(50),
        p99: percentileMs(99),
        p999: percentileMs(99.9),
        max: lateness.count === 0 ? 0 : lateness.max / US_PER_MS,
      },
      packets: lateness.count,
      dropped: { ...drops },
      traffic: [...transits.values()].map(({ from, to, bytes }) => ({ from, to, bytes })),
      roundTripMs: [...transits.values()].flatMap(({ from, to, times: outbound }) => {
        const inbound = [...transits.values()].find((other) => other.from === to && other.to === from)?.times;
        if (inbound === undefined || from > to) return [];
        return [
          {
            between: [from, to] as const,
            median: (outbound.percentile(50) + inbound.percentile(50)) / US_PER_MS,
          },
        ];
      }),
    }),
    reset() {
      lateness.reset();
      transits.clear();
      drops = { cut: 0, loss: 0, overflow: 0 };
    },
  };
}

const HEADER_BYTES = VXLAN_HEADER_BYTES + 14; // with the inner Ethernet header
/**
 * Such packets are freed as soon as they are sent. Otherwise, those of a database's copy would wait for a full garbage
 * collection, and the process would keep that memory.
 */
const LARGE_PACKET_BYTES = 1000;
const QUEUE_PACKETS_MAX = 20_000; // per direction; a full queue drops, as a router does

interface Direction {
  readonly from: string;
  readonly to: string;
  readonly toPort: number;
  link: LinkState;
  readonly lane: LinkLane;
  queue: { readonly packet: Buffer<ArrayBuffer>; readonly dueMs: number; readonly arrivedMs: number }[];
  head: number;
}

export interface VxlanRelayOptions {
  readonly listen: { readonly address: string; readonly port: number };
  readonly backbone: { readonly address: string; readonly port: number };
  /** Host name → VNI. */
  readonly ports: Readonly<Record<string, number>>;
  readonly links: readonly LinkSetting[];
  readonly clock: Clock;
  readonly random: Random;
}

export interface VxlanRelay extends AsyncDisposable {
  /** Applies from the next packet on. Packets already in flight are still delivered. */
  set(links: readonly LinkSetting[]): void;
  fidelity(): LinkFidelity;
  resetFidelity(): void;
}

export async function startVxlanRelay({
  listen,
  backbone,
  ports,
  links,
  clock,
  random,
}: VxlanRelayOptions): Promise<VxlanRelay> {
  const directions = new Map<number, Direction>();
  const key = (fromPort: number, toPort: number) => (fromPort << 8) | toPort;
  const fidelity = startFidelityMeter();
  const queuedDirections = new Set<Direction>();
  let leadMs = INITIAL_LEAD_MS;
  let timer: NodeJS.Timeout | null = null;
  let timerDueMs = Number.POSITIVE_INFINITY;

  const set = (settings: readonly LinkSetting[]) => {
    for (const { from, to, ...link } of settings) {
      const [fromPort, toPort] = [ports[from], ports[to]];
      if (fromPort === undefined || toPort === undefined) throw new RangeError(`no link ${from} → ${to}`);
      const existing = directions.get(key(fromPort, toPort));
      if (existing !== undefined) existing.link = link;
      else
        directions.set(key(fromPort, toPort), {
          from,
          to,
          toPort,
          link,
          lane: newLinkLane(),
          queue: [],
          head: 0,
        });
    }
  };
  set(links);

  const sender = createSocket("udp4");
  const receiver = createSocket({ type: "udp4", recvBufferSize: 4 * 1024 * 1024 });

  const forward = (direction: Direction, packet: Buffer<ArrayBuffer>) => {
    packet[4] = 0;
    packet[5] = 0;
    packet[6] = direction.toPort;
    sender.send(packet, (error) => {
      if (error !== null) fidelity.dropped("overflow");
      if (packet.length >= LARGE_PACKET_BYTES && packet.length === packet.buffer.byteLength)
        packet.buffer.transfer(0);
    });
  };

  const pump = () => {
    timer = null;
    timerDueMs = Number.POSITIVE_INFINITY;
    const nowMs = clock.nowMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const direction of queuedDirections) {
      const { queue } = direction;
      let item = queue[direction.head];
      while (item !== undefined && item.dueMs <= nowMs + leadMs) {
        forward(direction, item.packet);
        leadMs = nextLeadMs(leadMs, item, nowMs);
        fidelity.sent(direction, item.packet, Math.max(0, nowMs - item.dueMs), nowMs - item.arrivedMs);
        direction.head += 1;
        item = queue[direction.head];
      }
      if (item === undefined) {
        direction.queue = [];
        direction.head = 0;
        queuedDirections.delete(direction);
        continue;
      }
      if (direction.head > 1024) {
        direction.queue = queue.slice(direction.head);
        direction.head = 0;
      }
      nextMs = Math.min(nextMs, item.dueMs);
    }
    wakeAt(nextMs, nowMs);
  };

  const wakeAt = (dueMs: number, nowMs: number) => {
    if (dueMs >= timerDueMs || dueMs === Number.POSITIVE_INFINITY) return;
    if (timer !== null) clearTimeout(timer);
    timerDueMs = dueMs;
    timer = setTimeout(pump, Math.max(1, Math.round(dueMs - leadMs - nowMs)));
  };

  receiver.on("message", (packet) => {
    if (packet.length < HEADER_BYTES) return;
    const direction = directions.get(key(packet[6] ?? 0, packet[13] ?? 0));
    if (direction === undefined) return; // multicast, or an unknown host
    const nowMs = clock.nowMs();
    const decision = transit(direction.link, direction.lane, packet.length, nowMs, random);
    if (decision.kind === "dropped") return fidelity.dropped(decision.reason);
    if (direction.queue.length - direction.head >= QUEUE_PACKETS_MAX) return fidelity.dropped("overflow");
    if (decision.dueMs <= nowMs && direction.head === direction.queue.length) {
      forward(direction, packet);
      return fidelity.sent(direction, packet, 0, 0);
    }
    direction.queue.push({ packet, dueMs: decision.dueMs, arrivedMs: nowMs });
    queuedDirections.add(direction);
    wakeAt(decision.dueMs, nowMs);
  });

  await new Promise<void>((resolve, reject) => {
    sender.once("error", reject);
    sender.connect(backbone.port, backbone.address, resolve);
  });
  // If the device is gone because the lab is shutting down, the packet counts as dropped.
  sender.removeAllListeners("error").on("error", () => fidelity.dropped("overflow"));
  await new Promise<void>((resolve, reject) => {
    receiver.once("error", reject);
    receiver.bind(listen.port, listen.address, resolve);
  });

  return {
    set,
    fidelity: fidelity.report,
    resetFidelity: fidelity.reset,
    async [Symbol.asyncDispose]() {
      if (timer !== null) clearTimeout(timer);
      sender.close();
      receiver.close();
    },
  };
}
