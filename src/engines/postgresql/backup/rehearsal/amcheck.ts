// Verifies the tables and B-tree indexes of a physical copy with amcheck, which is installed for that time only. Page checksums do not show
// an index that lacks rows, and many clusters have none.
import type pg from "pg";
import { failing, type Problem, warning } from "../../../../core/problem.ts";
import { hostCannotTestError } from "../../../backup/rehearsal-contract.ts";
import { forEachInDatabase, type openCatalogSession } from "./inventory.ts";

const OWN_SCHEMA = "outlast_amcheck";
/** The replication role keeps the user's event triggers from firing. */
const FOR_DDL = "SET default_transaction_read_only = off; SET session_replication_role = replica";
const FIND_AMCHECK = `SELECT extnamespace::regnamespace::text AS schema,
    string_to_array(extversion, '.')::int[] >= '{1,3}' AS is_current
  FROM pg_available_extensions LEFT JOIN pg_extension ON extname = name WHERE name = 'amcheck'`;
const RELATIONS = `SELECT c.oid, c.oid::regclass::text AS name, relkind = 'i' AS is_index
  FROM pg_class c JOIN pg_am am ON am.oid = relam LEFT JOIN pg_index ON indexrelid = c.oid
  WHERE relpersistence = 'p' AND (NOT relisshared OR $1)
    AND (relkind IN ('r', 'm') AND amname = 'heap' OR relkind = 'i' AND amname = 'btree' AND indisvalid AND indisready)
  ORDER BY relpages DESC`;
/** Internal errors, which include data_corrupted and index_corrupted, and those of a relation's file. */
const DAMAGE_STATE = /^(?:XX|58)/;
/** The server is out of resources, or is shutting down. */
const INTERRUPTED_STATE = /^(?:53|57|08)/;

interface Relation {
  readonly oid: number;
  readonly name: string;
  readonly is_index: boolean;
}

/** The server's message can quote a value, so only its code is reported. */
async function verifyRelation(
  client: pg.Client,
  schema: string,
  database: string,
  { oid, name, is_index }: Relation,
): Promise<Problem[]> {
  const subject = `the ${is_index ? "index" : "table"} ${name} of the database ${database}`;
  const damaged = is_index
    ? failing(
        "INDEX_CORRUPT",
        `${subject} is corrupt, or lacks rows of its table`,
        "run pg_amcheck --heapallindexed in production, rebuild the index with REINDEX, and take a new full backup",
      )
    : failing(
        "BACKUP_PAGE_DAMAGED",
        `${subject} is corrupt`,
        "run pg_amcheck in production, repair the table or fail over, and take a new full backup",
      );
  try {
    const { rowCount } = await client.query(
      is_index
        ? `SELECT ${schema}.bt_index_check(${oid}::pg_catalog.regclass, true)`
        : `SELECT FROM ${schema}.verify_heapam(${oid}::pg_catalog.regclass, true, true)`,
    );
    return is_index || rowCount === 0 ? [] : [damaged];
  } catch (cause) {
    const { code = "", severity } = cause as pg.DatabaseError;
    if (severity !== "ERROR" || INTERRUPTED_STATE.test(code)) throw cause;
    if (DAMAGE_STATE.test(code)) return [damaged];
    return [
      warning(
        "INDEX_CORRUPT",
        `${subject} could not be verified (error ${code})`,
        "run pg_amcheck on it in production, to see the message",
      ),
    ];
  }
}

/** The catalogs that all databases share need to be verified in only one. */
export async function verifyRelations(
  open: () => ReturnType<typeof openCatalogSession>,
  database: string,
  includesShared: boolean,
): Promise<Problem[]> {
  await using session = await open();
  const { client } = session;
  const [found] = (await client.query<{ schema: string | null; is_current: boolean | null }>(FIND_AMCHECK))
    .rows;
  if (found === undefined)
    throw hostCannotTestError(
      "the indexes cannot be verified without the extension amcheck",
      database,
      "install PostgreSQL's contrib package",
    );
  const { rows: relations } = await client.query<Relation>(RELATIONS, [includesShared]);
  await client.query(FOR_DDL);
  if (found.schema === null)
    await client.query(`CREATE SCHEMA ${OWN_SCHEMA}; CREATE EXTENSION amcheck SCHEMA ${OWN_SCHEMA}`);
  else if (found.is_current !== true) await client.query("ALTER EXTENSION amcheck UPDATE");
  async function openWithUserPath() {
    const worker = await open();
    await worker.client.query("RESET search_path"); // for the functions of an index on an expression
    return worker;
  }
  const problems: Problem[] = [];
  await forEachInDatabase(openWithUserPath, relations, async (worker, relation) => {
    problems.push(...(await verifyRelation(worker, found.schema ?? OWN_SCHEMA, database, relation)));
  });
  if (found.schema === null) await client.query(`DROP EXTENSION amcheck; DROP SCHEMA ${OWN_SCHEMA}`);
  return problems;
}
