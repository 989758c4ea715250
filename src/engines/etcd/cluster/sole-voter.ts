// Moves the single vote of a two-site consensus store. Only one member votes, so the loss of the other does not stop
// the store. To move the vote, the learner is promoted, takes over leadership and removes the other member, whose agent
// adds it again as a learner. In between, both members vote and the loss of either stops the store, so each step is
// taken only if the next can follow immediately.
import { done, type Outcome } from "../../../core/outcome.ts";
import { startEtcdClient } from "../../../platform/protocols/etcd/client.ts";
import { Cluster, Maintenance } from "../../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import type { MemberLocation } from "../../contracts/engine.ts";
import { ETCD_PORTS, type EtcdPorts } from "../ports.ts";
import { leaderCall, listEtcdMembers } from "./membership.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface ListedVoter {
  readonly id: bigint;
  readonly name: string;
  readonly isLearner: boolean;
}

export type VoteStep =
  | { readonly kind: "promote" | "lead" | "remove"; readonly id: bigint }
  | { readonly kind: "nothing" };

/** Pure. `leader` is the leader's member ID. A member that is not listed must join first. */
export function nextVoteStep(listed: readonly ListedVoter[], name: string, leader: bigint): VoteStep {
  const self = listed.find((each) => each.name === name);
  if (self === undefined) return { kind: "nothing" };
  if (self.isLearner) return { kind: "promote", id: self.id };
  const other = listed.find((each) => each.id !== self.id && !each.isLearner);
  if (other === undefined) return { kind: "nothing" };
  return leader === self.id ? { kind: "remove", id: other.id } : { kind: "lead", id: self.id };
}

const CALL_TIMEOUT_MS = 1_000;

/** Returns true if this member is already the sole voter. Otherwise takes at most one step. */
export async function becomeSoleEtcdVoter(
  member: MemberLocation,
  signal: AbortSignal,
  ports: EtcdPorts = ETCD_PORTS,
): Promise<Outcome<boolean>> {
  const callOptions = () => leaderCall(signal, linkTimeoutMs(CALL_TIMEOUT_MS, "session", member));
  let lastOutcome: Outcome<boolean> = done(false);
  for (const voter of member.members.toSorted((a) => (a.name === member.name ? -1 : 1))) {
    await using etcd = startEtcdClient(voter.address, ports.client);
    const readOptions = { ...callOptions(), readOnly: true };
    const [list, status] = await Promise.all([
      listEtcdMembers(etcd, readOptions),
      etcd.call(Maintenance.method.status, {}, readOptions),
    ]);
    if (list.kind !== "done" || status.kind !== "done") {
      lastOutcome = list.kind === "done" ? done(false) : list;
      continue; // a learner cannot list members, so try the voter
    }
    const listed = list.value.members.map(({ ID: id, name, isLearner }) => ({ id, name, isLearner }));
    const step = nextVoteStep(listed, member.name, status.value.leader);
    switch (step.kind) {
      case "nothing":
        return done(listed.some(({ name }) => name === member.name));
      case "promote":
        return stepTaken(await etcd.call(Cluster.method.memberPromote, { ID: step.id }, callOptions()));
      case "remove":
        return stepTaken(await etcd.call(Cluster.method.memberRemove, { ID: step.id }, callOptions()));
      case "lead": {
        // Only the leader can transfer leadership.
        const leader = member.members.find(({ name }) =>
          listed.some((each) => each.id === status.value.leader && each.name === name),
        );
        if (leader === undefined) return done(false);
        await using leaderClient = startEtcdClient(leader.address, ports.client);
        return stepTaken(
          await leaderClient.call(Maintenance.method.moveLeader, { targetID: step.id }, callOptions()),
        );
      }
      default:
        return step satisfies never;
    }
  }
  return lastOutcome;
}

const stepTaken = (outcome: Outcome<unknown>): Outcome<boolean> =>
  outcome.kind === "done" ? done(false) : outcome;
