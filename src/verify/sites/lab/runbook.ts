// Defines the steps of a lab drill besides its clients, fault and heal. By default the workload must recover by itself.
// If recovery needs an operator to restore a backup, the drill acts as that operator (backups/).
import type { HistoryMark } from "../../../core/history.ts";
import type { PredictedClients } from "../../../strategies/estimate.ts";
import type { DrillPrediction } from "../../../core/results/drill-result.ts";
import { strategyOf } from "../../../strategies/table.ts";
import type { DrillCriteria } from "../contract.ts";
import type { LabWatcher } from "../engine/watch.ts";
import type { FaultTarget } from "./faults/fault.ts";
import type { LabDrillContext, LabDrillRequest } from "./request.ts";

export interface DrillRunbook {
  /** Runs before the clients start. */
  prepare(): Promise<void>;
  /** Runs while the clients are served, to set up whatever must exist before the fault. */
  beforeFault(): Promise<void>;
  /** Returns null to predict from the plan's timings. */
  predict(
    target: FaultTarget,
    clients: PredictedClients,
  ): Omit<DrillPrediction, "digest" | "writtenAt"> | null;
  /** The lab supervisor heals the fault after this time, even if the drill has died. */
  readonly longestMs: number;
  /** Runs from the fault until the heal. */
  duringFault(target: FaultTarget): Promise<void>;
  /** Runs once the failed components are back, with or without their data. */
  afterHeal(): Promise<void>;
  /** Resolves to whether the data is fully protected again. Null means that the sites' own events decide this. */
  waitUntilProtected(): Promise<boolean> | null;
  /** The replicas that must each be read back, or null for all data sites. */
  requiredReplicas(): readonly string[] | null;
  marks(): readonly HistoryMark[];
  /** Adjusts the criteria where they differ from those of an automatic recovery. */
  adjustCriteria(criteria: DrillCriteria): DrillCriteria;
}

export type RunbookFactory = (
  request: LabDrillRequest,
  context: LabDrillContext,
  watch: LabWatcher,
) => DrillRunbook;

export const defaultRunbook: RunbookFactory = ({ phasesMs }, { plan, clock, signal }, { currentView }) => {
  const isProgram = plan.workload.program !== undefined;
  // A program without a driver is read back only once, through the balancer.
  const requiredReplicas = () =>
    isProgram ? [] : strategyOf(plan).drillRules.readBackSites(currentView().leader);
  return {
    prepare: async () => undefined,
    beforeFault: async () => undefined,
    predict: () => null,
    longestMs: phasesMs.hold,
    duringFault: () => clock.sleep(phasesMs.hold, signal),
    afterHeal: async () => undefined,
    waitUntilProtected: () => null,
    requiredReplicas,
    marks: () => [],
    adjustCriteria: (criteria) => ({
      ...(isProgram ? programCriteria(criteria) : criteria),
      requiredReplicas: requiredReplicas(),
    }),
  };
};

/** A program's responses carry no epoch, and its clients only append. */
const programCriteria = (criteria: DrillCriteria): DrillCriteria => ({
  ...criteria,
  responsesToProveTerm: null,
  objectives: { ...criteria.objectives, consistency: null },
});
