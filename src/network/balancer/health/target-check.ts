// Checks the targets of a plan that consists of a balancer alone: every address that DNS clients can be sent to.
//
// A site passes if each address family has an address that passes, because a client may be able to use only one
// family. A family to which this machine has no route is left out and reported as unchecked.
import { isIP } from "node:net";
import { createSecureContext, type SecureContext } from "node:tls";
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import { definiteError } from "../../../core/outcome.ts";
import { dataSites, type HealthCheck, type RoutingPlan } from "../../../core/plan/plan.ts";
import { siteTargets } from "../../../core/plan/site-address.ts";
import { parsePemCertificates } from "../../../platform/certificates/pem.ts";
import { familyOf } from "../../../platform/protocols/ip-address.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { type AddressProbeResult, probeAddress } from "./address-probe.ts";
import { failedProbe, type ProbeResponse, type SiteCheck } from "./prober.ts";
import { openTargetLookup, type TargetLookup, type TargetLookupOptions } from "./target-lookup.ts";

/** A health report limits each reason, and an error may quote all names of a certificate. */
const REASON_MAX_CHARACTERS = 600;

/** Throws HEALTH_CHECK_CA_INVALID (exit 2). */
export async function openTargetCheck(plan: RoutingPlan, options: TargetLookupOptions): Promise<SiteCheck> {
  const { check, port, hostname, gradualReturn } = plan.balancer;
  const probeOptions = {
    check,
    port,
    hostname,
    secureContext: await trustedCas(check),
    wantsErrorRatio: gradualReturn !== undefined,
    clock: options.clock,
  };
  const lookups = new Map<string, TargetLookup>();
  for (const { name } of dataSites(plan)) {
    const host = siteTargets(plan, name).find((target) => isIP(target) === 0);
    if (host !== undefined) lookups.set(name, openTargetLookup(host, options));
  }
  return {
    async run(site, signal) {
      const addresses = (await lookups.get(site)?.addresses(signal)) ?? siteTargets(plan, site);
      if ("failure" in addresses) return failedProbe(addresses.failure);
      return combineAddressResults(
        await Promise.all(addresses.map((address) => probeAddress(address, probeOptions, signal))),
      );
    },
    metrics: () =>
      [...lookups].map(
        ([site, lookup]): MetricSample => ({
          name: "outlast_balancer_target_lookup_failures_total",
          labels: { place: site },
          value: lookup.failures(),
        }),
      ),
    [Symbol.dispose]() {
      for (const lookup of lookups.values()) lookup[Symbol.dispose]();
    },
  };
}

/** Combines the results of one site's addresses. Pure. */
export function combineAddressResults(results: readonly AddressProbeResult[]): ProbeResponse {
  const passed = results.filter((result) => result.kind === "passed");
  const problems = results.filter(({ kind }) => kind !== "passed");
  const isCovered = ({ address }: AddressProbeResult): boolean =>
    passed.some((other) => familyOf(other.address) === familyOf(address));
  // If another address of its family is reachable, the missing route is the target's problem.
  const unchecked = problems.filter((result) => result.kind === "unchecked" && !isCovered(result));
  const failed = problems.filter((result) => !unchecked.includes(result));
  const because = [
    ...passed.slice(0, 1).map((result) => result.because),
    ...problems.map((result) => (results.length === 1 ? "" : `${result.address}: `) + result.because),
  ]
    .join("; ")
    .slice(0, REASON_MAX_CHARACTERS);
  const addresses = {
    ...(failed.length === 0 ? {} : { failedAddresses: failed.map(({ address }) => address) }),
    ...(unchecked.length === 0 ? {} : { uncheckedAddresses: unchecked.map(({ address }) => address) }),
  };
  if (passed.length === 0 || !failed.every(isCovered)) return { ...failedProbe(because), ...addresses };
  const roundTripMs = Math.min(...passed.map(({ connectMs }) => connectMs));
  const errorRatio = Math.max(...passed.map((result) => result.errorRatio ?? 0));
  return {
    hasResponded: true,
    canCommit: true,
    because,
    epoch: null,
    evidenceAgeMs: 0,
    roundTripMs,
    errorRatio,
    ...addresses,
  };
}

/** Built once, because parsing CA certificates costs more than a handshake. */
async function trustedCas(check: HealthCheck): Promise<SecureContext | null> {
  if (check.kind === "tcp" || check.tls === undefined) return null;
  const { caFile } = check.tls;
  if (caFile === null) return createSecureContext();
  const invalid = (reason: string): Error =>
    definiteError(
      "HEALTH_CHECK_CA_INVALID",
      2,
      `cannot use the health check's CA file: ${reason}`,
      caFile,
      "put the CA certificates there in PEM format, readable by the balancer's user, or correct spec.balancer.health.https.caFile",
    );
  let ca: string[] | null;
  try {
    const text = await readText(caFile);
    ca = text === null ? null : parsePemCertificates(text).map(String);
  } catch (cause) {
    throw invalid(errorMessage(cause));
  }
  if (ca === null) throw invalid("it does not exist");
  if (ca.length === 0) throw invalid("it contains no PEM certificate");
  return createSecureContext({ ca });
}
