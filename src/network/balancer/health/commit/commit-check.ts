// Adds the commit check to the check of a site's front-end. A site passes a probe only if both pass.
import { openTargetCheck } from "../target-check.ts";
import type { RoutingPlan } from "../../../../core/plan/plan.ts";
import { COMMIT_FAILURES } from "../../../../core/routing/commit-failure.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import type { ProbeResponse, SiteCheck } from "../prober.ts";
import { type DatabaseProbe, type DatabaseProbeResult, openDatabaseProbe } from "./database-probe.ts";
import type { DatabaseFailure } from "./explain-failure.ts";

export interface CommitCheckOptions {
  /** A DNS server's site, or "gateway/REGION". */
  readonly checker: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** Checks the sites of a plan without a workload: their targets and, if the plan has a commit check, their databases. */
export async function openSiteCheck(
  plan: RoutingPlan,
  { checker, clock, log }: CommitCheckOptions,
): Promise<SiteCheck> {
  const frontEnd = await openTargetCheck(plan, { clock, log });
  const { commitCheck, timing } = plan.balancer;
  if (commitCheck === undefined) return frontEnd;
  const { urls, passwordFile } = commitCheck;
  const timeoutMs = Math.min(timing.timeoutMs, timing.intervalMs);
  const probes = new Map<string, DatabaseProbe>();
  for (const [site, url] of Object.entries(urls)) {
    const record = `${plan.name}/${checker}/${site}`;
    probes.set(site, await openDatabaseProbe({ site, url, passwordFile, record, timeoutMs, clock }));
  }
  const loggedCodes = new Map<string, string | undefined>();
  function logChange(site: string, failure: DatabaseFailure | null): void {
    if (loggedCodes.get(site) === failure?.code) return;
    loggedCodes.set(site, failure?.code);
    const subject = `commit check of ${site}`;
    if (failure === null) log.info(`${subject}: passes again`);
    else if (failure.code === "COMMIT_CHECK_READ_ONLY") log.info(`${subject}: ${failure.cause}`);
    else log.warning(`${subject}: ${failure.cause} (${failure.code}); ${failure.remedy}`);
  }
  return {
    ...frontEnd,
    async run(site, signal) {
      const probe = probes.get(site);
      if (probe === undefined) throw new RangeError(`the commit check has no URL for ${site}`);
      const [response, result] = await Promise.all([frontEnd.run(site, signal), probe.run(signal)]);
      logChange(site, "code" in result ? result : null);
      return combineCommitResult(response, result);
    },
    [Symbol.dispose]() {
      for (const probe of probes.values()) probe[Symbol.dispose]();
      frontEnd[Symbol.dispose]();
    },
  };
}

/**
 * A database that cannot commit fails the whole probe. If the site merely reported that it cannot commit, an observer
 * would keep it until another site can, and an isolated observer never sees that. Pure.
 */
function combineCommitResult(frontEnd: ProbeResponse, result: DatabaseProbeResult): ProbeResponse {
  if (!("code" in result)) {
    const caveat = result.isLocalOnly ? " without waiting for a replica" : "";
    return { ...frontEnd, because: `${frontEnd.because}; the database commits${caveat}` };
  }
  const frontEndPasses = frontEnd.canCommit && frontEnd.failedAddresses === undefined;
  return {
    ...frontEnd,
    hasResponded: false,
    canCommit: false,
    because: `${frontEndPasses ? "" : `${frontEnd.because}; `}${COMMIT_FAILURES[result.code].summary}`,
    commitFailure: { ...result, frontEndPasses },
  };
}
