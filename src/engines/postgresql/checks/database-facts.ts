// Defines the queries that show whether a site can serve a database, and derives problems from their results. Pure.
//
// Replication copies the catalogs, but not what they refer to on the host: locales, libraries and directories.
import * as z from "zod";
import { impairmentProblem, type Problem, warning } from "../../../core/problem.ts";
import { storageDamageProblem } from "../../../core/failover/storage-damage.ts";
import { OUTLAST_DATABASE } from "../layout.ts";

/** A connection limit of -2 marks a database whose DROP DATABASE was interrupted. */
export const DATABASE_LIST_SQL = `SELECT json_build_object(
  'databases', (SELECT coalesce(json_agg(json_build_object('name', datname, 'id', d.oid::text, 'version', concat(d.xmin, ' ', d.ctid),
      'settings', (SELECT json_agg(setconfig ORDER BY setrole) FROM pg_db_role_setting WHERE setdatabase = d.oid)::text) ORDER BY datname), '[]')
    FROM pg_database d WHERE datallowconn AND datconnlimit <> -2 AND datname <> '${OUTLAST_DATABASE}'),
  'preloads', (SELECT coalesce(json_agg(DISTINCT jsonb_build_object('role', rolname, 'setting', setting)), '[]')
    FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole, unnest(setconfig) AS setting
    WHERE rolcanlogin AND setting ~ '^(session|local)_preload_libraries='
      AND (setdatabase = 0 OR setdatabase IN (SELECT oid FROM pg_database WHERE datallowconn))),
  'hasLoginTriggers', current_setting('event_triggers', true) IS NOT NULL,
  'ids', (SELECT json_agg(oid::text) FROM pg_database)
)::text AS facts`;

/**
 * Names the databases whose pg_filenode.map is missing or empty, and fails if one cannot be read. A lost, unmounted or unreadable
 * directory thus shows at the cost of reading one byte, long before it is that database's turn to be opened.
 */
export const MISSING_MAPS_SQL = `SELECT datname AS name FROM pg_database, pg_control_system()
WHERE datallowconn AND coalesce(length(pg_read_binary_file(concat(
  CASE WHEN dattablespace = 1663 THEN 'base' ELSE concat('pg_tblspc/', dattablespace, '/PG_',
    current_setting('server_version_num')::int / 10000, '_', catalog_version_no) END,
  '/', oid, '/pg_filenode.map'), 0, 1, true)), 0) = 0`;

/**
 * Runs in the database. Names the tablespaces that hold its permanent relations but none of its files, and fails if one cannot be
 * read. Only pg_class shows which are in use: pg_shdepend lists no relation that has files.
 */
export const MISSING_TABLESPACES_SQL = `WITH used AS MATERIALIZED (
  SELECT oid, spcname FROM pg_tablespace t WHERE oid >= 16384
    AND EXISTS (SELECT FROM pg_class WHERE reltablespace = t.oid AND relpersistence = 'p' AND relfilenode <> 0)
) SELECT spcname AS name FROM used, pg_control_system() WHERE NOT EXISTS (SELECT FROM pg_ls_dir(concat(
  'pg_tblspc/', used.oid, '/PG_', current_setting('server_version_num')::int / 10000, '_', catalog_version_no,
  '/', (SELECT oid FROM pg_database WHERE datname = current_database())), true, false)) ORDER BY name`;

export const databaseList = z.object({
  /** `version` and `settings` change if the database is altered. */
  databases: z.array(
    z.object({ name: z.string(), id: z.string(), version: z.string(), settings: z.string().nullable() }),
  ),
  /** Libraries that only the sessions of one role load. */
  preloads: z.array(z.object({ role: z.string(), setting: z.string() })),
  /** Whether this version of the server has them. */
  hasLoginTriggers: z.boolean(),
  /** The OIDs of all databases, including those that are closed to clients. */
  ids: z.array(z.string()),
});
export type DatabaseList = z.infer<typeof databaseList>;

const DEFAULT_COLLATION_OID = 100;
const NAMED_MAX = 50;

/** PostgreSQL records the version of a database's default collation since 15. */
const DEFAULT_VERSION_SQL = `UNION ALL SELECT ${DEFAULT_COLLATION_OID}, NULL, datcollversion, pg_database_collation_actual_version(oid) FROM pg_database
  WHERE datname = current_database() AND datcollversion IS NOT NULL`;

/** Runs in the database. A collation without a version, such as C, sorts alike everywhere. Hash indexes do not sort. */
export const databaseFactsSql = (major = Number.POSITIVE_INFINITY): string => `WITH used AS (
  SELECT c.oid, format('%I.%I', nspname, collname) AS name, collversion FROM pg_collation c JOIN pg_namespace n ON n.oid = collnamespace
  WHERE c.oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)
), versions AS (
  SELECT oid, name, collversion AS recorded, pg_collation_actual_version(oid) AS actual FROM used WHERE collversion IS NOT NULL
  ${major >= 15 ? DEFAULT_VERSION_SQL : ""}
), changed AS (SELECT * FROM versions WHERE recorded <> actual)
SELECT json_build_object(
  'inRecovery', pg_is_in_recovery(),
  'quotedName', quote_ident(current_database()),
  'collations', (SELECT coalesce(json_agg(name ORDER BY name), '[]') FROM used),
  'changed', (SELECT coalesce(json_agg(json_build_object('name', name, 'recorded', recorded, 'actual', actual) ORDER BY oid), '[]') FROM changed),
  'indexes', CASE WHEN EXISTS (SELECT FROM changed) THEN (SELECT json_agg(indexrelid::regclass::text ORDER BY indexrelid::regclass::text)
    FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = relam
    WHERE relkind = 'i' AND relpersistence <> 't' AND amname <> 'hash' AND (indcollation::oid[] && ARRAY(SELECT oid FROM changed)
      -- pg_depend omits the default collation, so its use in a predicate or an expression shows only in the parse tree.
      OR EXISTS (SELECT FROM changed WHERE concat(indexprs, indpred) ~ (':inputcollid ' || changed.oid || ' '))
      OR indexrelid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_collation'::regclass
        AND refobjid IN (SELECT oid FROM changed)))) END,
  'partitionedTables', (SELECT json_agg(partrelid::regclass::text ORDER BY partrelid::regclass::text) FROM pg_partitioned_table
    WHERE partstrat = 'r' AND partcollation::oid[] && ARRAY(SELECT oid FROM changed)),
  'missingLibraries', (SELECT coalesce(json_agg(json_build_object('extension', extname, 'library', probin) ORDER BY extname), '[]')
    FROM (SELECT DISTINCT extname, probin FROM pg_extension e
      JOIN pg_depend ON refclassid = 'pg_extension'::regclass AND refobjid = e.oid AND classid = 'pg_proc'::regclass AND deptype = 'e'
      JOIN pg_proc p ON p.oid = objid WHERE probin IS NOT NULL AND current_setting('dynamic_library_path') = '$libdir') AS libraries,
      LATERAL (SELECT CASE WHEN probin ~ '^/' THEN probin ELSE (SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR')
        || '/' || regexp_replace(probin, '^[$]libdir/', '') END AS path) AS file
    WHERE (pg_stat_file(path || '.so', true)).size IS NULL AND (pg_stat_file(path, true)).size IS NULL)
)::text AS facts`;

export const databaseFacts = z.object({
  inRecovery: z.boolean(),
  quotedName: z.string(),
  /** The quoted names of the collations that columns, indexes and other objects use. */
  collations: z.array(z.string()),
  /** The collations whose version differs at this site. `name` is null for the database's default. */
  changed: z.array(z.object({ name: z.string().nullable(), recorded: z.string(), actual: z.string() })),
  /** The indexes that depend on those. */
  indexes: z.array(z.string()).nullable(),
  /** The tables whose partition ranges depend on those. */
  partitionedTables: z.array(z.string()).nullable(),
  missingLibraries: z.array(z.object({ extension: z.string(), library: z.string() })),
});
export type DatabaseFacts = z.infer<typeof databaseFacts>;

/** A comparison loads the collation's locale, and fails if the host lacks it. */
export const compareWithCollationsSql = (collations: readonly string[]): string =>
  `SELECT ARRAY[${collations.map((name) => `'a' < 'b' COLLATE ${name}`).join(", ")}]`;

export const unusableDatabaseProblem = (cause: string): Problem =>
  impairmentProblem(
    "DATABASE_UNUSABLE",
    cause,
    "install the missing locale or library on this site; PostgreSQL may need 'outlast restart' to see a new locale",
  );

export const missingTablespaceProblem = (database: string, tablespace: string): Problem =>
  storageDamageProblem({
    cause: `the directory of database ${database} in tablespace ${tablespace} is missing or empty`,
    hasLostFiles: true,
  });

export function databaseProblems(database: string, facts: DatabaseFacts): Problem[] {
  const libraries = facts.missingLibraries.map(({ extension, library }) =>
    unusableDatabaseProblem(
      `database ${database} uses the extension ${extension}, whose library ${library} is not installed`,
    ),
  );
  return facts.changed.length === 0 ? libraries : [...libraries, collationWarning(database, facts)];
}

/**
 * Blocks no switchover, because versions must differ while the operating system is upgraded one site at a time. The health is
 * unknown if queries can miss rows.
 */
function collationWarning(
  database: string,
  { inRecovery, quotedName, changed, indexes, partitionedTables }: DatabaseFacts,
): Problem {
  const versions = changed.map(
    ({ name, recorded, actual }) =>
      `${name === null ? "the default collation" : `collation ${name}`} has version ${actual} here, but the data was sorted with ${recorded}`,
  );
  const refresh = changed
    .map(({ name }) =>
      name === null
        ? `ALTER DATABASE ${quotedName} REFRESH COLLATION VERSION`
        : `ALTER COLLATION ${name} REFRESH VERSION`,
    )
    .join(" and ");
  const unnamed = (indexes?.length ?? 0) - NAMED_MAX;
  const affected =
    indexes === null
      ? "no index depends on that"
      : `queries can miss rows until these indexes are rebuilt: ${indexes.slice(0, NAMED_MAX).join(", ")}${unnamed > 0 ? ` and ${unnamed} more` : ""}`;
  const rebuild =
    indexes === null
      ? ""
      : unnamed > 0
        ? "REINDEX DATABASE CONCURRENTLY, then "
        : "REINDEX INDEX CONCURRENTLY for each index, then ";
  const [misplaced, reload] =
    partitionedTables === null
      ? ["", ""]
      : [
          `; rows can be in the wrong partition of these tables: ${partitionedTables.slice(0, NAMED_MAX).join(", ")}${partitionedTables.length > NAMED_MAX ? " and more" : ""}`,
          "reload the partitioned tables (pg_dump --load-via-partition-root), and ",
        ];
  const problem = warning(
    "COLLATION_VERSION_DIFFERS",
    `in database ${database}, ${versions.join(", and ")}; ${affected}${misplaced}`,
    `${inRecovery ? "install the same C library and ICU versions as on the primary, or after promoting this site " : ""}${reload}run ${rebuild}${refresh} in that database`,
  );
  return indexes === null && partitionedTables === null ? problem : { ...problem, severity: "unknown" };
}
