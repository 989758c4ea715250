// Probes PostgreSQL's client port with a GSSENCRequest, which needs no role and takes no connection slot. The server
// logs nothing if the client leaves after the reply, whereas it logs an abandoned SSLRequest if `ssl` is on.
import { firstBytes, portProbe } from "../../../platform/protocols/tcp/port-probe.ts";
import type { CreateClientProbe } from "../../contracts/client-probe.ts";

/** Length 8, and the request code 1234.5680. */
const GSSENC_REQUEST = Buffer.from([0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x30]);
/** Accepted, declined, or an error such as a failure to fork. */
const REPLIES = ["G", "N", "E"];

export const postgresqlClientProbe: CreateClientProbe = () =>
  portProbe(async (socket) => {
    socket.write(GSSENC_REQUEST);
    const reply = (await firstBytes(socket))?.toString("latin1", 0, 1);
    return { kind: REPLIES.includes(reply ?? "") ? "reply" : "inconclusive" };
  });
