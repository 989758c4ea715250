// Watches the requests of all teams, and advances each one step at a time. Requests of one kind for one plan run in the
// order of their creation, except for failovers. A request names a plan in its own namespace, and can reach no other.
import { canonicalJson } from "../../../../core/text/canonical-json.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import { type Informer, objectKey, startInformer, type WatchScope } from "../../informer.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { passScheduler } from "../../../../platform/runtime/alarm.ts";
import { isBalancerOnlyResource } from "../../balancer-only/detect.ts";
import { sitePlacement } from "../placement.ts";
import { awaitsApplication } from "./client-path.ts";
import { stepFailover } from "./failover.ts";
import { stepBackup, stepReview, stepSecure, stepSwitchover } from "./pod-command.ts";
import { REQUEST_KIND_NAMES, REQUEST_KINDS, type RequestKind, type RequestSpec } from "./request-kinds.ts";
import {
  advanceStatus,
  expired,
  isFinished,
  progress,
  type RequestProgress,
  requestStatusOf,
  RUNNING_MAX_MS,
  START_DEADLINE_MS,
} from "./request-status.ts";
import { blocked, type RequestContext, type RequestTask } from "./request-task.ts";
import { isOnlyWatching, stepRestart } from "./restart.ts";
import { stepRestore } from "./restore.ts";

export interface RequestControllerOptions extends RequestContext {
  readonly clock: Clock;
  readonly log: Log;
  readonly namespace: WatchScope;
  readonly siteNamespace: string;
  readonly plans: Informer;
  readonly withDefaults: (plan: KubernetesObject) => KubernetesObject;
}

const STEPS: {
  readonly [Kind in RequestKind]: (task: RequestTask<RequestSpec<Kind>>) => Promise<RequestProgress>;
} = {
  SwitchoverRequest: stepSwitchover,
  FailoverRequest: stepFailover,
  BackupRequest: stepBackup,
  RestoreRequest: stepRestore,
  RestartRequest: stepRestart,
  ReviewRequest: stepReview,
  SecureRequest: stepSecure,
};

/** A request is polled at a tenth of its age, within these bounds. */
const POLL_MS = { min: 500, max: 15_000 } as const;
const CONCURRENCY = 32;
/** The steps of one namespace that run at once, so that it cannot occupy all of them. */
const NAMESPACE_CONCURRENCY = 4;

/** Velero restores an object without its status, so a request that finished long ago would look new. */
const VELERO_RESTORE_LABEL = "velero.io/restore-name";

const planNameOf = ({ spec }: KubernetesObject): string =>
  String((spec as { plan?: unknown } | undefined)?.plan);

/** A running request comes first, whatever its age. */
const rankOf = (request: KubernetesObject): string =>
  `${requestStatusOf(request)?.phase === "Running" ? 0 : 1} ${request.metadata.creationTimestamp} ${request.metadata.name}`;

/**
 * A failover must not wait behind one that nobody confirms. The agents run one at a time, and refuse one whose estimate is
 * out of date.
 */
const blocksQueue = (request: KubernetesObject): boolean =>
  request.kind !== "FailoverRequest" && !isOnlyWatching(request);

export function startRequestController(options: RequestControllerOptions): AsyncDisposable {
  const { api, clock, log, namespace, plans } = options;
  const stop = new AbortController();
  const { signal } = stop;
  const scheduler = passScheduler(clock);
  /** When each request's next step is due, by UID. A new or changed request has no entry. */
  const dueMs = new Map<string, number>();
  const activeSteps = new Map<string, { readonly namespace: string; readonly done: Promise<void> }>();
  const informers = REQUEST_KIND_NAMES.map((kind) =>
    startInformer<KubernetesObject>({
      api,
      kind,
      namespace,
      selector: "",
      clock,
      log,
      mayBeMissing: true,
      mayBeForbidden: true,
      reduce: (request) => (isFinished(requestStatusOf(request)?.phase) ? null : request),
      onChange({ metadata }) {
        dueMs.delete(metadata.uid ?? "");
        scheduler.scheduleWithin(0);
      },
    }),
  );
  const sinceMs = (time: string | undefined): number =>
    Date.parse(clock.wall()) - Date.parse(time ?? clock.wall());

  async function decide<Kind extends RequestKind>(
    kind: Kind,
    request: KubernetesObject,
    predecessor: KubernetesObject | null,
  ): Promise<RequestProgress> {
    const status = requestStatusOf(request);
    const runningStatus = status?.phase === "Running" ? status : null;
    const isLate = sinceMs(request.metadata.creationTimestamp) > START_DEADLINE_MS;
    const runningMs = sinceMs(runningStatus?.startTime);
    if (runningStatus === null && request.metadata.labels?.[VELERO_RESTORE_LABEL] !== undefined)
      return progress(
        "Failed",
        "Restored",
        "Velero restored this request from a backup, so it is not carried out again. Create another if you need it",
      );
    if (runningStatus === null && isLate) return expired(status?.message ?? "no operator was running");
    if (runningMs > RUNNING_MAX_MS)
      return progress("Unknown", "Interrupted", `no result was reported: ${status?.message}`);
    const spec = REQUEST_KINDS[kind].spec.safeParse(request["spec"]);
    if (!spec.success) return progress("Failed", "Refused", `the request is invalid: ${spec.error.message}`);
    const key = `${request.metadata.namespace}/${spec.data.plan}`;
    const plan = plans.objects.get(key);
    const mayOvertake =
      kind === "SwitchoverRequest" &&
      predecessor !== null &&
      plan !== undefined &&
      awaitsApplication(predecessor, plan, clock.wall());
    if (runningStatus === null && predecessor !== null && !mayOvertake)
      return progress(
        "Pending",
        "Queued",
        `waiting for ${kind} ${predecessor.metadata.name} to finish: ${requestStatusOf(predecessor)?.message ?? "it has not started"}`,
      );
    if (plan === undefined) {
      const unsyncedReason = plans.unsyncedReason();
      if (unsyncedReason !== null) return blocked({ runningStatus }, unsyncedReason);
      return runningStatus === null
        ? progress("Pending", "PlanMissing", `there is no RecoveryPlan ${key}`)
        : progress("Unknown", "Interrupted", `RecoveryPlan ${key} was deleted before the request finished`);
    }
    if (runningStatus === null && isBalancerOnlyResource(plan))
      return progress(
        "Failed",
        "NoWorkload",
        `RecoveryPlan ${key} consists of a balancer alone, and has no database to act on`,
      );
    const placement = sitePlacement(plan, options.siteNamespace);
    const task = {
      ...options,
      request,
      spec: spec.data as RequestSpec<Kind>,
      runningStatus,
      isLate,
      runningMs,
      now: clock.wall(),
      plan: options.withDefaults(plan),
      placement,
      signal,
    };
    return await STEPS[kind](task).catch((cause: unknown) =>
      blocked(task, {
        reason: "NotKnown",
        message: `the operator will retry: ${errorMessage(cause)}`,
      }),
    );
  }

  async function step(request: KubernetesObject, predecessor: KubernetesObject | null): Promise<void> {
    const kind = request.kind as RequestKind;
    const previous = requestStatusOf(request);
    const decided = await decide(kind, request, predecessor);
    const status = advanceStatus(previous, decided, clock.wall());
    if (signal.aborted || canonicalJson(status) === canonicalJson(previous)) return;
    // The resourceVersion makes the write fail if the decision was based on a stale copy.
    const { name, namespace = "default", resourceVersion = "" } = request.metadata;
    const object = {
      apiVersion: "outlast.dev/v1alpha1",
      kind,
      metadata: { name, namespace, resourceVersion },
      status,
    };
    const response = await api.apply(object, signal, { subresource: "status", force: true });
    if (response.status === 404 || response.status === 409) return;
    if (response.status >= 300) throw new Error(apiErrorCondition("writing the status", response).message);
    if (decided.phase !== previous?.phase)
      log.info(`${kind} ${objectKey(request)}: ${decided.phase}: ${decided.message}`);
  }

  function begin(request: KubernetesObject, predecessor: KubernetesObject | null): void {
    const { uid = "", namespace = "", creationTimestamp } = request.metadata;
    const pollMs = Math.min(POLL_MS.max, Math.max(POLL_MS.min, sinceMs(creationTimestamp) / 10));
    dueMs.set(uid, clock.nowMs() + pollMs);
    const done = step(request, predecessor)
      .catch((cause: unknown) => {
        if (signal.aborted) return;
        dueMs.set(uid, clock.nowMs() + POLL_MS.max);
        log.warning(`${request.kind} ${objectKey(request)}: ${errorMessage(cause)}`);
      })
      .finally(() => {
        activeSteps.delete(uid);
        scheduler.scheduleWithin(0);
      });
    activeSteps.set(uid, { namespace, done });
  }

  const hasCapacity = (namespace: string | undefined): boolean =>
    activeSteps.size < CONCURRENCY &&
    [...activeSteps.values()].filter((each) => each.namespace === namespace).length < NAMESPACE_CONCURRENCY;

  function pass(): void {
    const openRequests = informers.flatMap(({ objects }) => [...objects.values()]);
    const queues = Map.groupBy(
      openRequests,
      (each) => `${each.kind} ${each.metadata.namespace}/${planNameOf(each)}`,
    );
    for (const queue of queues.values()) {
      const ranked = queue.map((request) => ({ request, rank: rankOf(request) }));
      ranked.sort((a, b) => (a.rank < b.rank ? -1 : 1));
      const first = ranked.find(({ request }) => blocksQueue(request))?.request ?? null;
      for (const { request } of ranked) {
        const { uid = "", namespace } = request.metadata;
        const waitMs = (dueMs.get(uid) ?? 0) - clock.nowMs();
        if (activeSteps.has(uid)) continue;
        if (waitMs > 0) scheduler.scheduleWithin(waitMs);
        else if (hasCapacity(namespace)) begin(request, request === first ? null : first);
      }
    }
  }

  async function run(): Promise<void> {
    while (!signal.aborted) {
      scheduler.begin(Number.POSITIVE_INFINITY);
      pass();
      await scheduler.wait(signal);
    }
  }
  const running = run();

  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await Promise.all([running, ...informers.map((informer) => informer[Symbol.asyncDispose]())]);
      await Promise.all([...activeSteps.values()].map(({ done }) => done));
    },
  };
}
