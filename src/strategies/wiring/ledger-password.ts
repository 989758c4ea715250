// Decides whether a site's ledger database has passwords. That is fixed when the site's data is created, because its
// accounts are: a later plan can neither lock the site out of its data nor open it.
import { join } from "node:path";
import { type Problem, warning } from "../../core/problem.ts";
import { type Plan, supportsLedgerPassword } from "../../core/plan/plan.ts";
import {
  listDirectory,
  makeDirectory,
  readText,
  writeFileAtomic,
} from "../../platform/runtime/files/files.ts";

/** Returns the plan with the value of `ledgerPassword` that applies to the site in `dataDirectory`. */
export async function withSiteLedgerPassword(plan: Plan, dataDirectory: string): Promise<Plan> {
  if (!supportsLedgerPassword(plan)) return plan;
  const file = join(dataDirectory, "ledger-password.mode");
  let mode = (await readText(file))?.trim();
  if (mode === undefined) {
    const hasData = (await listDirectory(join(dataDirectory, "member"))).length > 0;
    mode = hasData ? "none" : (plan.workload.ledgerPassword ?? "none");
    await makeDirectory(dataDirectory, 0o700);
    if (mode === "required") await writeFileAtomic(file, `${mode}\n`);
  }
  return { ...plan, workload: { ...plan.workload, ledgerPassword: mode === "required" ? mode : "none" } };
}

/** `atSite` is the result of `withSiteLedgerPassword`. A workload without TLS has that gap reported instead. */
export const ledgerPasswordProblems = (planned: Plan, atSite: Plan, hasTls: boolean): Problem[] =>
  atSite.workload.ledgerPassword === "none" &&
  (planned.workload.ledgerPassword ?? (hasTls ? "required" : "none")) === "required"
    ? [
        warning(
          "LEDGER_WITHOUT_PASSWORD",
          "the sample ledger's database was created without passwords, so any local account is its superuser and its replication is not encrypted",
          "run 'outlast uninstall --with-data' at every site and install it again, or accept this with spec.workload.ledgerPassword: none",
        ),
      ]
    : [];
