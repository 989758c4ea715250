// Adapts the user's plan for a restore drill in the lab. The sites, links, strategy and objectives are kept. The
// repository is replaced by a lab directory outside all sites, so a drill never touches the user's repository or
// password. Pure.
import { parseValidationQuery } from "../../../../core/backup.ts";
import { dataSites, type Plan } from "../../../../core/plan/plan.ts";
import type { LedgerInstaller } from "../../../../engines/contracts/engine.ts";
import { LAB_DIRECTORY } from "../../../lab/disks/disks.ts";
import { withLedgerPort } from "../../../lab/standalone-ledger.ts";
import { topologyOf } from "../../../lab/topology.ts";
import { strategyOf } from "../../../../strategies/table.ts";

/** Both are in the lab's own memory, so they survive the loss of any site. */
export const LAB_REPOSITORY = `${LAB_DIRECTORY}/repository`;
export const LAB_REPOSITORY_PASSWORD_FILE = `${LAB_DIRECTORY}/repository.password`;

const DAY_MS = 86_400_000;

/** The lab always uses `databases: yours`, because only user databases can be adopted after all sites are lost. */
export function restoreDrillPlan(
  plan: Plan,
  installer: Pick<LedgerInstaller, "backupSourceUrl" | "validationQuery">,
): Plan {
  const { backup, workload } = plan;
  if (backup === undefined) throw new RangeError(`plan ${plan.name} has no backups`);
  const { with: _others, hasTestsOff: _drillsTest, ...backupSpec } = backup;
  const validationQuery = parseValidationQuery(installer.validationQuery);
  if (validationQuery === null) throw new RangeError(installer.validationQuery);
  const port = strategyOf(plan).ports.directClientPort ?? plan.balancer.port;
  const addresses = dataSites(topologyOf(plan).plan).flatMap(({ address }) => address ?? []);
  return withLedgerPort({
    ...plan,
    workload: { ...workload, databases: "yours" },
    balancer: { ...plan.balancer, port },
    backup: {
      ...backupSpec,
      source: installer.backupSourceUrl(addresses),
      storage: { kind: "folder", path: LAB_REPOSITORY },
      passwordFile: LAB_REPOSITORY_PASSWORD_FILE,
      proof: { everyMs: DAY_MS, queries: [validationQuery] },
    },
  });
}
