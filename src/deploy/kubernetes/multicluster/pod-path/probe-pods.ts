// Asks each DNS and probe pod of this cluster to reach the DNS pods of the other clusters (probe-server.ts).
import { forEachConcurrently } from "../../../../platform/runtime/for-each-concurrently.ts";
import { describeError } from "../problem-log.ts";
import { getFromPeer } from "../services/exchange-client.ts";
import type { PodProbe, ProbedPeer, ProbeOutcome } from "./pods-condition.ts";
import { POD_PROBE_PATHS } from "./probe-server.ts";

/** Longer than the pod waits for the other cluster. */
const IDLE_TIMEOUT = { ms: 7_000, message: "no response within 7 s" } as const;
const PROBLEM_LENGTH_MAX = 200;

const probe = (from: string, to: string, signal: AbortSignal): Promise<ProbeOutcome> =>
  getFromPeer(from, `${POD_PROBE_PATHS.reach}?address=${to}`, { idleTimeout: IDLE_TIMEOUT }, signal).then(
    ({ status, text }) => {
      const problem = text.slice(0, PROBLEM_LENGTH_MAX);
      if (status === 204) return { kind: "reached" };
      return status === 502
        ? { kind: "unreachable", problem }
        : { kind: "untested", problem: `HTTP ${status}: ${problem}` };
    },
    (cause: unknown) => ({ kind: "untested", problem: describeError(cause) }),
  );

/** `sources` are the addresses of this cluster's pods. Never rejects. */
export async function probePods(
  sources: readonly string[],
  peers: readonly ProbedPeer[],
  signal: AbortSignal,
): Promise<readonly PodProbe[]> {
  const targets = peers.flatMap(({ probeAddresses }) => probeAddresses ?? []);
  const probes: PodProbe[] = [];
  let hasFailed = false;
  await forEachConcurrently(sources, async (from) => {
    // One failure decides the condition, and each further pod could wait for its timeouts.
    if (hasFailed || signal.aborted) return;
    const results = await Promise.all(
      targets.map(async (to) => ({ from, to, ...(await probe(from, to, signal)) })),
    );
    probes.push(...results);
    hasFailed ||= results.some(({ kind }) => kind === "unreachable");
  });
  return probes;
}
