// Replaces a standby's data for `outlast reinitialise`, if the engine can clone beside existing data (docs/adr/0066).
//
//   leave the synchronous set ─► the data may be unique ──► move it aside ─► the site clones itself (../member/bootstrap.ts)
//                             └► clone beside it ─► swap
//                                  ├► no space for both ──► remove it ─────► the site clones itself
//                                  └► any other failure ──► start on the old data again
//
// Nothing is recorded until the old data is gone, so after a crash the site starts on it and the workflow repeats the step.
import { type Failure, OutlastError } from "../../../core/outcome.ts";
import type { EngineProcess } from "../../../engines/contracts/engine.ts";
import { waitUntil, runUntilObsolete } from "../../../platform/runtime/poll.ts";
import {
  type DiscardDataOptions,
  discardRefusal,
  discardWithdrawnData,
  isPlainStandby,
  withdrawMember,
} from "../member/discard-data.ts";
import type { AgentMetadata } from "../member/metadata.ts";
import type { MemberRequests } from "../member/requests.ts";
import type { StandbyAttacher } from "./attach.ts";

export interface ReinitialiserOptions extends DiscardDataOptions {
  readonly engine: DiscardDataOptions["engine"] & Pick<EngineProcess, "dataSeries">;
  readonly requests: Pick<MemberRequests, "notYet">;
  readonly replace: StandbyAttacher["replace"];
}

interface ReplacedData {
  /** What has become of the old data. */
  readonly what: string;
  /** The clone, if it is complete. The metadata may already describe a later reconnection. */
  readonly attached: AgentMetadata["attached"];
}
export type ReinitialiseResult = ReplacedData | { readonly failure: Failure };

export interface Reinitialiser {
  /** Runs at most once to its end for the workflow with this ID. */
  reinitialise(workflowId: string): Promise<string>;
  /** Returns null unless this agent process has finished that workflow's action. */
  reinitialiseResultOf(workflowId: string): ReinitialiseResult | null;
}

const POLL_MS = 50;
/** A standby that has just been started, such as after a crash during an earlier attempt, reconnects within this time. */
const RECONNECT_MS = 3_000;

export function startReinitialiser(options: ReinitialiserOptions): Reinitialiser {
  const { engine, spec, member, metadataFile, state, requests, clock, signal } = options;
  let lastRun: { readonly workflowId: string; readonly result: ReinitialiseResult } | null = null;
  const currentEpochRecord = () => state().view?.epoch?.value;

  /** The attempt that last found a plain standby. A failed withdrawal restarts it without a source, so a retry cannot tell. */
  let lastPlain: string | null = null;
  const plainKeyOf = (workflowId: string) => `${workflowId} ${currentEpochRecord()?.epoch}`;

  async function mayBeUnique(): Promise<boolean> {
    if (!(await member.hasData())) return false;
    await waitUntil(() => state().member.role !== "down", {
      clock,
      intervalMs: POLL_MS,
      timeoutMs: RECONNECT_MS,
      signal,
    });
    return !isPlainStandby(state());
  }

  /** Ends as soon as the epoch changes, because a failover may need the old data. */
  async function cloneBeside(): Promise<void> {
    const { primary, epoch } = currentEpochRecord() ?? {};
    if (primary == null || epoch === undefined) return requests.notYet("a failover is in progress");
    await runUntilObsolete(
      () => currentEpochRecord()?.epoch !== epoch,
      { clock, intervalMs: POLL_MS, signal },
      (cancelSignal) => options.replace(primary, epoch, cancelSignal),
    );
  }

  async function replaceWithdrawn(workflowId: string, isUnique: boolean): Promise<string> {
    const isEmpty = ((await engine.dataSeries?.(spec.memberDirectory)) ?? null) === null;
    if (isUnique || isEmpty) return await discardWithdrawnData(workflowId, isUnique, options);
    try {
      await cloneBeside();
    } catch (cause) {
      const lacksSpace = cause instanceof OutlastError && cause.failure.code === "NO_SPACE_FOR_CLONE";
      if (!lacksSpace || discardRefusal(state()) !== null) throw cause;
      return `${await discardWithdrawnData(workflowId, false, options)} first, because ${cause.failure.what}`;
    }
    await metadataFile.update(() => ({ emptiedFor: workflowId, promoted: null }));
    return "the old data was kept until the clone was complete";
  }

  return {
    reinitialiseResultOf: (workflowId) => (lastRun?.workflowId === workflowId ? lastRun.result : null),
    async reinitialise(workflowId) {
      if (lastRun?.workflowId === workflowId || metadataFile.current().emptiedFor === workflowId)
        return "the request has already been handled";
      const isStillPlain = lastPlain === plainKeyOf(workflowId) && state().member.hasDiverged !== true;
      const isUnique = !isStillPlain && (await mayBeUnique());
      lastPlain = isUnique ? null : plainKeyOf(workflowId);
      const refusal = await withdrawMember(workflowId, options);
      if (refusal !== null) return requests.notYet(refusal);
      try {
        const what = await replaceWithdrawn(workflowId, isUnique);
        lastRun = { workflowId, result: { what, attached: metadataFile.current().attached } };
        return what;
      } catch (cause) {
        if (cause instanceof OutlastError && !signal.aborted)
          lastRun = { workflowId, result: { failure: cause.failure } };
        throw cause;
      } finally {
        if (!signal.aborted) member.start();
      }
    },
  };
}
