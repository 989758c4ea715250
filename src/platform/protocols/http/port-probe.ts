// Probes an HTTP server. Any status is a reply, because the probe checks the path to the server and not its health.
import { connect as connectTls } from "node:tls";
import { hostPort } from "../../../core/text/host-port.ts";
import { checkServerCertificate, clientTlsContext } from "../../certificates/tls-identity.ts";
import { type PortProbe, portProbe } from "../tcp/port-probe.ts";
import { DEFAULT_HEADERS, requestText } from "./request.ts";

const BODY_MAX_BYTES = 64 * 1024;

/** With `isComponent`, the probe uses this process's certificate if it has one. */
export const httpPortProbe =
  (path: string, isComponent: boolean): PortProbe =>
  (address, port, signal) =>
    portProbe(async (socket) => {
      const secureContext = isComponent ? clientTlsContext() : null;
      const createConnection = () =>
        secureContext === null
          ? socket
          : connectTls({ socket, host: address, secureContext, checkServerIdentity: checkServerCertificate });
      const url = `${secureContext === null ? "http" : "https"}://${hostPort(address, port)}${path}`;
      const options = { signal, headers: DEFAULT_HEADERS, agent: undefined, createConnection };
      // The body is read, so that the server sees an orderly close.
      return await requestText(url, options, BODY_MAX_BYTES).then(
        () => ({ kind: "reply" }),
        (error: unknown) => ({ kind: error instanceof RangeError ? "reply" : "inconclusive" }),
      );
    })(address, port, signal);
