// Probes the addresses of a site's applications for that site's operator. A cluster cannot probe its own load balancers,
// because kube-proxy sends such connections straight to the pods.
import { isIP } from "node:net";
import type { ApplicationProbes } from "../../../core/api/application-offer.ts";
import type { OfferedApplication } from "../../../core/routing/application-offer.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { type PortProbeResult, probeConnection } from "../../../platform/protocols/tcp/port-probe.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { hasRoute } from "./address-probe.ts";

const PROBE_TIMEOUT_MS = 2_000;
/** Distinct addresses and ports of one site. */
const ENDPOINTS_MAX = 256;

/** A pod without IPv6 can tell nothing about the IPv6 address of a dual-stack load balancer. A host name is always probed. */
export async function inRoutableFamilies(
  addresses: readonly string[],
  isRoutable: (address: string) => Promise<boolean>,
): Promise<string[]> {
  const families = new Set<number>();
  for (const address of addresses) {
    const family = isIP(address);
    if (family === 0 || (!families.has(family) && (await isRoutable(address)))) families.add(family);
  }
  return addresses.filter((address) => families.has(isIP(address)));
}

/** An application whose probe was not made, or was inconclusive, is left out. */
async function probeApplications(applications: readonly OfferedApplication[]): Promise<ApplicationProbes> {
  const started = new Map<string, Promise<PortProbeResult>>();
  async function probe(address: string, port: number): Promise<PortProbeResult> {
    const key = hostPort(address, port);
    if (!started.has(key) && started.size < ENDPOINTS_MAX)
      started.set(
        key,
        withTimeout(PROBE_TIMEOUT_MS, null, (signal) => probeConnection(address, port, signal)),
      );
    return (await started.get(key)) ?? { kind: "inconclusive" };
  }
  const probes = applications.map(
    async ({ hostname, addresses: offered, probePort }): Promise<ApplicationProbes["probes"]> => {
      if (probePort === undefined) return [];
      const addresses = await inRoutableFamilies(offered, (address) => hasRoute(address, probePort));
      const results = await Promise.all(addresses.map((address) => probe(address, probePort)));
      if (results.length === 0 || results.some(({ kind }) => kind === "inconclusive")) return [];
      const unreached = addresses.filter((_, index) => results[index]?.kind === "unreachable");
      const skipped = offered.filter((address) => !addresses.includes(address));
      if (unreached.length < addresses.length) return [{ hostname, problem: null, unreached, skipped }];
      const causes = results.flatMap((each) => (each.kind === "unreachable" ? each.cause : []));
      return [{ hostname, problem: [...new Set(causes)].join(", ") }];
    },
  );
  return { probes: (await Promise.all(probes)).flat() };
}

/** Simultaneous requests for one site share their probes. */
export function applicationProber(
  offered: () => ReadonlyMap<string, readonly OfferedApplication[]>,
): (site: string) => Promise<ApplicationProbes> {
  const running = new Map<string, Promise<ApplicationProbes>>();
  return (site) => {
    const probes =
      running.get(site) ?? probeApplications(offered().get(site) ?? []).finally(() => running.delete(site));
    running.set(site, probes);
    return probes;
  };
}
