// A persistent connection for frequent requests to one component, such as health checks.
//
// Callers' timeouts allow two round trips, but the first request over TLS takes three. If a caller gave up the connection
// with that request, a distant component would never be reached. The request therefore fails, but the connection gets as
// much time again to complete it, and the next request waits for that.
import { connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { hostPort } from "../../../core/text/host-port.ts";
import { checkServerCertificate, clientTlsContext, crlGeneration } from "../../certificates/tls-identity.ts";
import { systemClock } from "../../runtime/clock.ts";
import type { HttpResponse } from "./request.ts";
import { type JsonRequest, type PersistentConnection, persistentConnection } from "./socket-requests.ts";

interface Handshake {
  readonly socket: Socket;
  readonly startMs: number;
  deadline?: NodeJS.Timeout;
}

/** Uses TLS if this process has a certificate. */
export function componentConnection(host: string, port: number, maxBytes: number): PersistentConnection {
  /** Set until a new TLS connection has answered or failed. */
  let handshake: Handshake | null = null;
  let crls = crlGeneration();
  let isClearText = clientTlsContext() === null;
  let caller: PromiseWithResolvers<HttpResponse> | null = null;
  let lastExchange = Promise.resolve();

  function dial(): Socket {
    const secureContext = clientTlsContext();
    if (secureContext === null) return connectTcp({ host, port });
    const socket = connectTls({ host, port, secureContext, checkServerIdentity: checkServerCertificate });
    handshake = { socket, startMs: systemClock.nowMs() };
    return socket;
  }
  const connection = persistentConnection(dial, hostPort(host, port), maxBytes);

  async function exchange(request: JsonRequest): Promise<HttpResponse> {
    // Only a handshake finds that the server's certificate has been revoked.
    if (crls !== crlGeneration()) connection.close("a new certificate revocation list was loaded");
    crls = crlGeneration();
    if (isClearText && clientTlsContext() !== null) connection.close("the workload has changed to TLS");
    isClearText = clientTlsContext() === null;
    try {
      const response = await connection.send(request);
      // The connection may have been opened with a certificate that has since been replaced and revoked.
      if (response.status === 403) connection.close("HTTP 403");
      return response;
    } finally {
      clearTimeout(handshake?.deadline);
      handshake = null;
    }
  }

  return {
    send(request) {
      const own = Promise.withResolvers<HttpResponse>();
      caller = own;
      lastExchange = lastExchange.then(async () => {
        if (caller === own) await exchange(request).then(own.resolve, own.reject);
      });
      return own.promise;
    },
    close(reason) {
      caller?.reject(new Error(reason));
      caller = null;
      if (handshake === null || handshake.socket.connecting) return connection.close(reason);
      handshake.deadline ??= setTimeout(connection.close, systemClock.nowMs() - handshake.startMs, reason);
    },
  };
}
