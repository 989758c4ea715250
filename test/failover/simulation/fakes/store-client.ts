// The clients of the simulated store: `ConsensusStore`, and the etcd calls with which the production driver changes the
// membership and moves the leader.
import { done, type Outcome } from "../../../../src/core/outcome.ts";
import { PORTS } from "../../../../src/core/plan/plan.ts";
import type { Engine, MemberObservation } from "../../../../src/engines/contracts/engine.ts";
import { requireCatchUp } from "../../../../src/engines/etcd/cluster/catch-up.ts";
import { etcdEngine } from "../../../../src/engines/etcd/engine.ts";
import { etcdPeerUrl } from "../../../../src/engines/etcd/launch.ts";
import {
  assertSwap,
  type ConsensusStore,
  type StoreSwap,
  type WatchItem,
} from "../../../../src/failover/store/contract.ts";
import type { EtcdClient } from "../../../../src/platform/protocols/etcd/client.ts";
import type { SimulatedProcess } from "./machine.ts";
import type { CallLimits, Network } from "./network.ts";
import type { RaftCommand } from "./raft.ts";
import { storeFilesAt, type StoreLaunch, type StoreServer } from "./store-server.ts";

export interface Caller {
  readonly process: SimulatedProcess;
  readonly network: Network;
}

type Serve<T> = (server: StoreServer, reply: (value: T) => void, refuse: (message: string) => void) => void;

const STORE_PORTS = { client: PORTS.storeClient, peer: PORTS.storePeer };
const PROGRESS_MS = 300;
const WATCH_SILENCE_MS = 1_300;
const OBSERVE_TIMEOUT_MS = 1_000;

const ownMember = ({ raft }: StoreServer) => raft.members().find(({ id }) => id === raft.files.id);

async function request<T>(
  { process, network }: Caller,
  address: string,
  { isReadOnly, ...limits }: CallLimits & { readonly isReadOnly: boolean },
  serve: Serve<T>,
): Promise<Outcome<T>> {
  const failure = (definite: boolean, what: string): Outcome<T> => ({
    kind: definite ? "failed" : "unknown",
    failure: { code: "STORE_NOT_ANSWERING", definite, what, where: address, next: "retry" },
  });
  if (limits.signal?.aborted === true) return failure(true, "cancelled");
  const result = await network.call<StoreServer, Outcome<T>>(
    process,
    address,
    PORTS.storeClient,
    (server, reply) =>
      serve(
        server,
        (value) => reply(done(value)),
        (message) => reply(failure(true, `etcdserver: ${message}`)),
      ),
    limits,
  );
  if (result === "refused") return failure(true, "connection refused");
  return result === "silent" ? failure(isReadOnly, "no answer in time") : result.value;
}

const atVoterWithLeader =
  <T>(serve: Serve<T>): Serve<T> =>
  (server, reply, refuse) => {
    if (ownMember(server)?.isLearner === true) refuse("rpc not supported for learner");
    else if (server.raft.leader() === null) refuse("no leader");
    else serve(server, reply, refuse);
  };

const linearizably = <T>(read: (server: StoreServer) => T): Serve<T> =>
  atVoterWithLeader((server, reply, refuse) =>
    server.raft.read((isReady) => (isReady ? reply(read(server)) : refuse("leader changed"))),
  );

/** Responds with the next revision's changes, or with progress if there are none for a while. */
const nextWatchItem =
  (prefix: string, afterRevision: number): Serve<WatchItem> =>
  (server, reply, refuse) => {
    const { raft, history } = server;
    if (afterRevision < server.compactedRevision)
      return reply({ kind: "ended", reason: "compacted", what: "compacted" });
    if (raft.leaderlessMs() > 3 * server.electionMs) return refuse("no leader");
    function respond(): void {
      for (let revision = afterRevision + 1; revision <= history.length; revision += 1) {
        const changes = history[revision - 1]?.filter(({ key }) => key.startsWith(prefix)) ?? [];
        if (changes.length > 0)
          return reply({ kind: "changes", storeId: raft.files.clusterId, revision, changes });
      }
      reply({ kind: "progress", revision: Math.max(afterRevision, history.length) });
    }
    if (history.length > afterRevision) return respond();
    server.watchers.add(respond);
    server.process.after(PROGRESS_MS, () => (server.watchers.delete(respond) ? respond() : undefined));
  };

export function openSimulatedStore(caller: Caller, address: string): ConsensusStore {
  let isClosed = false;
  return {
    read: ({ keys = [], prefixes = [] }, signal) =>
      request(
        caller,
        address,
        { signal, isReadOnly: true },
        linearizably(({ raft, history, entries }) => ({
          storeId: raft.files.clusterId,
          revision: history.length,
          entries: [...entries.values()]
            .filter(({ key }) => keys.includes(key) || prefixes.some((prefix) => key.startsWith(prefix)))
            .toSorted((a, b) => (a.key < b.key ? -1 : 1)),
        })),
      ),
    async swap(swap, signal) {
      assertSwap(swap);
      return await request(
        caller,
        address,
        { signal, isReadOnly: false },
        atVoterWithLeader(({ raft }, reply) =>
          raft.propose({ kind: "data", data: swap }, (result) =>
            result === null ? undefined : reply(result),
          ),
        ),
      );
    },
    async *watch(prefix, afterRevision, signal) {
      const limits = { signal, timeoutMs: WATCH_SILENCE_MS, isReadOnly: true };
      let outcome = await request<WatchItem>(
        caller,
        address,
        limits,
        atVoterWithLeader(nextWatchItem(prefix, afterRevision)),
      );
      while (outcome.kind === "done" && !isClosed) {
        const item = outcome.value;
        yield item;
        if (item.kind === "ended") return;
        outcome = await request(caller, address, limits, nextWatchItem(prefix, item.revision));
      }
      yield outcome.kind === "done" || signal.aborted || isClosed
        ? { kind: "ended", reason: "stopped", what: "the watch was stopped" }
        : { kind: "ended", reason: "unreachable", what: outcome.failure.what };
    },
    async [Symbol.asyncDispose]() {
      isClosed = true;
    },
  };
}

interface EtcdRequest {
  readonly ID?: bigint;
  readonly targetID?: bigint;
  readonly peerURLs?: readonly string[];
  readonly isLearner?: boolean;
  readonly linearizable?: boolean;
}

const memberList = ({ raft }: StoreServer) => ({
  members: raft.members().map(({ id, name, address, isLearner, hasStarted }) => ({
    ID: BigInt(id),
    name,
    isLearner,
    peerURLs: [etcdPeerUrl(address, STORE_PORTS)],
    clientURLs: hasStarted ? [address] : [],
  })),
});

const changeMembership = (command: RaftCommand<StoreSwap>): Serve<object> =>
  atVoterWithLeader((server, reply, refuse) => {
    const refusal = server.membershipRefusal(command);
    if (refusal !== null) return refuse(refusal);
    const { name, world } = server.process.machine;
    world.milestone(name, `store: proposes ${JSON.stringify(command)}`);
    server.raft.propose(command, () => reply(memberList(server)));
  });

function etcdMethod(name: string, input: EtcdRequest, newMemberId: () => number): Serve<object> {
  switch (name) {
    case "Status":
      return ({ raft }, reply) =>
        reply({ header: { memberId: BigInt(raft.files.id) }, leader: BigInt(raft.leader() ?? 0) });
    case "MemberList":
      return input.linearizable === true
        ? linearizably(memberList)
        : (server, reply) => reply(memberList(server));
    case "MemberAdd": {
      const address = new URL(input.peerURLs?.[0] ?? "").hostname;
      const member = {
        id: newMemberId(),
        name: "",
        address,
        isLearner: input.isLearner === true,
        hasStarted: false,
      };
      return changeMembership({ kind: "add", member });
    }
    case "MemberPromote":
      return changeMembership({ kind: "promote", id: Number(input.ID) });
    case "MemberRemove":
      return changeMembership({ kind: "remove", id: Number(input.ID) });
    case "MoveLeader":
      return ({ raft }, reply, refuse) => {
        const target = raft.members().find(({ id }) => id === Number(input.targetID));
        if (raft.leader() !== raft.files.id) refuse("not leader");
        else if (target?.isLearner !== false) refuse("bad leader transferee");
        else if (target.id === raft.files.id) reply({});
        else raft.transfer(target.id, () => reply({}));
      };
    default:
      throw new RangeError(`the simulated store has no method ${name}`);
  }
}

export function simulatedEtcdClient(caller: Caller, address: string): EtcdClient {
  const newMemberId = () => 100 + caller.process.machine.world.random.below(2 ** 31);
  return {
    call: (method, input, { signal, readOnly = false }) =>
      request(
        caller,
        address,
        { signal, isReadOnly: readOnly },
        etcdMethod(method.name, input as EtcdRequest, newMemberId),
      ) as Promise<never>,
    stream() {
      throw new RangeError("the simulated store has no gRPC streams");
    },
    open: () => 0,
    [Symbol.asyncDispose]: async () => {},
  };
}

function observationOf(server: StoreServer): MemberObservation {
  const { raft } = server;
  const isLeader = raft.leader() === raft.files.id;
  return {
    role: isLeader ? "leader" : ownMember(server)?.isLearner === true ? "learner" : "follower",
    term: raft.files.term,
    position: raft.files.commit,
    leader: raft.members().find(({ id }) => id === raft.leader())?.name ?? null,
    quorum: raft.leader() !== null,
    alarms: [],
  };
}

/** The production etcd driver, with its binary, its files and its observation replaced. */
export function simulatedStoreEngine(caller: Caller, siteCount: number, joinsAsLearner: boolean): Engine {
  const { machine, clock } = caller.process;
  const {
    space: _quota,
    membership,
    ...driver
  } = etcdEngine({
    cacheDirectory: "/cache",
    progress: () => {},
    clock,
    ports: STORE_PORTS,
    siteCount,
    joinsAsLearner,
  });
  return {
    ...driver,
    ...(membership && { membership: { ...membership, startRefusal: async () => null } }),
    hasData: async (memberDirectory) => storeFilesAt(machine, memberDirectory) !== undefined,
    launch(_installed, member, { name: clusterName, workload }) {
      const timings = { heartbeatMs: workload.heartbeatMs ?? 0, electionMs: workload.electionTimeoutMs ?? 0 };
      const launch: StoreLaunch = { ...member, ...timings, clusterName };
      return { argv: ["store", JSON.stringify(launch)], env: {}, stopGraceMs: 0 };
    },
    attach: ({ address, excessRoundTripMs }) =>
      requireCatchUp(
        {
          async observe(signal) {
            const sinceMs = clock.nowMs();
            const limits = { signal, timeoutMs: OBSERVE_TIMEOUT_MS, isReadOnly: true };
            const outcome = await request<MemberObservation>(caller, address, limits, (server, reply) =>
              reply(observationOf(server)),
            );
            return outcome.kind === "done"
              ? { kind: "known", value: outcome.value, atMs: clock.nowMs() }
              : { kind: "unknown", reason: outcome.failure.what, sinceMs };
          },
          [Symbol.asyncDispose]: async () => {},
        },
        async (signal) =>
          (
            await request(
              caller,
              address,
              { signal, isReadOnly: true },
              linearizably(() => null),
            )
          ).kind === "done",
        clock,
        { excessRoundTripMs },
      ),
  };
}
