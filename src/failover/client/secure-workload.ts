// Moves a running workload from clear text to TLS, one stage and one site at a time (ADR 89). The agents record their
// stages and this command keeps no state, so it can be interrupted anywhere and run again. It uses only TLS.
import {
  isStageBefore,
  SECURING_STEP_MS,
  type SecuringProgress,
  securingProgressSchema,
  type SecuringRequest,
  TLS_STAGE_PATH,
  TLS_STAGES,
  type TlsStage,
  tlsStageSchema,
} from "../../core/api/tls-stage.ts";
import type { Plan, Site } from "../../core/plan/plan.ts";
import {
  type BalancerLocation,
  callBalancer,
  planBalancers,
} from "../../network/balancer/balancer-client.ts";
import { withClientIdentity } from "../../platform/certificates/tls-identity.ts";
import { requestErrorMessage, requestJson } from "../../platform/protocols/http/client.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { pollUntil } from "../../platform/runtime/poll.ts";
import { agentClientError, agentUrl, callAgent } from "./call-agent.ts";

export interface SecuringSession {
  /** Proves to the agents that this command has the sites' join token. */
  readonly secret: string;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

const REQUEST_TIMEOUT_MS = 30_000;
/** A process notices a new join token within a few seconds. */
const PREFLIGHT_MS = 15_000;
const POLL_MS = 250;
const NEEDS_TOKEN = "store the join token there with 'outlast install --join FILE'";

const RESULTS = {
  accept: "accepts TLS",
  connect: "connects with TLS",
  require: "refuses clear text",
  secured: "has replaced the exposed secrets",
} as const satisfies Record<Exclude<TlsStage, "clear">, string>;

/** Explains why an agent does not answer over TLS. The request in clear text carries no secret. */
async function explainSilence(site: Site, cause: unknown, signal: AbortSignal): Promise<string> {
  const response = await withClientIdentity(null, () => callAgent(agentUrl(site), TLS_STAGE_PATH, signal));
  if (response === null) return `the agent does not answer (${requestErrorMessage(cause)})`;
  return response.status === 404
    ? "the agent runs release 0.1.0: upgrade Outlast there, and reload the agent"
    : `the agent has no join token, or another one: ${NEEDS_TOKEN}`;
}

/** Returns a message if the agent cannot report its progress. Throws SECURE_UNSUPPORTED (exit 4). */
async function requestStage(
  site: Site,
  request: SecuringRequest,
  { secret, signal }: SecuringSession,
): Promise<SecuringProgress | string> {
  const response = await requestJson(
    agentUrl(site) + TLS_STAGE_PATH,
    AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]),
    request,
    { authorization: `Bearer ${secret}` },
  ).catch((cause: unknown) => explainSilence(site, cause, signal));
  if (typeof response === "string") return response;
  const { error = `HTTP ${response.status}` } = (response.body ?? {}) as { error?: string };
  if (response.status === 409)
    throw agentClientError(
      "SECURE_UNSUPPORTED",
      `${error}; nothing was changed`,
      `agent of ${site.name}`,
      "run 'outlast certificates adopt', stop all agents, set 'certificates: required' under spec in the plan, and start the agents and balancers again",
      4,
    );
  return securingProgressSchema.safeParse(response.body).data ?? error;
}

const obstacleOf = (progress: SecuringProgress | string): string | null =>
  typeof progress === "string" ? progress : progress.obstacle;

/** A balancer follows the agents by itself. One that is not running does so when it starts. */
async function balancerObstacle(balancer: BalancerLocation, stage: TlsStage): Promise<string | null> {
  const reply = await callBalancer(balancer, TLS_STAGE_PATH, tlsStageSchema);
  if (reply.kind === "answered")
    return isStageBefore(reply.value.stage, stage) ? "the balancer has not followed the agents yet" : null;
  return reply.reason.includes("ECONNREFUSED")
    ? null
    : `the balancer does not answer over TLS (${reply.reason}): upgrade and restart it, and ${NEEDS_TOKEN}`;
}

type Check = readonly [name: string, obstacle: () => Promise<string | null>];

/** Returns the obstacles that remain when the time is up. Throws INTERRUPTED (exit 130). */
async function waitUntilClear(
  checks: readonly Check[],
  timeoutMs: number,
  signal: AbortSignal,
): Promise<string> {
  const describe = async ([name, check]: Check) => {
    const obstacle = await check();
    return obstacle === null ? [] : [`${name}: ${obstacle}`];
  };
  const obstacles = await pollUntil(
    async () => (await Promise.all(checks.map(describe))).flat().join("; "),
    (text) => text === "",
    { clock, intervalMs: POLL_MS, timeoutMs, signal },
  );
  if (!signal.aborted) return obstacles;
  const next = "run 'outlast secure' again to continue";
  throw agentClientError("INTERRUPTED", "the workload may be partly secured", "outlast secure", next, 130);
}

/** Throws OutlastError (exit 4: nothing was changed; exit 1: it stopped midway). */
export async function secureWorkload(plan: Plan, session: SecuringSession): Promise<void> {
  const { signal, print } = session;
  const reports = new Map<string, SecuringProgress>();
  /** An agent may have acted on such a request even if its response was lost. */
  let hasRequestedStage = false;
  const siteCheck = (site: Site, request: SecuringRequest = {}): Check => [
    site.name,
    async () => {
      hasRequestedStage ||= request.stage !== undefined;
      const progress = await requestStage(site, request, session);
      if (typeof progress !== "string") reports.set(site.name, progress);
      return obstacleOf(progress);
    },
  ];
  const balancerChecks = (stage: TlsStage): Check[] =>
    planBalancers(plan).map((balancer) => [balancer.name, () => balancerObstacle(balancer, stage)]);
  const stageAt = ({ name }: Site): TlsStage => reports.get(name)?.stage ?? "clear";
  const rank = ({ name }: Site): number => Number(reports.get(name)?.isPrimary === true);
  const allSites = plan.sites.map((site) => siteCheck(site));

  async function waitFor(checks: readonly Check[], timeoutMs = SECURING_STEP_MS): Promise<void> {
    const obstacles = await waitUntilClear(checks, timeoutMs, signal);
    if (obstacles === "") return;
    const next = "remove the cause, and run 'outlast secure' again";
    throw hasRequestedStage || plan.sites.some((site) => stageAt(site) !== "clear")
      ? agentClientError("SECURE_INCOMPLETE", obstacles, `workload ${plan.name}`, next, 1)
      : agentClientError(
          "SECURE_REFUSED",
          `${obstacles}; nothing was changed`,
          `workload ${plan.name}`,
          next,
          4,
        );
  }

  // An agent that was killed within a stage completes it when it is asked again, so its obstacle is no reason to refuse.
  const answers = plan.sites.map((site): Check => {
    const [name, check] = siteCheck(site);
    return [name, () => check().then((obstacle) => (stageAt(site) === "clear" ? obstacle : null))];
  });
  await waitFor([...answers, ...balancerChecks("clear")], PREFLIGHT_MS);
  for (const stage of TLS_STAGES) {
    if (stage === "clear") continue;
    // The primary accepts TLS last, because it may have to switch over to a site that does. After that it goes first: with two
    // sites, the other store member is a learner, which may be removed at any time and can rejoin only if the voter has its scheme.
    await Promise.all(allSites.map(([, refreshReport]) => refreshReport()));
    const primaryLast = plan.sites.toSorted((a, b) => rank(a) - rank(b));
    for (const site of stage === "accept" ? primaryLast : primaryLast.toReversed()) {
      const [, ownObstacle] = siteCheck(site);
      const isInOrder = (await ownObstacle()) === null;
      if (isStageBefore(stage, stageAt(site)) || (isInOrder && stageAt(site) === stage)) continue;
      // Another site may have been interrupted within its stage, and completes it only if it is asked again. If that site
      // has become the primary, its switchover waits for its own turn.
      const keepsPrimary = stage === "accept";
      const others = plan.sites.filter((each) => each !== site);
      await waitFor(
        others.map((each) =>
          siteCheck(each, stageAt(each) === "clear" ? {} : { stage: stageAt(each), keepsPrimary }),
        ),
      );
      await waitFor([siteCheck(site, { stage })]);
      print(`${site.name}: ${RESULTS[stage]}`);
    }
    await waitFor(balancerChecks(stage));
  }
  await waitFor(allSites);
}
