// Simulates a machine: its disk, its drifting clock, and processes that can be paused and killed. Whatever reaches a process
// goes through `deliver`, so a paused process gets it later and a dead one never does.
import type { TimerClock } from "../../../../src/platform/runtime/clock.ts";
import type { Random } from "../../../../src/platform/runtime/random.ts";
import { clockOn, type VirtualTime } from "../../../support/virtual-time.ts";

/** What all parts of one run share. */
export interface World {
  readonly time: VirtualTime;
  readonly random: Random;
  /** Adds a line to the trace. */
  trace(source: string, message: string): void;
  /** Traces a step of the protocol, at which the fault generator may strike. */
  milestone(site: string, message: string): void;
}

export interface SimulatedProcess {
  readonly pid: number;
  readonly machine: Machine;
  readonly clock: TimerClock;
  isAlive(): boolean;
  deliver(action: () => void): void;
  /** A timer for a fake's own state machine, which settles no promise. */
  after(ms: number, action: () => void): () => void;
  /** Returns a function that resumes the process. */
  pause(): () => void;
  exit(output?: string): void;
  onExit(listener: () => void): void;
  lastOutput: string | null;
  /** Handles SIGTERM. */
  terminate: () => void;
}

export interface Machine {
  readonly name: string;
  readonly address: string;
  readonly world: World;
  isOn: boolean;
  /** The durable files by path. The fakes store their data as objects, so that the agent can move and remove them. */
  readonly files: Map<string, unknown>;
  /** If set, every write fails with this code. */
  diskError: "EIO" | "ENOSPC" | null;
  /** What the database's new sessions cannot do: open one database, connect at all, or extend a table. */
  fileDamage: "database" | "server" | "writes" | null;
  diskSlowdown: number;
  /** The duration of the next fsync. */
  syncMs(): number;
  /** The speed of this machine's clock, relative to true time. */
  readonly clockRate: number;
  readonly processes: Set<SimulatedProcess>;
  /** The servers by port. */
  readonly listeners: Map<number, { readonly process: SimulatedProcess }>;
  spawn(): SimulatedProcess;
}

const WALL_START_MS = Date.UTC(2030, 0, 1);
/** The lease's margin allows for 0.1% between two machines. */
const DRIFT_MAX = 0.0005;
const WALL_SKEW_MAX_MS = 2_000;

export function newMachine(world: World, name: string, address: string): Machine {
  const { time, random } = world;
  const clockRate = 1 + DRIFT_MAX * (2 * random.next() - 1);
  const bootMs = random.below(1_000_000);
  const wallStartMs = WALL_START_MS - bootMs + random.below(WALL_SKEW_MAX_MS);
  const nowMs = () => bootMs + time.nowMs() * clockRate;
  let lastPid = 100;

  function spawn(): SimulatedProcess {
    let [isAlive, pauses] = [true, 0];
    const backlog: (() => void)[] = [];
    const exitListeners: (() => void)[] = [];
    function deliver(action: () => void): void {
      if (!isAlive) return;
      if (pauses > 0) backlog.push(action);
      else action();
    }
    function after(ms: number, onDue: () => void): () => void {
      let isCancelled = false;
      // Like a real timer, it fires slightly late.
      const cancel = time.after(ms / clockRate + 0.01, () =>
        deliver(() => (isCancelled ? undefined : onDue())),
      );
      return () => {
        isCancelled = true;
        cancel();
      };
    }
    lastPid += 1;
    const process: SimulatedProcess = {
      pid: lastPid,
      machine,
      clock: clockOn({ nowMs, after }, wallStartMs),
      isAlive: () => isAlive,
      deliver,
      after: (ms, action) => time.afterQuietly(ms, () => deliver(action)),
      pause() {
        pauses += 1;
        return () => {
          pauses -= 1;
          if (pauses === 0) for (const action of backlog.splice(0)) time.after(0, () => deliver(action));
        };
      },
      exit(output) {
        if (!isAlive) return;
        isAlive = false;
        process.lastOutput = output ?? null;
        machine.processes.delete(process);
        for (const [port, server] of machine.listeners)
          if (server.process === process) machine.listeners.delete(port);
        for (const listener of exitListeners) listener();
      },
      onExit: (listener) => (isAlive ? void exitListeners.push(listener) : listener()),
      lastOutput: null,
      terminate: () => process.exit(),
    };
    machine.processes.add(process);
    return process;
  }

  const machine: Machine = {
    name,
    address,
    world,
    isOn: true,
    files: new Map(),
    diskError: null,
    fileDamage: null,
    diskSlowdown: 1,
    syncMs: () => (0.5 + 2 * random.next()) * machine.diskSlowdown,
    clockRate,
    processes: new Set(),
    listeners: new Map(),
    spawn,
  };
  return machine;
}
