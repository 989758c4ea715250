// Asks the agents whether a site could work as the primary now (site-checks.ts).
import type { AgentStatus } from "../../../core/api/agent.ts";
import { type SiteCheckRequest, siteCheckResponseSchema } from "../../../core/api/agent-workflows.ts";
import { isAgentTooOld, TOO_OLD, TOO_OLD_REMEDY } from "../../../core/api/oldest-release.ts";
import type { EngineReplication } from "../../../engines/contracts/engine.ts";
import { peerUrl } from "../loop/peer-status.ts";
import { requestErrorMessage } from "../../../platform/protocols/http/client.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { type ReplicationPath, replicationPaths } from "../../state-machine/workflows/replication-paths.ts";
import type { FailoverPlan } from "../loop/options.ts";
import type { ClusterState } from "../operations/cluster-state.ts";
import { SITE_CHECK_MAX_MS } from "./site-checks.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

export interface SwitchoverObstaclesOptions {
  readonly plan: Pick<FailoverPlan, "members" | "timings">;
  readonly replication: Pick<
    EngineReplication,
    "ports" | "replicationPortOverride" | "primaryConnectsToStandbys"
  >;
  readonly signal: AbortSignal;
}

type Statuses = ClusterState["statuses"];

/** One named site, or any so many. By default, every running site. */
export type WantedStandbys = string | number;

export interface SwitchoverObstacles {
  /** Why another site could not replicate from `primary`, or null if all of `requiredStandbys` can. */
  toReplication(
    primary: string,
    statuses: Statuses,
    requiredStandbys?: WantedStandbys,
  ): Promise<string | null>;
  /** Like `toReplication`, and also opens the target's databases. */
  toSwitchover(target: string, statuses: Statuses): Promise<string | null>;
}

const REQUEST_MAX_MS = SITE_CHECK_MAX_MS + 2_000;

const isRunning = (status: AgentStatus | string | undefined): status is AgentStatus =>
  typeof status === "object" && status.member.observed.kind === "known";

/** Has the agent of `from` run a check, and returns why it failed, or null if it passed. */
export async function requestSiteCheck(
  { plan, signal }: Pick<SwitchoverObstaclesOptions, "plan" | "signal">,
  from: string,
  request: SiteCheckRequest,
): Promise<string | null> {
  const address = plan.members.find(({ name }) => name === from)?.address;
  if (address === undefined) throw new RangeError(`no member ${from}`);
  try {
    const url = peerUrl(address, "checkSite");
    const response = await withTimeout(
      linkTimeoutMs(REQUEST_MAX_MS, "session", plan.timings),
      signal,
      (timeoutSignal) => currentHost().requestJson(url, timeoutSignal, request),
    );
    if (response.status === 200) return siteCheckResponseSchema.parse(response.body).failure;
    return `the agent of ${from} refused the check with status ${response.status}`;
  } catch (cause) {
    return `the agent of ${from} did not complete the check: ${requestErrorMessage(cause)}`;
  }
}

export function switchoverObstacles({
  plan,
  replication,
  signal,
}: SwitchoverObstaclesOptions): SwitchoverObstacles {
  const port = replication.replicationPortOverride ?? replication.ports.replication;

  const check = ({ from, to }: ReplicationPath) => requestSiteCheck({ plan, signal }, from, { site: to });

  async function toReplication(
    primary: string,
    statuses: Statuses,
    requiredStandbys?: WantedStandbys,
  ): Promise<string | null> {
    const runningSites = [...statuses.keys()].filter(
      (site) =>
        isRunning(statuses.get(site)) && (typeof requiredStandbys !== "string" || site === requiredStandbys),
    );
    const failures = await Promise.all(
      replicationPaths(primary, runningSites, replication.primaryConnectsToStandbys === true).map(
        async (path) => {
          const failure = await check(path);
          return failure === null
            ? []
            : [`${path.from} cannot connect to port ${port} of ${path.to} (${failure})`];
        },
      ),
    );
    if (
      typeof requiredStandbys === "number" &&
      failures.filter((each) => each.length === 0).length >= requiredStandbys
    )
      return null;
    return failures.flat().join("; ") || null;
  }

  return {
    toReplication,
    async toSwitchover(target, statuses) {
      const status = statuses.get(target);
      if (!isRunning(status)) return null; // the caller's other checks cover this
      if (isAgentTooOld(status)) return `the agent of ${target} ${TOO_OLD}: ${TOO_OLD_REMEDY}`;
      const [databaseFailure, pathFailures] = await Promise.all([
        check({ from: target, to: target }),
        toReplication(target, statuses),
      ]);
      if (databaseFailure !== null) return `${target} cannot be promoted: ${databaseFailure}`;
      return pathFailures === null
        ? null
        : `the other sites could not replicate from ${target}: ${pathFailures}; open port ${port} between all sites`;
    },
  };
}
