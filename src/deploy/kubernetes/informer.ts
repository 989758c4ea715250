// Caches all objects of one kind by list and watch, like an informer. An interrupted watch resumes from its last
// version, and an expired one triggers a new list. While the API server is unavailable, the cache keeps its last state.
// For kinds with thousands of objects, only the needed fields are kept.
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import type { Clock } from "../../platform/runtime/clock.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { type KubernetesClient, type ResourceKind, resourcePath } from "./api-client.ts";
import { apiErrorCondition } from "./api-errors.ts";
import type { KubernetesObject, ConditionState } from "./kubernetes-object.ts";

export const objectKey = ({ metadata }: Pick<KubernetesObject, "metadata">): string =>
  `${metadata.namespace ?? ""}/${metadata.name}`;

export interface Informer<T = KubernetesObject> extends AsyncDisposable {
  /** Keyed by "namespace/name". */
  readonly objects: ReadonlyMap<string, T>;
  readonly firstListSettled: Promise<void>;
  /** Explains why no list has succeeded yet, or returns null if one has. */
  unsyncedReason(): ConditionState | null;
  /** Like `unsyncedReason`, but also explains why a later list has failed, so that the cache is no longer updated. */
  staleReason(): ConditionState | null;
}

export interface NamespaceList {
  readonly names: readonly string[];
  /** A namespace that refuses the list and has no plans is ignored, so that deleting it does not stall the others. */
  hasPlans(namespace: string): boolean;
}

/** One namespace, several, or null for all. */
export type WatchScope = string | NamespaceList | null;

export interface InformerOptions<T = KubernetesObject> {
  readonly api: KubernetesClient;
  readonly kind: ResourceKind;
  readonly namespace: WatchScope;
  /** A label selector. The empty string matches all objects. */
  readonly selector: string;
  readonly clock: Clock;
  readonly log: Log;
  /** The cluster need not have this kind. The cache is then empty, and no warning is logged. */
  readonly mayBeMissing?: true;
  /** The right to list this kind belongs to an optional feature, so a refusal is not logged. */
  readonly mayBeForbidden?: true;
  /** Replaces the remedies that are written for the operator. */
  readonly explain?: typeof apiErrorCondition;
  /** Extracts what to cache of an object, or returns null to skip it. By default, the whole object is cached. */
  readonly reduce?: (object: KubernetesObject) => T | null;
  /** Called after each change to the cache. A deleted object is passed in its last state. */
  readonly onChange: (object: T) => void;
}

/** managedFields is as large as the rest of the object, and is never used. */
function withoutManagedFields<M extends object>(metadata: M): M {
  const stripped: M & { managedFields?: unknown } = { ...metadata };
  delete stripped.managedFields;
  return stripped;
}
const object = z.looseObject({
  metadata: z.looseObject({ name: z.string() }).transform(withoutManagedFields),
});
const page = z.looseObject({
  metadata: z.object({ resourceVersion: z.string(), continue: z.string().optional() }),
  items: z.array(object),
});
const event = z.object({ type: z.string(), object: z.unknown() });
const versioned = z.object({ metadata: z.object({ resourceVersion: z.string() }) });
const failed = z.object({ code: z.number().default(0) });

const PAGE_SIZE = 250;
const OBJECTS_MAX = 20_000;
const WATCH_TIMEOUT_S = 240;
const BACKOFF_MS = { min: 500, max: 30_000 } as const;

/** Backs off 500 ms, 1 s, 2 s … or for as long as the server requests, up to 30 s. */
export const apiBackoffMs = (failures: number, retryAfterMs: number | null = null): number =>
  Math.min(BACKOFF_MS.max, Math.max(retryAfterMs ?? 0, BACKOFF_MS.min * 2 ** Math.min(failures, 10)));

class ApiError extends Error {
  readonly condition: ConditionState;
  readonly retryAfterMs: number | null;
  constructor(condition: ConditionState, retryAfterMs: number | null) {
    super(condition.message);
    this.condition = condition;
    this.retryAfterMs = retryAfterMs;
  }
}

function isExpected(
  cause: unknown,
  { mayBeMissing, mayBeForbidden }: Pick<InformerOptions, "mayBeMissing" | "mayBeForbidden">,
): boolean {
  const reason = cause instanceof ApiError ? cause.condition.reason : null;
  return (
    (reason === "KindMissing" && mayBeMissing === true) || (reason === "Forbidden" && mayBeForbidden === true)
  );
}

const unknownCondition = (message: string): ConditionState => ({
  status: "Unknown",
  reason: "NotKnown",
  message,
});

export function startInformer<T = KubernetesObject>(options: InformerOptions<T>): Informer<T> {
  const { namespace: scope } = options;
  const objects = new Map<string, T>();
  if (scope === null || typeof scope === "string")
    return startWatch({ ...options, namespace: scope }, objects, "");
  const watches = [...new Set(scope.names)].map((namespace) => ({
    namespace,
    informer: startWatch({ ...options, namespace }, objects, `${namespace}/`),
  }));
  const firstReason = (method: "unsyncedReason" | "staleReason") => () =>
    watches.flatMap(({ namespace, informer }) => {
      const reason = informer[method]();
      return reason === null || (reason.reason === "Forbidden" && !scope.hasPlans(namespace)) ? [] : [reason];
    })[0] ?? null;
  return {
    objects,
    firstListSettled: Promise.all(watches.map(({ informer }) => informer.firstListSettled)).then(
      () => undefined,
    ),
    unsyncedReason: firstReason("unsyncedReason"),
    staleReason: firstReason("staleReason"),
    [Symbol.asyncDispose]: async () =>
      void (await Promise.all(watches.map(({ informer }) => informer[Symbol.asyncDispose]()))),
  };
}

/** Maintains those entries of `objects` whose keys begin with `keyPrefix`. */
function startWatch<T>(
  options: Omit<InformerOptions<T>, "namespace"> & { readonly namespace: string | null },
  objects: Map<string, T>,
  keyPrefix: string,
): Informer<T> {
  const { api, kind, clock, log, onChange, explain = apiErrorCondition } = options;
  const path = resourcePath(kind, options.namespace);
  const selector = options.selector === "" ? "" : `&labelSelector=${encodeURIComponent(options.selector)}`;
  const reduce = options.reduce ?? ((resource: KubernetesObject) => resource as T);
  const stop = new AbortController();
  const { signal } = stop;
  const firstListSettled = Promise.withResolvers<void>();
  let unsyncedReason: ConditionState | null = unknownCondition(
    `${kind}s have not been listed from the API server yet`,
  );

  /** The resourceVersion from which to watch, or null if a new list is needed. */
  let resourceVersion: string | null = null;
  let listFailure: ConditionState | null = null;
  let lastWarning = "";

  function noteRecovery(): void {
    if (lastWarning !== "") log.info(`the watch of ${kind}s has recovered`);
    lastWarning = "";
  }

  /** Returns the resourceVersion from which to watch. */
  async function list(): Promise<string> {
    const listed = new Map<string, T>();
    let next = "";
    for (;;) {
      const response = await api.get(`${path}?limit=${PAGE_SIZE}${selector}${next}`, signal);
      if (response.status !== 200)
        throw new ApiError(explain(`listing ${kind}s`, response), response.retryAfterMs);
      const { metadata, items } = page.parse(response.body);
      for (const item of items) {
        // The items of a list omit `apiVersion` and `kind`.
        const resource = { apiVersion: "", ...item, kind } as KubernetesObject;
        const cached = reduce(resource);
        if (cached !== null) listed.set(objectKey(resource), cached);
      }
      if (listed.size > OBJECTS_MAX) throw new RangeError(`more than ${OBJECTS_MAX} ${kind}s`);
      if (metadata.continue === undefined || metadata.continue === "") {
        const deleted = [...objects].filter(([key]) => key.startsWith(keyPrefix) && !listed.has(key));
        const updated = [...listed].filter(
          ([key, resource]) => options.reduce === undefined || !isDeepStrictEqual(objects.get(key), resource),
        );
        for (const [key] of deleted) objects.delete(key);
        for (const [key, resource] of listed) objects.set(key, resource);
        for (const [, resource] of [...deleted, ...updated]) onChange(resource);
        noteRecovery();
        return metadata.resourceVersion;
      }
      next = `&continue=${encodeURIComponent(metadata.continue)}`;
    }
  }

  async function follow(): Promise<void> {
    const query = `watch=true&allowWatchBookmarks=true&timeoutSeconds=${WATCH_TIMEOUT_S}&resourceVersion=`;
    for await (const line of api.follow(`${path}?${query}${resourceVersion}${selector}`, signal)) {
      const parsed = event.safeParse(line);
      if (!parsed.success || parsed.data.type === "ERROR") {
        const body = parsed.success ? parsed.data.object : line;
        const { code } = failed.parse(body);
        resourceVersion = null;
        if (code === 410) return;
        throw new ApiError(explain(`watching ${kind}s`, { status: code, body }), null);
      }
      noteRecovery();
      resourceVersion = versioned.parse(parsed.data.object).metadata.resourceVersion;
      if (parsed.data.type === "BOOKMARK") continue;
      const resource = { ...object.parse(parsed.data.object), kind } as unknown as KubernetesObject;
      const key = objectKey(resource);
      const before = objects.get(key);
      const cached = parsed.data.type === "DELETED" ? null : reduce(resource);
      if (cached === null) {
        objects.delete(key);
        if (before !== undefined) onChange(before);
      } else if (options.reduce === undefined || !isDeepStrictEqual(before, cached)) {
        objects.set(key, cached);
        onChange(cached);
      }
    }
  }

  async function listAndWatch(): Promise<void> {
    let failures = 0;
    while (!signal.aborted) {
      const startedMs = clock.nowMs();
      const mustList = resourceVersion === null;
      try {
        resourceVersion ??= await list();
        unsyncedReason = null;
        listFailure = null;
        firstListSettled.resolve();
        await follow();
        if (clock.nowMs() - startedMs < BACKOFF_MS.max && resourceVersion !== null)
          throw new Error("the watch closed immediately");
      } catch (cause) {
        if (signal.aborted) return;
        const message = errorMessage(cause);
        if (clock.nowMs() - startedMs > BACKOFF_MS.max) failures = 0;
        // Every watch breaks occasionally, so the first failure is not logged.
        if (failures > 0 && message !== lastWarning && !isExpected(cause, options)) {
          log.warning(`cannot watch ${kind}s, using cached data: ${message}`);
          lastWarning = message;
        }
        const condition = cause instanceof ApiError ? cause.condition : unknownCondition(message);
        if (unsyncedReason !== null) unsyncedReason = condition;
        if (mustList && resourceVersion === null) listFailure = condition;
        firstListSettled.resolve();
        await clock.sleep(
          apiBackoffMs(failures, cause instanceof ApiError ? cause.retryAfterMs : null),
          signal,
        );
        failures += 1;
      }
    }
  }
  const running = listAndWatch();
  return {
    objects,
    firstListSettled: firstListSettled.promise,
    unsyncedReason: () => unsyncedReason,
    staleReason: () => unsyncedReason ?? listFailure,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}
