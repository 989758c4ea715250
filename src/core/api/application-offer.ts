// Defines the format in which an offer is sent to a DNS server and saved there.
//
// Release 0.1.0 rejects a whole offer if one address in `applications` is not IPv4. An
// application with other targets is therefore listed in `extendedApplications`, and its IPv4 addresses, if it has any,
// also in `applications`.
import { isIPv4 } from "node:net";
import * as z from "zod";
import {
  type ApplicationOffer,
  isValidDnsName,
  OFFER_ADDRESSES_MAX,
  OFFER_APPLICATIONS_MAX,
} from "../routing/application-offer.ts";
import { areValidTargets } from "../routing/dns-records.ts";

const applicationList = (addresses: z.ZodArray<z.ZodString>) =>
  z
    .array(
      z.object({
        hostname: z.string().refine(isValidDnsName, { error: "not a valid host name" }),
        addresses: addresses.min(1).max(OFFER_ADDRESSES_MAX),
        ready: z.boolean(),
        partlyReady: z.boolean().optional(),
        dataEpoch: z.int().min(0).optional(),
        probePort: z.int().min(1).max(65_535).optional(),
      }),
    )
    .max(OFFER_APPLICATIONS_MAX);

/** All applications that one site's cluster serves under names in the plan's zone. */
export const applicationOfferSchema = z.object({
  site: z.string().min(1).max(253),
  sequence: z.number().int().nonnegative(),
  startedAt: z.string().max(64),
  applications: applicationList(z.array(z.string().refine(isIPv4, { error: "not a valid IPv4 address" }))),
  /** Each entry replaces the one of the same host name in `applications`. */
  extendedApplications: applicationList(
    z
      .array(z.string())
      .refine(areValidTargets, { error: "expected IP addresses or one lower-case host name" }),
  ).optional(),
});
export type EncodedOffer = z.infer<typeof applicationOfferSchema>;

/** A DNS server's probes of one site's applications. `problem` is null if one of the addresses accepts a connection. */
export const applicationProbesSchema = z.object({
  probes: z.array(
    z.object({
      hostname: z.string(),
      problem: z.string().nullable(),
      /** Without a problem, the other addresses that accepted none. */
      unreached: z.array(z.string()).optional(),
      /** The addresses of a family to which this server has no route. */
      skipped: z.array(z.string()).optional(),
    }),
  ),
});
export type ApplicationProbes = z.infer<typeof applicationProbesSchema>;

export function encodeOffer({ applications, ...sender }: ApplicationOffer): EncodedOffer {
  const extendedApplications = applications
    .filter(({ addresses }) => !addresses.every(isIPv4))
    .map((each) => ({ ...each, addresses: [...each.addresses] }));
  return {
    ...sender,
    applications: applications
      .map((each) => ({ ...each, addresses: each.addresses.filter(isIPv4) }))
      .filter(({ addresses }) => addresses.length > 0),
    ...(extendedApplications.length === 0 ? {} : { extendedApplications }),
  };
}

export function decodeOffer({
  applications,
  extendedApplications = [],
  ...sender
}: EncodedOffer): ApplicationOffer {
  const replaced = new Set(extendedApplications.map(({ hostname }) => hostname));
  return {
    ...sender,
    applications: [
      ...applications.filter(({ hostname }) => !replaced.has(hostname)),
      ...extendedApplications,
    ],
  };
}
