// Runs the checks that another agent requests before a switchover. They use new connections, because a firewall that was
// changed a moment ago still passes the established ones.
import type { SiteProblem } from "../../../core/failover/site-problem.ts";
import type { Engine, MemberSpec } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";

export interface SiteChecksOptions {
  readonly engine: Pick<Engine, "attach">;
  readonly spec: MemberSpec;
  /** Opens this site's databases again. */
  readonly recheckDatabases: (signal: AbortSignal) => Promise<readonly SiteProblem[]>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/**
 * Given another site, connects to it as a standby would. Given this site, checks that its databases can be opened.
 * Resolves to the reason for a failure or to null, and returns null at once if the plan has no such data site.
 */
export type SiteCheck = (site: string) => Promise<string | null> | null;

export const SITE_CHECK_MAX_MS = 3_000;
const RETRY_MS = 100;

export function createSiteCheck({
  engine,
  spec,
  recheckDatabases,
  clock,
  signal,
}: SiteChecksOptions): SiteCheck {
  /** Concurrent requests share one check, so that they cannot use up a server's connections. */
  const running = new Map<string, Promise<string | null>>();

  async function connect(peer: MemberSpec["members"][number], limit: AbortSignal): Promise<string | null> {
    const { listenAddress: _own, ...shared } = spec;
    await using attached = engine.attach({ ...shared, ...peer });
    let reason = "no answer in time";
    // One observation has less time than a new connection may need on a slow link or a busy server.
    while (!limit.aborted) {
      const seen = await attached.observe(limit);
      if (seen.kind === "known") return null;
      if (!limit.aborted) reason = seen.reason;
      await clock.sleep(RETRY_MS, limit);
    }
    return reason;
  }

  async function openDatabases(limit: AbortSignal): Promise<string | null> {
    const problem = (await recheckDatabases(limit)).find(({ severity }) => severity === "blocking");
    return problem === undefined ? null : `${problem.cause}; ${problem.remedy}`;
  }

  return (site) => {
    const peer = spec.members.find(({ name }) => name === site);
    if (peer === undefined) return null;
    const check =
      running.get(site) ??
      withTimeout(SITE_CHECK_MAX_MS, signal, (limit) =>
        site === spec.name ? openDatabases(limit) : connect(peer, limit),
      ).finally(() => running.delete(site));
    running.set(site, check);
    return check;
  };
}
