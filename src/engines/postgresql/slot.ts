// Where the marks are from which writes are told that only a lost primary has: one logical slot in each database, because a slot decodes
// its own database alone.
import { done, type Outcome } from "../../domain/outcome.ts";
import type { Connections } from "./connections.ts";
import { APPLICATION_DATABASE, OWN_DATABASE } from "./layout.ts";

/** The slot of the ledger's database; those of the user's begin with it. */
export const SLOT = "outlast_divergence";
/** As many slots are taken from the engine's at most; what is lost in further databases can't be told. */
export const MARKED_MAX = 8;

export interface Marked {
  readonly database: string;
  readonly slot: string;
}

export const LEDGERS: readonly Marked[] = [{ database: APPLICATION_DATABASE, slot: SLOT }];

/** The largest first. */
const THEIRS = `SELECT datname AS database, '${SLOT}_' || oid AS slot FROM pg_database
WHERE datallowconn AND NOT datistemplate AND datname <> '${OWN_DATABASE}' ORDER BY pg_database_size(oid) DESC, oid LIMIT ${MARKED_MAX}`;

export async function markedDatabases(
  connections: Pick<Connections, "query">,
  yours: boolean,
  signal: AbortSignal,
): Promise<Outcome<readonly Marked[]>> {
  if (!yours) return done(LEDGERS);
  const asked = await connections.query({ name: null, text: THEIRS, readOnly: true }, signal);
  return asked.kind === "done" ? done(asked.value as unknown as readonly Marked[]) : asked;
}
