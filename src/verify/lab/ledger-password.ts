// Gives a lab's ledger a password, and tells the lab's clients where it is. Pure.
import { type Plan, supportsLedgerPassword } from "../../core/plan/plan.ts";
import { enginePasswordFile } from "../../platform/runtime/files/file-owner.ts";
import { DISKS_DIRECTORY } from "./disks/disks.ts";
import { labHostOf, topologyOf } from "./topology.ts";

/** The lab's clients cannot read the files of a site that is a Kubernetes cluster, so its ledger has no password. */
export function withLabLedgerPassword(plan: Plan, hasClusters: boolean): Plan {
  if (!supportsLedgerPassword(plan)) return plan;
  const ledgerPassword = hasClusters ? "none" : (plan.workload.ledgerPassword ?? "required");
  return { ...plan, workload: { ...plan.workload, ledgerPassword } };
}

/** Every host of a lab sees the disks of all sites. */
export const labPasswordFiles =
  (plan: Plan) =>
  (site: string): string | undefined =>
    plan.workload.ledgerPassword === "required"
      ? enginePasswordFile(`${DISKS_DIRECTORY}/${labHostOf(topologyOf(plan), site).namespace}/agent/member`)
      : undefined;
