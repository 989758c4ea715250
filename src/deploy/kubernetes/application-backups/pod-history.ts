// Finds the pods that came to use an application's claims while it was paused. Polling alone misses a CronJob's pod that
// starts, writes and is deleted between two polls.
//
// A watch runs from the start of the pause. Each poll lists the pods, and the version of the last list marks the end of the
// pause. The history is complete once the watch has reached that version. It always does, because the pod of a copy Job is
// deleted, or with snapshots created, after that list.
import * as z from "zod";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { resourcePath } from "../api-client.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { type Application, POLL_MS } from "./application.ts";
import { mountsClaim } from "./claim-users.ts";
import { ConditionError } from "./condition-error.ts";

/** Long enough for the API client to give up a silent watch, and for another to catch up. */
const CATCH_UP_TIMEOUT_MS = 180_000;
const CATCH_UP_POLL_MS = 100;
const GONE = 410;

const eventSchema = z.object({
  type: z.enum(["ADDED", "MODIFIED", "DELETED", "BOOKMARK"]),
  object: z.looseObject({ metadata: z.looseObject({ resourceVersion: z.string() }) }),
});
const statusSchema = z.object({ code: z.number().optional(), message: z.string() });
/** A refused watch has a Status as its body, and one that fails later has it in an event. */
const failureSchema = z.union([
  statusSchema,
  z.object({ object: statusSchema }).transform(({ object }) => object),
]);

/** Both functions throw a ConditionError if a new pod has used the claims, or if that cannot be known. */
export interface PodHistory extends Disposable {
  /** Extends the pause to the present. */
  poll(): Promise<void>;
  /** Call it after the copy Jobs have ended. It ignores the pods that were created after the last poll. */
  requireComplete(): Promise<void>;
}

const usedBy = ({ metadata }: KubernetesObject): Error =>
  new ConditionError(
    "ClaimsInUse",
    `pod ${metadata.name} used the claims during the copy: schedule it and the backups for different times`,
  );

const unknownHistory = (cause: string): Error =>
  new ConditionError(
    "PodsChanged",
    `the API server did not show whether other pods used the claims during the copy (${cause}): take another backup`,
  );

/** The pods that exist now are ignored: the caller must check them afterwards. */
export async function watchPodHistory(
  application: Pick<Application, "api" | "client" | "clock" | "resource" | "signal">,
  claims: readonly string[],
): Promise<PodHistory> {
  const { api, client, clock, resource } = application;
  const path = resourcePath("Pod", resource.metadata.namespace ?? "default");
  const disposed = new AbortController();
  const signal = AbortSignal.any([application.signal, disposed.signal]);
  const first = await client.listWithVersion("Pod");
  const earlier = new Set(first.items.map(({ metadata }) => metadata.uid));
  const isNewUser = (pod: KubernetesObject): boolean =>
    !earlier.has(pod.metadata.uid) && mountsClaim(pod, claims);
  // The versions of one kind of object are ordered as integers (KEP-5504).
  let watchedVersion = BigInt(first.resourceVersion);
  let endVersion = watchedVersion;
  let firstUser: { readonly pod: KubernetesObject; readonly version: bigint } | undefined;
  let failure: z.output<typeof statusSchema> | undefined;

  async function follow(): Promise<void> {
    const query = `watch=true&allowWatchBookmarks=true&resourceVersion=${watchedVersion}`;
    for await (const line of api.follow(`${path}?${query}`, signal)) {
      const event = eventSchema.safeParse(line).data;
      if (event === undefined) {
        failure = failureSchema.parse(line);
        return;
      }
      failure = undefined;
      const pod = event.object as unknown as KubernetesObject;
      const version = BigInt(event.object.metadata.resourceVersion);
      if (event.type !== "BOOKMARK" && isNewUser(pod)) firstUser ??= { pod, version };
      watchedVersion = version;
    }
  }

  async function watch(): Promise<void> {
    while (!signal.aborted && failure?.code !== GONE) {
      await follow().catch((cause: unknown) => (failure = { message: errorMessage(cause) }));
      await clock.sleep(POLL_MS, signal);
    }
  }

  function isComplete(): boolean {
    if (firstUser !== undefined && firstUser.version <= endVersion) throw usedBy(firstUser.pod);
    if (watchedVersion >= endVersion) return true;
    if (failure?.code === GONE) throw unknownHistory(failure.message);
    return false;
  }

  void watch();
  return {
    async poll() {
      const { items, resourceVersion } = await client.listWithVersion("Pod");
      const user = items.find(isNewUser);
      if (user !== undefined) throw usedBy(user);
      if (BigInt(resourceVersion) > endVersion) endVersion = BigInt(resourceVersion);
      isComplete();
    },
    async requireComplete() {
      const options = { clock, signal, intervalMs: CATCH_UP_POLL_MS, timeoutMs: CATCH_UP_TIMEOUT_MS };
      if (!(await waitUntil(isComplete, options)))
        throw unknownHistory(failure?.message ?? "its watch is lagging");
    },
    [Symbol.dispose]: () => disposed.abort(),
  };
}
