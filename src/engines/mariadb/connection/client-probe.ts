// Probes MariaDB's client port with a complete login and COM_QUIT. An abandoned handshake would be logged, and would
// count towards max_connect_errors, which blocks the probe's address and all clients that share it.
import type { Socket } from "node:net";
import { type ConnectionOptions, createConnection } from "mysql2";
import { isFencedEngineAddress } from "../../../core/plan/site-address.ts";
import { portProbe, type PortProbeResult } from "../../../platform/protocols/tcp/port-probe.ts";
import type { CreateClientProbe } from "../../contracts/client-probe.ts";
import { AGENT_ACCOUNT } from "../layout.ts";
import { peerTlsIdentity, readMariadbPassword } from "./credentials.ts";
import { sslOf } from "./pool.ts";

/** A gateway has no account. A refused login, unlike an abandoned one, does not count towards max_connect_errors. */
const GATEWAY_USER = "outlast_gateway_probe";
const ER_CON_COUNT_ERROR = 1040;

function logIn(socket: Socket, login: ConnectionOptions): Promise<PortProbeResult> {
  return new Promise((resolve) => {
    const connection = createConnection({ ...login, stream: socket, connectTimeout: 0 });
    let result: PortProbeResult = { kind: "inconclusive" };
    connection.on("error", () => socket.destroy());
    socket.once("close", () => resolve(result));
    connection.connect((error) => {
      if (error === null) {
        result = { kind: "reply" };
        connection.end(); // The server closes the connection after COM_QUIT.
        return;
      }
      // Only the server's errors have a positive number.
      const errno = error.errno ?? 0;
      if (errno > 0) result = { kind: "reply", leavesTrace: errno !== ER_CON_COUNT_ERROR };
      socket.destroy();
    });
  });
}

export const mariadbClientProbe: CreateClientProbe =
  ({ agent }) =>
  async (address, port, signal) => {
    if (agent === null)
      return await portProbe((socket) => logIn(socket, { user: GATEWAY_USER }))(address, port, signal);
    const hasPassword = agent.passwordFile !== undefined;
    // oxlint-disable-next-line outlast/no-discarded-error -- A file that cannot be read is reported by the agent's own connections.
    const password = await readMariadbPassword(agent.passwordFile).catch(() => "");
    if (hasPassword && password === "") return { kind: "inconclusive" };
    const identity = hasPassword && !isFencedEngineAddress(address) ? peerTlsIdentity() : null;
    const login = { user: AGENT_ACCOUNT, password, ...(identity === null ? {} : { ssl: sslOf(identity) }) };
    // As in pool.ts, Node checks the certificate against `_host`.
    return await portProbe((socket) => logIn(Object.assign(socket, { _host: address }), login))(
      address,
      port,
      signal,
    );
  };
