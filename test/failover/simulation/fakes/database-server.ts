// Simulates a database server in the manner of PostgreSQL: a log with timelines, flushes that a crash undoes, streaming
// replication and commits that wait for synchronous standbys. It always starts as a standby. A position counts records.
import type {
  MemberObservation,
  ReplicationView,
  SyncStandbyConfig,
} from "../../../../src/engines/contracts/engine.ts";
import type { Machine, SimulatedProcess } from "./machine.ts";
import type { Network } from "./network.ts";

export const DATABASE_PORTS = { readWrite: 5432, readOnly: 5433, replication: 5434 } as const;

/** Records are compared by identity. Each carries the history up to itself. */
export interface LogRecord extends Pick<ReplicationView, "timeline" | "ancestors" | "epochs"> {
  /** The keys and values that a client's transaction wrote. */
  readonly changes: readonly (readonly [string, string])[] | null;
}

export interface DatabaseFiles {
  readonly system: string;
  /** Only appended to. A truncation replaces the array, because messages in flight refer to it. */
  log: LogRecord[];
  flushed: number;
  source: string | null;
  acknowledgement: SyncStandbyConfig;
  /** False from the beginning of a rewind until its end. */
  isUsable: boolean;
}

/** A replication connection. Each side has its own view of whether it is still open. */
interface Stream {
  readonly standby: Machine;
  readonly source: Machine;
}

export interface DatabaseServer {
  readonly process: SimulatedProcess;
  readonly files: DatabaseFiles;
  isDrained: boolean;
  isPrimary(): boolean;
  /** A primary accepts clients once its timeline has an epoch. */
  hasEpoch(): boolean;
  observe(): MemberObservation & { readonly replication: ReplicationView };
  /** `onCommitted` gets the record's position. */
  commit(
    record: Partial<LogRecord>,
    waitsForStandbys: boolean,
    onCommitted: (position: number) => void,
  ): void;
  promote(acknowledgement: SyncStandbyConfig, onPromoted: () => void): void;
  setAcknowledgement(acknowledgement: SyncStandbyConfig): void;
  /** `onSwitched` is called once the server streams from the source, or has flushed all that it received without one. */
  setSource(source: string | null, onSwitched: () => void): void;
  /** Calls `onStopped` just before the exit. */
  shutDown(onStopped?: () => void): void;
  /** The messages of a stream. */
  onFeedback(stream: Stream, last: LogRecord | undefined, flushed: number, isPoll: boolean): void;
  onRecords(stream: Stream, log: readonly LogRecord[], length: number): void;
  onClosed(stream: Stream): void;
}

const TICK_MS = 250;
const STREAM_TIMEOUT_MS = 4_000;

export const databasePath = (memberDirectory: string): string => `${memberDirectory}/data`;
export const databaseFilesAt = (machine: Machine, memberDirectory: string): DatabaseFiles | undefined =>
  machine.files.get(databasePath(memberDirectory)) as DatabaseFiles | undefined;
export const databaseAt = (machine: Machine): DatabaseServer | undefined =>
  machine.listeners.get(DATABASE_PORTS.replication) as DatabaseServer | undefined;

export const firstRecord = (): LogRecord => ({ timeline: 1, ancestors: [], epochs: [], changes: null });
export const lastRecord = ({ log }: Pick<DatabaseFiles, "log">): LogRecord => log.at(-1) ?? firstRecord();

export function runDatabaseServer(
  process: SimulatedProcess,
  network: Network,
  memberDirectory: string,
): void {
  const { machine } = process;
  const { random } = machine.world;
  // Now and then, crash recovery takes seconds.
  process.after(40 + random.below(random.below(8) === 0 ? 3_000 : 200), () => {
    const files = databaseFilesAt(machine, memberDirectory);
    if (files?.isUsable !== true) return process.exit("FATAL: the data directory is not valid");
    if (machine.diskError !== null)
      return process.exit(`FATAL: could not write a file: ${machine.diskError}`);
    files.log = files.log.slice(0, files.flushed);
    machine.listeners.set(DATABASE_PORTS.replication, startServer(process, network, files));
  });
}

function startServer(process: SimulatedProcess, network: Network, files: DatabaseFiles): DatabaseServer {
  const { machine } = process;
  const { time, random } = machine.world;
  const replayedAtMs = time.nowMs() + random.below(100);
  let [isPrimary, isStopping] = [false, false];
  let receiver: { readonly stream: Stream; isStreaming: boolean; heardAtMs: number } | null = null;
  const senders = new Map<Stream, { flushed: number; heardAtMs: number }>();
  const closedStreams = new WeakSet<Stream>();
  let waiters: { readonly isDone: () => boolean; readonly onDone: () => void }[] = [];

  const send = (to: Machine, receive: (peer: DatabaseServer) => void) =>
    network.send(machine, to, DATABASE_PORTS.replication, receive);

  function wake(): void {
    if (waiters.length === 0) return;
    const due = waiters.filter(({ isDone }) => isDone());
    waiters = waiters.filter((each) => !due.includes(each));
    for (const { onDone } of due) onDone();
  }

  function waitFor(isDone: () => boolean, onDone: () => void): void {
    if (isDone()) onDone();
    else waiters.push({ isDone, onDone });
  }

  function sendRecords(stream: Stream): void {
    const { log, flushed } = files;
    send(stream.standby, (peer) => peer.onRecords(stream, log, flushed));
  }

  function sendFeedback(isPoll: boolean): void {
    if (receiver === null) return;
    const [{ stream }, { flushed, log }] = [receiver, files];
    send(stream.source, (peer) => peer.onFeedback(stream, log[flushed - 1], flushed, isPoll));
  }

  function flush(): void {
    const { length } = files.log;
    process.after(machine.syncMs(), () => {
      if (machine.diskError !== null)
        return process.exit(`PANIC: could not write to the log: ${machine.diskError}`);
      files.flushed = Math.max(files.flushed, length);
      for (const stream of senders.keys()) sendRecords(stream);
      sendFeedback(false);
      wake();
    });
  }

  function close(stream: Stream): void {
    server.onClosed(stream);
    send(stream.source === machine ? stream.standby : stream.source, (peer) => peer.onClosed(stream));
  }

  function connect(): void {
    if (receiver !== null || files.source === null || isStopping || files.flushed < files.log.length) return;
    const stream = { standby: machine, source: network.machineAt(files.source) };
    receiver = { stream, isStreaming: false, heardAtMs: time.nowMs() };
    sendFeedback(true);
  }

  function tick(): void {
    const isSilent = ({ heardAtMs }: { heardAtMs: number }) => time.nowMs() - heardAtMs > STREAM_TIMEOUT_MS;
    for (const [stream, sender] of senders) if (isSilent(sender)) close(stream);
    if (receiver !== null && isSilent(receiver)) close(receiver.stream);
    if (receiver === null) connect();
    else sendFeedback(true);
    wake();
    process.after(TICK_MS, tick);
  }

  const isSynchronous = ({ standby }: Stream) => files.acknowledgement.members.includes(standby.name);
  const isAcknowledged = (position: number) =>
    [...senders].filter(([stream, { flushed }]) => isSynchronous(stream) && flushed >= position).length >=
    files.acknowledgement.count;

  function observe(): ReturnType<DatabaseServer["observe"]> {
    const { flushed, system, acknowledgement } = files;
    const { timeline, ancestors, epochs } = files.log[flushed - 1] ?? firstRecord();
    const source = receiver?.isStreaming === true ? receiver.stream.source : null;
    const standbys = [...senders].map(([stream, sender]) => ({
      name: stream.standby.name,
      state: "streaming" as const,
      synchronous: isSynchronous(stream),
      flushed: sender.flushed,
      durable: sender.flushed,
      replayed: sender.flushed,
    }));
    return {
      role: isPrimary ? "leader" : "follower",
      term: epochs.at(-1)?.epoch ?? 0,
      position: flushed,
      leader: isPrimary ? machine.name : (source?.name ?? null),
      quorum: isPrimary ? isAcknowledged(0) : source !== null,
      alarms: [],
      replication: {
        system,
        timeline,
        ancestors,
        epochs,
        inRecovery: !isPrimary,
        replaying: !isPrimary && time.nowMs() < replayedAtMs,
        flushed,
        ...(isPrimary && { durable: flushed }),
        replayed: flushed,
        source: source?.address ?? null,
        acknowledgement,
        standbys: standbys.toSorted((a, b) => (a.name < b.name ? -1 : 1)),
      },
    };
  }

  const server: DatabaseServer = {
    process,
    files,
    isDrained: false,
    isPrimary: () => isPrimary,
    hasEpoch: () => lastRecord(files).epochs.at(-1)?.serves === lastRecord(files).timeline,
    observe,
    commit(record, waitsForStandbys, onCommitted) {
      if (isStopping) return;
      const position = files.log.push({ ...lastRecord(files), changes: null, ...record });
      flush();
      waitFor(
        () => files.flushed >= position && (!waitsForStandbys || isAcknowledged(position)),
        () => onCommitted(position),
      );
    },
    promote(acknowledgement, onPromoted) {
      if (isPrimary) return onPromoted();
      files.acknowledgement = acknowledgement;
      server.setSource(null, () => {
        const { timeline, ancestors } = lastRecord(files);
        const branch = {
          timeline: timeline + 1,
          ancestors: [...ancestors, { timeline, until: files.log.length }],
        };
        server.commit(branch, false, () => {
          isPrimary = true;
          onPromoted();
        });
      });
    },
    setAcknowledgement(acknowledgement) {
      files.acknowledgement = acknowledgement;
      wake();
    },
    setSource(source, onSwitched) {
      files.source = source;
      if (receiver !== null && receiver.stream.source.address !== source) close(receiver.stream);
      connect();
      const isSwitched = () =>
        source === null ? files.flushed === files.log.length : receiver?.isStreaming === true;
      waitFor(() => files.source === source && isSwitched(), onSwitched);
    },
    shutDown(onStopped) {
      // A primary writes a checkpoint, and waits until its connected standbys have it.
      if (isPrimary) server.commit({}, false, () => {});
      isStopping = true;
      if (receiver !== null) close(receiver.stream);
      const isSent = () =>
        !isPrimary || [...senders.values()].every(({ flushed }) => flushed >= files.log.length);
      waitFor(
        () => files.flushed === files.log.length && isSent(),
        () => {
          onStopped?.();
          process.after(0, () => process.exit());
        },
      );
    },
    onFeedback(stream, last, flushed, isPoll) {
      const known = senders.get(stream);
      if (
        closedStreams.has(stream) ||
        (known === undefined && (isStopping || files.log[flushed - 1] !== last))
      )
        return close(stream);
      if (known === undefined)
        for (const other of senders.keys()) if (other.standby === stream.standby) close(other);
      senders.set(stream, { flushed: Math.max(flushed, known?.flushed ?? 0), heardAtMs: time.nowMs() });
      if (isPoll) sendRecords(stream);
      wake();
    },
    onRecords(stream, log, length) {
      if (receiver?.stream !== stream) return close(stream);
      [receiver.isStreaming, receiver.heardAtMs] = [true, time.nowMs()];
      if (length > files.log.length) {
        files.log.push(...log.slice(files.log.length, length));
        flush();
      }
      wake();
    },
    onClosed(stream) {
      closedStreams.add(stream);
      senders.delete(stream);
      if (receiver?.stream === stream) receiver = null;
    },
  };
  process.terminate = () => server.shutDown();
  process.onExit(() => [...senders.keys(), ...(receiver === null ? [] : [receiver.stream])].forEach(close));
  tick();
  return server;
}
