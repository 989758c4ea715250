// Connects the operator to its API server and to the agents and DNS servers of each plan, and runs it.
import { readPastFailovers } from "../../failover/client/last-failover.ts";
import type { Plan, RoutingPlan } from "../../core/plan/plan.ts";
import { querySites } from "../../failover/client/query-sites.ts";
import { fetchTunnelStatus } from "../../network/east-west/tunnel-client.ts";
import type { CertificatesOption } from "../../platform/certificates/load-identity.ts";
import { withClientIdentity } from "../../platform/certificates/tls-identity.ts";
import { probeHalfOpen } from "../../platform/protocols/tcp/half-open-probe.ts";
import { probeConnection } from "../../platform/protocols/tcp/port-probe.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { logStarted, startLog } from "../../platform/runtime/log.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { type ApiServerAccess, connectToApiServer } from "./api-access.ts";
import { fetchApplicationProbes, fetchDnsAnswers, sendOffer } from "./dns-server-client.ts";
import { planIdentity } from "./operator-identity.ts";
import { runOperator } from "./operator.ts";
import { queryBackupExporter } from "./site/checks/backup-exporter.ts";
import { queryClockOffsets } from "./site/drains/clock-offsets.ts";
import type { TunnelReading } from "./site/link-conditions.ts";
import type { PlanPermission } from "./teams/permissions.ts";
import { queryBalancerOnlyStatus } from "../../network/balancer/status/query.ts";
import { queryBalancerFindings } from "../../network/balancer/status/workload-findings.ts";
import { linkTimeoutMs, planDelay } from "../../core/failover/link-timings.ts";

export interface OperatorProcessOptions extends CertificatesOption, ApiServerAccess {
  readonly site?: string;
  readonly siteNamespace: string;
  readonly allow?: readonly PlanPermission[];
  readonly image: string;
  readonly namespace?: readonly string[];
  readonly storage: string;
  readonly storageClass?: string;
}

const STATUS_TIMEOUT_MS = 2_000;

async function queryTunnel(address: string, signal: AbortSignal): Promise<TunnelReading> {
  const status = await withTimeout(STATUS_TIMEOUT_MS, signal, (requestSignal) =>
    fetchTunnelStatus({ address }, requestSignal),
  );
  return status.kind === "done" ? status.value : status.failure.what;
}

export async function runOperatorProcess(
  options: OperatorProcessOptions,
  signal: AbortSignal,
): Promise<void> {
  const { site = null, image, namespace = null, storage, storageClass = null } = options;

  const log = startLog("operator", site ?? "cluster");
  const api = await connectToApiServer(options);
  const identityFor = (plan: RoutingPlan) => planIdentity(plan, options.certificates, new Date(clock.wall()));
  const queryAgents = async (plan: Plan, requestSignal: AbortSignal) => {
    const identity = await identityFor(plan);
    return await withClientIdentity(identity, () =>
      querySites(plan, {
        timeoutMs: linkTimeoutMs(STATUS_TIMEOUT_MS, "request", planDelay(plan)),
        clock,
        signal: requestSignal,
      }),
    );
  };
  /** An unreadable certificate is returned as an error message, like a missing response. */
  const asPlan = async <T>(plan: RoutingPlan, action: () => Promise<T>): Promise<T | string> => {
    try {
      return await withClientIdentity(await identityFor(plan), action);
    } catch (cause) {
      return errorMessage(cause);
    }
  };
  logStarted(log);
  try {
    await runOperator(
      {
        api,
        site,
        siteNamespace: options.siteNamespace,
        allow: options.allow ?? [],
        image,
        namespace,
        storage: { size: storage, className: storageClass },
        version: outlastVersion(),
        clock,
        log,
        queryAgents,
        queryLosses: async (plan, status, requestSignal) => {
          const read = () => readPastFailovers(plan, status, requestSignal);
          return (await withClientIdentity(await identityFor(plan), read)).problems;
        },
        queryTunnel,
        probePort: probeConnection,
        probeHalfOpen,
        queryClocks: (plan, requestSignal) =>
          asPlan(plan, () => queryClockOffsets(plan, clock, requestSignal)),
        queryBackups: (plan, address, pod, requestSignal) =>
          asPlan(plan, () => queryBackupExporter(address, pod, requestSignal)),
        queryBalancers: (plan, requestSignal) =>
          asPlan(plan, () =>
            queryBalancerFindings(plan, { timeoutMs: STATUS_TIMEOUT_MS, signal: requestSignal }),
          ),
        queryBalancerOnly: (plan, requestSignal) =>
          asPlan(plan, () =>
            queryBalancerOnlyStatus(plan, { timeoutMs: STATUS_TIMEOUT_MS, signal: requestSignal }),
          ),
        sendOffer: (plan, targetSite, offer, requestSignal) =>
          asPlan(plan, () => sendOffer(plan, targetSite, offer, requestSignal)),
        queryProbes: (plan, sites, requestSignal) =>
          asPlan(plan, () => fetchApplicationProbes(plan, sites, requestSignal)),
        queryNames: (plan, targetSite, requestSignal) =>
          asPlan(plan, () => fetchDnsAnswers(plan, targetSite, requestSignal)),
      },
      signal,
    );
  } finally {
    api.close();
  }
  log.emit({ event: "stopping", because: String(signal.reason) });
}
