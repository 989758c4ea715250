// Generates a member's replication source for its next start, and its accounts. Pure.
import type { MemberSpec, MemberAddress } from "../../contracts/engine.ts";
import type { MariadbCredentials } from "../connection/credentials.ts";
import { AGENT_ACCOUNT, catchUpAccount, LEDGER_USER, replicaAccount } from "../layout.ts";
import { MARIADB_PORTS } from "../ports.ts";

export const mariadbLiteral = (text: string): string =>
  `'${text.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`;

/** 100 years, in effect infinite. On a timeout, semi-synchronous replication would fall back to asynchronous. */
export const ACKNOWLEDGEMENT_TIMEOUT_MS = 100 * 365 * 24 * 3_600_000;

export interface FollowOptions {
  readonly port?: number;
  /** Whether the standby acknowledges what it receives. */
  readonly acknowledges?: boolean;
  readonly credentials?: MariadbCredentials | null;
}

/**
 * TLS is always set explicitly. From 11.4 a replica uses it by default, and rejects the server's self-signed certificate
 * if its account has no password.
 */
const tlsClauses = (certificates: MariadbCredentials["certificates"]): readonly string[] =>
  certificates === null
    ? ["MASTER_SSL=0"]
    : [
        "MASTER_SSL=1",
        `MASTER_SSL_CA=${mariadbLiteral(certificates.caCertificate)}`,
        `MASTER_SSL_CERT=${mariadbLiteral(certificates.certificate)}`,
        `MASTER_SSL_KEY=${mariadbLiteral(certificates.key)}`,
        "MASTER_SSL_VERIFY_SERVER_CERT=1",
      ];

export const sourceCredentialClauses = (credentials: MariadbCredentials | null): string =>
  [
    `MASTER_PASSWORD=${mariadbLiteral(credentials?.password ?? "")}`,
    ...tlsClauses(credentials?.certificates ?? null),
  ].join(", ");

/** The newest GTID of each domain, as `writtenPositionOf` in ../status/replica-position.ts. */
const WRITTEN_POSITION = [
  "SELECT COALESCE(GROUP_CONCAT(gtid), '') FROM (SELECT gtid, ROW_NUMBER() OVER (PARTITION BY SUBSTRING_INDEX(gtid, '-', 1)",
  "ORDER BY CAST(SUBSTRING_INDEX(gtid, '-', -1) AS UNSIGNED) DESC) AS age FROM JSON_TABLE(",
  `CONCAT('["', REPLACE(CONCAT(@@global.gtid_current_pos, ',', @@global.gtid_binlog_pos), ',', '","'), '"]'),`,
  "'$[*]' COLUMNS (gtid VARCHAR(64) PATH '$')) AS listed WHERE gtid <> '') AS ranked WHERE age = 1",
].join(" ");

/**
 * Only the last primary's own writes are part of the history. Those of any other member stay ahead of gtid_slave_pos,
 * which is how they are recognised (../status/replica-position.ts). The handler covers a dropped database `outlast`.
 */
const CONTINUE_AFTER_OWN_WRITES = [
  "BEGIN NOT ATOMIC DECLARE was_primary INT DEFAULT 1; DECLARE written TEXT",
  "BEGIN DECLARE EXIT HANDLER FOR 1146, 1049 BEGIN END",
  "SET was_primary = (SELECT server FROM outlast.timelines ORDER BY timeline DESC LIMIT 1) = @@global.server_id; END",
  `IF was_primary THEN SET written = (${WRITTEN_POSITION})`,
  "SET GLOBAL gtid_slave_pos = written; END IF; END",
].join("; ");

/**
 * Returns the statements that make `name` replicate from its source, starting at what it has applied or, as a former
 * primary, written. Both replication threads must be stopped. Events that were received but not applied are fetched
 * again.
 */
export const followStatements = (
  name: string,
  source: MemberAddress,
  { port = MARIADB_PORTS.readWrite, acknowledges = true, credentials = null }: FollowOptions = {},
): readonly string[] => [
  CONTINUE_AFTER_OWN_WRITES,
  `SET GLOBAL rpl_semi_sync_slave_enabled = ${acknowledges ? "ON" : "OFF"}`,
  [
    `CHANGE MASTER TO MASTER_HOST=${mariadbLiteral(source.address)}`,
    `MASTER_PORT=${port}`,
    `MASTER_USER=${mariadbLiteral(acknowledges ? replicaAccount(name) : catchUpAccount(name))}`,
    sourceCredentialClauses(credentials),
    "MASTER_USE_GTID=slave_pos",
    "MASTER_CONNECT_RETRY=1",
    "MASTER_HEARTBEAT_PERIOD=1",
  ].join(", "),
  "START SLAVE",
];

/**
 * Returns the init file that the server runs before it accepts connections, with one statement per line. It begins by
 * removing master.info, relay-log.info and the relay log, which the server would not use again. They are not crash-safe,
 * and if one is damaged, every other replication statement fails with error 1201.
 */
export const followInitFile = (
  name: string,
  source: MemberAddress | null,
  options: FollowOptions = {},
): string =>
  [
    "-- Written by outlast. Do not edit: manual changes are overwritten.",
    "SET SESSION sql_mode = '', autocommit = 1, sql_big_selects = 1, group_concat_max_len = 1048576;",
    ...(source === null
      ? ["-- No replication source.", "RESET SLAVE ALL;"]
      : ["RESET SLAVE", ...followStatements(name, source, options)].map((each) => `${each};`)),
    "",
  ].join("\n");

/** Connections to any loopback address originate from 127.0.0.1. */
const clientHostOf = (address: string): string => (address.startsWith("127.") ? "127.0.0.1" : address);

export const localAgentHosts = (listenAddress?: string): readonly string[] => [
  "localhost",
  ...(listenAddress === undefined ? [] : [clientHostOf(listenAddress)]),
];

export interface MariadbAccount {
  readonly user: string;
  readonly host: string;
  /** The credentials that the account must present. */
  readonly credentials: { readonly password: string; readonly requiresCertificate: boolean } | null;
  readonly role: "agent" | "counts" | "joins" | "ledger";
}

/** Lists the accounts that a member needs. Local connections cannot be intercepted, so they need only the password. */
export function managedAccounts(
  members: MemberSpec["members"],
  listenAddress?: string,
  credentials: MariadbCredentials | null = null,
): readonly MariadbAccount[] {
  const localHosts = localAgentHosts(listenAddress);
  const credentialsFor = (isLocal: boolean) =>
    credentials === null
      ? null
      : {
          password: credentials.password,
          requiresCertificate: credentials.certificates !== null && !isLocal,
        };
  return [
    ...[...new Set([...localHosts, ...members.map(({ address }) => clientHostOf(address))])].map((host) => ({
      user: AGENT_ACCOUNT,
      host,
      credentials: credentialsFor(localHosts.includes(host)),
      role: "agent" as const,
    })),
    ...members.flatMap(({ name, address }) =>
      (["counts", "joins"] as const).map((role) => ({
        user: role === "counts" ? replicaAccount(name) : catchUpAccount(name),
        host: clientHostOf(address),
        credentials: credentialsFor(false),
        role,
      })),
    ),
  ];
}

/** The ledger's account has the sites' password too. Its privileges are part of the ledger's schema. */
export const ledgerAccounts = (
  { hasUserDatabases }: Pick<MemberSpec, "hasUserDatabases">,
  credentials: MariadbCredentials | null,
): readonly MariadbAccount[] =>
  hasUserDatabases === true || credentials === null
    ? []
    : [
        {
          user: LEDGER_USER,
          host: "%",
          credentials: { password: credentials.password, requiresCertificate: false },
          role: "ledger",
        },
      ];

export const accountName = ({ user, host }: Pick<MariadbAccount, "user" | "host">): string =>
  `${mariadbLiteral(user)}@${mariadbLiteral(host)}`;

const credentialsClause = ({ credentials: credentialsFor }: MariadbAccount): string =>
  credentialsFor === null
    ? ""
    : ` IDENTIFIED BY ${mariadbLiteral(credentialsFor.password)} REQUIRE ${credentialsFor.requiresCertificate ? "X509" : "NONE"}`;

const replicate = (name: string): string => `GRANT REPLICATION SLAVE ON *.* TO ${name}`;
const PRIVILEGES: Readonly<Record<MariadbAccount["role"], readonly ((name: string) => string)[]>> = {
  agent: [(name) => `GRANT ALL PRIVILEGES ON *.* TO ${name} WITH GRANT OPTION`],
  counts: [replicate],
  joins: [replicate],
  ledger: [],
};

/** Idempotent statements that create the accounts. */
export const accountStatements = (accounts: readonly MariadbAccount[]): readonly string[] =>
  accounts.flatMap((account) => [
    `CREATE USER IF NOT EXISTS ${accountName(account)}${credentialsClause(account)}${account.role === "joins" ? " ACCOUNT LOCK" : ""}`,
    ...PRIVILEGES[account.role].map((grant) => grant(accountName(account))),
  ]);

/** Updates the credentials without changing whether the account is locked. */
export const updateCredentialsStatement = (account: MariadbAccount): string =>
  `ALTER USER ${accountName(account)}${credentialsClause(account)}`;

export const standbyAccountOf = ({ name, address }: MemberAddress, role: "counts" | "joins"): string =>
  accountName({
    user: role === "counts" ? replicaAccount(name) : catchUpAccount(name),
    host: clientHostOf(address),
  });
