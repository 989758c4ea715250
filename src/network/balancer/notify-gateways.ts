// Notifies the gateways that a site can commit, so that they probe it immediately. This is best-effort: responses are
// ignored, and a gateway that misses the hint finds out at its next probe.
import type { PeerCertificate } from "node:tls";
import { BALANCER_ROUTES } from "../../core/api/balancer.ts";
import { gatewayPodMemberName } from "../../core/plan/east-west.ts";
import { PORTS, type RoutingPlan } from "../../core/plan/plan.ts";
import { siteAddress } from "../../core/plan/site-address.ts";
import { checkServerCertificate, componentUrl } from "../../platform/certificates/tls-identity.ts";
import { requestComponent } from "../../platform/protocols/http/client.ts";
import { jsonPost } from "../../platform/protocols/http/request.ts";
import { hasEastWest, planMembers } from "../east-west/plan/plan-members.ts";
import { linkTimeoutMs, planDelay } from "../../core/failover/link-timings.ts";

const TIMEOUT_MS = 1_000;

export interface GatewayContact {
  readonly address: string;
  /** The address that the gateway's certificate covers. A gateway pod presents the certificate of its site. */
  readonly certifiedAddress: string;
}

/** Pure. */
export function gatewayContacts(plan: RoutingPlan): GatewayContact[] {
  const machines = plan.regions.flatMap(({ gateway }) =>
    gateway === null ? [] : [{ address: gateway, certifiedAddress: gateway }],
  );
  if (!hasEastWest(plan)) return machines;
  const addresses = new Map(planMembers(plan).map(({ name, address }) => [name, address]));
  const pods = plan.sites.flatMap(({ name }) =>
    Array.from({ length: plan.eastWest.gatewayPods }, (_, index) => gatewayPodMemberName(name, index))
      .flatMap((member) => addresses.get(member) ?? [])
      .map((address) => ({ address, certifiedAddress: siteAddress(plan, name) })),
  );
  return [...machines, ...pods];
}

export function notifyGateways(plan: RoutingPlan, site: string): void {
  for (const { address, certifiedAddress } of gatewayContacts(plan))
    requestComponent(componentUrl(address, PORTS.balancer) + BALANCER_ROUTES.checkNow.path, {
      ...jsonPost(JSON.stringify({ site })),
      signal: AbortSignal.timeout(linkTimeoutMs(TIMEOUT_MS, "request", planDelay(plan))),
      checkServerIdentity: (_host: string, certificate: PeerCertificate) =>
        checkServerCertificate(certifiedAddress, certificate),
      // oxlint-disable-next-line outlast/no-discarded-error -- This only brings the gateway's next probe forward.
    }).catch(() => undefined);
}
