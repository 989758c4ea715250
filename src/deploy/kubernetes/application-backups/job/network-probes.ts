// Verifies that a pod is isolated: it must fail to connect to the addresses that an ordinary Job has just reached.
// The repository shows that for traffic that leaves the cluster, and the cluster's DNS server for traffic between pods.
import { getServers } from "node:dns";
import { isIP } from "node:net";
import { unbracketed } from "../../../../core/text/host-port.ts";
import { dialSocket } from "../../../../platform/protocols/tcp/dial.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { waitUntil } from "../../../../platform/runtime/poll.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import { ConditionError } from "../condition-error.ts";
import { NOT_ISOLATED } from "../restore-tests/network-policy.ts";
import type { ProbeTarget } from "./tasks.ts";

const CONNECT_TIMEOUT_MS = 3_000;
/** A network plugin may apply its rules after the pod has started. */
const ENFORCEMENT_TIMEOUT_MS = 30_000;
const DENIED_ROUNDS = 3;

/** Pure. */
export function repositoryTarget(repository: string): ProbeTarget {
  const address = repository.trim().replace(/^\w+:/, "");
  if (repository.trim().startsWith("sftp:")) {
    const url = new URL(address.startsWith("//") ? `sftp:${address}` : `sftp://${address.split(":")[0]}`);
    return { host: unbracketed(url.hostname), port: Number(url.port || 22) };
  }
  const url = new URL(/^https?:\/\//.test(address) ? address : `https://${address}`);
  return { host: unbracketed(url.hostname), port: Number(url.port || (url.protocol === "http:" ? 80 : 443)) };
}

/** Returns IP addresses, because an isolated pod cannot resolve a name. */
async function reached(targets: readonly ProbeTarget[], signal: AbortSignal): Promise<ProbeTarget[]> {
  const attempts = await Promise.allSettled(
    targets.map(async ({ host, port }) => {
      const socket = await withTimeout(CONNECT_TIMEOUT_MS, signal, (bounded) =>
        dialSocket(host, port, null, null, bounded),
      );
      const target = { host: socket.remoteAddress ?? host, port };
      socket.destroy();
      return target;
    }),
  );
  signal.throwIfAborted();
  return attempts.flatMap((attempt) => (attempt.status === "fulfilled" ? attempt.value : []));
}

export async function findReachable(repository: string, signal: AbortSignal): Promise<ProbeTarget[]> {
  const outside = await reached([repositoryTarget(repository)], signal);
  if (outside.length === 0)
    throw new ConditionError(
      NOT_ISOLATED,
      "the isolation cannot be verified, because even an ordinary Job cannot connect directly to the repository: check the network, and repeat the test",
    );
  // A link-local server is the node's own DNS cache, and policies need not apply between a pod and its node.
  const servers = getServers().filter((host) => isIP(host) !== 0 && !host.startsWith("169.254."));
  return [
    ...outside,
    ...(await reached(
      servers.map((host) => ({ host, port: 53 })),
      signal,
    )),
  ];
}

export async function requireUnreachable(
  targets: readonly ProbeTarget[],
  clock: Pick<Clock, "nowMs" | "sleep">,
  signal: AbortSignal,
): Promise<void> {
  let deniedRounds = 0;
  let lastReached: ProbeTarget | undefined;
  async function isDenied(): Promise<boolean> {
    const [open] = await reached(targets, signal);
    lastReached = open ?? lastReached;
    deniedRounds = open === undefined ? deniedRounds + 1 : 0;
    return deniedRounds >= DENIED_ROUNDS;
  }
  if (!(await waitUntil(isDenied, { clock, signal, intervalMs: 1_000, timeoutMs: ENFORCEMENT_TIMEOUT_MS })))
    throw new ConditionError(
      NOT_ISOLATED,
      `the check was not started, because its pod reaches ${lastReached?.host}, port ${lastReached?.port}, despite a NetworkPolicy. Ask an administrator to enforce NetworkPolicies, or remove spec.restoreTest.check`,
    );
}
