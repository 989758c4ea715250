// Checks the routine grants of a new primary, which may have been promoted before they were corrected
// (routine-privileges.ts). Each primary records its grants in a replicated table, and its successor compares:
//
//   the definer has granted itself a recorded routine, and has no recorded grant   revoked
//   the definer has more than recorded, or a recorded creator has nothing          reported
//
// The second kind may be right, because the record is a few seconds old and the binlog does not name a routine's creator.
import { type SiteProblem, warningProblem } from "../../../core/failover/site-problem.ts";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { quoteMariadbIdentifier } from "../backup/base/column-values.ts";
import { listSomeNames } from "../status/unclonable-tables.ts";
import type { ActionContext } from "./action-context.ts";
import { type StoredTexts, storeText } from "./stored-texts.ts";

/** Names in outlast.kept. */
const RECORD = "routine grants";
const UNVERIFIED = "unverified routine grants";

/** A routine, with an account that has both EXECUTE and ALTER ROUTINE on it, or with null if none has. */
interface RoutineGrant {
  readonly routine: string;
  readonly created: string;
  readonly account: string | null;
  readonly isDefiner: boolean;
  readonly isSelfGranted: boolean;
}

interface GrantRecord {
  readonly timeline: number;
  readonly grants: readonly RoutineGrant[];
}

const GRANTS_SQL = `SELECT r.type, r.db, r.name, UNIX_TIMESTAMP(r.created) AS created, g.User AS user, g.Host AS host,
  r.definer = CONCAT(g.User, '@', g.Host) AS isDefiner, LOCATE(CONCAT(g.User, '@'), g.Grantor) = 1 AND NOT FIND_IN_SET('Grant', g.Proc_priv) AS isSelfGranted
FROM mysql.proc r LEFT JOIN mysql.procs_priv g ON (g.Db, g.Routine_name, g.Routine_type) = (r.db, r.name, CAST(r.type AS CHAR))
  AND g.Host <> '' AND g.Proc_priv LIKE 'Execute,Alter Routine%'
WHERE r.db NOT IN ('mysql', 'sys') ORDER BY 1, 2, 3, 5, 6`;

async function readGrants({ connections, signal }: ActionContext): Promise<Outcome<RoutineGrant[]>> {
  return mapOutcome(await connections.query({ text: GRANTS_SQL, readOnly: true }, signal), (rows) =>
    rows.map((row) => {
      const quoted = (column: string) => quoteMariadbIdentifier(String(row[column]));
      return {
        routine: `${String(row["type"])} ${quoted("db")}.${quoted("name")}`,
        created: String(row["created"]),
        account: row["user"] === null ? null : `${quoted("user")}@${quoted("host")}`,
        isDefiner: Number(row["isDefiner"]) === 1,
        isSelfGranted: Number(row["isSelfGranted"]) === 1,
      };
    }),
  );
}

const nameOf = ({ routine, account }: RoutineGrant): string => `${routine} for ${account}`;
const versionOf = ({ routine, created }: RoutineGrant): string => `${routine} ${created}`;

/** Returns the grants that `others` lack, and for each whether `others` have its routine. */
function grantsMissingIn(others: readonly RoutineGrant[], grants: readonly RoutineGrant[]) {
  const [names, routines] = [new Set(others.map(nameOf)), new Set(others.map(versionOf))];
  return grants
    .filter((grant) => !names.has(nameOf(grant)))
    .map((grant) => ({ ...grant, isSameRoutine: routines.has(versionOf(grant)) }));
}

const unverifiedOf = (kept: StoredTexts) => JSON.parse(kept.get(UNVERIFIED) ?? "[]") as readonly string[];

async function reconcile(
  context: ActionContext,
  kept: StoredTexts,
  recorded: readonly RoutineGrant[],
): Promise<Outcome<string | null>> {
  const own = await readGrants(context);
  if (own.kind !== "done") return own;
  const added = grantsMissingIn(recorded, own.value).filter(({ isDefiner }) => isDefiner);
  const lost = grantsMissingIn(own.value, recorded).filter(
    (grant) => grant.isSameRoutine && grant.isSelfGranted && !grant.isDefiner,
  );
  const wrong = added.filter((grant) => grant.isSameRoutine && grant.isSelfGranted);
  const unverified = [...added.filter((grant) => !wrong.includes(grant)), ...lost].map(nameOf);
  if (unverified.length > 0) {
    const text = JSON.stringify([...new Set([...unverifiedOf(kept), ...unverified])]);
    const stored = await storeText(context, kept, UNVERIFIED, text);
    if (stored.kind !== "done") return stored;
  }
  // A binlogged REVOKE would stop a replica that does not have the grant.
  const statements = wrong.map(
    ({ routine, account }) => `REVOKE EXECUTE, ALTER ROUTINE ON ${routine} FROM ${account}`,
  );
  return mapOutcome(await runStatements(context.local, statements, context.signal), () =>
    wrong.length === 0
      ? null
      : `revoked automatic grants that the former primary did not have: ${wrong.map(nameOf).join(", ")}`,
  );
}

/** Runs on a primary. Returns a description of what was corrected, or null if nothing was. */
export async function recordRoutineGrants(
  context: ActionContext,
  kept: StoredTexts,
): Promise<Outcome<string | null>> {
  const seen = await context.look();
  if (seen.kind !== "done") return seen;
  const timeline = seen.value.timelines.at(-1)?.timeline ?? 0;
  const before = JSON.parse(kept.get(RECORD) ?? "null") as GrantRecord | null;
  const reconciled =
    before === null || before.timeline === timeline
      ? done(null)
      : await reconcile(context, kept, before.grants);
  if (reconciled.kind !== "done") return reconciled;
  const grants = await readGrants(context);
  if (grants.kind !== "done") return grants;
  const record: GrantRecord = { timeline, grants: grants.value };
  return mapOutcome(await storeText(context, kept, RECORD, JSON.stringify(record)), () => reconciled.value);
}

export function unverifiedGrantProblems(kept: StoredTexts): SiteProblem[] {
  const names = unverifiedOf(kept);
  if (names.length === 0) return [];
  return [
    warningProblem(
      "ROUTINE_GRANTS_UNVERIFIED",
      `a promotion may have changed the automatic EXECUTE and ALTER ROUTINE grants on new routines: ${listSomeNames(names)}`,
      `check them with SHOW GRANTS and correct them on the primary, then run DELETE FROM outlast.kept WHERE name = '${UNVERIFIED}'`,
    ),
  ];
}
