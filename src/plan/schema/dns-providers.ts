// Defines `spec.balancer.dns.providers`, and converts it to and from a plan. Validation across keys is in
// src/plan/rules/dns-providers.ts.
import * as z from "zod";
import type { DnsProviderSpec } from "../../core/plan/dns-provider.ts";
import type { BalancerSpec } from "../../core/plan/plan.ts";
import { isIpAddress, parseTargetName } from "../../core/routing/dns-records.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { dnsZoneKeys } from "./dns-zone.ts";
import { text } from "./scalars.ts";
import { integer } from "../../platform/yaml/scalars.ts";

const PROVIDERS_MAX = 8;
const file = (example: string) => text(`an absolute file path such as "${example}"`, /^\/./);

const rfc2136 = z.strictObject({
  server: text(
    'an IP address or a full host name without a port, such as "192.0.2.53"',
    /^[\w.:-]+$/,
    (value) => isIpAddress(value) || parseTargetName(value) !== null,
  ),
  port: integer(1, 65_535).default(53),
  zone: dnsZoneKeys.zone.unwrap(),
  keyFile: file("/etc/outlast/dns.key"),
});

/** The value is not quoted, because a mistaken URL may hold a password. */
const ENDPOINT =
  'expected an http or https URL without credentials or a path, such as "https://route53.amazonaws.com"';
const route53 = z.strictObject({
  hostedZoneId: text(
    'a hosted zone ID without "/hostedzone/", such as "Z0123456789ABCDEFGHIJ"',
    /^[A-Z0-9]{1,32}$/,
  ),
  region: text('an AWS Region such as "us-east-1"', /^[a-z]+(?:-[a-z]+)+-\d+$/).default("us-east-1"),
  credentialsFile: file("/etc/outlast/aws.credentials").optional(),
  endpoint: z
    .string({ error: ENDPOINT })
    .regex(/^https?:\/\/[^/@?#\s]+\/?$/, { error: ENDPOINT, abort: true })
    .refine((value) => URL.canParse(value), { error: ENDPOINT })
    .optional(),
});

const provider = z
  .strictObject({
    rfc2136: rfc2136.optional(),
    route53: route53.optional(),
    clientRegion: z.string(expected("the name of a region in spec.regions")).optional(),
  })
  .refine((written) => (written.rfc2136 === undefined) !== (written.route53 === undefined), {
    error: "expected exactly one of rfc2136 and route53",
  });

const COUNT = expected(`a list of 1 to ${PROVIDERS_MAX} providers`);
export const dnsProvidersSchema = z.array(provider, COUNT).min(1, COUNT).max(PROVIDERS_MAX, COUNT);

export function toDnsProviders(
  written: z.output<typeof dnsProvidersSchema> | undefined,
): Pick<BalancerSpec, "dnsProviders"> {
  return written === undefined ? {} : { dnsProviders: written.map(toDnsProvider) };
}

function toDnsProvider(written: z.output<typeof provider>): DnsProviderSpec {
  const common = written.clientRegion === undefined ? {} : { clientRegion: written.clientRegion };
  if (written.rfc2136 !== undefined) return { kind: "rfc2136", ...written.rfc2136, ...common };
  if (written.route53 === undefined) throw new RangeError("the schema accepted a provider of no kind");
  const { credentialsFile, endpoint, ...required } = written.route53;
  return {
    kind: "route53",
    ...required,
    ...(credentialsFile === undefined ? {} : { credentialsFile }),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...common,
  };
}

/** Returns the key `providers` of `spec.balancer.dns`, if the plan has any. */
export const dnsProvidersDocument = ({ dnsProviders }: BalancerSpec): object =>
  dnsProviders === undefined
    ? {}
    : {
        providers: dnsProviders.map(({ kind, clientRegion, ...settings }) => ({
          [kind]: settings,
          ...(clientRegion === undefined ? {} : { clientRegion }),
        })),
      };
