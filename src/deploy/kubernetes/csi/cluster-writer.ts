// Makes the CSI driver's changes through the API server. Each method throws an error with the server's reason.
import * as z from "zod";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { type KubernetesClient, type KubernetesResponse, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { CSI_DRIVER } from "./names.ts";
import type { PodSummary } from "./summaries.ts";

export interface ClusterWriter {
  /** Also removes the labels that an earlier process has left on the node. */
  setNodeLabel(key: string, isSet: boolean): Promise<void>;
  syncNodeLabels(): Promise<void>;
  createVolume(volume: KubernetesObject): Promise<void>;
  deletePod(pod: PodSummary): Promise<void>;
  /** A changed annotation makes the kubelet create the pod's containers at once, instead of after its back-off. */
  markFenced(pod: PodSummary, sandboxPid: number): Promise<void>;
}

export interface DriverContext {
  readonly api: KubernetesClient;
  readonly writer: ClusterWriter;
  readonly node: string;
  readonly clock: Clock;
  readonly log: Log;
  /** Null once the kubelet knows the driver. */
  readonly registrationFailure: () => string | null;
}

/** A site's pod that is being evicted waits 60 s for its switchover. */
const GRACE_PERIOD_MAX_S = 30;
const RELABEL_MS = 30_000;
/** A standby has no label to renew, but its request shows that the API server responds. */
const STANDBY_PROBE_MS = 5_000;
/** The object is gone, has been replaced, or exists already. */
export const OBSOLETE = [404, 409];

/** The operator's remedy names its own role. */
export const explainDriverError: typeof apiErrorCondition = (subject, response) => {
  const condition = apiErrorCondition(subject, response);
  return response.status === 403
    ? {
        ...condition,
        message: `the CSI driver may not access ${subject}: an administrator must add the plan's namespace to the chart's value "namespaces"`,
      }
    : condition;
};

const refusalSchema = z.object({ message: z.string() });

/** Returns the response's body. */
export function requireSuccess(
  subject: string,
  { status, body }: KubernetesResponse,
  accepted: readonly number[] = [],
): unknown {
  if (status < 300 || accepted.includes(status)) return body;
  throw new Error(
    refusalSchema.safeParse(body).data?.message ?? `${subject}: the API server responded with ${status}`,
  );
}

export function clusterWriter(
  api: KubernetesClient,
  node: string,
  clock: Clock,
  signal: AbortSignal,
): ClusterWriter {
  const oneAtATime = serialQueue();
  const keys = new Set<string>();
  let applied: { readonly text: string; readonly atMs: number } | null = null;

  async function applyLabels(repeatMs: number): Promise<void> {
    const text = [...keys].join();
    if (applied?.text === text && clock.nowMs() - applied.atMs < repeatMs) return;
    applied = null;
    const labels = Object.fromEntries([...keys].map((key) => [key, "primary"]));
    requireSuccess(
      `Node ${node}`,
      await api.apply({ apiVersion: "v1", kind: "Node", metadata: { name: node, labels } }, signal, {
        force: true,
        manager: CSI_DRIVER,
      }),
    );
    applied = { text, atMs: clock.nowMs() };
  }

  return {
    setNodeLabel(key, isSet) {
      if (isSet) keys.add(key);
      else keys.delete(key);
      return oneAtATime(() => applyLabels(isSet ? RELABEL_MS : STANDBY_PROBE_MS));
    },
    syncNodeLabels: () => oneAtATime(() => applyLabels(Infinity)),
    createVolume: async (volume) =>
      void requireSuccess(
        `PersistentVolume ${volume.metadata.name}`,
        await api.create(volume, signal),
        OBSOLETE,
      ),
    deletePod: async ({ namespace, name, uid, gracePeriodS }) =>
      void requireSuccess(
        `Pod ${name}`,
        await api.delete(resourcePath("Pod", namespace, name), signal, {
          uid,
          gracePeriodSeconds: Math.min(gracePeriodS, GRACE_PERIOD_MAX_S),
        }),
        OBSOLETE,
      ),
    async markFenced({ apiVersion, kind, namespace, name, uid }, sandboxPid) {
      const metadata = {
        namespace,
        name,
        uid,
        annotations: { [`${CSI_DRIVER}/fenced-sandbox`]: String(sandboxPid) },
      };
      // The right to patch the status does not allow changing the pod's image.
      requireSuccess(
        `Pod ${name}`,
        await api.apply({ apiVersion, kind, metadata }, signal, {
          subresource: "status",
          force: true,
          manager: CSI_DRIVER,
        }),
        OBSOLETE,
      );
    },
  };
}
