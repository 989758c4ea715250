// Presents a volume replica in the terms of log replication, as failovers expect. The position increases whenever a
// replica continues without its peer, so a site with the primary's position has every acknowledged flush
// (src/storage/volumes/synchronous/metadata.ts). Pure.
import type {
  MemberLocation,
  MemberObservation,
  ReplicationView,
} from "../../../engines/contracts/engine.ts";
import { type VolumeHostStatus, type VolumeReplicaStatus, hasCompleteSnapshot } from "./host-api.ts";
import { volumeProblems } from "./problems.ts";

type Peer = Pick<MemberLocation, "name" | "address">;

/** One snapshot in transit, plus the writes made in the meantime. */
export const EXPECTED_SNAPSHOT_LAG = 2;

export interface ObservedReplica
  extends Pick<
    VolumeHostStatus,
    "engine" | "acknowledgement" | "space" | "fileSystemErrors" | "outsideState"
  > {
  readonly replica: Pick<
    VolumeReplicaStatus,
    | "life"
    | "content"
    | "link"
    | "role"
    | "copies"
    | "trouble"
    | "disk"
    | "unreadable"
    | "divergent"
    | "lostImage"
    | "flushCounters"
    | "revertedEpoch"
  > &
    Partial<Pick<VolumeReplicaStatus, "flushedAgoMs">>;
}

export function volumeReplicationView(
  { replica: status, engine, acknowledgement }: ObservedReplica,
  peer: Peer,
): ReplicationView {
  const { life: history, content, link, role, flushCounters, revertedEpoch = 0 } = status;
  const { epochs, position } = history;
  const isServing = engine === "serves";
  return {
    system: history.volume,
    timeline: epochs.at(-1)?.epoch ?? 0,
    ancestors: epochs
      .slice(1)
      .map(({ begins }, index) => ({ timeline: epochs[index]?.epoch ?? 0, until: begins })),
    epochs: epochs.map(({ epoch, begins }) => ({ epoch, timeline: epoch, begins, serves: epoch })),
    inRecovery: !isServing,
    // The agent neither seals nor promotes a member that is replaying, and a failover does not wait for it.
    replaying: content !== "whole" || (!isServing && (status.disk?.state ?? "working") !== "working"),
    ...(revertedEpoch === 0 ? {} : { revertedEpoch }),
    ...(flushCounters === undefined ? {} : { flushCounters: withPeerName(flushCounters, peer) }),
    ...(flushCounters !== undefined && role === "follows" && status.flushedAgoMs === null
      ? { awaitsResync: true }
      : {}),
    flushed: position,
    replayed: position,
    source: role === "follows" && link !== "away" ? peer.address : null,
    acknowledgement,
    ...(status.copies === undefined ? {} : { steps: EXPECTED_SNAPSHOT_LAG }),
    standbys: isServing ? standbysOf(status, acknowledgement, peer) : [],
  };
}

const withPeerName = (
  { peer: seenOfPeer, ...own }: NonNullable<VolumeReplicaStatus["flushCounters"]>,
  { name }: Peer,
): NonNullable<ReplicationView["flushCounters"]> => ({ ...own, peers: { [name]: seenOfPeer } });

function standbysOf(
  status: ObservedReplica["replica"],
  acknowledgement: ObservedReplica["acknowledgement"],
  peer: Peer,
): ReplicationView["standbys"] {
  const { life: history, link, copies: secondaries } = status;
  const standbyOf = (name: string, isComplete: boolean, position: number) => ({
    name,
    state: isComplete ? ("streaming" as const) : ("catchup" as const),
    synchronous: acknowledgement.members.includes(name),
    flushed: position,
    replayed: position,
  });
  if (secondaries !== undefined)
    return secondaries.map((secondary) =>
      standbyOf(secondary.site, hasCompleteSnapshot(secondary), secondary.position),
    );
  return link === "away"
    ? []
    : [standbyOf(peer.name, link === "whole", link === "whole" ? history.position : 0)];
}

/** The observation of a replica on which no engine is serving. */
export function secondaryObservation(observed: ObservedReplica, peer: Peer): MemberObservation {
  const replication = volumeReplicationView(observed, peer);
  const isFollowing = replication.source !== null;
  const { content, trouble: replicationError = null } = observed.replica;
  const missing = [
    ...(content === "whole"
      ? []
      : [
          `part of the volume: it is resynchronising from ${peer.name}, and the database cannot start here until that finishes`,
        ]),
    ...(replicationError === null ? [] : [`recent snapshots of the volume: ${replicationError}`]),
  ];
  const problems = volumeProblems(observed);
  return {
    role: "follower",
    term: replication.timeline,
    position: replication.flushed,
    leader: isFollowing ? peer.name : null,
    quorum: isFollowing,
    alarms: [],
    ...(missing.length === 0 ? {} : { missing }),
    ...(problems.length === 0 ? {} : { problems }),
    replication,
  };
}

/** The observation of an engine that does not respond because a flush is waiting for the peer. */
export const blockedFlushObservation = (name: string): MemberObservation => ({
  role: "leader",
  term: 0,
  position: 0,
  leader: name,
  quorum: false,
  alarms: [],
});

/** `engine` is the observation by the engine's own driver, which knows nothing of other sites. */
export function primaryObservation(
  engine: MemberObservation,
  observed: ObservedReplica,
  peer: Peer,
): MemberObservation {
  const replication = volumeReplicationView(observed, peer);
  const { cancelledCommits: _none, ...observation } = engine; // a waiting flush cannot be cancelled
  const { trouble: replicationError = null } = observed.replica;
  const problems = [...(observation.problems ?? []), ...volumeProblems(observed)];
  return {
    ...observation,
    ...(problems.length === 0 ? {} : { problems }),
    ...(replicationError === null
      ? {}
      : {
          missing: [...(observation.missing ?? []), `new snapshots for the other sites: ${replicationError}`],
        }),
    term: replication.timeline,
    position: replication.flushed,
    quorum: observed.acknowledgement.count === 0 || observed.replica.link === "whole",
    replication,
  };
}
