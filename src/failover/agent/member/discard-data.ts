// Discards a site's data before a reseed. It first waits until the store has removed the site from the synchronous set,
// so that enough remaining sites hold every acknowledged write. Data that may contain divergent writes is moved aside
// instead.
import type { EngineProcess, MemberSpec } from "../../../engines/contracts/engine.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { reseedRefusal } from "../../state-machine/workflows/reseed-rules.ts";
import { type FailoverState, whenReplicaLostNow } from "../../state-machine/site-state.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { RECONNECT_MAX_MS } from "../lease/reconnecting-voters.ts";
import type { DataMember } from "./data-member.ts";
import type { AgentMetadataFile } from "./metadata.ts";
import { keptDirectoryOf } from "../../../engines/shared/clone-space.ts";
import { currentHost } from "../../host.ts";

export interface DiscardDataOptions {
  readonly engine: Pick<EngineProcess, "removeData" | "setAside" | "siteConfigFiles">;
  readonly spec: Pick<MemberSpec, "name" | "memberDirectory">;
  readonly member: Pick<DataMember, "stop" | "start" | "hasData">;
  readonly metadataFile: AgentMetadataFile;
  readonly state: () => FailoverState;
  readonly withdrawals: WithdrawalAttempts;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const STOP_GRACE_MS = 3_000;
/**
 * Allows for the 2 s after which a stalled standby leaves the synchronous set (src/failover/agent/lease/synchronous-set-decision.ts), and for two swaps.
 */
const LEAVE_TIMEOUT_MS = 10_000;
const POLL_MS = 50;
/** Together they last twice as long as the primary keeps a new voter that has not reconnected (../lease/reconnecting-voters.ts). */
const WITHDRAWALS_MAX = Math.ceil((2 * RECONNECT_MAX_MS) / LEAVE_TIMEOUT_MS);

/** Explains why this site's data cannot be discarded now, or returns null if it can. */
export function discardRefusal(state: FailoverState): string | null {
  const { site, view, member } = state;
  const epochRecord = view?.epoch?.value;
  const synchronousSet = view?.opened?.value;
  if (epochRecord === undefined || synchronousSet === undefined)
    return "the primary is not known from the consensus store yet";
  if (epochRecord.phase !== "opened" || epochRecord.primary === null) return "a failover is in progress";
  const primary = member.role === "primary" ? site : epochRecord.primary;
  return reseedRefusal(site, primary, synchronousSet, whenReplicaLostNow(state));
}

/** Like `discardRefusal`, but it allows a standby that has not followed a chosen primary, which may be waiting for it to be repaired. */
export function reinitialiseRefusal(state: FailoverState): string | null {
  const { phase, primary, epoch } = state.view?.epoch?.value ?? {};
  const isLeftBehind = phase === "named" && primary !== state.site && state.member.followedEpoch !== epoch;
  return isLeftBehind ? null : discardRefusal(state);
}

/**
 * Moves a stopped member's data to `asideDirectory`, or deletes it if `asideDirectory` is null. The site's own settings are preserved.
 */
export async function clearDataDirectory(
  engine: DiscardDataOptions["engine"],
  directory: string,
  asideDirectory: string | null,
): Promise<void> {
  await engine.siteConfigFiles?.save(directory);
  if (asideDirectory === null) await (engine.removeData ?? currentHost().removeTree)(directory);
  else await (engine.setAside ?? currentHost().rename)(directory, asideDirectory);
  await engine.siteConfigFiles?.restore(directory);
}

/**
 * Stops the member and waits until it has left the synchronous set. Returns null once its data may be replaced.
 * Otherwise returns the reason, and the member keeps running.
 */
export async function withdrawMember(
  workflowId: string,
  options: DiscardDataOptions,
  refusalOf = discardRefusal,
): Promise<string | null> {
  const { spec, member, metadataFile, state, withdrawals, clock, signal } = options;
  // An attempt may have been queued before the workflow ended.
  const initialRefusal = withdrawals.finalRefusalOf(workflowId) ?? refusalOf(state());
  if (initialRefusal !== null) return initialRefusal;
  // From here on the member has no source, even if this agent crashes.
  await metadataFile.update(() => ({ following: null, attached: null }));
  await member.stop(STOP_GRACE_MS);
  // While a chosen primary waits for standbys, the recorded set is that of the previous epoch.
  const isSynchronous = () =>
    state().view?.epoch?.value.phase !== "named" &&
    (state().view?.opened?.value.standbys.includes(spec.name) ?? true);
  await waitUntil(() => !isSynchronous(), {
    clock,
    intervalMs: POLL_MS,
    timeoutMs: LEAVE_TIMEOUT_MS,
    signal,
  });
  const refusal = isSynchronous()
    ? `${spec.name} is still recorded as a synchronous standby`
    : refusalOf(state());
  if (refusal === null) return null;
  if (isSynchronous()) withdrawals.recordRefusal(workflowId, refusal);
  member.start();
  return refusal;
}

/** Counts a workflow's failed withdrawals. Each one restarts the member, and the workflow blocks every other one meanwhile. */
export interface WithdrawalAttempts {
  recordRefusal(workflowId: string, reason: string): void;
  /** Returns why the workflow must end, or null while it may try again. */
  finalRefusalOf(workflowId: string): string | null;
}

export function withdrawalAttempts(): WithdrawalAttempts {
  let last = { workflowId: "", count: 0, reason: "" };
  return {
    recordRefusal(workflowId, reason) {
      last = { workflowId, count: last.workflowId === workflowId ? last.count + 1 : 1, reason };
    },
    finalRefusalOf: (workflowId) =>
      last.workflowId === workflowId && last.count >= WITHDRAWALS_MAX
        ? `${last.reason}; the site keeps its data, because it cannot leave while too few other standbys confirm commits. Remove the cause that 'outlast status' shows for one of them first (docs/how-to/failover.md#reinitialise-a-standby)`
        : null,
  };
}

/** Whether the member is a standby of the current primary, and has nothing that the primary lacks. Rows of its own are a common reason for replay to stop. */
export const isPlainStandby = ({ member, view }: FailoverState): boolean =>
  member.followedEpoch !== null &&
  member.followedEpoch === view?.epoch?.value.epoch &&
  member.hasDiverged !== true &&
  member.hasOtherRows !== true &&
  member.promotionLimit !== "unpromotable";

/** Removes a withdrawn member's data, or moves it aside if it may be unique. Returns what was done. */
export async function discardWithdrawnData(
  workflowId: string,
  mayBeUnique: boolean,
  { engine, spec, member, metadataFile }: DiscardDataOptions,
): Promise<string> {
  const asideDirectory =
    mayBeUnique && (await member.hasData()) ? keptDirectoryOf(spec.memberDirectory, workflowId) : null;
  await clearDataDirectory(engine, spec.memberDirectory, asideDirectory);
  await metadataFile.update(() => ({ emptiedFor: workflowId, promoted: null }));
  return asideDirectory === null
    ? "the old data directory was removed"
    : `the old data directory was moved to ${asideDirectory}: it may contain writes that no other site has`;
}

/** If the result is `notYet`, nothing was discarded and the member keeps running. */
export async function discardMemberData(
  workflowId: string,
  options: DiscardDataOptions,
): Promise<{ readonly done: string } | { readonly notYet: string }> {
  const mayBeUnique = !isPlainStandby(options.state());
  const notYet = await withdrawMember(workflowId, options);
  return notYet === null
    ? { done: await discardWithdrawnData(workflowId, mayBeUnique, options) }
    : { notYet };
}
