// Maintains Outlast's and the ledger's objects in a serving primary's databases. A user may have dropped them, or an
// earlier release may have kept them elsewhere.
// This also advances the marker from which divergent writes are extracted after a failover, and removes what a
// standby has left from an earlier role.
import type { Outcome } from "../../../core/outcome.ts";
import type { ActionProof, ReplicationAction } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { publishedPositionOf } from "../../state-machine/reverted.ts";
import type { DataMember } from "./data-member.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { AgentMetadataFile } from "./metadata.ts";
import { servedEpoch } from "./commit-probe.ts";

export interface EngineMaintenanceOptions {
  readonly member: DataMember;
  readonly metadataFile: Pick<AgentMetadataFile, "current">;
  readonly decisions: DecisionLoop;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface EngineMaintenance {
  run(): Promise<void>;
  /** Describes an action that keeps failing, or returns null if there is none. */
  problem(): string | null;
}

const EPOCH_EVERY_MS = 500;
const MAINTAIN_EVERY_MS = 5_000;
const TIMEOUT_MS = 2_000;
/** A single failure may only mean that the engine was briefly busy. */
const FAILURES_BEFORE_WARNING = 3;
const LEFTOVERS = "leftovers";

export function startEngineMaintenance(options: EngineMaintenanceOptions): EngineMaintenance {
  const { member, metadataFile, decisions, clock, log, signal } = options;
  const failures = new Map<string, { readonly count: number; readonly message: string }>();
  /** The last epoch in which this site, as a standby, had no leftovers. */
  let cleanInEpoch: number | null = null;

  /** `message` is the message to report if the action keeps failing. */
  async function perform(
    action: ReplicationAction,
    message: string,
    timeoutSignal: AbortSignal,
  ): Promise<void> {
    recordOutcome(action.kind, message, await member.perform(action, timeoutSignal));
  }

  function recordOutcome(task: string, message: string, outcome: Outcome<ActionProof>): void {
    if (outcome.kind === "done") {
      failures.delete(task);
      if (outcome.value.changed === true) log.info(outcome.value.what);
      return;
    }
    const count = (failures.get(task)?.count ?? 0) + 1;
    failures.set(task, { count, message: `${message}: ${outcome.failure.what}` });
    if (count === FAILURES_BEFORE_WARNING) log.warning(`${message}: ${outcome.failure.what}`);
  }

  /**
   * Restores the epoch record. Without it no application is served, and other sites cannot tell how far their logs
   * reach.
   */
  async function restoreEpochRecord(timeoutSignal: AbortSignal): Promise<void> {
    const state = decisions.state();
    const epoch = servedEpoch(state);
    // An engine that has not responded in time reports no history at all.
    if (epoch === null || state.member.role === "down" || state.member.logHistory.at(-1)?.branch === epoch)
      return;
    log.info(`the record of epoch ${epoch} is missing from the database; writing it again`);
    await perform({ kind: "record-epoch", epoch }, `cannot record epoch ${epoch}`, timeoutSignal);
  }

  async function restoreObjects(timeoutSignal: AbortSignal): Promise<void> {
    if (servedEpoch(decisions.state()) === null) {
      for (const task of failures.keys()) if (task !== LEFTOVERS) failures.delete(task);
      return;
    }
    await perform(
      { kind: "keep", publishedPosition: publishedPositionOf(decisions.state()) },
      "cannot recreate Outlast's objects in the database",
      timeoutSignal,
    );
  }

  async function advanceMarker(timeoutSignal: AbortSignal): Promise<void> {
    if (servedEpoch(decisions.state()) === null) return;
    await perform(
      { kind: "mark" },
      "cannot update the marker that is used to extract this site's unreplicated writes after a failover",
      timeoutSignal,
    );
  }

  /** Waits until the epoch has opened, because until then this site may become the primary again. */
  async function removeLeftovers(timeoutSignal: AbortSignal): Promise<void> {
    const { view, member: memberReport } = decisions.state();
    const epochRecord = view?.epoch?.value;
    const isFollowing = epochRecord?.phase === "opened" && memberReport.followedEpoch === epochRecord.epoch;
    if (!isFollowing || member.removeLeftovers === undefined) return void failures.delete(LEFTOVERS);
    if (cleanInEpoch === epochRecord.epoch) return;
    const removed = await member.removeLeftovers(
      metadataFile.current().promoted?.epoch ?? null,
      timeoutSignal,
    );
    if (removed.kind === "failed" && removed.failure.code === "NOT_YET") return;
    recordOutcome(LEFTOVERS, "cannot remove what this standby has left from an earlier role", removed);
    if (removed.kind === "done" && removed.value.changed !== true) cleanInEpoch = epochRecord.epoch;
  }

  const repeat = async (intervalMs: number, task: (timeoutSignal: AbortSignal) => Promise<void>) => {
    while (!signal.aborted) {
      await withTimeout(TIMEOUT_MS, signal, task);
      await coalescedSleep(clock, intervalMs, signal);
    }
  };
  return {
    run: async () =>
      void (await Promise.all([
        repeat(EPOCH_EVERY_MS, async (timeoutSignal) => {
          await restoreEpochRecord(timeoutSignal);
          await removeLeftovers(timeoutSignal);
        }),
        // Run these in sequence, because moving the marker connects to databases, and objects are not created in one
        // that is in use.
        repeat(MAINTAIN_EVERY_MS, async (timeoutSignal) => {
          await restoreObjects(timeoutSignal);
          await advanceMarker(timeoutSignal);
        }),
      ])),
    problem: () =>
      [...failures.values()].find(({ count }) => count >= FAILURES_BEFORE_WARNING)?.message ?? null,
  };
}
