// Replaces an etcd member that has lost its data. Through the surviving members, it removes the old member and adds a
// new one with the same name and address. Each iteration reads the member list and takes one step, so the replacement
// can be interrupted anywhere and rerun. The next read resolves a change whose outcome is unknown.
import { done, type Failure, type Outcome, type Reading } from "../../../core/outcome.ts";
import { startEtcdClient, type EtcdClient } from "../../../platform/protocols/etcd/client.ts";
import {
  Cluster,
  Maintenance,
  type Member as EtcdMember,
} from "../../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import { abortAfter, type Clock, systemClock } from "../../../platform/runtime/clock.ts";
import type { MemberLocation, MembershipState, MemberAddress } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { etcdPeerUrl } from "../launch.ts";
import { ETCD_PORTS, type EtcdPorts } from "../ports.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface ListedMember {
  readonly id: bigint;
  /** Empty if the member was added but has never started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Empty until the member has started and published its URLs. */
  readonly clientUrls: readonly string[];
}

const entryOf = (members: readonly ListedMember[], name: string, url: string): ListedMember | undefined =>
  members.find((entry) => entry.name === name || entry.peerUrls.includes(url));

/** Pure. An initial member is listed with its name from the start; an added member only once it has started. */
export function membershipStateOf(
  members: readonly ListedMember[],
  name: string,
  url: string,
): MembershipState {
  const entry = entryOf(members, name, url);
  if (entry === undefined) return "absent";
  if (entry.name === "") return "added";
  return entry.clientUrls.length === 0 ? "founder" : "started";
}

/** The options of a call that needs a leader. */
export const leaderCall = (signal: AbortSignal, timeoutMs: number) => ({
  signal: AbortSignal.any([signal, abortAfter(timeoutMs)]),
  requireLeader: true,
});

/** Reads the member list linearizably. */
export const listEtcdMembers = (etcd: EtcdClient, options: ReturnType<typeof leaderCall>) =>
  etcd.call(Cluster.method.memberList, { linearizable: true }, { ...options, readOnly: true });

const toListedMembers = (members: readonly EtcdMember[]): ListedMember[] =>
  members.map(({ ID, name, peerURLs, clientURLs }) => ({
    id: ID,
    name,
    peerUrls: peerURLs,
    clientUrls: clientURLs,
  }));

/** Returns the first list that another member gives, or why none does. */
async function listThroughOthers(
  member: MemberLocation,
  signal: AbortSignal,
  ports: EtcdPorts,
): Promise<ListedMember[] | string> {
  let reason = "no other member can be asked";
  for (const other of member.members) {
    if (other.name === member.name) continue;
    await using etcd = startEtcdClient(other.address, ports.client);
    const list = await listEtcdMembers(
      etcd,
      leaderCall(signal, linkTimeoutMs(STATE_TIMEOUT_MS, "session", member)),
    );
    if (list.kind === "done") return toListedMembers(list.value.members);
    reason = `${other.name}: ${list.failure.what}`;
  }
  return reason;
}

export async function readEtcdMembershipState(
  member: MemberLocation,
  signal: AbortSignal,
  clock: Clock = systemClock,
  ports: EtcdPorts = ETCD_PORTS,
): Promise<Reading<MembershipState>> {
  const sinceMs = clock.nowMs();
  const members = await listThroughOthers(member, signal, ports);
  if (typeof members === "string") return { kind: "unknown", reason: members, sinceMs };
  const value = membershipStateOf(members, member.name, etcdPeerUrl(member.address, ports));
  return { kind: "known", value, atMs: clock.nowMs() };
}

export async function readRegisteredEtcdSites(
  member: MemberLocation,
  sites: MemberLocation["members"],
  signal: AbortSignal,
  ports: EtcdPorts,
): Promise<MemberLocation["members"] | null> {
  const members = await listThroughOthers(member, signal, ports);
  if (typeof members === "string") return null;
  return sites.filter(
    ({ name, address }) => entryOf(members, name, etcdPeerUrl(address, ports)) !== undefined,
  );
}

export type ReplaceStep =
  | { readonly kind: "remove"; readonly id: bigint }
  | { readonly kind: "add" }
  | { readonly kind: "nothing"; readonly reason: string };

/** Pure. `respondingId` is the ID of the member that responds at the lost member's address, or null if none does. */
export function nextReplaceStep(
  members: readonly ListedMember[],
  lostMember: { readonly name: string; readonly peerUrl: string },
  respondingId: bigint | null,
): ReplaceStep {
  const entry = entryOf(members, lostMember.name, lostMember.peerUrl);
  if (entry === undefined) return { kind: "add" };
  if (entry.name === "") return { kind: "nothing", reason: "the member was added and has not started yet" };
  if (entry.id === respondingId) return { kind: "nothing", reason: "the member is running" };
  return { kind: "remove", id: entry.id };
}

/**
 * Whether the error may be transient. etcd returns these for about 5 s after any member starts, and while too few
 * members are connected.
 */
export const isTransientMembershipError = (failure: Failure): boolean =>
  failure.definite &&
  /unhealthy cluster|not enough started members|no leader|too many requests/.test(failure.what);

const WAIT_MAX_MS = 15_000;
const STATE_TIMEOUT_MS = 500;
const CALL_TIMEOUT_MS = 2_000;
const STEPS_MAX = 8;

/**
 * A new voter counts towards the quorum before it has started, and it cannot start without a quorum. etcd checks each
 * addition by itself, so additions through different members can pass together and stop the cluster for good. Adding
 * voters is safe only if the present ones would remain a majority with every site added.
 */
export const needsLearners = (members: readonly EtcdMember[], siteCount: number): boolean =>
  members.filter(({ isLearner }) => !isLearner).length <= siteCount / 2;

/** With `siteCount`, the member joins as a learner if it has to, and another member must then promote it. */
export async function replaceEtcdMember(
  lostMember: MemberLocation,
  signal: AbortSignal,
  clock: Clock = systemClock,
  ports: EtcdPorts = ETCD_PORTS,
  siteCount?: number,
): Promise<Outcome> {
  const url = etcdPeerUrl(lostMember.address, ports);
  const deadlineMs = clock.nowMs() + WAIT_MAX_MS;
  const others = lostMember.members.filter(({ name }) => name !== lostMember.name);
  let lastFailure: Failure | null = null;
  let steps = 0;
  while (!signal.aborted && clock.nowMs() < deadlineMs && steps < STEPS_MAX) {
    const respondingId = await respondingMemberId(lostMember.address, ports, signal);
    for (const other of others) {
      await using etcd = startEtcdClient(other.address, ports.client);
      const options = () => leaderCall(signal, linkTimeoutMs(CALL_TIMEOUT_MS, "session", lostMember));
      const list = await listEtcdMembers(etcd, options());
      if (list.kind !== "done") {
        lastFailure = list.failure;
        continue;
      }
      const members = toListedMembers(list.value.members);
      const step = nextReplaceStep(members, { name: lostMember.name, peerUrl: url }, respondingId);
      if (step.kind === "nothing") return done(undefined);
      const isLearner = siteCount !== undefined && needsLearners(list.value.members, siteCount);
      const changed =
        step.kind === "remove"
          ? await etcd.call(Cluster.method.memberRemove, { ID: step.id }, options())
          : await etcd.call(Cluster.method.memberAdd, { peerURLs: [url], isLearner }, options());
      if (changed.kind === "done") {
        steps += 1;
        lastFailure = null;
        break; // reread the list to find the next step
      }
      lastFailure = changed.failure;
      if (changed.kind === "failed" && !isTransientMembershipError(changed.failure)) return changed;
    }
    if (lastFailure !== null) await clock.sleep(200, signal);
  }
  return {
    kind: "unknown",
    failure: {
      code: "MEMBER_NOT_REPLACED",
      definite: false,
      what: `${lostMember.name} could not be replaced: ${signal.aborted ? "interrupted" : (lastFailure?.what ?? "the membership change did not complete")}`,
      where: lastFailure?.where ?? url,
      next: "check that a majority of the other members is running, then try again; the replacement resumes where it stopped",
    },
  };
}

export async function moveEtcdLeader(
  leader: MemberAddress,
  to: string,
  signal: AbortSignal,
  ports: EtcdPorts = ETCD_PORTS,
): Promise<Outcome> {
  await using etcd = startEtcdClient(leader.address, ports.client);
  const bounded = AbortSignal.any([
    signal,
    abortAfter(linkTimeoutMs(CALL_TIMEOUT_MS, "storeRequest", leader)),
  ]);
  const list = await etcd.call(
    Cluster.method.memberList,
    { linearizable: false },
    { signal: bounded, readOnly: true },
  );
  if (list.kind !== "done") return list;
  const target = list.value.members.find(({ name }) => name === to);
  if (target === undefined)
    return definiteFailure(
      "UNKNOWN_MEMBER",
      `${to} is not a member of the etcd cluster`,
      `site ${leader.name}`,
      "run 'outlast status' to list the members",
    );
  const moved = await etcd.call(Maintenance.method.moveLeader, { targetID: target.ID }, { signal: bounded });
  return moved.kind === "done" ? done(undefined) : moved;
}

async function respondingMemberId(
  address: string,
  ports: EtcdPorts,
  signal: AbortSignal,
): Promise<bigint | null> {
  await using etcd = startEtcdClient(address, ports.client);
  const bounded = AbortSignal.any([signal, abortAfter(500)]);
  const status = await etcd.call(Maintenance.method.status, {}, { signal: bounded, readOnly: true });
  return status.kind === "done" ? (status.value.header?.memberId ?? null) : null;
}

/** Removes a site's member through the member at `through`, and succeeds if there is none. A later site at its address stays. */
export async function removeEtcdMember(
  through: MemberLocation,
  site: { readonly name: string; readonly address: string },
  signal: AbortSignal,
  ports: EtcdPorts,
): Promise<Outcome> {
  await using etcd = startEtcdClient(through.address, ports.client);
  const options = () => leaderCall(signal, linkTimeoutMs(CALL_TIMEOUT_MS, "session", through));
  const list = await listEtcdMembers(etcd, options());
  if (list.kind !== "done") return list;
  const isAddressReused = through.members.some(
    ({ name, address }) => address === site.address && name !== site.name,
  );
  const member = list.value.members.find(
    ({ name, peerURLs }) =>
      peerURLs.includes(etcdPeerUrl(site.address, ports)) && (name === site.name || !isAddressReused),
  );
  if (member === undefined) return done(undefined);
  const removed = await etcd.call(Cluster.method.memberRemove, { ID: member.ID }, options());
  return removed.kind === "done" ? done(undefined) : removed;
}
