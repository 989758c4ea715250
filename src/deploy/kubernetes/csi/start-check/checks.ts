// Runs the start check (check-pod.ts) for each pod that waits at a standby, and repeats it periodically.
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import { pollUntil } from "../../../../platform/runtime/poll.ts";
import { serialQueue } from "../../../../platform/runtime/serial-queue.ts";
import { type KubernetesClient, resourcePath } from "../../api-client.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { requireSuccess } from "../cluster-writer.ts";
import type { PodSummary } from "../summaries.ts";
import { awaitedComponent, buildCheckPods, type CheckResult, checkResultOf } from "./check-pod.ts";

interface CheckContext {
  readonly api: KubernetesClient;
  readonly node: string;
  readonly clock: Clock;
}

export interface StartChecks extends AsyncDisposable {
  /** By pod UID. A result stands until the next check has ended. */
  readonly results: ReadonlyMap<string, CheckResult>;
  /** Ends the checks of all other pods. */
  keepChecking(pods: readonly PodSummary[]): void;
}

const REPEAT_MS = { passed: 60_000, failed: 30_000 };
const ACCEPTED_WITHIN_MS = 30_000;
const CHECK_WITHIN_MS = 300_000;
const POLL_MS = 1_000;
/** A check that is cancelled must still give its room to the application. */
const NEVER_ABORTED = new AbortController().signal;

async function runCheckPod(
  { api, clock }: CheckContext,
  pod: KubernetesObject,
  signal: AbortSignal,
): Promise<CheckResult> {
  const { name, namespace = "" } = pod.metadata;
  const [subject, path] = [`Pod ${name}`, resourcePath("Pod", namespace, name)];
  const remove = async () => void requireSuccess(subject, await api.delete(path, NEVER_ABORTED), [404]);
  await remove(); // left by a killed driver
  await using _removed = { [Symbol.asyncDispose]: remove };
  requireSuccess(subject, await api.create(pod, signal));
  const acceptedByMs = clock.nowMs() + ACCEPTED_WITHIN_MS;
  async function readResult(): Promise<CheckResult> {
    const stored = requireSuccess(subject, await api.get(path, signal));
    const [current, awaited] = [checkResultOf(stored), awaitedComponent(stored)];
    return current === "running" && awaited !== null && clock.nowMs() > acceptedByMs
      ? { failure: `the ${awaited} did not accept it within ${ACCEPTED_WITHIN_MS / 1_000} s` }
      : current;
  }
  const result = await pollUntil(readResult, (each) => each !== "running", {
    clock,
    intervalMs: POLL_MS,
    timeoutMs: CHECK_WITHIN_MS,
    signal,
  });
  return result === "running"
    ? {
        failure: `its images, volumes or network were not ready within ${CHECK_WITHIN_MS / 1_000} s; see 'kubectl events --for pod/${name}'`,
      }
    : result;
}

async function checkStart(
  context: CheckContext,
  pod: PodSummary,
  waiting: readonly PodSummary[],
  signal: AbortSignal,
): Promise<CheckResult> {
  const read = async ({ namespace, name }: PodSummary) =>
    requireSuccess(
      `Pod ${name}`,
      await context.api.get(resourcePath("Pod", namespace, name), signal),
    ) as KubernetesObject;
  const others = await Promise.all(waiting.filter(({ uid }) => uid !== pod.uid).map(read));
  for (const checkPod of buildCheckPods(await read(pod), context.node, others)) {
    const result = await runCheckPod(context, checkPod, signal);
    if (result !== "passed") return result;
  }
  return "passed";
}

export function openStartChecks(context: CheckContext): StartChecks {
  const results = new Map<string, CheckResult>();
  const loops = new Map<string, { readonly stop: AbortController; readonly ended: Promise<void> }>();
  const oneAtATime = serialQueue(); // each check takes the room of all pods
  let waiting: readonly PodSummary[] = [];

  async function repeat(pod: PodSummary, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const result = await oneAtATime(() => checkStart(context, pod, waiting, signal)).catch(
        (cause: unknown) => ({
          failure: errorMessage(cause),
        }),
      );
      results.set(pod.uid, result);
      await context.clock.sleep(REPEAT_MS[result === "passed" ? "passed" : "failed"], signal);
    }
    results.delete(pod.uid);
    loops.delete(pod.uid);
  }

  function keepChecking(pods: readonly PodSummary[]): void {
    waiting = pods;
    for (const [uid, { stop }] of loops) if (!pods.some((pod) => pod.uid === uid)) stop.abort();
    for (const pod of pods.filter(({ uid }) => !loops.has(uid))) {
      const stop = new AbortController();
      loops.set(pod.uid, { stop, ended: repeat(pod, stop.signal) });
    }
  }

  return {
    results,
    keepChecking,
    async [Symbol.asyncDispose]() {
      keepChecking([]);
      await Promise.all([...loops.values()].map(({ ended }) => ended));
    },
  };
}
