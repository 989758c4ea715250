// Sends an observer's health report (row) to every DNS server at each interval, and at once when it changes. Each server
// has at most one request in flight, and only the newest row waits behind it. A server that times out is retried with
// the next row.
import { BALANCER_ROUTES } from "../../../core/api/balancer.ts";
import { withPlanIdentity } from "../../../core/api/plan-identity.ts";
import type { ReachabilityRow } from "../../../core/routing/health.ts";
import { PORTS, type RoutingPlan } from "../../../core/plan/plan.ts";
import { componentConnection } from "../../../platform/protocols/http/component-connection.ts";
import type { PersistentConnection } from "../../../platform/protocols/http/socket-requests.ts";

const RESPONSE_MAX_BYTES = 16 * 1024;

export interface DnsServerAddress {
  readonly site: string;
  readonly address: string;
}

/** A site without an address runs no DNS server. */
export const dnsServerAddresses = ({ sites }: RoutingPlan): DnsServerAddress[] =>
  sites.flatMap(({ name, address }) => (address === null ? [] : [{ site: name, address }]));

export interface HealthReportPublisher extends AsyncDisposable {
  publish(row: ReachabilityRow): void;
  /** Site → "" if its server accepted the last row, otherwise the error. */
  readonly state: ReadonlyMap<string, string>;
}

export function startHealthReportPublisher(
  plan: RoutingPlan,
  servers: readonly DnsServerAddress[],
  timeoutMs: number,
  port: number = PORTS.balancer,
): HealthReportPublisher {
  const connections = new Map(
    servers.map(({ site, address }) => [site, componentConnection(address, port, RESPONSE_MAX_BYTES)]),
  );
  const state = new Map<string, string>();
  const inFlight = new Set<string>();
  const queuedBodies = new Map<string, string>();
  let isStopped = false;

  async function post(connection: PersistentConnection, body: string): Promise<string> {
    const timer = setTimeout(connection.close, timeoutMs, `no answer within ${timeoutMs} ms`);
    const error = await connection.send({ method: "POST", path: BALANCER_ROUTES.rows.path, body }).then(
      ({ status }) => (status === 204 ? "" : `HTTP ${status}`),
      (cause: Error) => cause.message,
    );
    clearTimeout(timer);
    return error;
  }

  async function send(site: string, connection: PersistentConnection, body: string): Promise<void> {
    if (inFlight.has(site)) return void queuedBodies.set(site, body);
    inFlight.add(site);
    for (let next: string | undefined = body; next !== undefined && !isStopped; ) {
      state.set(site, await post(connection, next));
      next = queuedBodies.get(site);
      queuedBodies.delete(site);
    }
    inFlight.delete(site);
  }

  return {
    state,
    publish: (row) => {
      const body = JSON.stringify(withPlanIdentity(plan, row));
      for (const [site, connection] of connections) void send(site, connection, body);
    },
    [Symbol.asyncDispose]: async () => {
      isStopped = true;
      for (const connection of connections.values()) connection.close("stopped");
    },
  };
}
