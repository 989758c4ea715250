// HTTP requests for every route that the last release serves.
import assert from "node:assert/strict";
import type { Observation } from "./compare.ts";

export interface RouteRequest {
  readonly server: "agent" | "ledger" | "balancer";
  /** Sends the request to the gateway instead of the site paris. */
  readonly gateway?: true;
  /** The method and path, as in the release's table of routes. */
  readonly route: string;
  /** The path to request, if the route has parameters or needs a query. */
  readonly path?: string;
  readonly body?: object;
  /** The status that every release must return. */
  readonly status: number;
}

/** A DNS server accepts a row only from the sender that started last. */
const SENDER = { sequence: 1, startedAt: "2999-01-01T00:00:00.000Z" };

/** In order: reads come before the workflow that would change their answers. `$WORKFLOW` is the id of that workflow. */
export const REQUESTS: readonly RouteRequest[] = [
  { server: "agent", route: "GET /v1/status", status: 200 },
  { server: "agent", route: "GET /health/ready", status: 200 },
  { server: "agent", route: "GET /readyz", status: 200 },
  { server: "agent", route: "GET /livez", status: 200 },
  { server: "agent", route: "GET /metrics", status: 200 },
  { server: "agent", route: "GET /v1/history", status: 200 },
  { server: "agent", route: "GET /v1/settings", status: 409 },

  { server: "balancer", route: "GET /v1/route", status: 200 },
  { server: "balancer", route: "GET /v1/status", status: 200 },
  { server: "balancer", route: "GET /livez", status: 200 },
  { server: "balancer", route: "GET /v1/names", status: 200 },
  { server: "balancer", route: "GET /metrics", status: 200 },
  { server: "balancer", route: "GET /v1/drains", status: 200 },
  { server: "balancer", route: "GET /v1/offers/probes", path: "/v1/offers/probes?site=paris", status: 200 },
  {
    server: "balancer",
    route: "GET /v1/explain",
    path: "/v1/explain?name=ledger.example.test&source=192.0.2.1",
    status: 200,
  },
  { server: "balancer", route: "POST /v1/drains", body: {}, status: 400 },
  { server: "balancer", route: "POST /v1/drains/exchange", body: {}, status: 400 },
  {
    server: "balancer",
    route: "POST /v1/rows",
    body: { ...SENDER, region: "eu-west", sites: [] },
    status: 204,
  },
  {
    server: "balancer",
    route: "POST /v1/offers",
    body: { ...SENDER, site: "paris", applications: [] },
    status: 204,
  },
  { server: "balancer", gateway: true, route: "POST /v1/look", body: { site: "paris" }, status: 204 },

  { server: "ledger", route: "GET /health/live", status: 200 },
  { server: "ledger", route: "GET /health/ready", status: 200 },
  { server: "ledger", route: "GET /openapi.json", status: 200 },
  {
    server: "ledger",
    route: "PUT /v1/registers/:key",
    path: "/v1/registers/k",
    body: { value: 1 },
    status: 200,
  },
  {
    server: "ledger",
    route: "POST /v1/registers/:key/compare-and-set",
    path: "/v1/registers/k/compare-and-set",
    body: { from: 1, to: 2 },
    status: 200,
  },
  { server: "ledger", route: "GET /v1/registers/:key", path: "/v1/registers/k", status: 200 },
  { server: "ledger", route: "GET /v1/registers", path: "/v1/registers?prefix=k", status: 200 },
  { server: "ledger", route: "POST /v1/journal", body: { id: "entry" }, status: 201 },
  { server: "ledger", route: "POST /v1/journal", body: {}, status: 400 },
  { server: "ledger", route: "GET /v1/journal", status: 200 },
  {
    server: "ledger",
    route: "PUT /v1/accounts/:name",
    path: "/v1/accounts/a",
    body: { balance: 5 },
    status: 200,
  },
  {
    server: "ledger",
    route: "PUT /v1/accounts/:name",
    path: "/v1/accounts/b",
    body: { balance: 5 },
    status: 200,
  },
  {
    server: "ledger",
    route: "POST /v1/transfers",
    body: { from: "a", to: "b", amount: 1 },
    status: 200,
  },
  {
    server: "ledger",
    route: "POST /v1/transfers",
    body: { from: "a", to: "c", amount: 1 },
    status: 404,
  },
  { server: "ledger", route: "GET /v1/accounts", status: 200 },

  { server: "agent", route: "POST /v1/peers/returned", body: { site: "london" }, status: 403 },
  {
    server: "agent",
    route: "POST /v1/store",
    body: { lost: "london", by: "ada", reason: "test" },
    status: 409,
  },
  { server: "agent", route: "POST /v1/probes", body: {}, status: 400 },
  { server: "agent", route: "POST /v1/peers/check", body: { site: "london" }, status: 200 },
  { server: "agent", route: "POST /v1/operations", body: {}, status: 400 },
  { server: "agent", route: "GET /v1/operations/:id", path: "/v1/operations/absent", status: 404 },
  { server: "agent", route: "POST /v1/drill", body: {}, status: 400 },
  { server: "agent", route: "POST /v1/workflows", body: {}, status: 400 },
  { server: "agent", route: "POST /v1/workflows", body: { kind: "pause", by: "ada" }, status: 202 },
  { server: "agent", route: "GET /v1/workflows/:id", path: "/v1/workflows/$WORKFLOW", status: 200 },
  { server: "agent", route: "GET /v1/workflows/:id", path: "/v1/workflows/absent", status: 404 },
];

export async function observeUrl(name: string, url: string, init: RequestInit = {}): Promise<Observation> {
  const response = await fetch(url, { ...init, signal: AbortSignal.timeout(30_000) });
  const output = await response.text();
  const observation = { name, status: response.status, output: output.slice(0, 2_000) };
  if (response.headers.get("content-type")?.includes("json") === true)
    return { ...observation, json: JSON.parse(output) as unknown };
  if (!url.endsWith("/metrics") || !response.ok) return observation;
  assert.match(output, /^outlast_/m);
  return { ...observation, metrics: output };
}
