// Finds the pods that used an application's claims while it was paused, and that polling misses because they have ended.
// A CronJob's pod can start, write and be deleted between two polls.
//
// The API server replays the changes since an earlier list to a watch. Each replay takes a second, so the last one
// follows the pause instead of extending it.
import * as z from "zod";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { resourcePath } from "../api-client.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import type { Application } from "./application.ts";
import { hasUsedClaims } from "./claim-users.ts";
import { ConditionError, INTERRUPTED } from "./condition-error.ts";

/** The API server's watch cache keeps at least 75 s of changes. */
const REPLAY_INTERVAL_MS = 15_000;
const REPLAY_TIMEOUT_MS = 15_000;

const eventSchema = z.object({
  type: z.enum(["ADDED", "MODIFIED", "DELETED"]),
  object: z.looseObject({ metadata: z.looseObject({ name: z.string(), uid: z.string() }) }),
});
const statusSchema = z.object({ message: z.string() });
/** A refused watch has a Status as its body, and one that fails later has it in an event. */
const failureSchema = z.union([
  statusSchema,
  z.object({ object: statusSchema }).transform(({ object }) => object),
]);

/** Both functions throw a ConditionError if a new pod has used the claims and ended, or if that is unknown. */
export interface PodHistory {
  /** Call it at each poll during the pause. */
  checkIfDue(): Promise<void>;
  /** Call it after the pause. */
  check(): Promise<void>;
}

/** The pods that exist now are ignored: the caller must check them afterwards. */
export async function startPodHistory(
  {
    api,
    client,
    clock,
    resource,
    signal,
  }: Pick<Application, "api" | "client" | "clock" | "resource" | "signal">,
  claims: readonly string[],
): Promise<PodHistory> {
  const path = resourcePath("Pod", resource.metadata.namespace ?? "default");
  const { items, resourceVersion } = await client.listWithVersion("Pod");
  const earlier = new Set(items.map(({ metadata }) => metadata.uid));
  let checked = { resourceVersion, timeMs: clock.nowMs() };

  async function replay(bounded: AbortSignal): Promise<void> {
    const query = `watch=true&timeoutSeconds=1&resourceVersion=${encodeURIComponent(checked.resourceVersion)}`;
    for await (const line of api.follow(`${path}?${query}`, bounded)) {
      const event = eventSchema.safeParse(line).data;
      if (event === undefined)
        throw new ConditionError(
          INTERRUPTED,
          `the API server did not show whether other pods used the claims during the copy (${failureSchema.safeParse(line).data?.message ?? "an invalid event"}): take another backup`,
        );
      const pod = event.object as unknown as KubernetesObject;
      if (!earlier.has(pod.metadata.uid) && hasUsedClaims(pod, claims, event.type === "DELETED"))
        throw new ConditionError(
          "ClaimsInUse",
          `pod ${pod.metadata.name} used the claims during the copy: schedule it and the backups for different times`,
        );
    }
  }

  async function check(): Promise<void> {
    // The next replay begins at a version from before this one, so that they overlap.
    const next = {
      timeMs: clock.nowMs(),
      resourceVersion: (await client.listWithVersion("Pod")).resourceVersion,
    };
    await withTimeout(REPLAY_TIMEOUT_MS, signal, replay);
    checked = next;
  }

  return {
    check,
    checkIfDue: async () => (clock.nowMs() - checked.timeMs < REPLAY_INTERVAL_MS ? undefined : await check()),
  };
}
