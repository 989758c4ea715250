// Records an object's problems as a Kubernetes event, so that `kubectl describe` shows them even if there is
// no plan to report them on. Each object has one event, which is rewritten when it changes and before it expires after
// an hour. Writes are sequential.
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { KubernetesClient } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, type KubernetesObject, FIELD_MANAGER } from "../kubernetes-object.ts";

export type EventSubject = Readonly<Record<"apiVersion" | "kind" | "namespace" | "name" | "uid", string>>;

export interface SubjectCondition {
  readonly object: EventSubject;
  readonly condition: ConditionState;
}

export interface KubernetesEventRecorder extends AsyncDisposable {
  /** Takes the current verdicts of all objects. */
  record(conditions: readonly SubjectCondition[]): void;
}

const REFRESH_MS = 1_800_000;
const MESSAGE_MAX = 1_024;

/** Recovery from a problem is recorded too. */
function buildKubernetesEvent(
  { object, condition }: SubjectCondition,
  namePrefix: string,
  now: string,
): KubernetesObject {
  const { apiVersion, kind, namespace, name, uid } = object;
  const at = `${now.slice(0, 19)}Z`;
  return {
    apiVersion: "v1",
    kind: "Event",
    metadata: { name: `${namePrefix}-${uid}`, namespace },
    involvedObject: { apiVersion, kind, namespace, name, uid },
    type: condition.status === "True" ? "Normal" : "Warning",
    reason: condition.reason,
    message: condition.message.slice(0, MESSAGE_MAX),
    source: { component: FIELD_MANAGER },
    firstTimestamp: at,
    lastTimestamp: at,
  };
}

export function startKubernetesEventRecorder(options: {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly log: Log;
  readonly namePrefix?: string;
}): KubernetesEventRecorder {
  const { api, clock, log, namePrefix = "outlast" } = options;
  const stop = new AbortController();
  /** The text and time of each object's event, keyed by UID. */
  let recorded = new Map<
    string,
    { readonly text: string; readonly isProblem: boolean; readonly atMs: number }
  >();
  const pending = new Map<string, SubjectCondition>();
  let lastWarning = "";
  let writing: Promise<void> | null = null;

  async function write(): Promise<void> {
    for (const [uid, objectCondition] of pending) {
      pending.delete(uid);
      const refusal = await api
        .apply(buildKubernetesEvent(objectCondition, namePrefix, clock.wall()), stop.signal, { force: true })
        .then(
          (response) => (response.status < 300 ? "" : apiErrorCondition("events", response).message),
          (cause: unknown) => errorMessage(cause),
        );
      if (stop.signal.aborted) return;
      if (refusal !== "" && refusal !== lastWarning)
        log.warning(`cannot record Kubernetes events: ${refusal}`);
      lastWarning = refusal;
    }
  }

  return {
    record(conditions) {
      const nowMs = clock.nowMs();
      const next: typeof recorded = new Map();
      for (const objectCondition of conditions) {
        const { condition, object } = objectCondition;
        const isProblem = condition.status !== "True";
        const text = `${condition.reason} ${condition.message}`;
        const last = recorded.get(object.uid);
        const isOutdated = last === undefined || last.text !== text || nowMs - last.atMs > REFRESH_MS;
        const needsEvent = isProblem ? isOutdated : last?.isProblem === true;
        if (needsEvent) pending.set(object.uid, objectCondition);
        next.set(object.uid, needsEvent || last === undefined ? { text, isProblem, atMs: nowMs } : last);
      }
      recorded = next;
      for (const uid of pending.keys()) if (!recorded.has(uid)) pending.delete(uid);
      if (pending.size > 0)
        writing ??= write().finally(() => {
          writing = null;
        });
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await writing;
    },
  };
}
