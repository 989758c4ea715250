// Sends the two requests that a gateway serves (exchange.ts).
import {
  http,
  type HttpRequestOptions,
  type HttpResponse,
  requestText,
} from "../../../../platform/protocols/http/request.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import { CLUSTER_SET_PORTS } from "../cluster-set.ts";
import { describeError } from "../problem-log.ts";
import { type ClusterExports, clusterExportsSchema, describeIssue } from "./exported-services.ts";

export const EXCHANGE_PATHS = { exports: "/v1/exports", probe: "/v1/probe" } as const;

const IDLE_TIMEOUT = { ms: 2_000, message: "no response within 2 s" } as const;
const TRANSFER_TIMEOUT_MS = 30_000;
const EXPORTS_MAX_BYTES = 64 * 1024 * 1024;

/** The global agent could send the requests to a proxy. A new connection also proves that the path works now. */
const agent = new http.Agent();

/** Sends a request to the cluster set's HTTP port at `address`. */
export const getFromPeer = (
  address: string,
  path: string,
  options: HttpRequestOptions,
  signal: AbortSignal,
): Promise<HttpResponse> =>
  withTimeout(TRANSFER_TIMEOUT_MS, signal, (timeoutSignal) =>
    requestText(
      `http://${address}:${CLUSTER_SET_PORTS.exchange}${path}`,
      { idleTimeout: IDLE_TIMEOUT, ...options, agent, signal: timeoutSignal },
      EXPORTS_MAX_BYTES,
    ),
  );

/** Checks the route to a gateway, which records a node's probe. Returns null, or why there was no response. */
export const probeGateway = (address: string, signal: AbortSignal): Promise<string | null> =>
  getFromPeer(address, EXCHANGE_PATHS.probe, {}, signal).then(
    ({ status }) => (status === 204 ? null : `HTTP ${status}`),
    describeError,
  );

export type ExportsResponse =
  | { readonly kind: "changed"; readonly exports: ClusterExports; readonly version: string }
  | { readonly kind: "unchanged" }
  | { readonly kind: "failed"; readonly problem: string };

export interface ExportsRequest {
  readonly cluster: string;
  readonly address: string;
  /** This gateway's overlay address, by which the peer recognises it. */
  readonly localAddress: string;
  /** The version that this gateway already has. */
  readonly version: string | null;
}

/** Never rejects. */
export async function fetchExports(
  { cluster, address, localAddress, version }: ExportsRequest,
  signal: AbortSignal,
): Promise<ExportsResponse> {
  const failed = (problem: string): ExportsResponse => ({ kind: "failed", problem });
  try {
    const headers = version === null ? {} : { "if-none-match": version };
    const response = await getFromPeer(address, EXCHANGE_PATHS.exports, { localAddress, headers }, signal);
    if (response.status === 304 && version !== null) return { kind: "unchanged" };
    if (response.status !== 200)
      return failed(`HTTP ${response.status}: ${response.text.slice(0, 300).trim()}`);
    const parsed = clusterExportsSchema.safeParse(JSON.parse(response.text));
    if (!parsed.success)
      return failed(
        `its exports are unreadable (${describeIssue(parsed.error)}); run the same Outlast release in both clusters`,
      );
    if (parsed.data.cluster !== cluster)
      return failed(`the response came from cluster ${parsed.data.cluster}`);
    return { kind: "changed", exports: parsed.data, version: response.headers.etag ?? "" };
  } catch (cause) {
    return failed(describeError(cause));
  }
}
