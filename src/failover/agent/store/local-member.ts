// Runs the local store member, with its own directory and ports. It is started, adopted and bootstrapped like a member
// of any distributed cluster (member/consensus-member.ts).
import { join } from "node:path";
import { planDelay, storeTimings } from "../../../core/failover/link-timings.ts";
import { type Plan, PORTS } from "../../../core/plan/plan.ts";
import type { Outcome } from "../../../core/outcome.ts";
import type { Engine, EngineInstallation, MemberSpec } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import {
  type ConsensusMember,
  startConsensusMember,
  type ConsensusMemberOptions,
} from "../member/consensus-member.ts";
import { reclaimSpace } from "../member/space-reclaim.ts";
import { fetchPeerData } from "../loop/peer-status.ts";
import type { SecuringOptions } from "../securing.ts";
import { newProblemBoard } from "../readiness/problem-board.ts";
import { storeContactTracker } from "../../status/store-contact.ts";
import { currentHost } from "../../host.ts";
import type { SiteIdentity } from "../../../core/api/applied-plan.ts";

export interface StoreMemberOptions {
  readonly plan: Plan;
  /** The store's driver. */
  readonly engine: Engine;
  readonly installed: EngineInstallation;
  readonly site: string;
  readonly members: MemberSpec["members"];
  /** The site that bootstraps the store alone. If absent, all sites bootstrap it together. */
  readonly bootstrapSite?: string;
  readonly startsAlone?: boolean;
  readonly confirmedPeers?: ConsensusMemberOptions["confirmedPeers"];
  readonly dataDirectory: string;
  readonly inherited?: ConsensusMemberOptions["inherited"];
  readonly clock: Clock;
  readonly log: Log;
}

export interface StoreMember extends ConsensusMember {
  /** Must be called at the leader's own site. */
  moveLeader(to: string, signal: AbortSignal): Promise<Outcome>;
  /** Takes one step towards being the only voting member. Returns whether that has been reached. */
  voteAlone(signal: AbortSignal): Promise<Outcome<boolean>>;
  /** Takes one step towards promoting a learner. Returns true if none is waiting or expected. */
  admitLearner(signal: AbortSignal): Promise<boolean>;
  /** Removes another site's member. Idempotent. */
  removeMember(site: SiteIdentity, signal: AbortSignal): Promise<Outcome>;
  /** Reclaims space in the store until the signal aborts. It does not defragment during a failover or workflow. */
  reclaimSpace(view: () => ClusterView | null, signal: AbortSignal): Promise<void>;
}

/** Whether a primary is serving and no workflow is running. */
export const isSteadyState = (view: ClusterView | null): boolean =>
  view?.epoch?.value.phase === "opened" && view.control?.value.workflow == null;

export const storeDirectory = (dataDirectory: string): string => join(dataDirectory, "store");
export const storeMemberDirectory = (dataDirectory: string): string =>
  join(storeDirectory(dataDirectory), "member");

export const storeForSecuring = (
  member: ConsensusMember,
  dataDirectory: string,
): SecuringOptions["etcd"] => ({
  member,
  directory: storeDirectory(dataDirectory),
  ports: { client: PORTS.storeClient, peer: PORTS.storePeer },
});

export async function startStoreMember(options: StoreMemberOptions): Promise<StoreMember> {
  const { plan, engine, installed, site, members, clock, log } = options;
  const dataDirectory = storeDirectory(options.dataDirectory);
  await currentHost().makeDirectory(dataDirectory);
  const self = members.find(({ name }) => name === site);
  if (self === undefined) throw new RangeError(`no site ${site}`);
  const spec: MemberSpec = {
    ...self,
    ...planDelay(plan),
    memberDirectory: storeMemberDirectory(options.dataDirectory),
    members,
    clusterState: "existing",
  };
  // etcd identifies a cluster by its members' addresses and this name. A site may bootstrap a store several times with
  // the same members, so each bootstrap gets a unique name. Otherwise a member of the old store would mistake the new
  // one for its own.
  const nameSuffix = options.bootstrapSite === undefined ? "" : `-${currentHost().newId()}`;
  const member = startConsensusMember({
    plan: {
      ...plan,
      name: `${plan.name}-store${nameSuffix}`,
      workload: { ...plan.workload, ...storeTimings(plan) },
    },
    engine,
    installed,
    spec,
    dataDirectory,
    inherited: options.inherited,
    startsAlone: options.startsAlone === true,
    ...(options.bootstrapSite === undefined ? {} : { bootstrapSite: options.bootstrapSite }),
    ...(options.confirmedPeers === undefined ? {} : { confirmedPeers: options.confirmedPeers }),
    clock,
    log: {
      ...log,
      emit: (body) => log.emit("member" in body ? { ...body, member: `${body.member}'s store` } : body),
    },
    peerData: (peer, signal) => fetchPeerData(peer, "store", signal, clock),
  });
  const { leadership } = engine;
  if (leadership === undefined) throw new RangeError(`${engine.kind} cannot be used as a consensus store`);
  // This board only logs, because `outlast status` derives the problem from the agent's status.
  const [board, trackContact] = [newProblemBoard(log), storeContactTracker()];
  return {
    ...member,
    async poll(signal) {
      await member.poll(signal);
      const { observed, attached } = member.status();
      board.report(
        "store",
        trackContact(observed.kind === "known" ? observed.value.quorum : null, clock.nowMs(), attached),
      );
    },
    moveLeader: (to, signal) => leadership.moveLeader(spec, to, signal),
    voteAlone: (signal) => leadership.stepTowardsSoleVoter(spec, signal),
    admitLearner: (signal) => leadership.admitLearner(spec, signal),
    removeMember: (removed, signal) => leadership.removeMember(spec, removed, signal),
    reclaimSpace: (view, signal) =>
      reclaimSpace({
        location: spec,
        space: engine.space,
        observed: () => member.status().observed,
        isBusy: () => !isSteadyState(view()),
        primary: () => view()?.epoch?.value.primary ?? null,
        clock,
        log,
        signal,
      }),
  };
}
