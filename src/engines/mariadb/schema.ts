// Defines what a new cluster holds besides MariaDB's system tables: accounts, Outlast's own tables and the ledger.
import type { MariadbCredentials } from "./connection/credentials.ts";
import type { ClusterIdentity } from "./data/identity.ts";
import { LEDGER_USER } from "./layout.ts";
import { accountStatements, mariadbLiteral, ledgerAccounts, managedAccounts } from "./config/settings.ts";
import type { MemberSpec } from "../contracts/engine.ts";

/** This collation is case-sensitive, and trailing spaces are significant. */
const TEXT = "CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin";
/** The number of rows in outlast.confirm. Each connection uses one, to avoid lock contention. */
const CONFIRM_ROWS = 4096;

export const POSITION_SQL =
  "CAST(COALESCE(NULLIF(SUBSTRING_INDEX(@@global.gtid_current_pos, '-', -1), ''), '0') AS UNSIGNED)";
export const TERM_SQL = "ledger.term()";
/** The error number that ledger.term() raises on a primary whose epoch is not recorded yet. */
export const EPOCH_NOT_RECORDED_ERRNO = 45002;

const KEY = `VARCHAR(700) ${TEXT}`;
const VALUE = `LONGTEXT ${TEXT}`;
export const CONFIRM_SQL = `INSERT INTO outlast.confirm (slot) VALUES (CONNECTION_ID() % ${CONFIRM_ROWS}) ON DUPLICATE KEY UPDATE times = times + 1`;

/**
 * Every commit runs inside a procedure. If its wait for a standby is cancelled (KILL QUERY, max_statement_time), a bare
 * statement reports success, whereas a procedure fails before its next statement.
 */
const procedure = (name: string, parameters: string, body: string): string =>
  `CREATE PROCEDURE ledger.${name}(${parameters}) MODIFIES SQL DATA SQL SECURITY INVOKER
BEGIN
  DECLARE answering_term, answering_position BIGINT UNSIGNED;
${body}
END`;
const SET_RESPONSE_COLUMNS = `SET answering_term = ${TERM_SQL}, answering_position = ${POSITION_SQL}`;
const RESPONSE_COLUMNS = "answering_term AS term, answering_position AS position";

/** Counts the writes, because rewriting the same value would otherwise log nothing and wait for no standby. */
const WRITE = procedure(
  "write_entry",
  `IN new_key ${KEY}, IN new_value ${VALUE}`,
  `  ${SET_RESPONSE_COLUMNS};
  INSERT INTO ledger.entries (\`key\`, value) VALUES (new_key, new_value) ON DUPLICATE KEY UPDATE value = new_value, writes = writes + 1;
  SELECT NULL AS value, ${RESPONSE_COLUMNS};`,
);

/** Builds a read that returns only after a standby has acknowledged a later write. */
const confirmedReadProcedure = (name: string, parameters: string, value: string): string =>
  procedure(
    name,
    parameters,
    `  DECLARE found_value ${VALUE};
  ${SET_RESPONSE_COLUMNS};
  SET found_value = ${value};
  ${CONFIRM_SQL};
  SELECT found_value AS value, ${RESPONSE_COLUMNS};`,
  );

/** Subqueries for one key's value, and for a page of entries as JSON in creation order. */
export const readValueSql = (key: string): string =>
  `(SELECT value FROM ledger.entries WHERE \`key\` = ${key})`;
export const readPageSql = (prefix: string, after: string, limit: string): string =>
  `(SELECT JSON_ARRAYAGG(JSON_ARRAY(\`key\`, value, created) ORDER BY created) FROM (
  SELECT \`key\`, value, created FROM ledger.entries
  WHERE LEFT(\`key\`, CHAR_LENGTH(${prefix})) = ${prefix} AND created > ${after} ORDER BY created LIMIT ${limit}) AS page)`;

const READ = confirmedReadProcedure("read_confirmed", `IN wanted_key ${KEY}`, readValueSql("wanted_key"));
const LIST = confirmedReadProcedure(
  "list_confirmed",
  `IN wanted_prefix ${KEY}, IN after_created BIGINT, IN most INT`,
  readPageSql("wanted_prefix", "after_created", "most"),
);

/**
 * Compares all keys, then writes all. It is a function so that the calling statement is the whole transaction: the
 * COMMIT of a multi-statement transaction does not reveal that its wait was cancelled.
 */
const SWAP = `CREATE FUNCTION ledger.swap(changes ${VALUE}) RETURNS INT DETERMINISTIC MODIFIES SQL DATA SQL SECURITY INVOKER
BEGIN
  DECLARE at_change, changes_count INT DEFAULT 0;
  DECLARE found_value, from_value, to_value ${VALUE};
  DECLARE changed_key ${KEY};
  DECLARE CONTINUE HANDLER FOR NOT FOUND SET found_value = NULL;
  SET @outlast_swapped = 0, changes_count = JSON_LENGTH(changes);
  WHILE at_change < changes_count DO
    SET changed_key = JSON_VALUE(changes, CONCAT('$[', at_change, '][0]'));
    SET from_value = JSON_VALUE(changes, CONCAT('$[', at_change, '][1]'));
    SET found_value = NULL;
    SELECT value INTO found_value FROM ledger.entries WHERE \`key\` = changed_key FOR UPDATE;
    IF NOT (found_value <=> from_value) THEN RETURN 0; END IF;
    SET at_change = at_change + 1;
  END WHILE;
  SET at_change = 0;
  WHILE at_change < changes_count DO
    SET changed_key = JSON_VALUE(changes, CONCAT('$[', at_change, '][0]'));
    SET to_value = JSON_VALUE(changes, CONCAT('$[', at_change, '][2]'));
    IF JSON_VALUE(changes, CONCAT('$[', at_change, '][1]')) IS NULL THEN
      INSERT INTO ledger.entries (\`key\`, value) VALUES (changed_key, to_value);
    ELSE
      UPDATE ledger.entries SET value = to_value WHERE \`key\` = changed_key;
    END IF;
    SET at_change = at_change + 1;
  END WHILE;
  SET @outlast_swapped = 1;
  RETURN 1;
END`;

/** A concurrent insert of the same key (error 1062) rolls back the whole swap. */
const COMPARE_AND_SET = procedure(
  "compare_and_set",
  `IN changes ${VALUE}`,
  `  DECLARE raced BOOLEAN DEFAULT FALSE;
  DECLARE CONTINUE HANDLER FOR 1062 SET raced = TRUE;
  ${SET_RESPONSE_COLUMNS};
  INSERT INTO outlast.confirm (slot, times) VALUES (CONNECTION_ID() % ${CONFIRM_ROWS}, ledger.swap(changes))
    ON DUPLICATE KEY UPDATE times = times + 1;
  IF raced THEN
    SET @outlast_swapped = 0;
    ${CONFIRM_SQL};
  END IF;
  SELECT @outlast_swapped AS value, ${RESPONSE_COLUMNS};`,
);

/**
 * Returns the current epoch as a response's term. On a primary that is not yet allowed to serve, it raises an error: if
 * the latest timeline has no epoch (just promoted), or belongs to another member (made writable manually).
 */
const TERM_FUNCTION = `CREATE FUNCTION ledger.term() RETURNS BIGINT UNSIGNED READS SQL DATA SQL SECURITY INVOKER
BEGIN
  DECLARE newest_epoch, served_timeline, own_timeline, promoted_server BIGINT UNSIGNED;
  DECLARE refused VARCHAR(100);
  SET newest_epoch = (SELECT MAX(epoch) FROM outlast.epochs);
  IF @@global.read_only = 0 THEN
    SET served_timeline = (SELECT serves FROM outlast.epochs WHERE epoch = newest_epoch);
    SET own_timeline = (SELECT MAX(timeline) FROM outlast.timelines);
    SET promoted_server = (SELECT server FROM outlast.timelines WHERE timeline = own_timeline);
    IF NOT (served_timeline <=> own_timeline AND promoted_server = @@server_id) THEN
      SET refused = CONCAT('timeline ', own_timeline, ' has no recorded epoch yet');
      SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = ${EPOCH_NOT_RECORDED_ERRNO}, MESSAGE_TEXT = refused;
    END IF;
  END IF;
  RETURN COALESCE(newest_epoch, 0);
END`;

const PROCEDURES = {
  write_entry: WRITE,
  read_confirmed: READ,
  list_confirmed: LIST,
  compare_and_set: COMPARE_AND_SET,
};

/** This write waits for no standby, because every acknowledged write of the epoch follows it in the binlog. */
export const recordEpochStatement = (epoch: number, timeline: number, startPosition: number): string =>
  `INSERT INTO outlast.epochs VALUES (${Number(epoch)}, ${Number(timeline)}, ${Number(startPosition)}, ${Number(timeline)})
ON DUPLICATE KEY UPDATE serves = VALUES(serves)`;

/** The objects in the ledger's database. */
const LEDGER_OBJECTS: readonly string[] = [
  `CREATE TABLE ledger.entries (
  \`key\` VARCHAR(700) ${TEXT} PRIMARY KEY,
  value LONGTEXT ${TEXT} NOT NULL,
  created BIGINT UNSIGNED NOT NULL AUTO_INCREMENT UNIQUE,
  writes BIGINT UNSIGNED NOT NULL DEFAULT 1
) ENGINE=InnoDB`,
  TERM_FUNCTION,
  SWAP,
  ...Object.values(PROCEDURES),
];

const LEDGER_ACCOUNT = `${mariadbLiteral(LEDGER_USER)}@'%'`;
export const LEDGER_ACCOUNT_STATEMENTS: readonly string[] = [
  `CREATE USER IF NOT EXISTS ${LEDGER_ACCOUNT}`,
  `GRANT SELECT, INSERT, UPDATE ON ledger.* TO ${LEDGER_ACCOUNT}`,
  ...["swap", "term"].map((name) => `GRANT EXECUTE ON FUNCTION ledger.${name} TO ${LEDGER_ACCOUNT}`),
  ...Object.keys(PROCEDURES).map((name) => `GRANT EXECUTE ON PROCEDURE ledger.${name} TO ${LEDGER_ACCOUNT}`),
  ...["epochs", "timelines"].map((name) => `GRANT SELECT ON outlast.${name} TO ${LEDGER_ACCOUNT}`),
  // Lets the client see whether the member replicates, and from which source.
  `GRANT SLAVE MONITOR ON *.* TO ${LEDGER_ACCOUNT}`,
  `GRANT SELECT, INSERT, UPDATE ON outlast.confirm TO ${LEDGER_ACCOUNT}`,
];

/** Installs the ledger in its empty database. */
export const MARIADB_LEDGER_STATEMENTS: readonly string[] = [...LEDGER_OBJECTS, ...LEDGER_ACCOUNT_STATEMENTS];

/** Creates Outlast's own database, with the cluster's identity and history. Each primary adds its epoch later. */
export const outlastDatabaseStatements = ({ system, timelines }: ClusterIdentity): readonly string[] => [
  "CREATE DATABASE outlast",
  `CREATE TABLE outlast.cluster (\`system\` CHAR(36) CHARACTER SET ascii NOT NULL) ENGINE=InnoDB`,
  `INSERT INTO outlast.cluster VALUES (${mariadbLiteral(system)})`,
  // One row per promotion: the sequence number of the transaction that wrote the row, and the promoted server.
  "CREATE TABLE outlast.timelines (timeline BIGINT UNSIGNED PRIMARY KEY, began BIGINT UNSIGNED NOT NULL, server INT UNSIGNED NOT NULL) ENGINE=InnoDB",
  ...timelines.map(
    ({ timeline, began, server }) =>
      `INSERT INTO outlast.timelines VALUES (${Number(timeline)}, ${Number(began)}, ${Number(server)})`,
  ),
  // The epochs in this binlog, and the timeline that serves each. A new primary writes its row before its fence opens.
  "CREATE TABLE outlast.epochs (epoch BIGINT UNSIGNED PRIMARY KEY, timeline BIGINT UNSIGNED NOT NULL, begins BIGINT UNSIGNED NOT NULL, serves BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB",
  // The target of a member's liveness commits, which are never binlogged.
  "CREATE TABLE outlast.life (one TINYINT PRIMARY KEY CHECK (one = 1), times BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB",
  "INSERT INTO outlast.life VALUES (1, 0)",
  // A read writes here, so that it returns only after a standby has acknowledged a later write.
  "CREATE TABLE outlast.confirm (slot INT UNSIGNED PRIMARY KEY, times BIGINT UNSIGNED NOT NULL DEFAULT 0) ENGINE=InnoDB",
];

/** Named texts that the primary's site stores for the other sites, with user databases only (replication/user-database-maintenance.ts). */
export const STORED_TEXTS_SQL = "SELECT name, text FROM outlast.kept";
export const storeTextStatements = (name: string, text: string): readonly string[] => [
  `CREATE TABLE IF NOT EXISTS outlast.kept (name VARCHAR(64) ${TEXT} PRIMARY KEY, text LONGTEXT ${TEXT} NOT NULL) ENGINE=InnoDB`,
  `REPLACE INTO outlast.kept VALUES (${mariadbLiteral(name)}, ${mariadbLiteral(text)})`,
];

/** Returns one statement per element. */
export const clusterStatements = (
  identity: ClusterIdentity,
  firstMember: Pick<MemberSpec, "address" | "members" | "listenAddress" | "hasUserDatabases">,
  credentials: MariadbCredentials | null = null,
  isSeeded = false,
): readonly string[] => [
  ...outlastDatabaseStatements(identity),
  ...(firstMember.hasUserDatabases === true ? [] : ["CREATE DATABASE ledger", ...LEDGER_OBJECTS]),
  ...accountStatements(managedAccounts(firstMember.members, firstMember.listenAddress, credentials)),
  ...accountStatements(ledgerAccounts(firstMember, credentials)),
  ...(firstMember.hasUserDatabases === true
    ? isSeeded
      ? [DROP_ANONYMOUS_ACCOUNTS]
      : LOCAL_ACCOUNTS_ONLY
    : [...LEDGER_ACCOUNT_STATEMENTS, ...DROP_DEFAULT_ACCOUNTS]),
  "FLUSH PRIVILEGES",
];

/** The default accounts of a new data directory would allow local logins without a password. */
const DROP_DEFAULT_ACCOUNTS = [
  "DELETE FROM mysql.global_priv WHERE User IN ('root', '')",
  "DELETE FROM mysql.proxies_priv",
];

/** A seed keeps its remote root accounts, which may be the definers of views and routines. */
const DROP_ANONYMOUS_ACCOUNTS = "DELETE FROM mysql.global_priv WHERE User = ''";

/** The user's root account has no password. The permissions of the socket directory protect it. */
const LOCAL_ACCOUNTS_ONLY = [
  "DELETE FROM mysql.global_priv WHERE User = '' OR (User = 'root' AND Host <> 'localhost')",
  "DELETE FROM mysql.proxies_priv WHERE User <> 'root' OR Host <> 'localhost'",
];
