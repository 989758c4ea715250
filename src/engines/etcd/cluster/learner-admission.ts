// Grows a cluster whose voters are a minority of its sites, as after a forced recovery. New members then join as learners
// (membership.ts), and the voters promote each once it has caught up.
import { startEtcdClient } from "../../../platform/protocols/etcd/client.ts";
import { Cluster } from "../../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { MemberLocation } from "../../contracts/engine.ts";
import type { EtcdPorts } from "../ports.ts";
import { leaderCall, listEtcdMembers, needsLearners } from "./membership.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

const CALL_TIMEOUT_MS = 1_000;
/** etcd admits one learner at a time, so one whose site has failed again would keep all other sites out. */
const LEARNER_TIMEOUT_MS = 30_000;

/** Returns a function that takes one step, and returns true if no learner is waiting or expected. */
export function etcdLearnerAdmission(
  ports: EtcdPorts,
  clock: Clock,
): (member: MemberLocation, signal: AbortSignal) => Promise<boolean> {
  let waiting: { readonly id: bigint; readonly sinceMs: number } | null = null;
  return async (member, signal) => {
    await using etcd = startEtcdClient(member.address, ports.client);
    const callOptions = () => leaderCall(signal, linkTimeoutMs(CALL_TIMEOUT_MS, "storeRead", member));
    const list = await listEtcdMembers(etcd, callOptions());
    if (list.kind !== "done") return false;
    const { members } = list.value;
    const learner = members.find(({ isLearner }) => isLearner);
    if (learner === undefined) return !needsLearners(members, member.members.length);
    if (waiting?.id !== learner.ID) waiting = { id: learner.ID, sinceMs: clock.nowMs() };
    // The next list shows the outcome of either call.
    if (clock.nowMs() - waiting.sinceMs > LEARNER_TIMEOUT_MS)
      await etcd.call(Cluster.method.memberRemove, { ID: learner.ID }, callOptions());
    else if (learner.name !== "")
      await etcd.call(Cluster.method.memberPromote, { ID: learner.ID }, callOptions());
    return false;
  };
}
