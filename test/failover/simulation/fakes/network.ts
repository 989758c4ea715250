// Simulates the links between machines, with latency, jitter, packet loss and partitions in either direction.
import type { Machine, SimulatedProcess, World } from "./machine.ts";

/** One direction of a link. Faults add to the other fields, so they can overlap. */
export interface Link {
  readonly latencyMs: number;
  cuts: number;
  extraDelayMs: number;
  lossRate: number;
  /** A firewall drops what is sent to these ports. */
  readonly blockedPorts: Set<readonly number[]>;
}

export interface CallLimits {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

/** "refused": nothing listens on the port. "silent": the request may or may not have been handled. */
export type CallResult<T> = { readonly value: T } | "refused" | "silent";

export interface Network {
  machineAt(address: string): Machine;
  link(from: Machine, to: Machine): Link;
  /** Delivers a message to the server on that port, unless the link is cut. */
  send<Server>(from: Machine, to: Machine, port: number, receive: (server: Server) => void): void;
  /** Sends a request as TCP does: it is retransmitted across a partition, and may arrive after the caller has given up. */
  call<Server, T>(
    caller: SimulatedProcess,
    address: string,
    port: number,
    serve: (server: Server, reply: (value: T) => void) => void,
    limits: CallLimits,
  ): Promise<CallResult<T>>;
  /** A TCP handshake, which the kernel completes even for a paused process. */
  connect(
    caller: SimulatedProcess,
    address: string,
    port: number,
    limits: CallLimits,
  ): Promise<CallResult<null>>;
}

const RETRANSMIT_MS = 200;
const RETRANSMITS_MAX = 6;
const LOOPBACK_MS = 0.1;

const isBlocked = ({ blockedPorts }: Link, port: number): boolean =>
  blockedPorts.size > 0 && [...blockedPorts].some((ports) => ports.includes(port));

export function newNetwork(
  { time, random }: World,
  machines: readonly Machine[],
  roundTripMs: (a: string, b: string) => number,
): Network {
  const newLink = (from: Machine, to: Machine): Link => ({
    latencyMs: from === to ? LOOPBACK_MS : roundTripMs(from.name, to.name) / 2,
    cuts: 0,
    extraDelayMs: 0,
    lossRate: 0,
    blockedPorts: new Set(),
  });
  const links = new Map(
    machines.map((from) => [from, new Map(machines.map((to) => [to, newLink(from, to)]))]),
  );
  const required = <T>(value: T | undefined, what: string): T => {
    if (value === undefined) throw new RangeError(`no such machine: ${what}`);
    return value;
  };
  const link = (from: Machine, to: Machine) => required(links.get(from)?.get(to), to.name);
  const machineAt = (address: string) =>
    required(
      machines.find((each) => each.address === address),
      address,
    );

  function delayMs({ latencyMs, extraDelayMs, lossRate }: Link): number {
    let totalMs = latencyMs * (1 + 0.04 * random.next()) + extraDelayMs;
    for (let tries = 0; lossRate > 0 && tries < RETRANSMITS_MAX && random.next() < lossRate; tries += 1)
      totalMs += RETRANSMIT_MS * 2 ** tries;
    return totalMs;
  }

  function transmit(
    from: Machine,
    to: Machine,
    after: typeof time.after,
    arrive: () => void,
    tries = 0,
  ): void {
    if (!from.isOn || tries > RETRANSMITS_MAX) return;
    const path = link(from, to);
    if (path.cuts === 0 && to.isOn) after(delayMs(path), arrive);
    else time.afterQuietly(RETRANSMIT_MS * 2 ** tries, () => transmit(from, to, after, arrive, tries + 1));
  }

  function exchange<T>(
    caller: SimulatedProcess,
    address: string,
    { signal, timeoutMs }: CallLimits,
    onArrival: (target: Machine, respond: (result: CallResult<T>) => void) => void,
  ): Promise<CallResult<T>> {
    return new Promise((resolve) => {
      if (signal?.aborted === true) return resolve("silent");
      const target = machineAt(address);
      const finish = (result: CallResult<T>) => {
        cancelTimeout?.();
        signal?.removeEventListener("abort", giveUp);
        resolve(result);
      };
      const giveUp = () => finish("silent");
      const cancelTimeout = timeoutMs === undefined ? null : caller.clock.setTimer(timeoutMs, giveUp);
      signal?.addEventListener("abort", giveUp);
      transmit(caller.machine, target, time.after, () =>
        onArrival(target, (result) =>
          transmit(target, caller.machine, time.after, () => caller.deliver(() => finish(result))),
        ),
      );
    });
  }

  /** The requests that each process has yet to answer. Its exit resets their connections. */
  const unanswered = new WeakMap<SimulatedProcess, Set<() => void>>();
  function resetsOf(process: SimulatedProcess): Set<() => void> {
    const known = unanswered.get(process);
    if (known !== undefined) return known;
    const resets = new Set<() => void>();
    unanswered.set(process, resets);
    process.onExit(() => resets.forEach((reset) => reset()));
    return resets;
  }

  return {
    machineAt,
    link,
    send<Server>(from: Machine, to: Machine, port: number, receive: (server: Server) => void) {
      const path = link(from, to);
      if (path.cuts > 0 || !from.isOn || isBlocked(path, port)) return;
      time.afterQuietly(delayMs(path), () => {
        const server = to.listeners.get(port);
        server?.process.deliver(() => receive(server as Server));
      });
    },
    call: <Server, T>(
      caller: SimulatedProcess,
      address: string,
      port: number,
      serve: (server: Server, reply: (value: T) => void) => void,
      limits: CallLimits,
    ) =>
      exchange<T>(caller, address, limits, (target, respond) => {
        if (isBlocked(link(caller.machine, target), port)) return;
        const server = target.listeners.get(port);
        if (server === undefined) return respond("refused");
        const resets = resetsOf(server.process);
        const reset = () => respond("silent");
        resets.add(reset);
        server.process.deliver(() =>
          serve(server as Server, (value) => (resets.delete(reset) ? respond({ value }) : undefined)),
        );
      }),
    connect: (caller, address, port, limits) =>
      exchange<null>(caller, address, limits, (target, respond) =>
        respond(target.listeners.has(port) ? { value: null } : "refused"),
      ),
  };
}
