// Reports in the status of the ClusterSet and its Services that the gateway is down. It runs in the DNS pods, which do not depend on the gateway.
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import type { KubernetesClient } from "../../api-client.ts";
import { startInformer } from "../../informer.ts";
import { OPERATOR_LABELS } from "../../kubernetes-object.ts";
import type { ApiChange } from "../api-changes.ts";
import { clusterSetApiError } from "../api-error-condition.ts";
import {
  CLUSTER_SET_COMPONENTS,
  CLUSTER_SET_NAME,
  CLUSTER_SET_NAMESPACE,
  type ClusterSetObject,
} from "../cluster-set.ts";
import { writeChanges } from "../gateway/write-changes.ts";
import { describeError } from "../problem-log.ts";
import type { ExportObject, ImportObject } from "../services/summaries.ts";
import {
  absenceChanges,
  type GatewaySigns,
  isReadyPod,
  observeGateway,
  unverifiedServiceChanges,
} from "./gateway-absence.ts";

export interface GatewayWatchdogOptions {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly log: Log;
}

const CHECK_INTERVAL_MS = 1_000;

export function startGatewayWatchdog(options: GatewayWatchdogOptions): AsyncDisposable {
  const stop = new AbortController();
  const running = watchGateway(options, stop.signal);
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}

async function watchGateway({ api, clock, log }: GatewayWatchdogOptions, signal: AbortSignal): Promise<void> {
  const watching = { api, clock, log, explain: clusterSetApiError, onChange: () => undefined };
  await using sets = startInformer<ClusterSetObject>({
    ...watching,
    kind: "ClusterSet",
    namespace: null,
    selector: "",
  });
  await using pods = startInformer({
    ...watching,
    kind: "Pod",
    namespace: CLUSTER_SET_NAMESPACE,
    selector: `${OPERATOR_LABELS.name}=${CLUSTER_SET_COMPONENTS.gateway}`,
  });
  const everywhere = { ...watching, namespace: null, selector: "" };
  await using exports = startInformer<ExportObject>({ ...everywhere, kind: "ServiceExport" });
  await using imports = startInformer<ImportObject>({ ...everywhere, kind: "ServiceImport" });
  let lastServiceError: string | null = null;

  /** Returns the error, or null if there was none. */
  const write = (changes: readonly ApiChange[]): Promise<string | null> =>
    writeChanges(api, changes, signal).then((refusal) => refusal?.message ?? null, describeError);

  async function markServices(resource: ClusterSetObject): Promise<void> {
    const services = [...exports.objects.values(), ...imports.objects.values()];
    const error = await write(unverifiedServiceChanges(resource, services, clock.wall()));
    if (error !== null && error !== lastServiceError && !signal.aborted)
      log.warning(`cannot report that the exports and imports are not ready: ${error}`);
    lastServiceError = error;
  }

  async function check(previous: GatewaySigns | null): Promise<GatewaySigns | null> {
    const resource = sets.objects.get(`/${CLUSTER_SET_NAME}`);
    if (resource === undefined || sets.staleReason() !== null) return null; // The informer logs why.
    const hasReadyPod = pods.staleReason() === null ? [...pods.objects.values()].some(isReadyPod) : null;
    await markServices(resource);
    const { signs, absence } = observeGateway(previous, resource, hasReadyPod, clock.nowMs());
    if (absence === null) return signs;
    const error = await write(absenceChanges(resource, absence, clock.wall()));
    if (!signal.aborted)
      log.warning(error === null ? absence.message : `cannot report ${absence.reason}: ${error}`);
    // The timeouts start again, because a gateway cannot renew its heartbeat either while the API server is down.
    return null;
  }

  let signs: GatewaySigns | null = null;
  while (!signal.aborted) {
    signs = await check(signs);
    await clock.sleep(CHECK_INTERVAL_MS, signal);
  }
}
