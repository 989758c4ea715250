// The first machine's HTTPS server for joined machines. The token is the TLS pre-shared key, so a caller without it
// learns only that something is listening. All input is validated and size-limited before it is used.
import Fastify, { type FastifyReply, type FastifyRequest } from "fastify";
import { WITHOUT_JSON_SCHEMA } from "../../../../platform/protocols/http/without-json-schema.ts";
import { pskServerOptions } from "../../../../platform/protocols/tcp/tls-psk.ts";
import { unbracketed } from "../../../../core/text/host-port.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import {
  HISTORY_CONTENT_TYPE,
  type JoinResponse,
  type JoinRequest,
  joinRequestSchema,
  type LeaveRequest,
  leaveRequestSchema,
  COORDINATOR_PATHS,
  LOCATIONS_MAX,
  locationSchema,
  type CoordinatorRefusal,
  type TimeResponse,
  type MarkerRequest,
  markerRequestSchema,
} from "./messages.ts";

export interface CoordinatorHandlers {
  join(request: JoinRequest): Promise<JoinResponse | CoordinatorRefusal>;
  leave(request: LeaveRequest): Promise<void>;
  time(): TimeResponse;
  receiveMarker(request: MarkerRequest): CoordinatorRefusal | null;
  /** Throws OutlastError if the history is rejected. */
  receiveHistory(location: string, history: NodeJS.ReadableStream): Promise<void>;
}

export interface CoordinatorAddress {
  readonly host: string;
  readonly port: number;
}

const REQUEST_BYTES_MAX = 4_096;
/** Each machine uses one connection for requests and one for its history, and as many again may be closing. */
const CONNECTIONS_MAX = 4 * LOCATIONS_MAX;

/** A connection that has not authenticated within this time is closed, so that it does not count against the limit. */
const HANDSHAKE_TIMEOUT_MS = 10_000;

/** Returns the bound port, which matters if 0 was requested. Throws OutlastError (PORT_IN_USE, LISTEN_REFUSED). */
export async function startCoordinatorServer(
  { host, port }: CoordinatorAddress,
  token: string,
  handlers: CoordinatorHandlers,
): Promise<{ readonly port: number } & AsyncDisposable> {
  const app = Fastify({
    ...WITHOUT_JSON_SCHEMA,
    https: { ...pskServerOptions(Buffer.from(token)), handshakeTimeout: HANDSHAKE_TIMEOUT_MS },
    forceCloseConnections: true,
    bodyLimit: REQUEST_BYTES_MAX,
    clientErrorHandler: (_error, socket) => socket.destroy(),
  });
  app.server.maxConnections = CONNECTIONS_MAX;
  app.addContentTypeParser(HISTORY_CONTENT_TYPE, (_request, payload, done) => done(null, payload));
  const refuse = (reply: FastifyReply, status: number, body: CoordinatorRefusal) =>
    reply.code(status).send(body);
  const notUnderstood = (reply: FastifyReply) =>
    refuse(reply, 400, {
      code: "NOT_UNDERSTOOD",
      what: "the first machine could not parse the request",
      next: "use the same version of Outlast on both machines",
    });

  app.post(COORDINATOR_PATHS.join, async (request, reply) => {
    const parsed = joinRequestSchema.safeParse(request.body);
    if (!parsed.success) return notUnderstood(reply);
    const response = await handlers.join(parsed.data);
    return "code" in response ? refuse(reply, 409, response) : reply.send(response);
  });
  app.post(COORDINATOR_PATHS.leave, async (request, reply) => {
    const parsed = leaveRequestSchema.safeParse(request.body);
    if (!parsed.success) return notUnderstood(reply);
    await handlers.leave(parsed.data);
    return reply.send({});
  });
  app.get(COORDINATOR_PATHS.time, (_request, reply) => reply.send(handlers.time()));
  app.post(COORDINATOR_PATHS.marker, (request, reply) => {
    const parsed = markerRequestSchema.safeParse(request.body);
    if (!parsed.success) return notUnderstood(reply);
    const refusal = handlers.receiveMarker(parsed.data);
    return refusal === null ? reply.send({}) : refuse(reply, 409, refusal);
  });
  app.post(
    `${COORDINATOR_PATHS.history}/:location`,
    async (request: FastifyRequest<{ Params: { location: string } }>, reply) => {
      const location = locationSchema.safeParse(request.params.location);
      if (!location.success || request.headers["content-type"] !== HISTORY_CONTENT_TYPE)
        return notUnderstood(reply);
      try {
        await handlers.receiveHistory(location.data, request.body as NodeJS.ReadableStream);
        return await reply.send({});
      } catch (cause) {
        if (!(cause instanceof OutlastError)) throw cause;
        const { code, what, next } = cause.failure;
        return refuse(reply, 409, { code, what: what.slice(0, 500), next });
      }
    },
  );
  try {
    await app.listen({ host: unbracketed(host), port });
  } catch (cause) {
    await app.close();
    const { code, message } = cause as NodeJS.ErrnoException;
    throw new OutlastError({
      code: code === "EADDRINUSE" ? "PORT_IN_USE" : "LISTEN_REFUSED",
      definite: true,
      what:
        code === "EADDRINUSE" ? "the port is already in use" : `could not listen on this address: ${message}`,
      where: `--listen ${host}:${port}`,
      next: "choose a free port and a local address with --listen [HOST:]PORT",
      cause,
    });
  }
  const bound = app.server.address();
  return {
    port: typeof bound === "object" && bound !== null ? bound.port : port,
    [Symbol.asyncDispose]: () => app.close(),
  };
}
