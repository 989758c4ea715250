// Defines the failover agent's options, and extracts the parts of the plan that it needs.
import type { LeaseTimings } from "../../../core/failover/epoch-records.ts";
import { join } from "node:path";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import {
  hasUserDatabases,
  usesEnginePassword,
  hasSingleVoter,
  type Plan,
  siteOf,
  type WhenBehind,
  type WhenReplicaLost,
  type FailoverStrategy,
} from "../../../core/plan/plan.ts";
import { fencedEngineAddress, addressedSites } from "../../../core/plan/site-address.ts";
import type {
  RestoreInto,
  Engine,
  EngineInstallation,
  MemberSpec,
  ReplicationPorts,
} from "../../../engines/contracts/engine.ts";
import type { Fence, FenceTimings } from "../../fence/contract.ts";
import type { StoreFilter } from "../../fence/store-filter.ts";
import { type EnforcedRegions, enforcedRegionsOf } from "../../state-machine/regions.ts";
import type { SafetyRules } from "../../state-machine/safety-rules.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { enginePasswordFile } from "../../../platform/runtime/files/file-owner.ts";
import type { ConsensusStore } from "../../store/contract.ts";
import type { AgentDrillOptions } from "../api/drills.ts";
import type { WalArchiveFetcher } from "../standby/rejoin.ts";
import type { FailoverPolicy } from "./policy.ts";
import { delayBetween, planDelay, planLeaseTimings } from "../../../core/failover/link-timings.ts";
import type { PlanFile } from "../plan/contract.ts";
import type { Predecessor } from "../plan/succession.ts";

export interface FenceTarget {
  readonly workload: string;
  /** The address to which clients and peers connect. */
  readonly address: string;
  readonly engineAddress: string;
  readonly peers: readonly string[];
  readonly ports: ReplicationPorts;
  /** The primary also accepts clients on the read-only port. */
  readonly readersAtPrimary?: boolean;
  readonly timings: FenceTimings;
  /** The engine's user ID if another user owns the data, or null if the engine runs as the agent's user. */
  readonly engineUser: number | null;
}

export interface FailoverAgentOptions {
  readonly plan: Plan<FailoverStrategy>;
  readonly policy: FailoverPolicy;
  readonly site: string;
  readonly dataDirectory: string;
  readonly engine: Engine;
  readonly installed: EngineInstallation;
  /** The driver for the consensus store, which has one member at each site. */
  readonly storeEngine: Engine;
  readonly storeInstalled: EngineInstallation;
  /** Opens a client for the store member at this address. */
  readonly openStore: (address: string) => ConsensusStore;
  readonly startStoreFilter: (address: string, peers: readonly string[]) => Promise<StoreFilter>;
  readonly startFence: (target: FenceTarget) => Promise<Fence>;
  /** If null, no front-end is started. */
  readonly frontendArgv: readonly string[] | null;
  /** The file with the token for mutating API requests. If null, the agent uses its own, in the data directory. */
  readonly tokenFileOverride: string | null;
  readonly drills?: AgentDrillOptions | undefined;
  /** What the site's notifier has told, or null if none is running. */
  readonly told?: (() => object | null) | undefined;
  /** Restores the workload's newest backup. Absent if the plan has no backups. */
  readonly restoreBackup?: RestoreInto | undefined;
  /** Absent if the plan has no WAL archive. */
  readonly walArchive?: WalArchiveFetcher | undefined;
  /** Absent if the plan cannot be changed while the agent runs. */
  readonly planFile?: PlanFile | undefined;
  /** The agent that has run the previous plan in this process. */
  readonly predecessor?: Predecessor | undefined;
  /** The site is being added to a running cluster, so its store member joins as a learner. */
  readonly isAddedSite?: boolean;
  readonly unsafeNoFsync: boolean;
  /** For positive controls only: the rules with one deliberate defect. */
  readonly rules?: SafetyRules;
  readonly clock: Clock;
  readonly log: Log;
}

type Member = MemberSpec["members"][number];

export interface FailoverPlan {
  readonly self: Member;
  /** The data sites. */
  readonly members: readonly Member[];
  /** The sites with a store member, including witnesses. */
  readonly voters: readonly Member[];
  /** Only one store member votes, and an operator moves the vote if that site fails (ADR 7). */
  readonly isSingleVoter: boolean;
  /** The sites that the plan lets become primary or synchronous standby, the preferred primary first. */
  readonly candidates: readonly string[];
  readonly acknowledgements: number;
  readonly regions?: EnforcedRegions;
  readonly trigger: "automatic" | "human";
  readonly policy: FailoverPolicy;
  /** Whether the other data sites normally have a copy of the data. */
  readonly hasStandbys: boolean;
  readonly whenReplicaLost: WhenReplicaLost;
  readonly whenBehind: WhenBehind | null;
  readonly expendable: readonly string[];
  readonly engine: Plan["workload"]["engine"];
  readonly timings: LeaseTimings;
}

/** Returns all sites of the plan, each of which runs a store member. Throws OutlastError (exit 2). */
export function storeVotersOf({ plan, site }: { readonly plan: Plan; readonly site: string }) {
  const voters: Member[] = addressedSites(plan.sites).map((voter) => ({
    ...voter,
    ...delayBetween(plan, site, voter.name),
  }));
  const self = voters.find(({ name }) => name === site);
  if (self === undefined)
    throw definiteError(
      "UNKNOWN_SITE",
      2,
      `no site ${site} in plan ${plan.name}`,
      "--site",
      `use one of: ${voters.map(({ name }) => name).join(", ")}`,
    );
  return { self, voters };
}

/** Returns the sites that run a member of the engine. Throws OutlastError (exit 2). */
export const dataMembersOf = (plan: Plan, site: string): readonly Member[] =>
  storeVotersOf({ plan, site }).voters.filter(({ name }) => siteOf(plan, name).witness !== true);

/** For a data site. Throws OutlastError (exit 2). */
export function failoverPlanOf({ plan, site, policy }: FailoverAgentOptions): FailoverPlan {
  const { strategy } = plan;
  const { self, voters } = storeVotersOf({ plan, site });
  const members = dataMembersOf(plan, site);
  const { candidates, acknowledgements, trigger, whenReplicaLost = "block", whenBehind = null } = strategy;
  const timings = planLeaseTimings(plan);
  return {
    self,
    members,
    voters,
    isSingleVoter: hasSingleVoter(plan),
    candidates,
    acknowledgements,
    regions: enforcedRegionsOf(plan),
    trigger,
    policy,
    hasStandbys: policy.hasColdSites !== true,
    whenReplicaLost,
    whenBehind,
    expendable: plan.workload.expendable ?? [],
    engine: plan.workload.engine,
    timings,
  };
}

export const dataDirectoryLocked = (directory: string): OutlastError =>
  new OutlastError({
    code: "DATA_FOLDER_LOCKED",
    definite: true,
    what: "the data directory is locked by another agent, or by a process that one started",
    where: directory,
    next: "stop the other agent ('fuser' on the file named lock shows it), or give this agent its own data directory",
  });

export function requireReplication({ kind, replication }: FailoverAgentOptions["engine"]) {
  if (replication === undefined) throw new RangeError(`${kind} has no replication`);
  return replication;
}

/** Returns the client and replication ports of each site. */
export function sitePortsOf({
  engine,
  plan,
}: Pick<FailoverAgentOptions, "engine" | "plan">): Pick<FenceTarget, "ports" | "readersAtPrimary"> {
  const { ports } = requireReplication(engine);
  const { readers } = plan.balancer;
  // A load balancer's `/read-only` backend includes the primary.
  return readers === undefined
    ? { ports, ...(plan.healthPort === undefined ? {} : { readersAtPrimary: true }) }
    : { ports: { ...ports, readOnly: readers.port }, readersAtPrimary: readers.otherwise === "primary" };
}

export function dataMemberSpec(
  options: FailoverAgentOptions,
  plan: FailoverPlan,
  lockFd: number,
): MemberSpec {
  const dataDirectory = join(options.dataDirectory, "member");
  const { applyDelayMs } = siteOf(options.plan, options.site);
  const member: MemberSpec = {
    ...plan.self,
    ...planDelay(options.plan),
    ...(applyDelayMs === undefined ? {} : { applyDelayMs }),
    memberDirectory: dataDirectory,
    members: plan.members,
    clusterState: "existing",
    listenAddress: fencedEngineAddress(plan.self.address),
    replicationPort: requireReplication(options.engine).ports.replication,
    lockFd,
    ...(hasUserDatabases(options.plan) ? { hasUserDatabases: true } : {}),
    ...(usesEnginePassword(options.plan) ? { passwordFile: enginePasswordFile(dataDirectory) } : {}),
    ...(plan.whenReplicaLost === "continue" ? { continuesWithoutStandby: true } : {}),
    ...(plan.acknowledgements === 0 ? { isAsynchronous: true } : {}),
    ...(plan.expendable.length === 0 ? {} : { expendable: plan.expendable }),
    ...(options.unsafeNoFsync ? { unsafeNoFsync: true } : {}),
  };
  return plan.policy.completeMember?.(member) ?? member;
}
