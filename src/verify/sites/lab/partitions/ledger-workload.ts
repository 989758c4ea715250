// The workload of a partition table for an engine that Outlast runs: clients send the ledger's requests to its members.
import { PARTITION_REQUEST_KINDS } from "../../../../core/results/partition-table.ts";
import { writesWithoutOperator } from "../../../../plan/analysis/availability/analyse.ts";
import { strategyOf } from "../../../../strategies/table.ts";
import { startEngineClient } from "../../engine/clients.ts";
import { waitUntilServing, watchLab } from "../../engine/watch.ts";
import type { LabDrillContext } from "../request.ts";
import { applyClientReport, type ClientWriteReports, haveClientsRecovered } from "./client-recovery.ts";
import type { OpenPartitionedWorkload, PartitionRequest } from "./partition-drill.ts";

const RECOVERY_TIMEOUT_MS = 60_000;

export const partitionedLedger =
  (
    { deadlineMs, seed, controls }: PartitionRequest,
    holdMs: number,
    context: LabDrillContext,
  ): OpenPartitionedWorkload =>
  (originNs, everyMs) => {
    const { plan, clock, signal } = context;
    let reports: ClientWriteReports = new Map();
    const watch = watchLab(context, originNs, (event) => {
      reports = applyClientReport(reports, event);
    });
    const staleReadArguments = controls.includes("stale-reads") ? ["--unsafe-stale-reads"] : [];
    return {
      async ready() {
        await waitUntilServing(watch, context);
        return {};
      },
      startClient: ({ name: site, region }) =>
        startEngineClient(
          { role: "ask-members", region, host: site },
          [
            "--deadline",
            deadlineMs,
            "ask-members",
            "--site",
            site,
            "--every",
            Math.round(everyMs),
            ...staleReadArguments,
          ],
          { ...context, seed, originNs },
        ),
      requestKinds: () => PARTITION_REQUEST_KINDS,
      pivotSite: () => strategyOf(plan).drillRules.partitionPivotSite(watch.currentView().leader),
      hasWritablePrimary: (side, leader) => writesWithoutOperator(plan, side, leader),
      hold: () => clock.sleep(holdMs, signal),
      longestHoldMs: holdMs,
      waitUntilRecovered: (sinceNs) =>
        watch.until((view) => haveClientsRecovered(reports, view, plan, sinceNs), RECOVERY_TIMEOUT_MS),
      recoversWithinMs: RECOVERY_TIMEOUT_MS,
      [Symbol.dispose]: () => watch[Symbol.dispose](),
    };
  };
