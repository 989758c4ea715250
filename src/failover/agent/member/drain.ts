// Drains a primary before a handover: new work is refused with a definite error, and open transactions finish (`Drain`
// in src/engines/contracts/engine.ts). Clients are admitted again if no handover follows in time or no workflow is running. This
// also undoes a drain left by a previous agent process.
import type { StepOutcome } from "../../state-machine/workflows/advance.ts";
import type { SwitchoverUrgency } from "../../../engines/contracts/replication.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import { diskOutcome } from "../../../platform/runtime/files/disk-failure.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { DataMember } from "./data-member.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";

export interface PrimaryDrainOptions {
  readonly site: string;
  readonly member: Pick<DataMember, "drain">;
  readonly decisions: Pick<DecisionLoop, "state">;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface PrimaryDrain {
  begin(switchover: SwitchoverUrgency): Promise<StepOutcome>;
  run(): Promise<void>;
}

/** Longer transactions are cut off by the fence, and their outcome is unknown. */
const IDLE_WITHIN_MS = 300;
const ACTION_TIMEOUT_MS = 3_000;
/** If no handover has happened by then, the drain is undone. */
const HANDED_OVER_WITHIN_MS = 5_000;
const POLL_MS = 300;

export function startPrimaryDrain({
  site,
  member,
  decisions,
  clock,
  log,
  signal,
}: PrimaryDrainOptions): PrimaryDrain {
  const actionTimeout = () => AbortSignal.any([signal, abortAfter(ACTION_TIMEOUT_MS)]);
  /**
   * When the drain began, or null if there is none. It starts set, because a previous agent process may have left one.
   */
  let drainStartMs: number | null = clock.nowMs();

  const isServing = (): boolean => {
    const { view, member: memberReport, holder } = decisions.state();
    const epochRecord = view?.epoch?.value;
    return (
      epochRecord?.primary === site &&
      memberReport.promotedEpoch === epochRecord.epoch &&
      holder.kind === "holding"
    );
  };
  const shouldEndDrain = (): boolean =>
    drainStartMs !== null &&
    (decisions.state().view?.control?.value.workflow == null ||
      clock.nowMs() - drainStartMs > HANDED_OVER_WITHIN_MS);

  return {
    async begin(switchover) {
      const { drain } = member;
      if (drain === null)
        return {
          what: "this engine does not support draining: interrupted clients will not know whether their transactions committed",
          by: site,
        };
      drainStartMs = clock.nowMs();
      const drainOutcome = await drain.begin(IDLE_WITHIN_MS, actionTimeout(), switchover);
      if (drainOutcome.kind === "done") return { what: drainOutcome.value.what, by: site };
      return drainOutcome.kind === "unknown" ? "unknown" : { refused: drainOutcome.failure.what };
    },
    async run() {
      const { drain } = member;
      while (drain !== null && !signal.aborted) {
        if (isServing() && shouldEndDrain()) {
          const previousStartMs = drainStartMs;
          const endOutcome = await drain.end(actionTimeout()).catch(diskOutcome);
          if (endOutcome.kind === "done")
            drainStartMs = drainStartMs === previousStartMs ? null : drainStartMs; // another drain may have begun
          else log.info(`cannot accept clients again after the drain yet: ${endOutcome.failure.what}`);
        }
        await coalescedSleep(clock, POLL_MS, signal);
      }
    },
  };
}
