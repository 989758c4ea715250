// Tries the gateways' client ports from the operator's pod, which `clientNamespaces` does not admit. This finds rules
// that open the gateways but are not in the Kubernetes API. The probes are half-open, because a database may block a
// host that connects without logging in.
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { type ConditionState, falseCondition } from "../kubernetes-object.ts";
import type { PlanTurn } from "../plan-turn.ts";
import { RELAY_PORT } from "../relay/protocol.ts";

export interface ProbedGateway {
  readonly name: string;
  readonly address: string;
  readonly ports: readonly number[];
}

const PROBE_TIMEOUT_MS = 5_000;

/**
 * Returns null if every port is denied, and a message if that is unknown. `deniesByReset` says how the network plugin
 * denies a connection: a gateway without a route also resets one.
 */
export async function probeGateway(
  { cluster, signal }: PlanTurn,
  { name, address, ports }: ProbedGateway,
  deniesByReset: boolean,
): Promise<ConditionState | string | null> {
  const probe = (port: number) =>
    withTimeout(PROBE_TIMEOUT_MS, signal, (bounded) => cluster.probeHalfOpen(address, port, bounded));
  const results = await Promise.all(ports.map(async (port) => ({ port, ...(await probe(port)) })));
  const open = results.find(({ kind }) => kind === "connected");
  if (open !== undefined)
    return falseCondition(
      "GatewayOpen",
      `the operator can connect to port ${open.port} of pod ${name}. The test needs the operator's namespace to be neither the plan's nor in clientNamespaces. If that holds, a rule of the network plugin opens the gateways: ask an administrator to find and limit it`,
    );
  for (const result of results) {
    if (result.kind === "inconclusive") return result.error ?? "the probe failed";
    if (result.kind === "unreachable" && result.isReset === true && !deniesByReset)
      return `port ${result.port} of pod ${name} refuses connections, but the network plugin drops those that it denies`;
  }
  return (await probe(RELAY_PORT)).kind === "connected"
    ? null
    : `pod ${name} accepts no connection on port ${RELAY_PORT}`;
}
