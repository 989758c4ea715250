// Validates plans whose other sites have no data until a backup is restored there.
import type { Plan, BackupRestore } from "../../core/plan/plan.ts";
import { type PlanRemark, type RuleViolation, ruleError } from "../../core/plan/violation.ts";
import { formatDurationMs as show } from "../../core/text/units.ts";
import type { RuleInputs } from "../contract.ts";
import { failoverRules } from "../shared/failover-rules.ts";
import { standbyRules, witnessRules } from "../shared/site-rules.ts";
import { backupSchemesOf } from "../../storage/backup/drivers.ts";

export const backupRestoreRules = (plan: Plan<BackupRestore>, inputs: RuleInputs): RuleViolation[] => [
  // Released versions accept a witness among this strategy's candidates, so their plans must stay valid.
  ...witnessRules(plan, []),
  ...standbyRules(plan, false),
  ...failoverRules(plan, inputs, { rpo: backupRules(plan) }),
];

export const witnessCandidates = ({ sites, strategy }: Plan<BackupRestore>): PlanRemark[] =>
  strategy.candidates.flatMap((candidate, index) =>
    sites.some(({ name, witness }) => name === candidate && witness === true)
      ? [
          {
            rule: "witness-is-candidate",
            path: ["spec", "strategy", "candidates", index],
            message: `${candidate} is a witness: it runs no database, so no backup can be restored there`,
          },
        ]
      : [],
  );

function backupRules({ workload: { engine }, backup, objectives }: Plan): RuleViolation[] {
  const kindPath = ["spec", "strategy", "kind"];
  if (backup === undefined)
    return [
      ruleError(
        kindPath,
        "backup-restore needs backups to restore from: add spec.backup (docs/how-to/backup.md)",
      ),
    ];
  const schemes = backupSchemesOf(engine);
  const { source } = backup;
  if (source !== null && !schemes.some((scheme) => source.trim().toLowerCase().startsWith(`${scheme}:`)))
    return [
      ruleError(
        ["spec", "backup", "source"],
        `the cold site runs ${engine} and needs backups of that engine: use a ${schemes[0]}:// URL`,
      ),
    ];
  return objectives.flatMap(({ recoveryPointMs }, index) =>
    recoveryPointMs >= backup.recoveryPointMs
      ? []
      : [
          ruleError(
            ["spec", "objectives", index, "rpo"],
            `the backups have an RPO of ${show(backup.recoveryPointMs)} (spec.backup.rpo): set this RPO to at least that, or use transaction-replication`,
          ),
        ],
  );
}
