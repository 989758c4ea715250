// Serves a balancer's control API, which api/balancer.ts defines. It makes no routing decisions.
import type { FastifyReply, FastifyRequest } from "fastify";
import { hostPort } from "../../core/text/host-port.ts";
import {
  type DnsNamesResponse,
  BALANCER_ROUTES,
  type BalancerStatus,
  probeRequestSchema,
  reachabilityRowSchema,
} from "../../core/api/balancer.ts";
import { formatMetrics, METRICS_CONTENT_TYPE, type MetricSample } from "../../core/api/metrics-text.ts";
import {
  type ApplicationProbes,
  applicationOfferSchema as offerSchema,
  decodeOffer,
} from "../../core/api/application-offer.ts";
import { planMismatch } from "../../core/api/plan-identity.ts";
import {
  type ExplainQuery,
  explainQuerySchema,
  type RouteExplanation,
} from "../../core/api/route-explanation.ts";
import type { ApplicationOffer } from "../../core/routing/application-offer.ts";
import type { ReachabilityRow } from "../../core/routing/health.ts";
import { OutlastError } from "../../core/outcome.ts";
import type { Route } from "../../core/routing/route.ts";
import { tlsStage } from "../../platform/certificates/tls-identity.ts";
import { newComponentServer } from "../../platform/protocols/http/component-server.ts";
import { balancerRefusal, redirectRefusal } from "../../platform/certificates/client-authorization.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { refuse, refuseAtGateway, refuseBody } from "./api-refusal.ts";
import { addDrainRoutes, type DrainRouteOptions } from "./drains/drain-routes.ts";
import { statusMetrics } from "./status-metrics.ts";

const BODY_MAX_BYTES = 64 * 1024;
/** Enough for the maximum number of applications, each with one address and a name of typical length. */
const OFFER_MAX_BYTES = 2 * 1024 * 1024;
/** The routes that need the role `operate`. Other changes are reserved for machines. */
const REDIRECTING_PATHS: readonly unknown[] = [BALANCER_ROUTES.offers.path, BALANCER_ROUTES.drain.path];

export interface BalancerApiOptions {
  readonly host: string;
  readonly port: number;
  readonly status: () => BalancerStatus;
  /** The metrics besides those that are derived from the status. */
  readonly metrics: () => readonly MetricSample[];
  readonly route: () => Route | null;
  /** Returns whether the row was accepted. Null on a gateway, which accepts no rows. */
  readonly onHealthReport: ((row: ReachabilityRow) => boolean) | null;
  /** Null on a gateway, which serves no DNS names. */
  readonly names: {
    /** Returns whether the offer was accepted. */
    readonly onOffer: (offer: ApplicationOffer) => boolean;
    readonly probe: (site: string) => Promise<ApplicationProbes>;
    readonly list: () => DnsNamesResponse;
    /** Returns a message instead if the query cannot be explained. */
    readonly explain: (query: ExplainQuery) => RouteExplanation | string;
  } | null;
  /** Called when a site requests an immediate probe. Null on a DNS server, which runs no probes. */
  readonly onProbeRequest: ((site: string) => void) | null;
  readonly drains: DrainRouteOptions;
}

export interface BalancerApi extends AsyncDisposable {
  readonly port: number;
}

export async function startBalancerApi(options: BalancerApiOptions): Promise<BalancerApi> {
  const { host, port, status, metrics, route, onHealthReport, names, onProbeRequest } = options;
  const server = newComponentServer(BODY_MAX_BYTES);
  server.addHook("onRequest", async ({ raw, method, routeOptions }, reply) => {
    // The matched route decides, because a query string or an escape changes the URL but not the handler.
    const isRedirect = method === "POST" && REDIRECTING_PATHS.includes(routeOptions.url);
    const refusal = isRedirect ? redirectRefusal(raw) : balancerRefusal(raw);
    return refusal === null
      ? undefined
      : refuse(reply, 403, refusal.code, refusal.error, "see docs/how-to/security.md");
  });
  server.setNotFoundHandler((request, reply) =>
    refuse(
      reply,
      404,
      "NOT_FOUND",
      `no such endpoint: ${request.method} ${request.url}`,
      "see src/core/api/balancer.ts for the endpoints",
    ),
  );
  server.setErrorHandler((error: { statusCode?: number; message: string }, _request, reply) =>
    refuse(
      reply,
      error.statusCode ?? 500,
      "BAD_REQUEST",
      error.message,
      "send a request body as defined in src/core/api/balancer.ts",
    ),
  );
  const refuseOtherPlans = async ({ body }: FastifyRequest, reply: FastifyReply) => {
    const mismatch = planMismatch(options.drains.plan, body);
    return mismatch === null
      ? undefined
      : refuse(reply, 409, "BALANCER_PLAN_DIFFERS", mismatch, "give each plan its own site addresses");
  };
  server.route({
    ...routeOptionsOf(BALANCER_ROUTES.rows),
    preHandler: refuseOtherPlans,
    handler: (request, reply) => {
      if (onHealthReport === null)
        return refuse(
          reply,
          409,
          "NOT_A_NAME_SERVER",
          "a gateway does not accept health reports",
          "send them to the sites' DNS servers",
        );
      const parsed = reachabilityRowSchema.safeParse(request.body);
      if (!parsed.success) return refuseBody(reply, "BAD_ROW", parsed.error, "send a complete health report");
      return onHealthReport(parsed.data)
        ? reply.code(204).send()
        : refuse(
            reply,
            409,
            "ROW_REFUSED",
            "the health report is older than the last one, or its region is not in the plan",
            "if this persists, check that all balancers use the same plan",
          );
    },
  });
  const notDnsServer = (reply: FastifyReply) => refuseAtGateway(reply, "serve DNS names");
  server.route({
    ...routeOptionsOf(BALANCER_ROUTES.offers),
    bodyLimit: OFFER_MAX_BYTES,
    preHandler: refuseOtherPlans,
    handler: (request, reply) => {
      if (names === null) return notDnsServer(reply);
      const parsed = offerSchema.safeParse(request.body);
      if (!parsed.success)
        return refuseBody(reply, "BAD_OFFER", parsed.error, "send a complete list of applications");
      // An operator of release 0.1.0 takes 204 to mean that `extendedApplications` was ignored.
      return names.onOffer(decodeOffer(parsed.data))
        ? reply.code(parsed.data.extendedApplications === undefined ? 204 : 200).send()
        : refuse(
            reply,
            409,
            "OFFER_REFUSED",
            "the list of applications is older than the last one, or its site is not in the plan",
            "if this persists, check that all sites use the same plan",
          );
    },
  });
  server.route({
    ...routeOptionsOf(BALANCER_ROUTES.offerProbes),
    handler: (request, reply) => {
      if (names === null) return notDnsServer(reply);
      const { data, error } = probeRequestSchema.safeParse(request.query);
      return error === undefined
        ? names.probe(data.site)
        : refuseBody(reply, "BAD_REQUEST", error, "send ?site=NAME");
    },
  });
  server.route({
    ...routeOptionsOf(BALANCER_ROUTES.names),
    handler: (_request, reply) => (names === null ? notDnsServer(reply) : reply.send(names.list())),
  });
  server.route({
    ...routeOptionsOf(BALANCER_ROUTES.explain),
    handler: (request, reply) => {
      if (names === null) return notDnsServer(reply);
      const next = "send ?name=HOSTNAME&source=ADDRESS, and optionally &subnet=PREFIX";
      const parsed = explainQuerySchema.safeParse(request.query);
      if (!parsed.success) return refuseBody(reply, "BAD_REQUEST", parsed.error, next);
      const explained = names.explain(parsed.data);
      return typeof explained === "string"
        ? refuse(reply, 400, "BAD_REQUEST", explained, next)
        : reply.send(explained);
    },
  });
  server.route({
    ...routeOptionsOf(BALANCER_ROUTES.checkNow),
    handler: (request, reply) => {
      if (onProbeRequest === null)
        return refuse(
          reply,
          409,
          "NOT_A_GATEWAY",
          "a DNS server runs no health checks",
          "send the request to a gateway",
        );
      const parsed = probeRequestSchema.safeParse(request.body);
      if (!parsed.success) return refuseBody(reply, "BAD_REQUEST", parsed.error, 'send { "site": NAME }');
      onProbeRequest(parsed.data.site);
      return reply.code(204).send();
    },
  });
  server.route({
    ...routeOptionsOf(BALANCER_ROUTES.route),
    handler: (_request, reply) => {
      const currentRoute = route();
      return currentRoute === null
        ? refuse(reply, 503, "NO_ROUTE", "no route is known yet", "retry after the first health checks")
        : reply.send(currentRoute);
    },
  });
  addDrainRoutes(server, options.drains);
  server.route({ ...routeOptionsOf(BALANCER_ROUTES.status), handler: () => status() });
  server.route({
    ...routeOptionsOf(BALANCER_ROUTES.metrics),
    handler: (_request, reply) =>
      reply
        .type(METRICS_CONTENT_TYPE)
        .send(
          formatMetrics([
            ...statusMetrics(options.drains.plan, status()),
            ...options.drains.replica.metrics(),
            ...metrics(),
          ]),
        ),
  });
  server.route({ ...routeOptionsOf(BALANCER_ROUTES.tlsStage), handler: () => ({ stage: tlsStage() }) });
  server.route({ ...routeOptionsOf(BALANCER_ROUTES.live), handler: () => ({ live: true }) });
  try {
    await server.listen({ host, port });
  } catch (cause) {
    await server.close();
    throw new OutlastError({
      code: "CONTROL_PORT_UNAVAILABLE",
      definite: true,
      what: `the control API cannot listen: ${errorMessage(cause)}`,
      where: hostPort(host, port),
      next: "stop the other process that uses this port, or correct the address in the plan",
      cause,
    });
  }
  const bound = server.server.address();
  return {
    port: typeof bound === "object" && bound !== null ? bound.port : port,
    [Symbol.asyncDispose]: () => server.close(),
  };
}

const routeOptionsOf = ({ method, path }: (typeof BALANCER_ROUTES)[keyof typeof BALANCER_ROUTES]) => ({
  method,
  url: path,
});
