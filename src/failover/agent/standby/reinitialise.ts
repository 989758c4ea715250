// Replaces a standby's data for `outlast reinitialise`, if the engine can clone beside existing data (docs/adr/0066).
//
//   leave the synchronous set ─► the data may be unique ──► move it aside ─► the site clones itself (../member/bootstrap.ts)
//                             └► clone beside it ─► swap
//                                  ├► no space for both ──► remove it ─────► the site clones itself
//                                  │                     └► it may have the only original values ─► start on it again
//                                  └► any other failure ──► start on the old data again
//
// Nothing is recorded until the old data is gone, so after a crash the site starts on it and the workflow repeats the step.
import { type Failure, OutlastError } from "../../../core/outcome.ts";
import type { EngineProcess } from "../../../engines/contracts/engine.ts";
import type { UniqueValues } from "../../../engines/contracts/replication.ts";
import { waitUntil, runUntilObsolete } from "../../../platform/runtime/poll.ts";
import {
  type DiscardDataOptions,
  discardRefusal,
  discardWithdrawnData,
  isPlainStandby,
  reinitialiseRefusal,
  withdrawMember,
} from "../member/discard-data.ts";
import type { AgentMetadata } from "../member/metadata.ts";
import type { MemberRequests } from "../member/requests.ts";
import type { StandbyAttacher } from "./attach.ts";

export interface ReinitialiserOptions extends DiscardDataOptions {
  readonly engine: DiscardDataOptions["engine"] & Pick<EngineProcess, "dataSeries">;
  readonly requests: Pick<MemberRequests, "notYet">;
  readonly replace: StandbyAttacher["replace"];
  /** Returns null unless the stopped member may have values that this primary lacks, although its log shows no divergence. */
  readonly findUniqueValues: (primary: string, cancel: AbortSignal) => Promise<UniqueValues | null>;
  /** Whether the site's database answers as the promoted primary of that epoch. */
  readonly isPromoted: (site: string, epoch: number) => Promise<boolean>;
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

  async function mayBeUnique(workflowId: string): Promise<boolean> {
    if (!(await member.hasData())) return false;
    await waitUntil(() => state().member.role !== "down", {
      clock,
      intervalMs: POLL_MS,
      timeoutMs: RECONNECT_MS,
      signal,
    });
    const { role, hasDiverged, hasOtherRows } = state().member;
    const hasOwnData = hasDiverged === true || hasOtherRows === true;
    const isStillPlain = lastPlain === plainKeyOf(workflowId) && role !== "down" && !hasOwnData;
    lastPlain = isStillPlain || isPlainStandby(state()) ? plainKeyOf(workflowId) : null;
    return lastPlain === null;
  }

  /** Only a promoted primary is known to have every acknowledged write. Otherwise the next failover may need this site's data. */
  async function setAsideForChosenPrimary(
    workflowId: string,
    primary: string,
    epoch: number,
  ): Promise<string> {
    async function requirePromoted(): Promise<void> {
      if ((await options.isPromoted(primary, epoch)) && currentEpochRecord()?.epoch === epoch) return;
      const what = `a failover is in progress, and ${primary} does not answer as its promoted primary`;
      const next = "see 'outlast status', and try again once it does";
      throw new OutlastError({ code: "NOT_YET", definite: true, what, where: `site ${primary}`, next });
    }
    await requirePromoted();
    const refusal = await withdrawMember(workflowId, options, reinitialiseRefusal);
    if (refusal !== null) return requests.notYet(refusal);
    using _restarted = restartOnExit();
    await requirePromoted();
    const unique = await findUniqueValues(primary, epoch);
    await requirePromoted();
    await unique?.report();
    return await discardWithdrawnData(workflowId, true, options);
  }
  /** Cancels `work` as soon as the epoch changes, because a failover may need this site and its old data. */
  const whileInEpoch = <T>(
    epoch: number | undefined,
    work: (cancel: AbortSignal) => Promise<T>,
  ): Promise<T> =>
    runUntilObsolete(
      () => currentEpochRecord()?.epoch !== epoch,
      { clock, intervalMs: POLL_MS, signal },
      work,
    );
  const findUniqueValues = (primary: string, epoch: number | undefined) =>
    whileInEpoch(epoch, (cancel) => options.findUniqueValues(primary, cancel));
  /** Throws `refusal` unless the data may still be discarded once the primary has answered. */
  async function uniqueValuesOrThrow(refusal: () => never): Promise<UniqueValues | null> {
    const { primary = null, epoch } = currentEpochRecord() ?? {};
    if (primary === null || discardRefusal(state()) !== null) refusal();
    const unique = await findUniqueValues(primary, epoch);
    if (discardRefusal(state()) !== null || currentEpochRecord()?.epoch !== epoch) refusal();
    return unique;
  }
  const restartOnExit = (): Disposable => ({
    [Symbol.dispose]: () => void (signal.aborted || member.start()),
  });

  async function cloneBeside(): Promise<void> {
    const { primary, epoch } = currentEpochRecord() ?? {};
    if (primary == null || epoch === undefined) return requests.notYet("a failover is in progress");
    await whileInEpoch(epoch, (cancel) => options.replace(primary, epoch, cancel));
  }

  /** Moving unique values aside would free no space, so the standby keeps running on them instead. */
  async function requireRemovable(noSpace: OutlastError): Promise<void> {
    const unique = await uniqueValuesOrThrow(() => {
      throw noSpace;
    });
    if (unique === null) return;
    throw new OutlastError({
      ...noSpace.failure,
      what: `${noSpace.failure.what}, and the old data may have ${unique.what}`,
      next: `${noSpace.failure.next}, or stop the agent, move ${unique.directory} to another file system and start the agent again`,
    });
  }

  async function replaceWithdrawn(workflowId: string, isUnique: boolean): Promise<string> {
    const isEmpty = ((await engine.dataSeries?.(spec.memberDirectory)) ?? null) === null;
    // A former primary's other rows may be the original ones, and its clone would be healthy without them.
    if (isUnique) {
      const unique = await uniqueValuesOrThrow(() =>
        requests.notYet(discardRefusal(state()) ?? "the primary has changed"),
      );
      await unique?.report();
    }
    if (isUnique || isEmpty) return await discardWithdrawnData(workflowId, isUnique, options);
    try {
      await cloneBeside();
    } catch (cause) {
      const lacksSpace = cause instanceof OutlastError && cause.failure.code === "NO_SPACE_FOR_CLONE";
      if (!lacksSpace) throw cause;
      await requireRemovable(cause);
      return `${await discardWithdrawnData(workflowId, false, options)} first, because ${cause.failure.what}`;
    }
    await metadataFile.update(() => ({ emptiedFor: workflowId, promoted: null }));
    return "the old data was kept until the clone was complete";
  }

  /** Records the result, so that a failure ends the workflow. */
  async function recorded(workflowId: string, replace: () => Promise<string>): Promise<string> {
    try {
      const what = await replace();
      lastRun = { workflowId, result: { what, attached: metadataFile.current().attached } };
      return what;
    } catch (cause) {
      if (cause instanceof OutlastError && !signal.aborted)
        lastRun = { workflowId, result: { failure: cause.failure } };
      throw cause;
    }
  }

  return {
    reinitialiseResultOf: (workflowId) => (lastRun?.workflowId === workflowId ? lastRun.result : null),
    async reinitialise(workflowId) {
      if (lastRun?.workflowId === workflowId || metadataFile.current().emptiedFor === workflowId)
        return "the request has already been handled";
      const { phase, primary = null, epoch = 0 } = currentEpochRecord() ?? {};
      if (phase === "named" && primary !== null)
        return await recorded(workflowId, () => setAsideForChosenPrimary(workflowId, primary, epoch));
      const isUnique = await mayBeUnique(workflowId);
      const refusal = await withdrawMember(workflowId, options);
      if (refusal !== null) return requests.notYet(refusal);
      using _restarted = restartOnExit();
      return await recorded(workflowId, () => replaceWithdrawn(workflowId, isUnique));
    },
  };
}
