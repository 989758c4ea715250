// Defines each workflow as an ordered list of steps. Steps are plain data; performers in agent/ check and
// perform them. src/failover/state-machine/decide.ts makes the failover's own swaps, and the steps here show their progress to operators and let
// another agent resume.
export type WorkflowKind =
  | "failover"
  | "switchover"
  | "failback"
  | "fence"
  | "unfence"
  | "pause"
  | "resume"
  | "reinitialise";

/** Workflows that start a new epoch. */
export const EPOCH_CHANGING_WORKFLOWS: ReadonlySet<WorkflowKind> = new Set([
  "failover",
  "switchover",
  "failback",
]);

/** The requester of an automatic failover. */
export const AUTOMATIC_REQUESTER = "trigger: automatic";
/** The reason of the switchover that an agent requests before it stops. */
export const AGENT_STOPPING = "the agent is stopping";

export type WorkflowStep =
  /** Restores the newest backup as a standby that follows no primary. */
  | { readonly kind: "restore"; readonly site: string }
  /** The data loss is known and within the RPO objective, or an operator has accepted it. */
  | { readonly kind: "judge-loss" }
  /** A checkpoint at the old primary, so that its shutdown is quick. */
  | { readonly kind: "checkpoint"; readonly site: string }
  /** Balancers stop sending new work, front-ends refuse it with a definite error, and work in progress finishes. */
  | { readonly kind: "drain"; readonly site: string }
  /** The holder has verifiably closed its fence and handed its lease to the target. */
  | { readonly kind: "release"; readonly from: string; readonly to: string }
  | { readonly kind: "shut-down"; readonly site: string }
  | { readonly kind: "swap-epoch"; readonly coordinator: string }
  | { readonly kind: "seal" }
  /** If `site` is null, the most advanced sealed site is promoted. */
  | { readonly kind: "promote"; readonly site: string | null }
  | { readonly kind: "protect" }
  | { readonly kind: "open" }
  | { readonly kind: "switch-route" }
  /** Saves divergent writes, rewinds or reseeds the site, and makes it follow the epoch's primary. */
  | { readonly kind: "reattach"; readonly site: string }
  | { readonly kind: "extract-divergent"; readonly site: string }
  | { readonly kind: "empty"; readonly site: string }
  | { readonly kind: "seed"; readonly site: string }
  | { readonly kind: "close-fence"; readonly site: string }
  /** Every member's epoch has been shown to the requesting operator. */
  | { readonly kind: "show-epochs" }
  | { readonly kind: "allow-fence"; readonly site: string }
  | { readonly kind: "set-paused"; readonly paused: boolean };

export type WorkflowStepKind = WorkflowStep["kind"];

export interface WorkflowRequest {
  readonly kind: WorkflowKind;
  /** The current primary, or the site that the workflow acts on. */
  readonly from: string;
  /** If null, the most advanced sealed site is chosen. */
  readonly to: string | null;
  readonly coordinator: string;
  /** Failover only: the coordinator has no data and restores a backup. */
  readonly restores?: true | undefined;
  /** Failover only: it was requested to end another failover's wait for seals, and not to replace a serving primary. */
  readonly isRestart?: true | undefined;
  /** Failover only: it is refused if the primary renews its lease after this revision. */
  readonly lastLeaseRevision?: number | undefined;
}

const failoverSteps = ({ to }: WorkflowRequest): WorkflowStep[] => [
  { kind: "seal" },
  { kind: "promote", site: to },
  { kind: "protect" },
  { kind: "open" },
  { kind: "switch-route" },
];

const switchoverSteps = (request: WorkflowRequest): WorkflowStep[] => {
  const { from, to } = request;
  if (to === null) throw new RangeError(`a ${request.kind} requires a target site`);
  return [
    { kind: "checkpoint", site: from },
    { kind: "drain", site: from },
    { kind: "release", from, to },
    { kind: "shut-down", site: from },
    { kind: "swap-epoch", coordinator: to },
    ...failoverSteps(request),
    { kind: "reattach", site: from },
  ];
};

const STEPS: Readonly<Record<WorkflowKind, (request: WorkflowRequest) => readonly WorkflowStep[]>> = {
  failover: (request) => [
    ...(request.restores === true ? [{ kind: "restore" as const, site: request.coordinator }] : []),
    { kind: "judge-loss" },
    { kind: "swap-epoch", coordinator: request.coordinator },
    ...failoverSteps(request),
  ],
  switchover: switchoverSteps,
  failback: (request) => [
    { kind: "reattach", site: request.to ?? request.from },
    ...switchoverSteps(request),
  ],
  fence: ({ from }) => [{ kind: "close-fence", site: from }],
  unfence: ({ from }) => [{ kind: "show-epochs" }, { kind: "allow-fence", site: from }],
  pause: () => [{ kind: "set-paused", paused: true }],
  resume: () => [{ kind: "set-paused", paused: false }],
  reinitialise: ({ from }) => [
    { kind: "extract-divergent", site: from },
    { kind: "empty", site: from },
    { kind: "seed", site: from },
    { kind: "reattach", site: from },
  ],
};

export const workflowSteps = (request: WorkflowRequest): readonly WorkflowStep[] =>
  STEPS[request.kind](request);

/** Returns the site that performs a step. Null means the coordinator, or any site if the coordinator is silent. */
export function siteOfStep(step: WorkflowStep): string | null {
  if (step.kind === "release") return step.from;
  if (step.kind === "swap-epoch") return step.coordinator;
  if (step.kind === "promote") return null;
  return "site" in step ? step.site : null;
}

export const hasCompleted = (
  request: WorkflowRequest,
  completedSteps: number,
  kind: WorkflowStepKind,
): boolean =>
  workflowSteps(request)
    .slice(0, completedSteps)
    .some((step) => step.kind === kind);

/** Whether a switchover or failback that has completed this many steps has taken the old primary out of service. */
export const hasReleased = (request: WorkflowRequest, completedSteps: number): boolean =>
  hasCompleted(request, completedSteps, "release");

/** Whether a workflow that has completed this many steps has promoted a site. */
export const hasPromoted = (request: WorkflowRequest, completedSteps: number): boolean =>
  hasCompleted(request, completedSteps, "promote");

/** Whether a workflow of this kind makes a running primary hand its lease to another site. */
export const isHandover = (kind: string | undefined): boolean => kind === "switchover" || kind === "failback";
