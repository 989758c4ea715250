// How a strategy adapts the failover agent (src/strategies/). An empty policy describes standbys that stream the
// primary's log.
import type { OperationRequestBody } from "../../../core/api/operations.ts";
import type { Problem } from "../../../core/problem.ts";
import type { Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import type { MemberSpec } from "../../../engines/contracts/engine.ts";
import type { Fence, FenceTimings } from "../../fence/contract.ts";
import type { ReadinessCheck } from "../readiness/recurring-check.ts";
import type { WorkflowRequest } from "../../state-machine/workflows/steps.ts";
import type { handoverRefusal } from "../../state-machine/workflows/switchover-target.ts";

export interface PromotionFailures {
  record(epoch: number, outcome: Outcome<unknown>): void;
  /** The epoch whose promotion this site leaves to another, if any. */
  abandonedEpoch(): number | null;
}

export interface FailoverPolicy {
  /** The other sites have no data until a backup is restored. */
  readonly hasColdSites?: true;
  /** A switchover starts without waiting for its target to catch up. */
  readonly skipsCatchUp?: true;
  /** How many log positions the primary publishes. The default depends on `whenBehind`. */
  readonly logSamplesMax?: number;
  /** Replaces the check of a switchover's target, which by default must be streaming. */
  readonly handoverRefusal?: typeof handoverRefusal;
  /** It runs again whenever the site's role changes. */
  readonly readinessCheck?: {
    readonly name: string;
    run(signal: AbortSignal, siteProblems: readonly Problem[]): ReturnType<ReadinessCheck["run"]>;
  };
  /** Set if the application starts only after its epoch has opened. The history then waits for it. */
  readonly hasApplicationStarted?: (epoch: number) => boolean;
  /** Adds what must be fenced besides the site's own ports. Takes ownership of the fence. */
  extendFence?(fence: Fence, timings: FenceTimings): Promise<Fence>;
  /** Without it, a promotion that fails is retried at this site. */
  trackPromotionFailures?(problems: Pick<ProblemBoard, "report">, clock: Clock): PromotionFailures;
  completeMember?(member: MemberSpec): MemberSpec;
  completeWorkflow?(request: WorkflowRequest): WorkflowRequest;
  /** Returns why this kind of routine operation is unsupported, or null if it is supported. */
  operationRefusal?(kind: OperationRequestBody["request"]["kind"]): string | null;
}

export const NEEDS_STANDBYS_MESSAGE = "this command needs a plan with running standbys";
