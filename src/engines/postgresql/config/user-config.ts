// Defines the settings that Outlast requires with user databases, and where the user's files are. Pure, except that it
// reads one small file.
//
//   postgresql.conf (Outlast's)   defaults ─► include of the user's file ─► replication settings
//   pg_hba.conf (Outlast's)       its own rules ─► the user's, copied on every change: PostgreSQL 15 cannot include them
//   yours.json                    the paths of the user's files; without it, they are in the directory "yours"
//
// ALTER SYSTEM overrides both settings files, and only the command line overrides ALTER SYSTEM.
import { dirname, join } from "node:path";
import * as z from "zod";
import { readText } from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import { AGENT_ROLE } from "../layout.ts";
import { postgresqlLiteral } from "../literal.ts";
import { withAbsolutePaths } from "./file-references.ts";

/** Absolute paths. */
const pathsSchema = z.object({ settings: z.string(), access: z.string() });
export type UserConfigPaths = z.infer<typeof pathsSchema>;

const PATHS_FILE = "yours.json";
/** Relative to the member's directory. */
export const USER_CONFIG_DIRECTORY = "yours";

export const userConfigPathsFile = (memberDirectory: string): string => join(memberDirectory, PATHS_FILE);

/**
 * Whether the server was adopted. Its settings may then name a slot that the next source lacks; ALTER SYSTEM can name
 * another.
 */
export const isAdoptedServer = async (memberDirectory: string): Promise<boolean> =>
  (await readText(userConfigPathsFile(memberDirectory))) !== null;
export const NO_FORMER_SLOT = "primary_slot_name = ''";

export async function readUserConfigPaths(memberDirectory: string): Promise<UserConfigPaths> {
  const text = await readText(userConfigPathsFile(memberDirectory));
  if (text !== null) return pathsSchema.parse(JSON.parse(text));
  const directory = join(memberDirectory, USER_CONFIG_DIRECTORY);
  return { settings: join(directory, "postgresql.conf"), access: join(directory, "pg_hba.conf") };
}

export const formatUserConfigPaths = (paths: UserConfigPaths): string =>
  `${JSON.stringify(paths, null, 2)}\n`;

/**
 * Settings that Outlast's guarantees depend on. They are passed on the command line, which overrides the files and
 * ALTER SYSTEM. docs/how-to/operate.md gives the reasons.
 */
export const REQUIRED_SETTINGS: Readonly<Record<string, string>> = {
  wal_level: "logical",
  hot_standby: "on",
  full_page_writes: "on",
  wal_log_hints: "on",
  synchronous_commit: "on",
  wal_sender_timeout: "5s",
  wal_receiver_timeout: "5s",
  wal_receiver_status_interval: "1s",
  wal_retrieve_retry_interval: "100ms",
  recovery_target_timeline: "latest",
  restart_after_crash: "off",
  // A failover would wait for these commands, and the first could add WAL after a seal.
  restore_command: "",
  recovery_end_command: "",
  // Clear any recovery target that a standby had before it was adopted.
  recovery_target: "",
  recovery_target_lsn: "",
  recovery_target_name: "",
  recovery_target_time: "",
  recovery_target_xid: "",
};

/** Defaults that precede the user's file, so that the user's settings override them. */
const DEFAULT_SETTINGS: readonly string[] = [
  "max_wal_senders = 16",
  "max_replication_slots = 16",
  "wal_keep_size = 512MB",
  "hot_standby_feedback = off",
  "log_destination = 'stderr'",
];

/**
 * A standby refuses to start if these are lower than on its primary. Each pair is pg_controldata's label and the
 * setting.
 */
export const STANDBY_LIMIT_SETTINGS: readonly (readonly [control: string, setting: string])[] = [
  ["max_connections setting", "max_connections"],
  ["max_worker_processes setting", "max_worker_processes"],
  ["max_wal_senders setting", "max_wal_senders"],
  ["max_prepared_xacts setting", "max_prepared_transactions"],
  ["max_locks_per_xact setting", "max_locks_per_transaction"],
];

const INCLUDED =
  "# Written by outlast. Do not edit. Put your settings in the file included below, which Outlast never modifies.";
const MANAGED_HEADING = "# Written by outlast. These settings come last so that they take precedence:";

/** The default pg_ident.conf, next to the user's access rules. The user's settings can name another. */
export const identFileOf = ({ access }: Pick<UserConfigPaths, "access">): string =>
  join(dirname(access), "pg_ident.conf");

/** `managedLines` holds the settings that change at run time, one per line. */
export const userDatabaseSettingsText = (
  { settings, access }: UserConfigPaths,
  socketDirectory: string,
  managedLines: readonly string[],
  defaultLines: readonly string[] = [],
): string =>
  [
    INCLUDED,
    ...DEFAULT_SETTINGS,
    ...defaultLines,
    `unix_socket_directories = ${postgresqlLiteral(socketDirectory)}`,
    `ident_file = ${postgresqlLiteral(identFileOf({ access }))}`,
    `include ${postgresqlLiteral(settings)}`,
    "",
    MANAGED_HEADING,
    ...managedLines,
    `${SETTINGS_PATH_SETTING} = ${postgresqlLiteral(settings)}`,
    `${ACCESS_PATH_SETTING} = ${postgresqlLiteral(access)}`,
    "",
  ].join("\n");

/** Custom settings from which a cloning site learns where the user's files are. */
const SETTINGS_PATH_SETTING = "outlast.settings_file";
const ACCESS_PATH_SETTING = "outlast.access_file";
/** SQL that reads those settings. */
export const USER_CONFIG_PATHS_SQL = `SELECT current_setting('${SETTINGS_PATH_SETTING}') AS settings,
  current_setting('${ACCESS_PATH_SETTING}') AS access, current_setting('ssl') = 'on' AS encrypts`;

/** The operating system rejects longer socket paths. */
const SOCKET_PATH_MAX = 107 - "/.s.PGSQL.5432.lock".length;
/** Returns "", which disables the socket, if the path would be too long. */
export function socketDirectoryOf(memberDirectory: string): string {
  const directory = engineOwnedDirectory(memberDirectory);
  return Buffer.byteLength(directory) > SOCKET_PATH_MAX ? "" : directory;
}

/**
 * `userRules` is the text of the user's file. During a drain, all other TCP clients are
 * rejected.
 */
export const userDatabaseAccessText = (
  { access }: UserConfigPaths,
  agentRules: readonly string[],
  userRules: string | null,
  draining: boolean,
): string =>
  [
    `# Written by outlast: its own rules, then a copy of yours. Edit yours in ${access}; changes are applied within seconds.`,
    ...agentRules,
    ...(draining ? ["host all all all reject"] : []),
    "",
    withAbsolutePaths(userRules?.trimEnd() ?? "", access),
    "",
  ].join("\n");

/**
 * The initial files of a cluster that Outlast bootstraps. Only the superuser can log in until an operator adds other
 * roles.
 */
export const INITIAL_USER_SETTINGS = [
  "# Your PostgreSQL settings. Outlast reads this file and never modifies it. See docs/how-to/operate.md for the required settings.",
  "max_connections = 100",
  "shared_buffers = 128MB",
  "",
].join("\n");

export const INITIAL_USER_ACCESS = [
  "# Your client authentication rules, in pg_hba.conf format. Outlast reads this file and never modifies it.",
  "# Only the owner of the data directory can access the directory of the Unix socket.",
  "local all postgres trust",
  "local all all scram-sha-256",
  "host all all all scram-sha-256",
  "host replication all all scram-sha-256",
  "",
].join("\n");

/** Creates the agent's role in a new cluster, next to the user's own superuser. */
export const CREATE_AGENT_ROLE = `CREATE ROLE ${AGENT_ROLE} SUPERUSER REPLICATION LOGIN`;
export const SUPERUSER_ROLE = "postgres";
