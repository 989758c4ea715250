// Waits until a standby has all that the serving primary has. It then has every commit that it ever acknowledged.
import type { MemberSpec, ReplicationView } from "../../../engines/contracts/engine.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import type { StandbyAttacher } from "./attach.ts";

/** The pause after the primary has not responded. */
export const CATCH_UP_RETRY_MS = 500;

export interface LogSources {
  readonly observeSource: StandbyAttacher["observeSource"];
  /** Resolves after the next observation of the local member. */
  readonly nextObservation: () => Promise<void>;
}

export interface CatchUpOptions {
  readonly spec: Pick<MemberSpec, "members">;
  readonly metadataFile: AgentMetadataFile;
  readonly state: () => Pick<FailoverState, "view">;
  readonly signal: AbortSignal;
}

/**
 * `replication` returns the standby's latest state, or null once its log may have become shorter. Returns null unless the
 * standby streams from the serving primary. Otherwise waits, and returns a check of whether it has caught up and still streams.
 */
export async function awaitCatchUp(
  { spec, metadataFile, state, signal }: CatchUpOptions,
  { observeSource, nextObservation }: LogSources,
  replication: () => ReplicationView | null,
): Promise<(() => boolean) | null> {
  const synchronousSet = state().view?.opened?.value;
  const source = spec.members.find(({ name }) => name === synchronousSet?.primary);
  if (synchronousSet === undefined || source === undefined) return null;
  const { epoch } = synchronousSet;
  const isStreaming = () =>
    !signal.aborted &&
    state().view?.opened?.value.epoch === epoch &&
    metadataFile.current().following?.epoch === epoch &&
    replication()?.source === source.address;
  if (!isStreaming()) return null;
  const primaryView = await observeSource({ name: source.name, address: source.address });
  if (primaryView.inRecovery || primaryView.epochs.at(-1)?.epoch !== epoch) return null;
  const hasReached = () =>
    (replication()?.flushed ?? 0) >= primaryView.flushed && replication()?.awaitsResync !== true;
  while (isStreaming() && !hasReached()) await nextObservation();
  return () => isStreaming() && hasReached();
}
