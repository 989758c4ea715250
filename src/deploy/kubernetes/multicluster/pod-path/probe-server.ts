// Lets a DNS or probe pod test the path that applications take to other clusters. The gateway and the node agents cannot, because
// some network plugins send an ordinary pod's packets past the node's routing table.
//
//    gateway ─ /v1/reach?address=A ─► this pod ─ /v1/payload ─► the DNS pod at A, in another cluster
//                                     this pod ─ /v1/call-back ─► that DNS pod ─ /v1/payload ─► this pod
//
// The second step finds a stateful firewall that lets replies into this pod's node, but no new connections.
import { isIPv4 } from "node:net";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import type { KubernetesClient } from "../../api-client.ts";
import { startInformer } from "../../informer.ts";
import { inRanges } from "../address-ranges.ts";
import { clusterSetApiError } from "../api-error-condition.ts";
import { CLUSTER_SET_NAME, type ClusterSetObject, parseClusterSetSpec, peersOf } from "../cluster-set.ts";
import { describeError } from "../problem-log.ts";
import { getFromPeer } from "../services/exchange-client.ts";
import { listenHttp } from "../services/http-listener.ts";

export const POD_PROBE_PATHS = {
  reach: "/v1/reach",
  callBack: "/v1/call-back",
  payload: "/v1/payload",
} as const;

/** Larger than any MTU, so that a path that loses full-sized packets fails. */
const PAYLOAD = "x".repeat(16_384);

/** Returns null, or why the pod at this address cannot be reached. */
const fetchPayload = (address: string, signal: AbortSignal): Promise<string | null> =>
  getFromPeer(address, POD_PROBE_PATHS.payload, {}, signal).then(
    ({ status, text }) => (text === PAYLOAD ? null : `an unexpected response, HTTP ${status}`),
    describeError,
  );

/** Longer than the other pod waits for the payload. */
const CALL_BACK_TIMEOUT = { ms: 4_000, message: "no response within 4 s" } as const;

/** Returns null, or why the pod at `address` cannot reach the one at `host`. */
const requestCallBack = (address: string, host: string, signal: AbortSignal): Promise<string | null> =>
  getFromPeer(
    address,
    `${POD_PROBE_PATHS.callBack}?address=${host}`,
    { idleTimeout: CALL_BACK_TIMEOUT },
    signal,
  ).then(
    ({ status, text }) =>
      status === 204 ? null : `it responds, but cannot connect back to ${host}: ${text || `HTTP ${status}`}`,
    describeError,
  );

export interface PodProbeServerOptions {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly log: Log;
  /** The pod's address. */
  readonly host: string;
}

/** `/v1/reach` responds with 204 if the two pods reach each other, and otherwise with 502 and the cause. */
export async function startPodProbeServer({
  host,
  ...context
}: PodProbeServerOptions): Promise<AsyncDisposable> {
  await using stack = new AsyncDisposableStack();
  const { signal } = stack.adopt(new AbortController(), (stop) => stop.abort());
  const sets = stack.use(
    startInformer<ClusterSetObject>({
      ...context,
      kind: "ClusterSet",
      namespace: null,
      selector: "",
      explain: clusterSetApiError,
      onChange: () => undefined,
    }),
  );

  /** Any pod can send a request, so it must not lead anywhere but to the other clusters' pods. */
  function isPeerPod(address: string): boolean {
    const active = parseClusterSetSpec(sets.objects.get(`/${CLUSTER_SET_NAME}`)?.status?.active);
    const ranges = "spec" in active ? peersOf(active.spec).flatMap(({ podRanges }) => podRanges) : [];
    return isIPv4(address) && inRanges(ranges)(address);
  }

  async function answer(url: string): Promise<readonly [status: number, body: string]> {
    const [path, query] = url.split("?");
    if (path === POD_PROBE_PATHS.payload) return [200, PAYLOAD];
    if (path !== POD_PROBE_PATHS.reach && path !== POD_PROBE_PATHS.callBack) return [404, ""];
    const address = new URLSearchParams(query).get("address") ?? "";
    if (!isPeerPod(address)) return [403, "the address is in no other cluster's podRanges in status.active"];
    const problem =
      (await fetchPayload(address, signal)) ??
      (path === POD_PROBE_PATHS.reach ? await requestCallBack(address, host, signal) : null);
    return problem === null ? [204, ""] : [502, problem];
  }

  stack.use(
    await listenHttp(host, ({ url = "" }, response) => {
      void answer(url).then(([status, body]) => response.writeHead(status).end(body));
    }),
  );
  return stack.move();
}
