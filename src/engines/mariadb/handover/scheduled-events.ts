// Reads scheduled events, and changes their status without changing their definer or character set.
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { quoteMariadbIdentifier } from "../backup/base/column-values.ts";
import { mariadbLiteral } from "../config/settings.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { ActionContext } from "../replication/action-context.ts";
import type { RecordedEvent, ScheduledEvent } from "./inherited-events.ts";

export interface StoredEvent extends ScheduledEvent {
  readonly hasRun: boolean;
  readonly definer: string;
  readonly charset: string;
  readonly collation: string;
}

/** execute_at is in UTC. */
const EVENTS_SQL = `SELECT CONVERT(db USING utf8mb4) AS db, name, status, CONVERT(definer USING utf8mb4) AS definer,
  UNIX_TIMESTAMP(modified) AS modified, UNIX_TIMESTAMP(modified) >= UNIX_TIMESTAMP() - 1 AS isJustModified,
  TIMESTAMPDIFF(SECOND, '1970-01-01', execute_at) AS due, last_executed IS NOT NULL AS hasRun,
  CONVERT(character_set_client USING utf8mb4) AS charset, CONVERT(collation_connection USING utf8mb4) AS collation
FROM mysql.event ORDER BY 1, 2`;

export async function readEvents({ connections, signal }: ActionContext): Promise<Outcome<StoredEvent[]>> {
  return mapOutcome(await connections.query({ text: EVENTS_SQL, readOnly: true }, signal), (rows) =>
    rows.map((row) => ({
      db: String(row["db"]),
      name: String(row["name"]),
      status: String(row["status"]),
      modifiedSecond: Number(row["modified"]),
      isJustModified: Number(row["isJustModified"]) === 1,
      dueSecond: row["due"] === null ? null : Number(row["due"]),
      hasRun: Number(row["hasRun"]) === 1,
      definer: String(row["definer"]),
      charset: String(row["charset"]),
      collation: String(row["collation"]),
    })),
  );
}

export const quotedEventName = ({ db, name }: RecordedEvent): string =>
  `${quoteMariadbIdentifier(db)}.${quoteMariadbIdentifier(name)}`;

/** A role has no host. */
function quotedDefiner(account: string): string {
  const atIndex = account.lastIndexOf("@");
  const parts = atIndex < 0 ? [account] : [account.slice(0, atIndex), account.slice(atIndex + 1)];
  return parts
    .filter((part) => part !== "")
    .map(quoteMariadbIdentifier)
    .join("@");
}

const CLAUSES: Readonly<Record<string, string>> = {
  ENABLED: "ENABLE",
  DISABLED: "DISABLE",
  SLAVESIDE_DISABLED: "DISABLE ON SLAVE",
};

export async function setEventStatuses(
  { member, signal }: ActionContext,
  changes: readonly { readonly event: StoredEvent; readonly status: string }[],
): Promise<Outcome<unknown>> {
  if (changes.length === 0) return done(null);
  // ALTER EVENT replaces the definer, and the character set and collation of the body, with those of the session.
  await using session = startMariadbAgentPool(member, 1);
  const statements = changes.flatMap(({ event, status }) => {
    const alter = `ALTER DEFINER = ${quotedDefiner(event.definer)} EVENT ${quotedEventName(event)} ${CLAUSES[status]}`;
    const charset = mariadbLiteral(event.charset);
    return [
      `SET character_set_client = ${charset}, collation_connection = ${mariadbLiteral(event.collation)}`,
      `EXECUTE IMMEDIATE BINARY CONVERT(_utf8mb4 x'${Buffer.from(alter).toString("hex")}' USING ${charset})`,
    ];
  });
  return await runStatements(session, statements, signal);
}
