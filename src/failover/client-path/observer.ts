// Probes a site's client ports from another host, and reports the results to that site's agent.
//
//    report ─► agent responds with the ports that it serves ─► probe them ─► report ─► …
//
// The observer judges nothing. A site that is down or partitioned receives no report, so a failure that it does receive
// concerns the client port alone.
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import {
  type ClientService,
  type ProbeReport,
  type ProbeResult,
  type ProbeTarget,
  probeTargetsSchema,
  printableProblemText,
} from "../../core/api/client-path.ts";
import { PORTS } from "../../core/plan/plan.ts";
import { componentUrl } from "../../platform/certificates/tls-identity.ts";
import { requestErrorMessage, singleConnectionAgent } from "../../platform/protocols/http/client.ts";
import { probeHalfOpen } from "../../platform/protocols/tcp/half-open-probe.ts";
import { CONNECTION_REFUSED, type PortProbeResult } from "../../platform/protocols/tcp/port-probe.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../platform/runtime/coalesced-sleep.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { PROBE_INTERVAL_MS, PROBE_RETRY_MS, PROBE_TIMEOUT_MS, type ServiceProbe } from "./service-probe.ts";
import { currentHost } from "../host.ts";

export interface ObserverOptions {
  readonly observer: ProbeReport["observer"];
  readonly probe: ServiceProbe;
  /** Records a result, and returns whether this observer has ever reached the service at any site. */
  readonly recordResult: (site: string, service: ClientService, isReached: boolean) => boolean;
  /** What a gateway has found out about its virtual IP. */
  readonly findings?: () => Pick<ProbeReport, "problem" | "checkError">;
  /** Is given the reason while reports repeatedly do not reach the site's agent, and null once one does. */
  readonly onAgentError?: (site: string, error: string | null) => void;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** The agent repeats a failed probe itself before it responds. */
const REPORT_TIMEOUT_MS = PROBE_TIMEOUT_MS + 1_000;

/** So that a gateway withdraws its error soon after an agent has returned. */
const AGENT_RETRY_MS = 1_000;

const keyOf = ({ service, epoch }: ProbeTarget): string => `${service} ${epoch}`;

const isUnexpected = ({ failure, isFenced }: ProbeResult): boolean =>
  failure !== null && !(isFenced === true && failure === CONNECTION_REFUSED);

export async function observeSite(
  site: { readonly name: string; readonly address: string },
  { observer, probe, recordResult, findings, onAgentError, clock, signal }: ObserverOptions,
): Promise<void> {
  const currentUrl = () => componentUrl(site.address, PORTS.agent) + AGENT_ROUTES.probes.path;
  let url = currentUrl();
  let agent = singleConnectionAgent(url);
  /** The epoch in which a probe of the service left a trace on the server. Later ones in that epoch are half-open. */
  const tracedEpochs = new Map<ClientService, number>();
  /** Why a probe of the current round could not be made. */
  let checkError: string | undefined;

  async function probeTarget(target: ProbeTarget): Promise<PortProbeResult> {
    const { service, port, epoch, isFenced } = target;
    if (isFenced === true) {
      const result = await withTimeout(PROBE_TIMEOUT_MS, signal, (timeoutSignal) =>
        currentHost().probeConnection(site.address, port, timeoutSignal),
      );
      // The site has been promoted meanwhile, or a proxy has answered for it.
      return result.kind === "connected" ? { kind: "inconclusive" } : result;
    }
    return tracedEpochs.get(service) === epoch
      ? await withTimeout(REPORT_TIMEOUT_MS, signal, (timeoutSignal) =>
          probeHalfOpen(site.address, port, timeoutSignal),
        )
      : await probe(site.address, target, signal);
  }

  async function run(target: ProbeTarget): Promise<ProbeReport["results"]> {
    const result = await probeTarget(target);
    if (result.kind === "inconclusive") {
      if (result.error !== undefined)
        checkError = printableProblemText(`the probe of port ${target.port} cannot run: ${result.error}`);
      return [];
    }
    const failure = result.kind === "unreachable" ? result.cause : null;
    if (result.kind !== "unreachable" && result.leavesTrace === true)
      tracedEpochs.set(target.service, target.epoch);
    return [{ ...target, failure, hasReached: recordResult(site.name, target.service, failure === null) }];
  }

  let failedReports = 0;

  /** An agent that is down names no targets. */
  const report = (results: ProbeReport["results"]): Promise<readonly ProbeTarget[]> =>
    withTimeout(REPORT_TIMEOUT_MS, signal, async (timeoutSignal) => {
      // The scheme changes when the workload is secured.
      if (url !== currentUrl()) {
        agent.destroy();
        url = currentUrl();
        agent = singleConnectionAgent(url);
      }
      try {
        const { body } = await currentHost().requestJson(
          url,
          timeoutSignal,
          { observer, results, checkError, ...findings?.() },
          {},
          { agent },
        );
        failedReports = 0;
        onAgentError?.(site.name, null);
        return probeTargetsSchema.safeParse(body).data?.targets ?? [];
      } catch (cause) {
        // A slow check of the results can make one report time out. The next has no results.
        failedReports += 1;
        if (failedReports > 1)
          onAgentError?.(
            site.name,
            printableProblemText(timeoutSignal.aborted ? "timed out" : requestErrorMessage(cause)),
          );
        return [];
      }
    });

  let targets: readonly ProbeTarget[] = [];
  let failingKeys: readonly string[] = [];
  while (!signal.aborted) {
    checkError = undefined;
    const results = (await Promise.all(targets.map(run))).flat();
    if (signal.aborted) break;
    const [probedKeys, previousFailingKeys] = [targets.map(keyOf), failingKeys];
    targets = await report(results);
    failingKeys = results.filter(isUnexpected).map(keyOf);
    const isUrgent = targets
      .map(keyOf)
      .some(
        (key) =>
          !probedKeys.includes(key) || (failingKeys.includes(key) && !previousFailingKeys.includes(key)),
      );
    const intervalMs = failedReports > 0 && observer.kind === "gateway" ? AGENT_RETRY_MS : PROBE_INTERVAL_MS;
    await coalescedSleep(clock, isUrgent ? PROBE_RETRY_MS : intervalMs, signal);
  }
  agent.destroy();
}
