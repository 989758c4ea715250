// Loads a daemon's plan and pins each host name to the address that it had when the daemon first started with it. The
// store's membership, the fence and the certificates are bound to that address, so later DNS changes are reported but
// never applied.
import { join } from "node:path";
import type { Plan, RoutingPlan } from "../../core/plan/plan.ts";
import type { Problem } from "../../core/problem.ts";
import { waitForOverlayAddress } from "../../network/east-west/plan/local-member.ts";
import { hasEastWest } from "../../network/east-west/plan/plan-members.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { interruptSignal } from "../../platform/runtime/process.ts";
import { coalescedSleep } from "../../platform/runtime/coalesced-sleep.ts";
import { addressesByHost, sitesWithHostNames, withResolvedAddresses } from "./host-names.ts";
import { resolveWithCache } from "../load.ts";
import { readAddressCache, assertHostsResolved, resolveHosts, writeAddressCache } from "./resolve-hosts.ts";

const LOOKUP_EVERY_MS = 5_000;

export interface PinnedPlan<P extends RoutingPlan = Plan> {
  /** Every site's address is IPv4. */
  readonly plan: P;
  /**
   * Call this once the daemon has started, so that an address it could not start with is never pinned. Repeats the
   * lookups until disposed.
   */
  watch(report: (problems: readonly Problem[]) => void): Promise<AsyncDisposable>;
}

export interface PinningRuntime {
  readonly clock: Clock;
  readonly log: Pick<Log, "warning">;
}

/**
 * For a plan that has been read from `path`. `directory` is the daemon's state directory, or null if it has none. Throws OutlastError (exit 2) if a name has never
 * had a usable address. If the plan has a tunnel, this first waits for the machine's overlay address.
 */
export async function pinPlan<P extends RoutingPlan>(
  unresolvedPlan: P,
  path: string,
  directory: string | null,
  { clock, log }: PinningRuntime,
): Promise<PinnedPlan<P>> {
  if (hasEastWest(unresolvedPlan)) await waitForOverlayAddress(unresolvedPlan, clock, interruptSignal());
  const warn = (text: string) => log.warning(text);
  const file = directory === null ? null : join(directory, "addresses.json");
  const hosts =
    file === null
      ? await resolveWithCache(unresolvedPlan, warn)
      : await resolveHosts(unresolvedPlan, { addresses: await readAddressCache(file, warn), pinnedIn: file });
  assertHostsResolved(hosts, path);
  const pinned = { addresses: addressesByHost(hosts), pinnedIn: file };
  const hasNames = sitesWithHostNames(unresolvedPlan).length > 0;

  return {
    plan: withResolvedAddresses(unresolvedPlan, hosts),
    async watch(report) {
      const stop = new AbortController();
      // This also drops names that were removed from the plan.
      if (file !== null && (hasNames || Object.keys(await readAddressCache(file, warn)).length > 0))
        await writeAddressCache(file, pinned.addresses, warn);
      const watching = (async () => {
        for (let currentHosts = hosts; hasNames && !stop.signal.aborted; ) {
          report(currentHosts.flatMap(({ problem }) => problem ?? []));
          await coalescedSleep(clock, LOOKUP_EVERY_MS, stop.signal);
          currentHosts = await resolveHosts(unresolvedPlan, pinned, stop.signal);
        }
      })();
      return {
        [Symbol.asyncDispose]: async () => {
          stop.abort();
          await watching;
        },
      };
    },
  };
}
