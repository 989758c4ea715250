// Simulates an etcd member: the keys on top of Raft, how a member bootstraps or joins, and the checks of a membership change.
import { PORTS } from "../../../../src/core/plan/plan.ts";
import type { MemberSpec } from "../../../../src/engines/contracts/engine.ts";
import {
  authorCellKey,
  type StoreChange,
  type StoreEntry,
  type StoreSwap,
  type SwapResult,
} from "../../../../src/failover/store/contract.ts";
import type { Machine, SimulatedProcess } from "./machine.ts";
import type { Network } from "./network.ts";
import { type RaftCommand, type RaftFiles, type RaftMember, type RaftNode, startRaft } from "./raft.ts";

export interface StoreLaunch
  extends Pick<MemberSpec, "name" | "memberDirectory" | "members" | "clusterState"> {
  readonly clusterName: string;
  readonly heartbeatMs: number;
  readonly electionMs: number;
}

export type StoreRaft = RaftNode<StoreSwap, SwapResult>;

export interface StoreServer {
  readonly process: SimulatedProcess;
  readonly raft: StoreRaft;
  readonly electionMs: number;
  readonly entries: ReadonlyMap<string, StoreEntry>;
  /** `history[n]` holds the changes of revision n + 1. */
  readonly history: readonly (readonly StoreChange[])[];
  compactedRevision: number;
  /** Called at the next change, and then removed. */
  readonly watchers: Set<() => void>;
  /** Returns etcd's error message, or null if the change may be proposed. */
  membershipRefusal(command: RaftCommand<StoreSwap>): string | null;
}

/** etcd changes its membership only if the peers have been connected for this long. */
const HEALTH_INTERVAL_MS = 5_000;
const PUBLISH_RETRY_MS = 500;

const filesPath = (memberDirectory: string): string => `${memberDirectory}/wal`;
export const storeFilesAt = (machine: Machine, memberDirectory: string): RaftFiles<StoreSwap> | undefined =>
  machine.files.get(filesPath(memberDirectory)) as RaftFiles<StoreSwap> | undefined;
export const raftAt = (machine: Machine): StoreRaft | undefined =>
  machine.listeners.get(PORTS.storePeer) as StoreRaft | undefined;
export const storeServerAt = (machine: Machine): StoreServer | undefined =>
  machine.listeners.get(PORTS.storeClient) as StoreServer | undefined;

function reachablePeer(network: Network, machine: Machine, address: string): StoreRaft | undefined {
  const peer = network.machineAt(address);
  return network.link(machine, peer).cuts + network.link(peer, machine).cuts === 0 ? raftAt(peer) : undefined;
}

/** Returns the files of a member without data, or why it cannot start. */
function initialFiles(
  machine: Machine,
  network: Network,
  launch: StoreLaunch,
): RaftFiles<StoreSwap> | string {
  const empty = { term: 0, vote: null, log: [], durable: 0, commit: 0 };
  if (launch.clusterState === "new") {
    const founders = launch.members.map((each, index) => ({
      ...each,
      id: index + 1,
      isLearner: false,
      hasStarted: false,
    }));
    const id = founders.findIndex(({ name }) => name === launch.name) + 1;
    return { ...empty, clusterId: launch.clusterName, id, founders };
  }
  const peer = launch.members
    .map(({ address }) => reachablePeer(network, machine, address))
    .find((each) => each !== undefined && each.leader() !== null);
  if (peer === undefined) return "cannot fetch cluster info from peer urls";
  const own = peer.members().find(({ address }) => address === machine.address);
  if (own === undefined || peer.members().length !== launch.members.length) return "member count is unequal";
  if (own.hasStarted) return "member has already been bootstrapped";
  return { ...empty, clusterId: peer.files.clusterId, id: own.id, founders: peer.files.founders };
}

function membershipRefusal(
  raft: StoreRaft,
  network: Network,
  command: RaftCommand<StoreSwap>,
): string | null {
  const { machine } = raft.process;
  const nowMs = machine.world.time.nowMs();
  const voters = raft.members().filter(({ isLearner }) => !isLearner);
  const isConnected = ({ id, address }: RaftMember, forMs = HEALTH_INTERVAL_MS) => {
    const peer = reachablePeer(network, machine, address);
    const isMember = peer?.files.id === id && peer.files.clusterId === raft.files.clusterId;
    return (
      id === raft.files.id || (isMember && nowMs - Math.max(peer.startedAtMs, raft.startedAtMs) >= forMs)
    );
  };
  if (command.kind === "add") {
    const { address, isLearner } = command.member;
    const startedCount = voters.filter(({ name }) => name !== "").length;
    if (!isLearner && voters.length > 1 && 2 * startedCount <= voters.length + 1)
      return "re-configuration failed due to not enough started members";
    if (!voters.every((each) => isConnected(each))) return "unhealthy cluster";
    if (raft.members().some((each) => each.address === address)) return "Peer URLs already exists";
    return isLearner && voters.length < raft.members().length ? "too many learner members in cluster" : null;
  }
  const target = raft.members().find(({ id }) => "id" in command && id === command.id);
  if (target === undefined) return "member not found";
  if (command.kind === "promote") {
    const leader = raft.members().find(({ id }) => id === raft.leader());
    const isReady =
      leader !== undefined && reachablePeer(network, machine, leader.address)?.isCaughtUp(target.id);
    return target.isLearner && isReady === true
      ? null
      : "can only promote a learner member which is in sync with leader";
  }
  if (target.isLearner || (target.id !== raft.files.id && !isConnected(target, 0))) return null;
  const activeCount = voters.filter((each) => isConnected(each)).length;
  return activeCount - 1 < 1 + Math.floor((voters.length - 1) / 2) ? "unhealthy cluster" : null;
}

/** `onSwapped` is called by every member that applies a successful swap. */
export function runStoreServer(
  process: SimulatedProcess,
  network: Network,
  launch: StoreLaunch,
  onSwapped: (swap: StoreSwap) => void = () => {},
): void {
  const { machine } = process;
  const entries = new Map<string, StoreEntry>();
  const history: (readonly StoreChange[])[] = [];
  const watchers = new Set<() => void>();

  function apply(storeId: string, swap: StoreSwap): SwapResult {
    const cellKey = authorCellKey(swap.author);
    const expected = [...swap.compare, { key: cellKey, revision: swap.cellRevision }];
    if (expected.some(({ key, revision }) => (entries.get(key)?.revision ?? 0) !== revision)) {
      const cell = entries.get(cellKey);
      return {
        kind: "refused",
        storeId,
        revision: history.length,
        cell: cell === undefined ? null : { token: cell.value, revision: cell.revision },
        currentEntries: swap.compare.flatMap(({ key }) => entries.get(key) ?? []),
      };
    }
    const revision = history.length + 1;
    const changes = [...swap.write, { key: cellKey, value: swap.token }].map(({ key, value }) => ({
      key,
      value,
      revision,
    }));
    for (const { key, value } of changes)
      if (value === null) entries.delete(key);
      else entries.set(key, { key, value, revision });
    history.push(changes);
    for (const watcher of watchers) watcher();
    watchers.clear();
    onSwapped(swap);
    return { kind: "swapped", storeId, revision };
  }

  process.after(30 + machine.world.random.below(120), () => {
    const files = storeFilesAt(machine, launch.memberDirectory) ?? initialFiles(machine, network, launch);
    if (typeof files === "string") return process.exit(files);
    if (machine.diskError !== null)
      return process.exit(`cannot write to the data directory: ${machine.diskError}`);
    machine.files.set(filesPath(launch.memberDirectory), files);
    const raft = startRaft({
      ...launch,
      process,
      network,
      files,
      apply: (swap: StoreSwap) => apply(files.clusterId, swap),
    });
    const server: StoreServer = {
      process,
      raft,
      electionMs: launch.electionMs,
      entries,
      history,
      compactedRevision: 0,
      watchers,
      membershipRefusal: (command) => membershipRefusal(raft, network, command),
    };
    // Like etcd, a member serves no client before it has published itself through the log.
    function publish(): void {
      if (machine.listeners.has(PORTS.storeClient)) return;
      if (raft.leader() !== null)
        raft.propose({ kind: "publish", id: raft.files.id, name: launch.name }, () =>
          machine.listeners.set(PORTS.storeClient, server),
        );
      process.after(raft.leader() === null ? launch.heartbeatMs : PUBLISH_RETRY_MS, publish);
    }
    publish();
  });
}
