// Validates the backups' sources and password. Sources that are backed up together need unique names and a restore order.
import { backupGroupOf, inDependencyOrder } from "../../core/backup.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { RuleViolation } from "../../core/plan/violation.ts";

const error = (at: readonly (string | number)[], message: string): RuleViolation => ({
  level: "error",
  path: ["spec", "backup", "with", ...at],
  message,
});

function missingKeyRules({ backup, workload, certificates }: Plan): RuleViolation[] {
  const messages = [
    backup?.source === null &&
      workload.engine !== "postgresql" &&
      `"source" is missing: only PostgreSQL is backed up without the database's URL`,
    backup?.passwordFile === "" &&
      certificates === "none" &&
      '"passwordFile" is missing: with certificates: none, there is no join token to derive the password from',
  ];
  return messages.flatMap((message) =>
    message === false ? [] : [{ level: "error", path: ["spec", "backup"], message } as const],
  );
}

export const backupGroupRules = (plan: Plan): RuleViolation[] => [
  ...missingKeyRules(plan),
  ...relatedSourceRules(plan),
];

function relatedSourceRules({ name, backup }: Plan): RuleViolation[] {
  if (backup?.with === undefined) return [];
  const members = backupGroupOf(name, backup);
  const names = members.map((member) => member.name);
  const violations = backup.with.flatMap(({ name: sourceName, after }, index) => [
    ...(names.indexOf(sourceName) === index + 1
      ? []
      : [
          error(
            [index, "name"],
            `the name ${sourceName} is already in use: each backup source needs a unique name in the repository`,
          ),
        ]),
    ...after.flatMap((dependency, dependencyIndex) =>
      names.includes(dependency)
        ? []
        : [
            error(
              [index, "after", dependencyIndex],
              `unknown backup source ${dependency}: use one of ${names.join(", ")}`,
            ),
          ],
    ),
  ]);
  if (violations.length > 0 || inDependencyOrder(members) !== null) return violations;
  return [
    error(
      [],
      "the 'after' dependencies form a cycle, so no source could be restored first: remove one of them",
    ),
  ];
}
