// Gives the API of an agent or a balancer the transport that the workload's TLS stage calls for. Before the last stage,
// one port serves both clear text and TLS, which the first byte of a connection tells apart.
import type { Socket } from "node:net";
import { createServer as createTlsServer, type Server as TlsServer } from "node:tls";
import Fastify, { type FastifyInstance } from "fastify";
import {
  hasReachedTlsStage,
  loadedTlsIdentity,
  onTlsStageChange,
  reloadCertificateOnRenewal,
  serverTlsOptions,
  type TlsIdentity,
} from "../../certificates/tls-identity.ts";
import { WITHOUT_JSON_SCHEMA } from "./without-json-schema.ts";

/** The content type of a handshake record (RFC 8446 §5.1). No HTTP request begins with it. */
const TLS_HANDSHAKE = 0x16;
const FIRST_BYTE_TIMEOUT_MS = 60_000;

function acceptBothTransports(app: FastifyInstance): void {
  const { server } = app;
  const httpListeners = server.listeners("connection");
  const serveHttp = (socket: Socket) => {
    for (const listener of httpListeners) listener.call(server, socket);
  };
  const [sockets, clearTextSockets] = [new Set<Socket>(), new Set<Socket>()];
  let tls: { readonly identity: TlsIdentity; readonly server: TlsServer } | null = null;

  function serveTls(socket: Socket): void {
    const identity = loadedTlsIdentity();
    if (identity === null) return void socket.destroy();
    if (tls?.identity !== identity)
      tls = { identity, server: createTlsServer(serverTlsOptions(identity) ?? {}, serveHttp) };
    tls.server.emit("connection", socket);
  }

  function dispatch(socket: Socket): void {
    const bytes = socket.read() as Buffer | null;
    if (bytes === null) return void socket.destroy();
    socket.setTimeout(0);
    socket.unshift(bytes);
    if (bytes[0] === TLS_HANDSHAKE) return serveTls(socket);
    if (hasReachedTlsStage("require")) return void socket.destroy();
    clearTextSockets.add(socket);
    serveHttp(socket);
  }

  server.removeAllListeners("connection").on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => [sockets, clearTextSockets].forEach((set) => set.delete(socket)));
    socket.on("error", () => socket.destroy());
    socket.setTimeout(FIRST_BYTE_TIMEOUT_MS, () => socket.destroy());
    socket.once("readable", () => dispatch(socket));
  });
  const subscription = onTlsStageChange(() => {
    if (hasReachedTlsStage("require")) for (const socket of clearTextSockets) socket.destroy();
  });
  app.addHook("preClose", async () => {
    subscription[Symbol.dispose]();
    for (const socket of sockets) socket.destroy();
  });
}

export function newComponentServer(bodyLimit: number): FastifyInstance {
  const isSettled = hasReachedTlsStage("secured");
  const https = isSettled ? serverTlsOptions() : null;
  const app = Fastify({ ...WITHOUT_JSON_SCHEMA, bodyLimit, forceCloseConnections: true, https });
  if (https !== null) reloadCertificateOnRenewal(app.server);
  if (!isSettled) acceptBothTransports(app);
  return app;
}
