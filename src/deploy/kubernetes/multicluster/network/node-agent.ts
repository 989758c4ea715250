// Routes a node's traffic for other clusters to the gateway pod, as the ClusterSet's status directs. While the API
// server is unavailable the routes stay as they are. They are removed when the ClusterSet is deleted.
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import type { KubernetesClient } from "../../api-client.ts";
import { startInformer } from "../../informer.ts";
import { passScheduler } from "../../../../platform/runtime/alarm.ts";
import { inRanges } from "../address-ranges.ts";
import { clusterSetApiError } from "../api-error-condition.ts";
import {
  CLUSTER_SET_NAME,
  type ClusterSetObject,
  gatewayOverlayAddress,
  parseClusterSetSpec,
  tunnelledRanges,
} from "../cluster-set.ts";
import { describeError, problemLog } from "../problem-log.ts";
import { probeGateway } from "../services/exchange-client.ts";
import type { ApplyVxlanLayout } from "./vxlan-device.ts";
import { nodeLayout } from "./vxlan-layout.ts";

export interface NodeAgentOptions {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly log: Log;
  /** The node's primary address. */
  readonly address: string;
  readonly applyLayout: ApplyVxlanLayout;
}

export const NODE_PROBE_INTERVAL_MS = 10_000;
const RETRY_MS = 2_000;

export async function runNodeAgent(
  { api, clock, log, address, applyLayout }: NodeAgentOptions,
  signal: AbortSignal,
): Promise<void> {
  const scheduler = passScheduler(clock);
  const report = problemLog(log, "the routes to the other clusters work");
  await using sets = startInformer<ClusterSetObject>({
    api,
    kind: "ClusterSet",
    namespace: null,
    selector: "",
    clock,
    log,
    explain: clusterSetApiError,
    onChange: () => scheduler.scheduleWithin(0),
  });

  /** Returns the problem, if there is one. */
  async function pass(): Promise<string | null> {
    if (sets.unsyncedReason() !== null) return null; // The informer logs why.
    const { active, gateway } = sets.objects.get(`/${CLUSTER_SET_NAME}`)?.status ?? {};
    if (active === undefined || gateway === undefined) {
      if (await applyLayout(null, signal))
        log.info("removed the routes, because there is no accepted ClusterSet");
      return null;
    }
    const checked = parseClusterSetSpec(active);
    if ("refusal" in checked)
      return `keeping the routes, because status.active is unreadable: ${checked.refusal.message}`;
    const { spec } = checked;
    if (inRanges([...tunnelledRanges(spec), spec.network])(address)) {
      await applyLayout(null, signal);
      return `this node has no routes, because its address ${address} is in a range that the ClusterSet routes to another cluster`;
    }
    if (await applyLayout(nodeLayout(spec, gateway, address), signal))
      log.info(`routing the other clusters' traffic to the gateway pod ${gateway.pod} at ${gateway.address}`);
    const probeError = await probeGateway(gatewayOverlayAddress(spec, spec.localCluster), signal);
    return probeError === null
      ? null
      : `the gateway pod at ${gateway.address} does not respond through VXLAN: ${probeError}`;
  }

  await sets.firstListSettled;
  while (!signal.aborted) {
    scheduler.begin(NODE_PROBE_INTERVAL_MS);
    const problem = await pass().catch(describeError);
    if (signal.aborted) return;
    report(problem);
    if (problem !== null || sets.unsyncedReason() !== null) scheduler.scheduleWithin(RETRY_MS);
    await scheduler.wait(signal);
  }
}
