// Checks whether a site of Outlast's own workload can commit, at its agent or its front-end.
//
// Connections are kept alive, so a probe costs one round trip. A connection that failed or timed out is closed,
// except during a TLS handshake (component-connection.ts).
import { connect } from "node:net";
import { AGENT_ROUTES } from "../../../core/api/agent-routes.ts";
import { siteHealthReportSchema } from "../../../core/api/balancer.ts";
import { hasUserDatabases, PORTS, type RoutingPlan } from "../../../core/plan/plan.ts";
import { siteAddress } from "../../../core/plan/site-address.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { componentConnection } from "../../../platform/protocols/http/component-connection.ts";
import type { HttpResponse } from "../../../platform/protocols/http/request.ts";
import {
  type PersistentConnection,
  persistentConnection,
} from "../../../platform/protocols/http/socket-requests.ts";
import { dialSocket } from "../../../platform/protocols/tcp/dial.ts";
import { failedProbe, type ProbeResponse, type SiteCheck } from "./prober.ts";

const REPORT_MAX_BYTES = 16 * 1024;

/** Throws ADDRESS_MISSING (exit 2). */
export function openWorkloadCheck(plan: RoutingPlan): SiteCheck {
  const { check, port } = plan.balancer;
  const isAgentChecked = hasUserDatabases(plan);
  const targets = new Map(
    plan.sites.map(({ name }) => {
      const host = siteAddress(plan, name);
      const connection = isAgentChecked
        ? componentConnection(host, PORTS.agent, REPORT_MAX_BYTES)
        : persistentConnection(() => connect({ host, port }), hostPort(host, port), REPORT_MAX_BYTES);
      return [name, { host, connection }];
    }),
  );
  return {
    async run(site, signal) {
      const target = targets.get(site);
      if (target === undefined) return failedProbe("the site is not in the plan");
      const get = (path: string) => probeResult(requestReport(target.connection, path, signal), signal);
      if (isAgentChecked) return await get(AGENT_ROUTES.ready.path);
      return check.kind === "http" ? await get(check.path) : await probeTcp(target.host, port, signal);
    },
    [Symbol.dispose]() {
      for (const { connection } of targets.values()) connection.close("stopped");
    },
  };
}

async function requestReport(
  connection: PersistentConnection,
  path: string,
  signal: AbortSignal,
): Promise<HttpResponse> {
  signal.throwIfAborted();
  const close = (): void => connection.close("aborted");
  signal.addEventListener("abort", close);
  try {
    return await connection.send({ method: "GET", path, body: null });
  } finally {
    signal.removeEventListener("abort", close);
  }
}

/** 200 means able to commit, 503 reachable but unable, and anything else fails the probe. Never rejects. */
const probeResult = (response: Promise<HttpResponse>, signal: AbortSignal): Promise<ProbeResponse> =>
  response.then(
    ({ status, text }) => parseProbeResponse(status, text),
    (cause: Error) => failedProbe(signal.aborted ? String(signal.reason) : cause.message),
  );

function parseProbeResponse(status: number, text: string): ProbeResponse {
  if (status !== 200 && status !== 503) return failedProbe(`HTTP ${status}`);
  const parsed = siteHealthReportSchema.safeParse(parseJsonOrNull(text));
  const report = parsed.success ? parsed.data : {}; // Without a report, the HTTP status alone decides.
  return {
    hasResponded: true,
    canCommit: status === 200 && report.ableToCommit !== false,
    because: report.because ?? `HTTP ${status}`,
    epoch: report.epoch ?? null,
    evidenceAgeMs: report.evidenceAgeMs ?? null,
    ...(report.ableToRead === undefined ? {} : { ableToRead: report.ableToRead }),
    ...(report.isStale === true ? { isStale: true } : {}),
    ...(report.generation === undefined ? {} : { generation: report.generation }),
    ...(report.errorRatio === undefined ? {} : { errorRatio: report.errorRatio }),
  };
}

/** Tests only whether the port accepts a connection. Never rejects. */
function probeTcp(address: string, port: number, signal: AbortSignal): Promise<ProbeResponse> {
  return dialSocket(address, port, null, null, signal).then(
    (socket) => {
      socket.destroy();
      return { hasResponded: true, canCommit: true, because: "port open", epoch: null, evidenceAgeMs: 0 };
    },
    (cause: Error) => failedProbe(signal.aborted ? String(signal.reason) : cause.message),
  );
}
