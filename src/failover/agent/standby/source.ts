// Finds and observes the member at another site that a standby replicates from.
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import type { Engine, MemberSpec, ReplicationView } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type MemberRequests, REQUEST_TIMEOUT_MS } from "../member/requests.ts";

export type Source = Pick<MemberSpec, "name" | "address">;

export interface ObserveSourceOptions {
  readonly engine: Engine;
  readonly spec: MemberSpec;
  readonly requests: Pick<MemberRequests, "timeoutSignal" | "notYet">;
  /** Another action is waiting for this one to end. */
  readonly isSuperseded: () => boolean;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const SLOW_MS = 400;
const RETRY_MS = 20;

export function sourceNamed(
  { members }: Pick<MemberSpec, "members">,
  site: string,
): MemberSpec["members"][number] {
  const source = members.find(({ name }) => name === site);
  if (source === undefined) throw new RangeError(`no member ${site}`);
  return source;
}

/** Throws NOT_YET if the source does not respond. */
export async function observeSource(options: ObserveSourceOptions, source: Source): Promise<ReplicationView> {
  const { engine, spec, requests, clock, signal } = options;
  const { listenAddress: _own, ...shared } = spec;
  await using connection = engine.attach({ ...shared, ...source });
  const timeoutMs = linkTimeoutMs(REQUEST_TIMEOUT_MS, "session", spec);
  const startedAtMs = clock.nowMs();
  let reading = await connection.observe(requests.timeoutSignal(timeoutMs));
  // On a busy machine, a new connection's first response can exceed the observation timeout. A refusal is immediate.
  const isSlow = () => clock.nowMs() - startedAtMs >= SLOW_MS && clock.nowMs() - startedAtMs < timeoutMs;
  while (reading.kind === "unknown" && isSlow() && !options.isSuperseded() && !signal.aborted) {
    await clock.sleep(RETRY_MS, signal);
    reading = await connection.observe(requests.timeoutSignal(timeoutMs));
  }
  if (reading.kind === "unknown")
    return requests.notYet(`the primary ${source.name} does not answer: ${reading.reason}`);
  if (reading.value.replication === undefined)
    throw new RangeError("the primary reported no replication state");
  return reading.value.replication;
}
