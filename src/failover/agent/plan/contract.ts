// What an agent needs of its plan file in order to take part in `outlast apply`. src/plan/applied/ implements it.
import type { AppliedPlan, PlanSettings } from "../../../core/api/applied-plan.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { type OutlastError, refusalError } from "../../../core/outcome.ts";

export interface PlanRefusal {
  readonly refused: string;
}

export interface RunningPlan {
  /** With resolved addresses. */
  readonly plan: Plan;
  readonly settings: PlanSettings;
  readonly digest: string;
  /** Null until a newly installed machine has learnt the cluster's. */
  readonly revision: number | null;
}

export interface PlanFile {
  current(): RunningPlan;
  /** Compares another plan with the current one. Refuses it if it differs in more than its settings. */
  compare(
    text: string,
  ): Promise<{ readonly settings: PlanSettings; readonly changes: string[] } | PlanRefusal>;
  /** Returns the plan that these settings make of the installed one. Changes nothing. */
  resolve(settings: PlanSettings): Promise<Plan | PlanRefusal>;
  /** Records the current settings as those of this revision. */
  keep(revision: number): Promise<void>;
  /** Makes the applied settings the current ones, durably (`PlanAdoption` describes the modes). */
  adopt(applied: AppliedPlan, mode: "adopt" | "catch-up" | "leave"): Promise<PlanRefusal | null>;
}

export const removedError = (member: string, workload: string): OutlastError =>
  refusalError(
    "REMOVED_FROM_PLAN",
    `'outlast apply' has removed ${member} from ${workload}; its data is kept`,
    "this machine",
    `run 'outlast uninstall' here; to add the machine again, first run 'outlast uninstall --with-data ${workload}'`,
  );
