// Refuses an adoption that would lose rows: the agent starts every server as a standby, which empties its unlogged tables.
import { done, type Outcome } from "../../../core/outcome.ts";
import { expendableAdvice, isExpendable } from "../../../core/plan/expendable.ts";
import type { EngineInstallation } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { findUnloggedTables, type OpenDatabase } from "../checks/unlogged-tables.ts";
import { hasUnloggedTableData } from "../data/init-forks.ts";
import { queryAsOwner } from "./owner-login.ts";

/** Stands for the tables of a server that cannot be queried. */
const ANY_TABLE = "table *";

export async function checkUnloggedRows(
  installed: EngineInstallation,
  dataPath: string,
  expendable: readonly string[],
  signal: AbortSignal,
): Promise<Outcome> {
  if (isExpendable(expendable, ANY_TABLE) || !(await hasUnloggedTableData(dataPath))) return done(undefined);
  const open: OpenDatabase = (database, settings) => ({
    query: ({ text }) => queryAsOwner(installed, dataPath, { text, database, settings }, signal),
    [Symbol.asyncDispose]: async () => undefined,
  });
  const sql = (text: string) => queryAsOwner(installed, dataPath, { text }, signal);
  const found = await findUnloggedTables({ sql }, open, expendable, signal);
  if (found.kind === "done" && found.value.length === 0) return done(undefined);
  const names = found.kind === "done" ? found.value : [ANY_TABLE];
  return definiteFailure(
    "UNLOGGED_TABLE_HAS_ROWS",
    found.kind === "done"
      ? `the adoption would empty the unlogged ${names.join(", ")}`
      : `the adoption would empty unlogged tables, which cannot be listed: ${found.failure.what}`,
    dataPath,
    `run ALTER TABLE … SET LOGGED; or, ${expendableAdvice(expendable, names)}`,
  );
}
