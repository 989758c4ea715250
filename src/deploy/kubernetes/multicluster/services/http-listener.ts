// Listens on the cluster set's HTTP port, with limits on connections and time.
import { once } from "node:events";
import type { RequestListener } from "node:http";
import { http } from "../../../../platform/protocols/http/request.ts";
import { CLUSTER_SET_PORTS } from "../cluster-set.ts";

const CONNECTIONS_MAX = 1_024;
const REQUEST_TIMEOUT_MS = 10_000;

/** Rejects if the address does not exist, or its port is taken. */
export async function listenHttp(address: string, respond: RequestListener): Promise<AsyncDisposable> {
  const server = http.createServer(
    { requestTimeout: REQUEST_TIMEOUT_MS, headersTimeout: REQUEST_TIMEOUT_MS },
    respond,
  );
  server.maxConnections = CONNECTIONS_MAX;
  server.setTimeout(REQUEST_TIMEOUT_MS);
  server.listen(CLUSTER_SET_PORTS.exchange, address);
  await once(server, "listening");
  return {
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await server[Symbol.asyncDispose]();
    },
  };
}
