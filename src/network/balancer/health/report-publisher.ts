// Sends an observer's health report (row) to every DNS server at each interval, and at once when it changes. Each server
// has at most one request in flight, and only the newest row waits behind it. A server that times out is retried with
// the next row.
import { BALANCER_ROUTES } from "../../../core/api/balancer.ts";
import { withPlanIdentity } from "../../../core/api/plan-identity.ts";
import type { ReachabilityRow } from "../../../core/routing/health.ts";
import { PORTS, type RoutingPlan } from "../../../core/plan/plan.ts";
import { requestComponent } from "../../../platform/protocols/http/client.ts";
import { http, https, jsonPost } from "../../../platform/protocols/http/request.ts";
import { ownTlsIdentity, componentUrl } from "../../../platform/certificates/tls-identity.ts";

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
  const agentOptions = { keepAlive: true, maxSockets: 1, maxFreeSockets: 1 };
  const agent =
    ownTlsIdentity() === null
      ? new http.Agent(agentOptions)
      : new https.Agent({ ...agentOptions, maxCachedSessions: 0 });
  const stopped = new AbortController();
  const state = new Map<string, string>();
  const inFlight = new Set<string>();
  const queuedReports = new Map<string, ReachabilityRow>();

  const post = ({ address }: DnsServerAddress, row: ReachabilityRow): Promise<string> => {
    const signal = AbortSignal.any([stopped.signal, AbortSignal.timeout(timeoutMs)]);
    const url = componentUrl(address, port) + BALANCER_ROUTES.rows.path;
    return requestComponent(url, {
      ...jsonPost(JSON.stringify(withPlanIdentity(plan, row))),
      agent,
      signal,
    }).then(
      ({ status }) => (status === 204 ? "" : `HTTP ${status}`),
      (cause: Error) => cause.message,
    );
  };

  const send = async (server: DnsServerAddress, row: ReachabilityRow) => {
    if (inFlight.has(server.site)) {
      queuedReports.set(server.site, row);
      return;
    }
    inFlight.add(server.site);
    for (let next: ReachabilityRow | undefined = row; next !== undefined && !stopped.signal.aborted; ) {
      state.set(server.site, await post(server, next));
      next = queuedReports.get(server.site);
      queuedReports.delete(server.site);
    }
    inFlight.delete(server.site);
  };

  return {
    state,
    publish: (row) => {
      for (const server of servers) void send(server, row);
    },
    [Symbol.asyncDispose]: async () => {
      stopped.abort();
      agent.destroy();
    },
  };
}
