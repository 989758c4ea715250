// Defines the keys of `spec.balancer.dns` that configure the DNS servers, and converts them to the parsed plan.
import * as z from "zod";
import type { DnsServerSpec } from "../../core/plan/dns-server.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { prefixSchema } from "./addresses.ts";
import { text } from "./scalars.ts";
import { integer } from "../../platform/yaml/scalars.ts";

const EXEMPT_PREFIXES_MAX = 256;

/** The parsed plan has the same names and values. */
export const dnsServerKeys = {
  workers: integer(1, 64).optional(),
  clientSubnet: z.boolean(expected("true or false")).optional(),
  rateLimit: z
    .strictObject({
      responsesPerSecond: integer(1, 1_000_000),
      slip: integer(0, 100).default(2),
      exempt: z
        .array(prefixSchema)
        .max(EXEMPT_PREFIXES_MAX, expected(`at most ${EXEMPT_PREFIXES_MAX} prefixes`))
        .default([]),
    })
    .optional(),
  cookieSecretFile: text('an absolute path such as "/etc/outlast/dns-cookie-secrets"', /^\/.+$/).optional(),
};

export function toDnsServer(written: z.output<z.ZodObject<typeof dnsServerKeys>>): {
  readonly dnsServer?: DnsServerSpec;
} {
  const { workers, clientSubnet, rateLimit, cookieSecretFile } = written;
  const dnsServer: DnsServerSpec = {
    ...(workers === undefined ? {} : { workers }),
    ...(clientSubnet === undefined ? {} : { clientSubnet }),
    ...(rateLimit === undefined ? {} : { rateLimit }),
    ...(cookieSecretFile === undefined ? {} : { cookieSecretFile }),
  };
  return Object.keys(dnsServer).length === 0 ? {} : { dnsServer };
}
