// Defines what the steps of a plan's reconciliation share: the cluster, and the memory that outlasts a turn.
import type { WorkloadStatus } from "../../failover/status/workload-status.ts";
import type { LocatedProblem } from "../../core/problem.ts";
import type { Plan, RoutingPlan } from "../../core/plan/plan.ts";
import type { SiteResponse } from "../../failover/status/site-response.ts";
import type { BalancerOnlyStatus } from "../../network/balancer/status/assess.ts";
import type { Connector } from "../../platform/protocols/http/client.ts";
import type { PortProbe } from "../../platform/protocols/tcp/port-probe.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { KubernetesClient } from "./api-client.ts";
import type { ConditionState, KubernetesObject } from "./kubernetes-object.ts";
import type { NodesByAddress } from "./nodes.ts";
import type { ObjectWriter, WriteMemory } from "./object-writer.ts";
import type { IdentityMemory } from "./operator-identity.ts";
import type { BudgetOpener } from "./site/drains/budget-opener.ts";
import type { ClockOffset } from "./site/drains/turns.ts";
import type { TunnelReading } from "./site/link-conditions.ts";
import type { SiteObjectCache } from "./site/object-cache.ts";
import type { SiteStorage } from "./site/claim.ts";
import type { PermissionCheck } from "./teams/permission-check.ts";

export interface ReconcileContext {
  readonly api: KubernetesClient;
  /** If null, this cluster's site is the one that the plan's annotation names, or whose address a node has. */
  readonly site: string | null;
  readonly siteNamespace: string;
  readonly image: string;
  readonly storage: SiteStorage;
  readonly version: string;
  readonly clock: Clock;
  readonly nodes: NodesByAddress;
  readonly budgets: BudgetOpener;
  readonly checkPermission: PermissionCheck;
  /** Returns the cache that has the objects of this namespace. */
  readonly objectsIn: (namespace: string) => SiteObjectCache;
  /** Returns the additional conditions about a plan's applications. The key is "namespace/name". */
  readonly trafficConditions: (
    key: string,
    signal: AbortSignal,
  ) => Promise<Readonly<Record<string, ConditionState>>>;
  /** Queries the agents. Throws OutlastError if no query can even be attempted. */
  readonly queryAgents: (plan: Plan, signal: AbortSignal) => Promise<readonly SiteResponse[]>;
  /** Finds the data losses that await a review. Throws like `queryAgents`. */
  readonly queryLosses: (
    plan: Plan,
    status: WorkloadStatus,
    signal: AbortSignal,
  ) => Promise<readonly LocatedProblem[]>;
  /** Queries the DNS servers and gateways. Returns an error message if no query can even be attempted. */
  readonly queryBalancers: (plan: Plan, signal: AbortSignal) => Promise<readonly LocatedProblem[] | string>;
  /** Like `queryBalancers`, for a plan without a workload. */
  readonly queryBalancerOnly: (
    plan: RoutingPlan,
    signal: AbortSignal,
  ) => Promise<BalancerOnlyStatus | string>;
  /** Returns the condition BackedUp according to a pod's backup exporter, or an error message if no query can even be attempted. */
  readonly queryBackups: (
    plan: Plan,
    address: string,
    pod: string,
    signal: AbortSignal,
  ) => Promise<ConditionState | string>;
  /** Compares the operator's clock with each agent's. Returns an error message if no query can even be attempted. */
  readonly queryClocks: (plan: Plan, signal: AbortSignal) => Promise<readonly ClockOffset[] | string>;
  readonly probePort: PortProbe;
  /** Probes a port without its server noticing. */
  readonly probeHalfOpen: PortProbe;
  /** Queries the tunnel of the pod at this address. Never rejects. */
  readonly queryTunnel: (address: string, signal: AbortSignal) => Promise<TunnelReading>;
}

export interface PlanMemory extends IdentityMemory {
  readonly writes: WriteMemory;
  /** Whether all agents have completed `outlast secure`. Null until all have responded, or one that has not completed it. */
  isSecured: boolean | null;
  /** How the operator reaches the sites of a plan with a tunnel, as of the last turn. */
  connector: Connector;
  /** The last result of the checks in the site's pod, if all of them passed (site/checks/pod-checks.ts). */
  podChecks: {
    readonly generation: number;
    readonly untilMs: number;
    readonly conditions: Readonly<Record<string, ConditionState>>;
  } | null;
  /** The last test of the site's NetworkPolicy, if it passed. */
  enforcedPolicy: {
    /** The probed addresses, and whether the gateways' policies were read too. */
    readonly subject: string;
    readonly untilMs: number;
    readonly condition: ConditionState;
  } | null;
  /** The last result of the backup exporter. `dueMs` is infinite while a request is in progress. */
  backupScrape: { dueMs: number; condition: ConditionState } | null;
}

export interface PlanTurn {
  readonly cluster: ReconcileContext;
  readonly resource: KubernetesObject;
  readonly memory: PlanMemory;
  readonly writer: ObjectWriter;
  readonly signal: AbortSignal;
}
