// The Kubernetes operator's client for a site's DNS server: sends the cluster's offer, and reads the server's answers.
// The caller retries after a timeout.
import {
  apiErrorSchema,
  BALANCER_ROUTES,
  type DnsNamesResponse,
  dnsNamesResponseSchema,
} from "../../core/api/balancer.ts";
import {
  type ApplicationProbes,
  applicationProbesSchema,
  encodeOffer,
} from "../../core/api/application-offer.ts";
import { withPlanIdentity } from "../../core/api/plan-identity.ts";
import { siteAddress } from "../../core/plan/site-address.ts";
import type { ApplicationOffer } from "../../core/routing/application-offer.ts";
import { type RoutingPlan, PORTS } from "../../core/plan/plan.ts";
import { requestJson, requestErrorMessage } from "../../platform/protocols/http/client.ts";
import { componentUrl } from "../../platform/certificates/tls-identity.ts";

const urlOf = (plan: RoutingPlan, site: string, path: string): string =>
  componentUrl(siteAddress(plan, site), PORTS.balancer) + path;

/** Returns the current answers of a site's DNS server, or an error message. */
export async function fetchDnsAnswers(
  plan: RoutingPlan,
  site: string,
  signal: AbortSignal,
): Promise<DnsNamesResponse["names"] | string> {
  try {
    const { status, body } = await requestJson(urlOf(plan, site, BALANCER_ROUTES.names.path), signal);
    const { data } = dnsNamesResponseSchema.safeParse(body);
    return data?.names ?? `HTTP ${status}`;
  } catch (cause) {
    return signal.aborted ? "timed out" : requestErrorMessage(cause);
  }
}

/** Has the DNS server of `prober` probe the applications of `site`. Returns its results, or an error message. */
export async function fetchApplicationProbes(
  plan: RoutingPlan,
  { prober, site }: { readonly prober: string; readonly site: string },
  signal: AbortSignal,
): Promise<ApplicationProbes | string> {
  try {
    const path = `${BALANCER_ROUTES.offerProbes.path}?site=${encodeURIComponent(site)}`;
    const { status, body } = await requestJson(urlOf(plan, prober, path), signal);
    return applicationProbesSchema.safeParse(body).data ?? `HTTP ${status}`;
  } catch (cause) {
    return signal.aborted ? "timed out" : requestErrorMessage(cause);
  }
}

/** Returns null if the offer was accepted, and otherwise the error. */
export async function sendOffer(
  plan: RoutingPlan,
  site: string,
  offer: ApplicationOffer,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    const { status, body } = await requestJson(
      urlOf(plan, site, BALANCER_ROUTES.offers.path),
      signal,
      withPlanIdentity(plan, encodeOffer(offer)),
    );
    if (status === 200 || status === 204) return null;
    const { data } = apiErrorSchema.safeParse(body);
    return `HTTP ${status}: ${data?.error.what ?? "no reason given"}`;
  } catch (cause) {
    return signal.aborted ? "timed out" : requestErrorMessage(cause);
  }
}
