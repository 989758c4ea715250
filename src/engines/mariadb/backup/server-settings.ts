// The server settings that are stored with a base backup, and which of them each kind of restored server gets.
import * as z from "zod";
import type { MariadbRowQuery } from "./rows/tables.ts";

/** The file's name in the repository. */
export const STORED_SETTINGS_FILE = "settings.json";
/** The file's name in a restored data directory. */
export const RESTORED_OPTION_FILE = "outlast.cnf";

/** By option name, with underscores. */
export type MariadbServerSettings = Readonly<Record<string, string>>;
export const storedSettingsSchema = z.record(z.string().regex(/^\w+$/), z.string());

const list = (names: string): readonly string[] => names.trim().split(/\s+/);

/** These decide how data is stored and what statements mean, so every server over the data gets them. */
const DATA_SETTINGS = list(`
  lower_case_table_names innodb_page_size innodb_data_file_path innodb_undo_tablespaces innodb_file_per_table innodb_default_row_format
  innodb_ft_min_token_size innodb_ft_max_token_size innodb_ft_enable_stopword ft_min_word_len ft_max_word_len
  character_set_server collation_server character_set_collations default_storage_engine explicit_defaults_for_timestamp old_mode mysql56_temporal_format
  div_precision_increment default_week_format lc_time_names group_concat_max_len automatic_sp_privileges plugin_load_add`);
/** These are what applications expect of the server. */
const SESSION_SETTINGS = list(`
  sql_mode default_time_zone transaction_isolation autocommit innodb_strict_mode max_allowed_packet max_connections skip_name_resolve
  auto_increment_increment auto_increment_offset system_versioning_alter_history log_bin_trust_function_creators max_sp_recursion_depth
  max_recursive_iterations default_regex_flags local_infile secure_timestamp`);
/** These make a server act as production, so only a replacement gets them. */
const PRODUCTION_SETTINGS = list(`
  port bind_address skip_networking event_scheduler read_only server_id gtid_domain_id gtid_strict_mode log_bin binlog_format
  binlog_row_image binlog_expire_logs_seconds max_binlog_size log_slave_updates sync_binlog innodb_flush_log_at_trx_commit
  innodb_buffer_pool_size`);

/** Accounts and column types may depend on these plugins. None of them opens a connection by itself. */
const PLUGINS = `SELECT DISTINCT PLUGIN_LIBRARY AS library FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE'
  AND PLUGIN_LIBRARY IS NOT NULL AND (PLUGIN_TYPE IN ('AUTHENTICATION', 'DATA TYPE', 'FUNCTION') OR PLUGIN_NAME LIKE 'provider%') ORDER BY 1`;

export async function readServerSettings(query: MariadbRowQuery): Promise<MariadbServerSettings> {
  const rows = await query("SHOW GLOBAL VARIABLES");
  const variables: MariadbServerSettings = Object.fromEntries(
    rows.map(({ Variable_name: name, Value: value }) => [
      String(name),
      typeof value === "string" ? value : "",
    ]),
  );
  const plugins = (await query(PLUGINS)).map(({ library }) => String(library));
  const options: Readonly<Record<string, string | undefined>> = {
    ...variables,
    default_time_zone: variables["time_zone"] === "SYSTEM" ? undefined : variables["time_zone"],
    transaction_isolation: variables["transaction_isolation"] ?? variables["tx_isolation"],
    // The directory belongs to the source host.
    log_bin: variables["log_bin"] === "ON" ? variables["log_bin_basename"]?.split("/").at(-1) : undefined,
    innodb_data_file_path: variables["innodb_data_file_path"]?.replaceAll(/[^;]*\//g, ""),
    bind_address: variables["bind_address"] || undefined,
    plugin_load_add: plugins.join(";") || undefined,
  };
  return pick(options, [...DATA_SETTINGS, ...SESSION_SETTINGS, ...PRODUCTION_SETTINGS]);
}

const pick = (
  settings: Readonly<Record<string, string | undefined>>,
  names: readonly string[],
): MariadbServerSettings =>
  Object.fromEntries(names.flatMap((name) => (settings[name] === undefined ? [] : [[name, settings[name]]])));

export const dataFormatSettings = (settings: MariadbServerSettings): MariadbServerSettings =>
  pick(settings, DATA_SETTINGS);
export const restoredCopySettings = (settings: MariadbServerSettings): MariadbServerSettings =>
  pick(settings, [...DATA_SETTINGS, ...SESSION_SETTINGS]);

/** With these, a copy can run beside production. */
export const INERT_COPY_SETTINGS: MariadbServerSettings = {
  bind_address: "127.0.0.1",
  event_scheduler: "OFF",
  skip_slave_start: "ON",
  tmpdir: ".", // a starting server deletes the temporary tables of every other server in its tmpdir
};

export const settingsAsArguments = (settings: MariadbServerSettings): string[] =>
  Object.entries(settings).map(([name, value]) => `--${name}=${value}`);

export const formatOptionFile = (settings: MariadbServerSettings): string =>
  [
    "[mariadbd]",
    ...Object.entries(settings).map(([name, value]) => `${name}=${JSON.stringify(value)}`),
    "",
  ].join("\n");

/** Reads what `formatOptionFile` wrote, also after a user has edited it. */
export const parseRestoredOptionFile = (text: string): MariadbServerSettings =>
  Object.fromEntries(
    [...text.matchAll(/^(\w+) *= *"?(.*?)"?$/gm)].map(([, name = "", value = ""]) => [name, value]),
  );
