// The HTTP front-end of a site. It serves the routes table, and reaches the engine through the site's own member.
//
//    client ─HTTP─► route (validated) ─► handler ─► engine call, once ─► own member
//                                           └─ ?from=SITE ─► that site's member, replica mode
import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from "fastify";
import * as z from "zod";
import { hostPort } from "../../core/text/host-port.ts";
import {
  EPOCH_HEADER,
  LEDGER_ROUTES,
  type LedgerRouteName,
  type ApiRoute,
  SITE_HEADER,
  TIMEOUT_HEADER,
} from "../../core/api/ledger.ts";
import { probeKey } from "../../core/api/ledger-keys.ts";
import { buildOpenApiDocument } from "../../core/api/openapi.ts";
import { requireAddress } from "../../core/plan/site-address.ts";
import { OutlastError, type Outcome } from "../../core/outcome.ts";
import { type Plan, siteOf } from "../../core/plan/plan.ts";
import type { EngineClient, ReadMode, EngineResponse, MemberRole } from "../../engines/contracts/engine.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { WITHOUT_JSON_SCHEMA } from "../../platform/protocols/http/without-json-schema.ts";
import { notifyGateways } from "../../network/balancer/notify-gateways.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { type LedgerHandlers, ledgerHandlers } from "./handlers.ts";
import { readinessTiming, STANDBY, STANDBY_ALONE, type CommitReadiness } from "./readiness.ts";
import { startReadinessWatch } from "./readiness-watch.ts";
import { newRecentErrors, type RecentErrors } from "./recent-errors.ts";
import { rejectionReply, type LedgerReply } from "./reply.ts";
import { requestTurns } from "./request-turns.ts";

/** Longer than any client's idle timeout, so that the server never closes a connection just as a request is sent. */
const KEEP_ALIVE_MS = 600_000;
const BODY_MAX_BYTES = 65_536;
/** A switchover takes less than this, and a failover slightly more. */
const RETRY_AFTER_S = "1";
/** The prefix of all routes except the health checks and the API description. */
const CLIENT_PATHS = "/v1/";
/** For the other routes, which do not call the engine. */
const NEVER_ABORTED = new AbortController().signal;
const SEE_API = "see /openapi.json";

export interface LedgerOptions {
  readonly plan: Plan;
  readonly site: string;
  readonly version: string;
  /** Creates a client for one member. `isLocal` is true for this site's own member. */
  readonly client: (
    member: { readonly name: string; readonly address: string },
    isLocal: boolean,
  ) => EngineClient;
  /** Longest wait for the engine within one request. */
  readonly deadlineMs: number;
  readonly readMode: ReadMode;
  readonly clock: Clock;
  readonly log: Log;
}

export interface LedgerServer extends AsyncDisposable {
  /** Where it listens. */
  readonly url: string;
}

/** Starts to listen; throws OutlastError (PORT_IN_USE, ADDRESS_MISSING). */
export async function startLedger(options: LedgerOptions): Promise<LedgerServer> {
  const { plan, site, client, clock, log } = options;
  await using stack = new AsyncDisposableStack();
  // Clients are added while serving, so this stack must outlive the move of `stack` below.
  const clientStack = stack.use(new AsyncDisposableStack());
  const addressIn = (name: string) => requireAddress(siteOf(plan, name).address, `site ${name}`);
  const clients = new Map<string, EngineClient>();
  const clientOf = (name: string): EngineClient => {
    const cached = clients.get(name);
    if (cached !== undefined) return cached;
    const created = clientStack.use(client({ name, address: addressIn(name) }, name === site));
    clients.set(name, created);
    return created;
  };
  const localClient = clientOf(site);
  let probeCount = 0;
  const watch = stack.use(
    startReadinessWatch({
      timing: readinessTiming(plan),
      probe: (signal) =>
        probeWrite(
          localClient,
          plan,
          () => localClient.write(probeKey(site), String((probeCount += 1)), signal),
          signal,
        ),
      clock,
      log,
      onReady: () => notifyGateways(plan, site),
    }),
  );
  const errors = newRecentErrors(plan.balancer.timing.intervalMs, clock);
  const app = stack.adopt(
    buildServer(
      site,
      ledgerHandlers({
        site,
        localClient: failFast(localClient, site, watch.readiness),
        replica: (name) => (plan.sites.some((candidate) => candidate.name === name) ? clientOf(name) : null),
        readMode: options.readMode,
        watch,
        errorRatio: errors.ratio,
        clock,
        openApi: buildOpenApiDocument("Outlast ledger", options.version, LEDGER_ROUTES),
      }),
      options.deadlineMs,
      plan.balancer.readHostname ?? null,
      errors,
      log,
    ),
    (server) => server.close(),
  );
  const host = addressIn(site);
  const { port } = plan.balancer;
  try {
    await app.listen({ host, port });
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== "EADDRINUSE" && code !== "EADDRNOTAVAIL" && code !== "EACCES") throw cause;
    throw new OutlastError({
      code: code === "EADDRINUSE" ? "PORT_IN_USE" : "ADDRESS_NOT_USABLE",
      definite: true,
      what: `cannot listen on ${hostPort(host, port)}: ${code}`,
      where: `site ${site}`,
      next: "stop the process that uses the port, or change balancer.port or the site's address in the plan",
      cause,
    });
  }
  const owned = stack.move();
  return { url: `http://${hostPort(host, port)}`, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

function buildServer(
  site: string,
  handlers: LedgerHandlers,
  deadlineMs: number,
  readHostname: string | null,
  errors: RecentErrors,
  log: Log,
): FastifyInstance {
  const app = Fastify({
    ...WITHOUT_JSON_SCHEMA,
    logger: false,
    keepAliveTimeout: KEEP_ALIVE_MS,
    bodyLimit: BODY_MAX_BYTES,
    forceCloseConnections: true,
  });
  const nextTurn = requestTurns(app.server);
  const send = (reply: FastifyReply, { status, body, term }: LedgerReply) => {
    if (reply.request.url.startsWith(CLIENT_PATHS)) errors.record(status >= 500);
    if (term !== undefined) reply.header(EPOCH_HEADER, String(term));
    if (status === 503) reply.header("retry-after", RETRY_AFTER_S);
    return reply.code(status).header(SITE_HEADER, site).send(body);
  };
  for (const [name, route] of Object.entries(LEDGER_ROUTES) as [LedgerRouteName, ApiRoute][])
    app.route({
      method: route.method,
      url: route.path,
      handler: async (request, reply) => {
        const parsed = parse(route, request);
        if ("status" in parsed) return send(reply, parsed);
        const input = request.hostname === readHostname ? readLocally(route, parsed, site) : parsed;
        if ("status" in input) return send(reply, input);
        // The table's types guarantee that each handler receives what its route's schemas parsed.
        const handle = handlers[name] as (input: Input, signal: AbortSignal) => Promise<LedgerReply>;
        if (!route.path.startsWith(CLIENT_PATHS)) return send(reply, await handle(input, NEVER_ABORTED));
        using wait = requestWait(reply, Math.min(deadlineMs, clientTimeoutMs(request)));
        await nextTurn();
        if (wait.signal.aborted) return send(reply, CLIENT_GONE);
        return send(reply, await handle(input, wait.signal));
      },
    });
  app.setNotFoundHandler((request, reply) =>
    send(reply, rejectionReply(404, "NO_SUCH_ROUTE", `${request.method} ${request.url}`, SEE_API)),
  );
  app.setErrorHandler((error, _request, reply) => {
    const { statusCode = 500, message } = error as { statusCode?: number; message: string };
    if (statusCode < 500) return send(reply, rejectionReply(statusCode, "BAD_REQUEST", message, SEE_API));
    log.error(`INTERNAL ${(error as Error).stack ?? message}`);
    // The error may have occurred after the engine call, so the outcome is unknown.
    return send(reply, {
      status: 504,
      body: { error: { code: "INTERNAL", definite: false, what: message, next: "check the ledger's log" } },
    });
  });
  return app;
}

interface Input {
  readonly params: unknown;
  readonly query: unknown;
  readonly body: unknown;
}

function parse(route: ApiRoute, request: FastifyRequest): Input | LedgerReply {
  const result: Record<string, unknown> = {};
  for (const part of ["params", "query", "body"] as const) {
    const schema = route[part];
    if (schema === undefined) continue;
    const parsed = schema.safeParse(request[part] ?? {});
    if (!parsed.success)
      return rejectionReply(400, "BAD_REQUEST", `${part}: ${z.prettifyError(parsed.error)}`, SEE_API);
    result[part] = parsed.data;
  }
  return result as unknown as Input;
}

/** Requests to the read-only host name are served by this site's own member, and cannot write. */
function readLocally(route: ApiRoute, input: Input, site: string): Input | LedgerReply {
  if (route.method !== "GET")
    return rejectionReply(
      403,
      "READ_ONLY_NAME",
      "this host name is read-only",
      "send writes to the plan's read-write host name",
    );
  const query = input.query as { readonly from?: string } | undefined;
  return query === undefined ? input : { ...input, query: { ...query, from: query.from ?? site } };
}

const CLIENT_GONE = rejectionReply(
  503,
  "CLIENT_GONE",
  "the client closed its connection, or the deadline passed, before the request was processed",
  "no action is needed; the request was not executed",
);

/** A missing or malformed header sets no limit. */
function clientTimeoutMs({ headers }: FastifyRequest): number {
  const timeoutMs = Number(headers[TIMEOUT_HEADER]);
  return timeoutMs > 0 ? timeoutMs : Number.POSITIVE_INFINITY;
}

/** Aborts at the deadline or when the client disconnects. The engine call is then abandoned, never retried. */
function requestWait(reply: FastifyReply, deadlineMs: number): { signal: AbortSignal } & Disposable {
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), deadlineMs);
  const onClose = () => controller.abort();
  reply.raw.once("close", onClose);
  return {
    signal: controller.signal,
    [Symbol.dispose]: () => {
      clearTimeout(timer);
      reply.raw.off("close", onClose);
    },
  };
}

/**
 * The readiness probe, a small write. With a single-primary engine the member's role is queried first, so that a
 * standby can name its primary and its log does not fill with rejected writes.
 */
async function probeWrite(
  localClient: Pick<EngineClient, "role">,
  plan: Plan,
  write: () => Promise<Outcome<EngineResponse<unknown>>>,
  signal: AbortSignal,
): Promise<Outcome<EngineResponse<unknown>>> {
  const role = await localClient.role?.(signal);
  if (role === undefined) return await write();
  if (role.kind !== "done")
    // A timeout of the role query counts as no response, not as a rejection.
    return signal.aborted ? { kind: "unknown", failure: { ...role.failure, definite: false } } : role;
  return role.value.primary ? await write() : standby(role.value, plan);
}

function standby({ sourceAddress, term }: MemberRole, plan: Plan): Outcome<never> {
  const primaryName = plan.sites.find(({ address }) => address === sourceAddress)?.name ?? sourceAddress;
  return {
    kind: "failed",
    failure: {
      code: sourceAddress === null ? STANDBY_ALONE : STANDBY,
      definite: true,
      what: `standby of ${primaryName ?? "an unreachable primary"} (epoch ${term})`,
      where: "the local database member",
      next: "send the request to the primary's site",
    },
  };
}

/**
 * Rejects client requests immediately, with a definite failure, while the member cannot commit. Otherwise every request
 * of an outage would wait, end as unknown and cost its connection, and after recovery the front-end would be busy with
 * abandoned requests. Probes (readiness-watch.ts) bypass this guard to detect recovery.
 */
function failFast(localClient: EngineClient, site: string, readiness: () => CommitReadiness): EngineClient {
  const guarded = <T>(call: () => Promise<Outcome<T>>): Promise<Outcome<T>> => {
    const { able, because } = readiness();
    if (able) return call();
    const failure = {
      code: "SITE_CANNOT_COMMIT" as const,
      definite: true,
      what: because,
      where: `site ${site}`,
      next: "retry on a new connection; the balancer routes new connections to a site that can commit",
    };
    return Promise.resolve({ kind: "failed", failure });
  };
  return {
    ...localClient,
    read: (key, mode, signal) =>
      mode === "linearizable"
        ? guarded(() => localClient.read(key, mode, signal))
        : localClient.read(key, mode, signal),
    list: (prefix, page, signal) =>
      page.mode === "linearizable"
        ? guarded(() => localClient.list(prefix, page, signal))
        : localClient.list(prefix, page, signal),
    write: (key, value, signal) => guarded(() => localClient.write(key, value, signal)),
    compareAndSet: (changes, signal) => guarded(() => localClient.compareAndSet(changes, signal)),
  };
}
