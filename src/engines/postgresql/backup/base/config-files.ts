// Stores the configuration files that pg_basebackup leaves out because they are outside the data directory, as in Debian's layout.
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type pg from "pg";
import * as z from "zod";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import { destroyPostgresqlClient } from "../../target/connect.ts";
import type { RestoreTask, BaseBackupTask } from "../../../backup/contract.ts";
import { type ConfigReader, flattenConfig, isInsideDirectory } from "./config-tree.ts";
import { localServerPaths, type LocalServerPaths } from "../local-server.ts";
import { connectToSource } from "../source.ts";
import { readStoredFile } from "../../../backup/stored-file.ts";

const FILE = "config.json";
const READ_WITHIN_MS = 60_000;

const storedConfigSchema = z.object({
  format: z.literal("outlast-config=1"),
  paths: z.object({
    data_directory: z.string(),
    config_file: z.string(),
    hba_file: z.string(),
    ident_file: z.string(),
  }),
  /** By absolute path on the source: the text of each file, and the names in each included directory. */
  files: z.record(z.string(), z.string()),
  directories: z.record(z.string(), z.array(z.string())),
});
export type StoredConfigFiles = Readonly<z.infer<typeof storedConfigSchema>>;

/** Roles without pg_read_all_settings get no rows. */
const PATHS = `select name, setting from pg_catalog.pg_settings
  where name in ('data_directory', 'config_file', 'hba_file', 'ident_file')`;
/**
 * An agent generates its server's files around the user's own (src/engines/postgresql/config/user-config.ts). Only the user's files are
 * useful elsewhere.
 */
const USERS_PATHS = `select pg_catalog.current_setting('outlast.settings_file', true) as config_file,
  pg_catalog.current_setting('outlast.access_file', true) as hba_file`;
const GENERATED_BY_AGENT = /^# Written by outlast/m;
/** insufficient_privilege, undefined_file, wrong_object_type. */
const NOT_READABLE = ["42501", "58P01", "42809"];
const NOT_READABLE_LOCALLY = ["ENOENT", "EACCES", "EPERM", "EISDIR", "ENOTDIR"];
const ADVICE =
  "run the backup on the database host as the server's user, or grant the backup role pg_read_all_settings, pg_read_server_files and EXECUTE on pg_read_binary_file(text) and pg_ls_dir(text)";

const nullOn =
  (codes: readonly string[]) =>
  (cause: unknown): null => {
    if (codes.includes((cause as { readonly code?: string }).code ?? "")) return null;
    throw cause;
  };

export const localConfigReader: ConfigReader = {
  read: (path) => readFile(path, "utf8").catch(nullOn(NOT_READABLE_LOCALLY)),
  list: (path) => readdir(path).catch(nullOn(NOT_READABLE_LOCALLY)),
};

function serverFiles(client: pg.Client): ConfigReader {
  const values = <Value>(call: string, path: string) =>
    client
      .query<{ value: Value }>(`select pg_catalog.${call}($1) as value`, [path])
      .then(({ rows }) => rows.map(({ value }) => value), nullOn(NOT_READABLE));
  return {
    read: async (path) => (await values<Buffer>("pg_read_binary_file", path))?.[0]?.toString() ?? null,
    list: (path) => values<string>("pg_ls_dir", path),
  };
}

/** Returns the snapshot for `record.config`. null: no file is outside the data directory, or the role cannot find out. */
export async function storeConfigFiles(task: BaseBackupTask): Promise<string | null> {
  const { repository, id, signal } = task;
  const timeoutSignal = AbortSignal.any([signal, AbortSignal.timeout(READ_WITHIN_MS)]);
  const config = await withClient({ ...task, signal: timeoutSignal }, (client) =>
    readConfig(client, task.progress),
  ).catch((cause: unknown) => {
    if (signal.aborted) throw cause;
    // A base backup without its configuration is better than none.
    task.progress(
      `warning: the configuration files could not be read, so those outside the data directory are not backed up: ${errorMessage(cause)}`,
    );
    return null;
  });
  if (config === null) return null;
  return (await repository.storeText(JSON.stringify(config), { id, file: FILE }, signal)).snapshot;
}

async function withClient<T>(task: BaseBackupTask, body: (client: pg.Client) => Promise<T>): Promise<T> {
  const client = await connectToSource(task);
  const close = () => destroyPostgresqlClient(client);
  task.signal.addEventListener("abort", close);
  try {
    return await body(client);
  } finally {
    task.signal.removeEventListener("abort", close);
    close();
  }
}

async function readConfig(
  client: pg.Client,
  warn: (line: string) => void,
): Promise<StoredConfigFiles | null> {
  const { rows } = await client.query<{ name: string; setting: string }>(PATHS);
  const reportedPaths = storedConfigSchema.shape.paths.safeParse(
    Object.fromEntries(rows.map(({ name, setting }) => [name, setting])),
  );
  const local = await localServerPaths(client, reportedPaths.data ?? null);
  const paths = reportedPaths.data ?? local;
  if (paths === null) {
    warn(
      `warning: configuration files outside the data directory, if there are any, are not backed up: ${ADVICE}`,
    );
    return null;
  }
  const readers = [serverFiles(client), ...(local === null ? [] : [localConfigReader])];
  const userPaths = z
    .object({ config_file: z.string().min(1), hba_file: z.string().min(1) })
    .safeParse((await client.query(USERS_PATHS)).rows[0]);
  const { config, missing } = await collect({ ...paths, ...userPaths.data }, readers);
  if (!userPaths.success && GENERATED_BY_AGENT.test(config?.files[paths.config_file] ?? "")) return null;
  const outside = missing.filter((path) => !isInsideDirectory(paths.data_directory, path));
  if (outside.length > 0)
    warn(
      `warning: configuration files are not readable, so they are not backed up: ${outside.join(", ")}; ${ADVICE}`,
    );
  return config;
}

/** `config` is null if the base backup contains all files, under the default names and with relative includes. */
async function collect(paths: LocalServerPaths, readers: readonly ConfigReader[]) {
  const files: Record<string, string> = {};
  const directories: Record<string, string[]> = {};
  const isOutside = (path: string) => !isInsideDirectory(paths.data_directory, path);
  const recording: ConfigReader = {
    async read(path) {
      let text: string | null = null;
      for (const reader of readers) text ??= await reader.read(path);
      if (text !== null) files[path] = text;
      return text;
    },
    async list(path) {
      let names: readonly string[] | null = null;
      for (const reader of readers) names ??= await reader.list(path);
      if (names !== null) directories[path] = [...names];
      return names;
    },
  };
  const missing: string[] = [];
  let isSelfContained = true;
  for (const [file, name, syntax] of [
    [paths.config_file, "postgresql.conf", "settings"],
    [paths.hba_file, "pg_hba.conf", "rules"],
    [paths.ident_file, "pg_ident.conf", "rules"],
  ] as const) {
    const flat = await flattenConfig(file, syntax, recording);
    const isOptional =
      file === paths.ident_file &&
      paths.hba_file in files &&
      !/^[^#\n]*\bmap=/m.test(files[paths.hba_file] ?? "");
    missing.push(...(flat?.missing ?? (isOptional ? [] : [file])));
    const includesOutside = flat?.includes.some(
      ({ path, asWritten }) => isOutside(path) || asWritten.startsWith("/"),
    );
    if (file !== join(paths.data_directory, name) || includesOutside === true) isSelfContained = false;
  }
  const config: StoredConfigFiles = { format: "outlast-config=1", paths, files, directories };
  return { config: isSelfContained ? null : config, missing };
}

/** null: the backup has no such snapshot. */
export async function fetchConfigFiles(task: RestoreTask): Promise<StoredConfigFiles | null> {
  const { repository, choice, signal } = task;
  const snapshot = choice.backup.config ?? null;
  if (snapshot === null) return null;
  const stored = await readStoredFile(repository, snapshot, `/${FILE}`, signal);
  return storedConfigSchema.parse(JSON.parse(stored.toString()));
}
