// Runs the checks that another agent requests before a switchover. They use new connections, because a firewall that was
// changed a moment ago still passes the established ones.
import { isFailing, type Problem } from "../../../core/problem.ts";
import type { Engine, MemberSpec } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface SiteChecksOptions {
  readonly engine: Pick<Engine, "attach">;
  readonly spec: MemberSpec;
  /** Opens this site's databases again, or only the named ones. */
  readonly recheckDatabases: (signal: AbortSignal, names?: readonly string[]) => Promise<readonly Problem[]>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/**
 * Given another site, connects to it as a standby would. Given this site, checks that its databases can be opened.
 * Resolves to the reason for a failure or to null, and returns null at once if the plan has no such data site.
 */
export type SiteCheck = (site: string, databases?: readonly string[]) => Promise<string | null> | null;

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
  const runningChecks = new Map<string, Promise<string | null>>();

  async function connect(
    peer: MemberSpec["members"][number],
    timeoutSignal: AbortSignal,
  ): Promise<string | null> {
    const { listenAddress: _own, ...shared } = spec;
    await using connection = engine.attach({ ...shared, ...peer });
    let reason = "no answer in time";
    // One observation has less time than a new connection may need on a slow link or a busy server.
    while (!timeoutSignal.aborted) {
      const reading = await connection.observe(timeoutSignal);
      if (reading.kind === "known") return null;
      if (!timeoutSignal.aborted) reason = reading.reason;
      await clock.sleep(RETRY_MS, timeoutSignal);
    }
    return reason;
  }

  async function openDatabases(
    timeoutSignal: AbortSignal,
    names?: readonly string[],
  ): Promise<string | null> {
    const problem = (await recheckDatabases(timeoutSignal, names)).find(isFailing);
    return problem === undefined ? null : `${problem.what}; ${problem.next}`;
  }

  return (site, databases) => {
    const peer = spec.members.find(({ name }) => name === site);
    if (peer === undefined) return null;
    const key = JSON.stringify([site, databases]);
    const check =
      runningChecks.get(key) ??
      withTimeout(linkTimeoutMs(SITE_CHECK_MAX_MS, "session", peer), signal, (timeoutSignal) =>
        site === spec.name ? openDatabases(timeoutSignal, databases) : connect(peer, timeoutSignal),
      ).finally(() => runningChecks.delete(key));
    runningChecks.set(key, check);
    return check;
  };
}
