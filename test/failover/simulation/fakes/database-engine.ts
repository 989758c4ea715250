// The driver of the simulated database (src/engines/contracts/replication.ts), with the tools that clone and rewind a stopped member.
import { done, externalCode, type Outcome } from "../../../../src/core/outcome.ts";
import type {
  ActionProof,
  Engine,
  MemberAddress,
  MemberSpec,
  ObservedMember,
  ReplicatedMember,
  ReplicationAction,
} from "../../../../src/engines/contracts/engine.ts";
import { simulatedDatabaseChecks } from "./database-checks.ts";
import {
  DATABASE_PORTS,
  databaseAt,
  type DatabaseFiles,
  databaseFilesAt,
  databasePath,
  type DatabaseServer,
  firstRecord,
  lastRecord,
} from "./database-server.ts";
import type { CallLimits } from "./network.ts";
import type { Caller } from "./store-client.ts";

type Result = Outcome<ActionProof>;
type Action<Kind> = Extract<ReplicationAction, { kind: Kind }>;

const OBSERVE_TIMEOUT_MS = 1_000;
/** TCP, TLS and the login. */
const HANDSHAKE_ROUND_TRIPS = 3;
const TRANSFER_STEPS = 5;
const CLONE_STALL_MS = 20_000;
const ASYNCHRONOUS = { count: 0, members: [] };

export const databaseFailure = (code: string, what: string, definite = true): Outcome<never> => ({
  kind: definite ? "failed" : "unknown",
  failure: { code: externalCode(code), definite, what, where: "the database", next: "retry" },
});

const proof = (files: DatabaseFiles, what: string, more: Partial<ActionProof> = {}): Result =>
  done({ what, timeline: lastRecord(files).timeline, position: files.flushed, ...more });

export async function queryDatabase<T>(
  { process, network }: Caller,
  address: string,
  limits: CallLimits,
  serve: (server: DatabaseServer, reply: (outcome: Outcome<T>) => void) => void,
): Promise<Outcome<T>> {
  const result = await network.call(process, address, DATABASE_PORTS.replication, serve, limits);
  if (result === "refused") return databaseFailure("NOT_CONNECTED", "connection refused");
  return result === "silent" ? databaseFailure("NO_ANSWER", "no answer in time", false) : result.value;
}

function performOnPrimary(
  server: DatabaseServer,
  action: ReplicationAction,
  reply: (result: Result) => void,
): void {
  const { files } = server;
  if (!server.isPrimary()) return reply(databaseFailure("NOT_PRIMARY", "this member is a standby"));
  if (action.kind === "acknowledge") server.setAcknowledgement(action.acknowledgement);
  if (action.kind === "commit" || action.kind === "checkpoint") {
    const waits = action.kind === "commit" && action.acknowledged === "as configured";
    return server.commit({}, waits, () => reply(proof(files, action.kind)));
  }
  if (action.kind !== "record-epoch") return reply(proof(files, action.kind));
  const [{ epoch }, { epochs, timeline, ancestors }] = [action, lastRecord(files)];
  const lastEpoch = epochs.at(-1)?.epoch ?? 0;
  if (lastEpoch > epoch) return reply(databaseFailure("EPOCH_IS_OVER", `the log is at epoch ${lastEpoch}`));
  const begins = server.hasEpoch() ? files.log.length : (ancestors.at(-1)?.until ?? 0);
  const entry = epochs.find((each) => each.epoch === epoch) ?? { epoch, timeline, begins };
  const record = { epochs: [...epochs.filter((each) => each !== entry), { ...entry, serves: timeline }] };
  server.commit(record, false, () => reply(proof(files, `epoch ${epoch} began on timeline ${timeline}`)));
}

function observer(caller: Caller, address: string): ObservedMember & AsyncDisposable {
  const { network, process } = caller;
  const { clock, machine } = process;
  const roundTripMs = 2 * network.link(machine, network.machineAt(address)).latencyMs;
  let isConnected = address === machine.address;
  return {
    async observe(signal) {
      const sinceMs = clock.nowMs();
      if (!isConnected) await clock.sleep(HANDSHAKE_ROUND_TRIPS * roundTripMs, signal);
      isConnected = true;
      const outcome = await queryDatabase<ReturnType<DatabaseServer["observe"]>>(
        caller,
        address,
        { signal, timeoutMs: OBSERVE_TIMEOUT_MS },
        (server, reply) => reply(done(server.observe())),
      );
      return outcome.kind === "done"
        ? { kind: "known", value: outcome.value, atMs: clock.nowMs() }
        : { kind: "unknown", reason: outcome.failure.what, sinceMs };
    },
    [Symbol.asyncDispose]: async () => {},
  };
}

function replicatedMember(
  caller: Caller,
  member: MemberSpec,
  writeReport: (path: string, text: string) => void,
): ReplicatedMember {
  const { machine, clock } = caller.process;
  const { world } = machine;
  const local = (signal: AbortSignal, serve: Parameters<typeof queryDatabase<ActionProof>>[3]) =>
    queryDatabase(caller, member.address, { signal }, serve);
  const diskFailure = () =>
    machine.diskError === null ? null : databaseFailure("DISK_ERROR", machine.diskError, false);
  const readSource = ({ address }: MemberAddress, limits: CallLimits) =>
    queryDatabase<DatabaseFiles>(caller, address, limits, ({ files }, reply) =>
      reply(done({ ...files, log: files.log.slice(0, files.flushed) })),
    );

  /** Replaces the data with the source's. It waits for a silent source until `stallMs` have passed. */
  async function transfer(
    { kind, source, onProgress }: Action<"reseed" | "rewind">,
    stallMs: number,
    signal: AbortSignal,
  ): Promise<Outcome<DatabaseFiles>> {
    const stepMs = 20 + world.random.below(world.random.below(3) === 0 ? 1_000 : 100);
    world.milestone(source.name, `database: is the source of a ${kind} of ${machine.name}`);
    for (let [step, progressAtMs] = [0, clock.nowMs()]; ; ) {
      await clock.sleep(stepMs, signal);
      const read = await readSource(source, { signal, timeoutMs: 2_000 });
      if (read.kind === "done") [step, progressAtMs] = [step + 1, clock.nowMs()];
      else if (read.kind === "failed" || signal.aborted || clock.nowMs() - progressAtMs > stallMs)
        return read;
      onProgress?.(step, TRANSFER_STEPS);
      if (read.kind !== "done" || step < TRANSFER_STEPS) continue;
      const files = { ...read.value, source: source.address, acknowledgement: ASYNCHRONOUS };
      if (machine.diskError === null) machine.files.set(databasePath(member.memberDirectory), files);
      return diskFailure() ?? done(files);
    }
  }

  async function rewind(own: DatabaseFiles, action: Action<"rewind">, signal: AbortSignal): Promise<Result> {
    const source = await readSource(action.source, { signal, timeoutMs: 5_000 });
    if (source.kind !== "done") return source;
    const divergent = own.log
      .slice(0, own.flushed)
      .flatMap((record, index) =>
        record.changes === null || record === source.value.log[index] ? [] : [record.changes],
      );
    const kept = own.log.filter((record, index) => record === source.value.log[index]);
    const oldValues = new Map(kept.flatMap(({ changes }) => changes ?? []));
    const rows = divergent.flat().map(([key, value]) => ({ key, value, oldValue: oldValues.get(key) }));
    writeReport(action.divergentFile, JSON.stringify(rows));
    action.onSaved?.(divergent.length);
    own.isUsable = false;
    const copied = await transfer(action, Number.POSITIVE_INFINITY, signal);
    if (copied.kind !== "done") return copied;
    return proof(copied.value, `rewound to ${action.source.name}`, {
      divergentTransactionCount: divergent.length,
    });
  }

  async function follow(
    own: DatabaseFiles,
    { source, nextSyncStandbys }: Action<"follow">,
    signal: AbortSignal,
  ): Promise<Result> {
    const what = source === null ? "has no replication source" : `replicates from ${source.name}`;
    const acknowledgement = nextSyncStandbys ?? ASYNCHRONOUS;
    if (databaseAt(machine) === undefined) {
      [own.source, own.acknowledgement] = [source?.address ?? null, acknowledgement];
      return proof(own, `configured for the next start: ${what}`);
    }
    const isPrimary = databaseFailure("IS_PRIMARY", `${member.name} is a primary`);
    if (databaseAt(machine)?.isPrimary() === true) return isPrimary;
    if (source !== null) {
      const [position, last] = [own.log.length, lastRecord(own)];
      const peer = await readSource(source, { signal, timeoutMs: 2_000 });
      if (peer.kind !== "done") return peer;
      if (peer.value.log[position - 1] !== last)
        return databaseFailure("HAS_MORE", `this standby has records that ${source.name} lacks`);
    }
    return await local(signal, (server, reply) => {
      if (server.isPrimary()) return reply(isPrimary);
      server.setAcknowledgement(acknowledgement);
      server.setSource(source?.address ?? null, () => reply(proof(own, what)));
    });
  }

  async function perform(action: ReplicationAction, signal: AbortSignal): Promise<Result> {
    const own = databaseFilesAt(machine, member.memberDirectory);
    const needsStop = action.kind === "found" || action.kind === "reseed" || action.kind === "rewind";
    if (needsStop && databaseAt(machine) !== undefined)
      return databaseFailure("MEMBER_RUNNING", "the member is running");
    const failure = needsStop || action.kind === "follow" || action.kind === "promote" ? diskFailure() : null;
    if (failure !== null) return failure;
    if (action.kind === "found") {
      const system = String(world.random.below(2 ** 32));
      const files = {
        system,
        log: [firstRecord()],
        flushed: 1,
        source: null,
        acknowledgement: ASYNCHRONOUS,
        isUsable: true,
      };
      machine.files.set(databasePath(member.memberDirectory), files);
      return proof(files, "initialised");
    }
    if (action.kind === "reseed") {
      const copied = await transfer(action, CLONE_STALL_MS, signal);
      return copied.kind === "done" ? proof(copied.value, `cloned from ${action.source.name}`) : copied;
    }
    if (own?.isUsable !== true) return databaseFailure("NO_DATA", "this member has no data");
    if (action.kind === "rewind") return await rewind(own, action, signal);
    if (action.kind === "follow") return await follow(own, action, signal);
    if (action.kind === "stop" && databaseAt(machine) === undefined) return proof(own, "stopped");
    return await local(signal, (server, reply) => {
      if (action.kind === "stop") server.shutDown(() => reply(proof(own, "stopped")));
      else if (action.kind === "promote")
        server.promote(action.acknowledgement, () => reply(proof(own, "promoted")));
      else performOnPrimary(server, action, reply);
    });
  }

  const setDrained = (isDrained: boolean, signal: AbortSignal) =>
    local(signal, (server, reply) => {
      server.isDrained = isDrained;
      reply(proof(server.files, isDrained ? "new transactions are refused" : "clients are admitted"));
    });

  return {
    ...observer(caller, member.address),
    perform,
    drain: {
      begin: (_withinMs, signal) => setDrained(true, signal),
      end: (signal) => setDrained(false, signal),
    },
  };
}

/** `writeReport` stores the list of divergent writes. */
export function simulatedDatabaseEngine(
  caller: Caller,
  writeReport: (path: string, text: string) => void,
): Engine {
  const { machine } = caller.process;
  return {
    kind: "postgresql",
    provision: async () =>
      done({ engine: "postgresql", version: "17.0", programs: {}, source: "simulation" }),
    launch: (_installed, { memberDirectory }) => ({
      argv: ["database", memberDirectory],
      env: {},
      stopGraceMs: 0,
    }),
    hasData: async (memberDirectory) => databaseFilesAt(machine, memberDirectory)?.isUsable === true,
    dataSeries: async (memberDirectory) =>
      databaseFilesAt(machine, memberDirectory) === undefined ? null : "17",
    attach: ({ address }) => observer(caller, address),
    client() {
      throw new RangeError("an agent opens no client of its database");
    },
    replication: {
      ports: DATABASE_PORTS,
      formatPasswordFile: (password) => password,
      rotatesPassword: true,
      maxHealthyLag: 100,
      restartedPrimaryCheck: "afterwards",
      clonesBesideData: true,
      checks: () => simulatedDatabaseChecks(machine),
      attach: ({ member }) => replicatedMember(caller, member, writeReport),
    },
  };
}
