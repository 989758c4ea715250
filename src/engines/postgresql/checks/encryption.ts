// Checks that a running server has caught up with the site's TLS stage.
import { once } from "node:events";
import { dialSocket } from "../../../platform/protocols/tcp/dial.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { startAgentRolePool } from "../connection/agent-pool.ts";
import { isPeerTrafficEncrypted, isTlsOffered } from "../connection/encryption.ts";
import { POSTGRESQL_PORTS } from "../ports.ts";

/** The SSLRequest message: its length, and the code 80877103. */
const SSL_REQUEST = Buffer.from("0000000804d2162f", "hex");

const REPLICATION_SQL = `SELECT pg_is_in_recovery() AS standby,
  (SELECT conninfo LIKE '%sslmode=require%' FROM pg_stat_wal_receiver WHERE status = 'streaming') AS encrypted`;

/** The setting `ssl` is no proof, because it is on even if a reload could not load the certificate. */
async function offersTls({ address, listenAddress }: MemberSpec, signal: AbortSignal): Promise<boolean> {
  const socket = await dialSocket(listenAddress ?? address, POSTGRESQL_PORTS.readWrite, null, null, signal);
  try {
    socket.write(SSL_REQUEST);
    return String(await once(socket, "data", { signal })) === "S";
  } finally {
    socket.destroy();
  }
}

/** Returns null if the server offers TLS and replicates as the stage requires. */
export async function encryptionObstacle(member: MemberSpec, signal: AbortSignal): Promise<string | null> {
  const needsTls = member.passwordFile !== undefined && isTlsOffered();
  const isReady = !needsTls || (await offersTls(member, signal).catch(errorMessage));
  if (isReady !== true)
    return (
      isReady ||
      "PostgreSQL does not accept TLS; its log (member.log in the agent's directory) gives the reason"
    );
  await using connection = startAgentRolePool(member, 1);
  const reply = await connection.query({ text: REPLICATION_SQL, readOnly: true }, signal);
  if (reply.kind !== "done") return reply.failure.what;
  const { standby, encrypted } = reply.value[0] ?? {};
  // A delayed standby connects only when it has replayed the WAL that it has.
  if (encrypted === null)
    return standby === true && member.applyDelayMs === undefined ? "the standby does not stream" : null;
  return needsTls && isPeerTrafficEncrypted() && encrypted === false
    ? "the standby still streams in clear text"
    : null;
}
