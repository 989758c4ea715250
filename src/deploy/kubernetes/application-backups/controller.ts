// Watches the ApplicationBackups and restore requests of a cluster, and runs a worker for each ApplicationBackup.
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { logStarted, startLog } from "../../../platform/runtime/log.ts";
import { type ApiServerAccess, connectToApiServer } from "../api-access.ts";
import { objectKey, startInformer } from "../informer.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { isFinished, progress } from "../teams/requests/request-status.ts";
import { POLL_MS } from "./application.ts";
import { namespaceClient } from "./namespace-client.ts";
import type { RestoreSpec } from "./resources.ts";
import { restoreStatusOf, storeRestoreStatus } from "./restore-request.ts";
import { runWorker } from "./worker.ts";
import { serveMetrics } from "../../../platform/protocols/metrics-server.ts";
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import { applicationProblems, applicationSamples } from "./metrics.ts";
import type { Observation } from "../../../core/notify/changes.ts";
import { unverified } from "../../../core/problem.ts";
import { formatPlural } from "../../../core/text/quantities.ts";

/** A request may be applied just before its ApplicationBackup. */
const ORPHAN_GRACE_MS = 15_000;

export interface BackupControllerOptions extends ApiServerAccess {
  readonly image: string;
  /** The address of the metrics. */
  readonly listen: string;
  /** Tells somebody about the problems of all ApplicationBackups, until the signal aborts. */
  readonly notify?: (observe: () => Observation, signal: AbortSignal) => Promise<void>;
}

const applicationKeyOf = ({ metadata, spec }: KubernetesObject): string =>
  `${metadata.namespace}/${(spec as RestoreSpec).application}`;

export async function runBackupController(
  options: BackupControllerOptions,
  signal: AbortSignal,
): Promise<void> {
  const log = startLog("application-backups", "cluster");
  const api = await connectToApiServer(options);
  using _connections = { [Symbol.dispose]: () => api.close() };
  const watch = { api, clock, log, namespace: null, selector: "", onChange: () => undefined };
  await using applications = startInformer({ ...watch, kind: "ApplicationBackup" });
  await using requests = startInformer({
    ...watch,
    kind: "ApplicationRestoreRequest",
    reduce: (request) => (isFinished(restoreStatusOf(request)?.phase) ? null : request),
  });
  const workers = new Map<
    string,
    { readonly uid: string | undefined; readonly stop: AbortController; readonly ended: Promise<unknown> }
  >();

  function startWorker(key: string, first: KubernetesObject): void {
    const { uid, namespace } = first.metadata;
    let last = first;
    function resource(): KubernetesObject {
      const cached = applications.objects.get(key);
      if (cached !== undefined && cached.metadata.uid === uid) last = cached;
      return last;
    }
    const view = {
      resource,
      neighbours: () =>
        [...applications.objects.values()].filter(({ metadata }) => metadata.namespace === namespace),
      requests: () => [...requests.objects.values()].filter((request) => applicationKeyOf(request) === key),
    };
    const stop = new AbortController();
    const ended = runWorker({ ...view, api, clock, log, image: options.image }, stop.signal)
      .catch((cause: unknown) => log.error(`${key}: ${errorMessage(cause)}`))
      .finally(() => workers.delete(key));
    workers.set(key, { uid, stop, ended });
  }

  async function failIfOrphaned(request: KubernetesObject): Promise<void> {
    const { namespace = "default", creationTimestamp = "" } = request.metadata;
    const key = applicationKeyOf(request);
    if (workers.has(key) || Date.parse(clock.wall()) - Date.parse(creationTimestamp) < ORPHAN_GRACE_MS)
      return;
    const failure = progress(
      "Failed",
      "NoApplication",
      `ApplicationBackup ${key} does not exist: apply it, and create a new request`,
    );
    await storeRestoreStatus(namespaceClient(api, namespace, signal), request, failure, clock.wall()).catch(
      (cause: unknown) => log.warning(`${objectKey(request)}: ${errorMessage(cause)}`),
    );
  }

  function collect(): Promise<MetricSample[]> {
    const unsynced = applications.unsyncedReason();
    return unsynced === null
      ? Promise.resolve(
          [...applications.objects.values()].flatMap((each) => applicationSamples(each, clock.wall())),
        )
      : Promise.reject(new Error(`the ApplicationBackups cannot be read: ${unsynced.message}`));
  }
  // Backups go on without metrics, whose absence has an alert. They hold no repository, claim or message, so anybody may read them.
  const serving = serveMetrics("application backups", options.listen, collect, signal, {
    allowAnonymous: true,
  }).catch((cause: unknown) => log.error(errorMessage(cause)));
  function observe(): Observation {
    const unsynced = applications.unsyncedReason();
    const found = [...applications.objects].map(([where, each]) =>
      applicationProblems(each, clock.wall()).map((problem) => ({ ...problem, where })),
    );
    const unread = unverified(
      "CHECK_FAILED",
      `the ApplicationBackups cannot be read: ${unsynced?.message}`,
      "read the controller's log",
    );
    return {
      problems: unsynced === null ? found.flat() : [unread],
      events: [],
      cost: `${found.filter(({ length }) => length > 0).length} of ${formatPlural(found.length, "application")} may not be protected`,
      keepsReported: unsynced !== null,
    };
  }
  const notifying = options.notify?.(observe, signal);

  logStarted(log);
  for (; !signal.aborted; await clock.sleep(POLL_MS, signal)) {
    if (applications.unsyncedReason() !== null || requests.unsyncedReason() !== null) continue;
    for (const [key, { uid, stop }] of workers)
      if (applications.objects.get(key)?.metadata.uid !== uid) stop.abort();
    for (const [key, resource] of applications.objects) if (!workers.has(key)) startWorker(key, resource);
    for (const request of requests.objects.values()) await failIfOrphaned(request);
  }
  for (const { stop } of workers.values()) stop.abort();
  await Promise.all([...workers.values()].map(({ ended }) => ended));
  await Promise.all([serving, notifying]);
  log.emit({ event: "stopping", because: String(signal.reason) });
}
