// Looks up a plan's host names, and keeps their last addresses in a file. This is the only place where site names are resolved.
import { dirname } from "node:path";
import * as z from "zod";
import { type IpFamily, planFamily } from "../../core/plan/site-address.ts";
import { formatAddress, parseAddress } from "../../platform/protocols/ip-address.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { runCommand } from "../../platform/runtime/process.ts";
import {
  type HostAddresses,
  type HostLookupResult,
  type KnownAddresses,
  sitesWithHostNames,
  type ResolvedHost,
  chooseHostAddresses,
} from "./host-names.ts";

/** Longer than the 5 s after which the C library tries its second DNS server. */
const LOOKUP_MAX_MS = 7_000;
/** For a name whose last address is known, so that a DNS outage holds up neither a restart nor a failover. */
const KNOWN_LOOKUP_MAX_MS = 2_000;
const GETENT_NOT_FOUND = 2;

/** Through getent, because a getaddrinfo() in this process could not be cancelled and would delay other lookups and the exit. */
async function lookUp(
  host: string,
  family: IpFamily,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<HostLookupResult> {
  try {
    const { code, stdout, stderr } = await runCommand(["getent", `ahostsv${family}`, host], {
      timeoutMs,
      ...(signal === undefined ? {} : { signal }),
    });
    if (code !== 0 && code !== GETENT_NOT_FOUND) return { failure: stderr.trim() || "getent failed" };
    // For a name without an IPv6 address, ahostsv6 prints its IPv4 addresses in mapped form.
    const addresses = stdout.split(/\s+/).flatMap((word) => parseAddress(word) ?? []);
    return [...new Set(addresses.filter((address) => address.family === family).map(formatAddress))];
  } catch (cause) {
    return { failure: cause instanceof OutlastError ? cause.failure.what : String(cause) };
  }
}

/** `background` is passed if no caller waits for the result. Aborting it cancels the lookups. */
export async function resolveHosts(
  plan: RoutingPlan,
  known: KnownAddresses,
  background?: AbortSignal,
): Promise<ResolvedHost[]> {
  const answers = await Promise.all(
    sitesWithHostNames(plan).map(async ({ host }) => {
      const usesShortTimeout = background === undefined && Object.hasOwn(known.addresses, host);
      return [
        host,
        await lookUp(
          host,
          planFamily(plan),
          usesShortTimeout ? KNOWN_LOOKUP_MAX_MS : LOOKUP_MAX_MS,
          background,
        ),
      ] as const;
    }),
  );
  return chooseHostAddresses(plan, new Map(answers), known);
}

/** Throws OutlastError (exit 2) if a site has no usable address. */
export function assertHostsResolved(hosts: readonly ResolvedHost[], planFile: string): void {
  const problems = hosts.flatMap(({ address, problem }) =>
    address === null && problem !== null ? [problem] : [],
  );
  const [first] = problems;
  if (first === undefined) return;
  const what = problems.map(({ what }) => what).join("\n");
  throw definiteError(first.code, 2, what, planFile, first.next);
}

const addressFile = z.object({ addresses: z.record(z.string(), z.union([z.ipv4(), z.ipv6()])) });

/** The addresses can be looked up again, so a file that cannot be read or written is only a warning. */
export async function readAddressCache(file: string, warn: (text: string) => void): Promise<HostAddresses> {
  try {
    const text = await readText(file);
    return text === null ? {} : addressFile.parse(JSON.parse(text)).addresses;
  } catch (cause) {
    warn(`ignoring the cached host addresses in ${file}: ${String(cause)}`);
    return {};
  }
}

export async function writeAddressCache(
  file: string,
  addresses: HostAddresses,
  warn: (text: string) => void,
): Promise<void> {
  const text = `${JSON.stringify({ addresses }, null, 2)}\n`;
  try {
    if ((await readText(file)) === text) return;
    await makeDirectory(dirname(file));
    await writeFileAtomic(file, text);
  } catch (cause) {
    warn(`cannot save the resolved host addresses in ${file}: ${String(cause)}`);
  }
}
