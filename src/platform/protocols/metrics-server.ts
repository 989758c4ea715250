// Serves Prometheus metrics. Each scrape collects fresh data, so nothing stale is reported, and concurrent scrapes
// share the result. Only a loopback address is served without authentication, unless the caller allows more.
import type { OutgoingHttpHeaders, RequestListener } from "node:http";
import { isIP } from "node:net";
import { unbracketed } from "../../core/text/host-port.ts";
import { METRICS_CONTENT_TYPE, formatMetrics, type MetricSample } from "../../core/api/metrics-text.ts";
import { OutlastError, usageError } from "../../core/outcome.ts";
import { readRefusal } from "../certificates/client-authorization.ts";
import { reloadCertificateOnRenewal, serverTlsOptions } from "../certificates/tls-identity.ts";
import { whenAborted } from "../runtime/aborted.ts";
import { printProgress } from "../runtime/print.ts";
import { http, https } from "./http/request.ts";
import { isLoopbackAddress } from "./ip-address.ts";

/** Produces the response to a GET request. */
export type PageHandler = (
  query: URLSearchParams,
) => Promise<{ readonly headers: OutgoingHttpHeaders; readonly body: string }>;

interface MetricsServerOptions {
  /** Served at `/`. */
  readonly page?: PageHandler;
  /** If this process has a TLS identity, the server presents it and admits the same clients as an agent. */
  readonly usesTlsIdentity?: boolean;
  /** Permits any address without authentication. */
  readonly allowAnonymous?: boolean | undefined;
}

function createServer(respond: RequestListener, usesTlsIdentity: boolean) {
  const tls = usesTlsIdentity ? serverTlsOptions() : null;
  if (tls === null) return { server: http.createServer(respond), scheme: "http" };
  const server = https.createServer(tls, (request, response) => {
    const refusal = readRefusal(request);
    if (refusal === null) respond(request, response);
    else response.writeHead(403).end(`${refusal.code} ${refusal.error}\n`);
  });
  reloadCertificateOnRenewal(server);
  return { server, scheme: "https" };
}

/** Serves until the signal aborts. Throws OutlastError (USAGE, PORT_IN_USE, LISTEN_REFUSED). */
export async function serveMetrics(
  /** Names the subject of the metrics in the startup message. */
  subject: string,
  listen: string,
  collect: () => Promise<readonly MetricSample[]>,
  signal: AbortSignal,
  { page, usesTlsIdentity = false, allowAnonymous = false }: MetricsServerOptions = {},
): Promise<void> {
  const match = /^(\d+\.\d+\.\d+\.\d+|\[[0-9a-f:.]+\]):(\d{1,5})$/i.exec(listen);
  const host = unbracketed(match?.[1] ?? "");
  if (match === null || isIP(host) === 0 || Number(match[2]) > 65_535)
    throw usageError(
      `invalid address "${listen}": expected ADDRESS:PORT, with an IPv6 address in brackets`,
      "--listen",
      "for example --listen 127.0.0.1:7440 or --listen [::1]:7440",
    );
  if (!isLoopbackAddress(host) && !usesTlsIdentity && !allowAnonymous)
    throw usageError(
      `anyone who can connect to ${listen} could read the status of ${subject} without credentials`,
      "--listen",
      "listen on 127.0.0.1, or add --allow-anonymous; at a site of a plan, --site NAME serves TLS and requires a client certificate",
    );
  let pendingScrape: Promise<readonly MetricSample[]> | null = null;
  const shared = () => {
    pendingScrape ??= collect().finally(() => {
      pendingScrape = null;
    });
    return pendingScrape;
  };
  const metrics: PageHandler = async () => ({
    headers: { "content-type": METRICS_CONTENT_TYPE },
    body: formatMetrics(await shared()),
  });
  const respond: RequestListener = ({ method, url = "" }, response) => {
    const route = url === "/metrics" ? metrics : url.split("?")[0] === "/" ? page : undefined;
    if (method !== "GET" || route === undefined) {
      response.writeHead(404).end("GET /metrics\n");
      return;
    }
    route(new URLSearchParams(url.split("?")[1])).then(
      ({ headers, body }) => response.writeHead(200, headers).end(body),
      (cause: unknown) => response.writeHead(500).end(`${String(cause)}\n`),
    );
  };
  const { server, scheme } = createServer(respond, usesTlsIdentity);
  await new Promise<void>((resolve, reject) => {
    server.once("error", (cause: NodeJS.ErrnoException) =>
      reject(
        new OutlastError({
          code: cause.code === "EADDRINUSE" ? "PORT_IN_USE" : "LISTEN_REFUSED",
          definite: true,
          what: `cannot listen on this address: ${cause.message}`,
          where: listen,
          next: "give --listen a free port on one of this machine's addresses",
          cause,
        }),
      ),
    );
    server.listen(Number(match[2]), host, resolve);
  });
  printProgress(`metrics of ${subject} on ${scheme}://${listen}/metrics`);
  if (page !== undefined) printProgress(`status page on ${scheme}://${listen}/`);
  await whenAborted(signal);
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
}
