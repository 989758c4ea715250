// Derives the certificate holders from a plan, with their addresses, DNS names and subdirectories. Pure.
import { requireAddress } from "../../core/plan/site-address.ts";
import { hasWorkload, type RoutingPlan } from "../../core/plan/plan.ts";
import type { UserRole } from "../../core/access-control.ts";

export interface CertificateHolder {
  /** The name that users type: "paris", "gateway/eu-west", "people", "person/ada". */
  readonly name: string;
  readonly directory: string;
  /** Empty if the holder is only a client. */
  readonly addresses: readonly string[];
  readonly dnsNames: readonly string[];
  /** Set for a named user, whose certificate comes from the user CA. */
  readonly user?: { readonly name: string; readonly may: readonly UserRole[] };
}

/** The shared, anonymous certificate for operators who contact agents from a machine that is not a site. */
export const ANONYMOUS_OPERATORS: CertificateHolder = {
  name: "people",
  directory: "people",
  addresses: [],
  dnsNames: [],
};

/** A command that runs with a site's join token. The address makes it a machine, like the site itself. */
export const TOKEN_HOLDER: CertificateHolder = {
  name: "join token",
  directory: "",
  addresses: ["127.0.0.1"],
  dnsNames: [],
};

/** Server certificates also cover loopback, because etcd's tools connect there. */
const LOOPBACK = { address: "127.0.0.1", name: "localhost" };

export const siteCertificateDirectory = (site: string): string => `sites/${site}`;
const gatewayCertificateDirectory = (region: string): string => `gateways/${region}`;

export const USERS_DIRECTORY = "persons";
export const userHolder = (name: string, roles: readonly UserRole[]): CertificateHolder => ({
  name: `person/${name}`,
  directory: `${USERS_DIRECTORY}/${name}`,
  addresses: [],
  dnsNames: [],
  user: { name, may: roles },
});

/** Returns the sites, then the gateways that have an address, then `people`. Throws OutlastError (ADDRESS_MISSING). */
export function certificateHolders(plan: RoutingPlan): readonly CertificateHolder[] {
  const { regions, balancer } = plan;
  // Without a workload, a site that has no address runs nothing of Outlast's.
  const sites = plan.sites.filter(({ address }) => address !== null || hasWorkload(plan));
  // Clients may verify a site against the host names that routed them to it.
  const hostnames = [
    balancer.hostname,
    ...(balancer.readHostname === undefined ? [] : [balancer.readHostname]),
  ];
  return [
    ...sites.map(({ name, address, witness }) => ({
      name,
      directory: siteCertificateDirectory(name),
      addresses: [requireAddress(address, `site ${name}`)],
      dnsNames: [name, ...(witness === true ? [] : hostnames)],
    })),
    ...regions.flatMap(({ name, gateway }) =>
      gateway === null
        ? []
        : [
            {
              name: `gateway/${name}`,
              directory: gatewayCertificateDirectory(name),
              addresses: [gateway],
              dnsNames: [],
            },
          ],
    ),
    ANONYMOUS_OPERATORS,
  ];
}

/** Returns the subject alternative names: the holder's addresses and names, plus loopback for a server. */
export const subjectAltNames = ({
  addresses,
  dnsNames,
}: CertificateHolder): Pick<CertificateHolder, "addresses" | "dnsNames"> =>
  addresses.length === 0
    ? { addresses, dnsNames }
    : {
        addresses: [...new Set([...addresses, LOOPBACK.address])],
        dnsNames: [...dnsNames, LOOPBACK.name],
      };
