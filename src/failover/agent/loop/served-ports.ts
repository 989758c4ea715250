// Lists the ports on which a site with a fence means to accept clients, so that a refusal there is a fault. Pure.
import type { ProbeTarget } from "../../../core/api/client-path.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { frontendTargets } from "../frontend.ts";
import { servedEpoch } from "../member/commit-probe.ts";
import type { FenceTarget } from "./options.ts";
import { type AgentObservations, openFenceEpoch } from "./status.ts";

type Observations = Pick<
  AgentObservations,
  | "state"
  | "observed"
  | "pid"
  | "confirmed"
  | "fenceMs"
  | "leaseLapses"
  | "takesReaders"
  | "frontend"
  | "nowMs"
>;

export function servedPorts(
  { balancer, healthPort }: Pick<Plan, "balancer" | "healthPort">,
  { ports, readersAtPrimary = false }: Pick<FenceTarget, "ports" | "readersAtPrimary">,
  seen: Observations,
): ProbeTarget[] {
  const record = seen.state.view?.epoch?.value;
  if (record?.phase !== "opened" || seen.observed.kind === "unknown") return [];
  const { epoch } = record;
  const isPrimary = servedEpoch(seen.state) === epoch && openFenceEpoch(seen) === epoch;
  const hasReaders = (balancer.readers ?? balancer.readHostname ?? healthPort) !== undefined;
  const takesReaders =
    hasReaders && seen.takesReaders !== null && (isPrimary ? readersAtPrimary : seen.takesReaders);
  const token = `${epoch} ${seen.pid} ${seen.leaseLapses}`;
  return [
    ...(isPrimary ? [{ service: "read-write", port: ports.readWrite, epoch, token } as const] : []),
    ...(takesReaders ? [{ service: "read-only", port: ports.readOnly, epoch, token } as const] : []),
    ...(isPrimary && seen.frontend !== null ? frontendTargets(seen.frontend, balancer.port, epoch) : []),
  ];
}
