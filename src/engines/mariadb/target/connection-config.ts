// Resolves a MySQL URL to servers, account and TLS settings: the URL first, then ~/.my.cnf, then the variables of the mysql client.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import type { SslOptions } from "mysql2";
import { readPemText, readText } from "../../../platform/runtime/files/files.ts";
import type { TargetOptions } from "../../contracts/engine.ts";
import {
  parseBooleanOption,
  parseEnumOption,
  invalidOption,
  parseTimeoutOption,
  TLS_VERSIONS,
  unsupportedOption,
  unreadableFile,
} from "../../connection-string/option-values.ts";
import { parseTargetPort } from "../../connection-string/syntax.ts";
import { redactedUrl, type TargetUrl } from "../../connection-string/target-url.ts";
import { normaliseMysqlOption, MYSQL_PORT, UNSUPPORTED_MYSQL_OPTIONS } from "./dialect.ts";
import { type MysqlOptionFile, parseClientOptionFile } from "./option-file.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";

export type MysqlEndpoint =
  | { readonly kind: "address"; readonly host: string; readonly port: number }
  | { readonly kind: "socket"; readonly file: string };

export interface MysqlConnectionConfig {
  readonly endpoints: readonly [MysqlEndpoint, ...MysqlEndpoint[]];
  readonly user: string;
  readonly password: string;
  /** Null if the URL names no database. */
  readonly database: string | null;
  /** The database in which the run creates its tables; null if it creates its own database. */
  readonly tablesDatabase: string | null;
  /** The application's session variables, each as "name = value". */
  readonly sessionVariables: readonly string[];
  /** Shared by all connections; null without TLS. */
  readonly tls: SslOptions | null;
  /** Fall back to a plain connection if the server has no TLS. */
  readonly allowsPlaintext: boolean;
  /** Per server; 0 means no limit. */
  readonly connectTimeoutMs: number;
  /** The "!include" lines of ~/.my.cnf, whose files are not read. */
  readonly unreadIncludes: readonly string[];
}

/** From the weakest to the strongest. */
const STRENGTHS = ["disabled", "preferred", "required", "verify-ca", "verify-identity"] as const;
type Mode = (typeof STRENGTHS)[number];
type OptionValues = ReadonlyMap<string, string>;

/** The MySQL and MariaDB names of the modes. */
const MODES: Readonly<Record<string, Mode>> = {
  disabled: "disabled",
  disable: "disabled",
  preferred: "preferred",
  required: "required",
  trust: "required",
  "verify-ca": "verify-ca",
  "verify-identity": "verify-identity",
  "verify-full": "verify-identity",
};

/** Like MySQL's clients, ignores a world-writable file. */
async function readUserOptionFile(home: string): Promise<MysqlOptionFile> {
  const path = join(home, ".my.cnf");
  const stats = await stat(path).catch(ifMissingOrForbidden(null)); // the file is optional
  if (stats === null || !stats.isFile() || (process.platform !== "win32" && (stats.mode & 0o002) !== 0))
    return { options: new Map(), included: [] };
  return parseClientOptionFile((await readText(path)) ?? "");
}

/** As in the standard clients, specifying a CA enables verification unless the mode says otherwise. */
function modeOf(options: OptionValues, where: string): Mode {
  const modeName = options.get("sslmode");
  if (modeName !== undefined) {
    const mode = MODES[modeName.toLowerCase().replaceAll("_", "-")];
    if (mode !== undefined) return mode;
    throw invalidOption(
      `invalid value for ssl-mode: "${modeName}"`,
      where,
      "use one of: DISABLED, PREFERRED, REQUIRED, VERIFY_CA, VERIFY_IDENTITY",
    );
  }
  const flag = (name: string) => {
    const value = options.get(normaliseMysqlOption(name));
    return value === undefined ? undefined : parseBooleanOption(name, value, where);
  };
  if (flag("skip-ssl") || flag("ssl") === false) return "disabled";
  if (flag("ssl-verify-server-cert")) return "verify-identity";
  if (options.has("sslca")) return "verify-ca";
  return flag("ssl") ? "required" : "preferred";
}

/** The option file can strengthen what the URL implies, but it cannot weaken it or override the URL's ssl-mode. */
function modeOfBoth(urlOptions: OptionValues, mergedOptions: OptionValues, where: string): Mode {
  const urlMode = modeOf(urlOptions, where);
  if (urlOptions.has("sslmode") || urlMode === "disabled") return urlMode;
  const merged = modeOf(mergedOptions, where);
  return urlMode !== "preferred" && STRENGTHS.indexOf(urlMode) > STRENGTHS.indexOf(merged) ? urlMode : merged;
}

function versionsOf(list: string, where: string): Pick<SslOptions, "minVersion" | "maxVersion"> {
  const versionNames = list.split(",").filter((version) => version !== "");
  const versions = versionNames
    .map((version) =>
      parseEnumOption("tls-version", version.trim().replace("v1.0", "v1"), TLS_VERSIONS, where),
    )
    .toSorted();
  const [minVersion, maxVersion] = [versions[0], versions.at(-1)];
  return minVersion === undefined || maxVersion === undefined ? {} : { minVersion, maxVersion };
}

async function tlsOf(mode: Mode, options: OptionValues, where: string): Promise<SslOptions> {
  const read = async (option: string): Promise<string | undefined> => {
    const path = options.get(option);
    if (path === undefined || path === "") return undefined;
    try {
      return await readPemText(path);
    } catch (cause) {
      throw unreadableFile("a file that the connection needs", where, cause);
    }
  };
  const unsupported = UNSUPPORTED_MYSQL_OPTIONS.find((name) => options.get(normaliseMysqlOption(name)));
  if (unsupported !== undefined) throw unsupportedOption(`${unsupported} in ~/.my.cnf`, where);
  const [ca, cert, key] = [await read("sslca"), await read("sslcert"), await read("sslkey")];
  return {
    rejectUnauthorized: mode.startsWith("verify"),
    verifyIdentity: mode === "verify-identity",
    ...versionsOf(options.get("tlsversion") ?? "", where),
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  };
}

function tablesDatabaseOf({ options, path }: TargetUrl, where: string): string | null {
  const placement = parseEnumOption(
    "place",
    options.get("place") ?? "database",
    ["database", "tables"],
    where,
  );
  if (placement === "database") return null;
  if (path !== "") return path;
  throw invalidOption(
    "place=tables requires a database",
    where,
    "specify the database in which to create the tables: mysql://HOST/DATABASE?place=tables",
  );
}

/** Parses sessionVariables in the format of both Java connectors, for example wsrep_sync_wait=1,time_zone='+00:00'. */
function sessionOf(text: string, where: string): readonly string[] {
  const variables = text.split(",").map((one) => one.trim());
  const invalid = variables.find(
    (one) => one !== "" && !/^[a-z_]\w*\s*=\s*(?:'[^'\\]*'|[\w.-]+)$/i.test(one),
  );
  if (invalid === undefined) return variables.filter((one) => one !== "");
  throw invalidOption(
    `entry ${variables.indexOf(invalid) + 1} of sessionVariables is not NAME=VALUE`,
    where,
    "write NAME=VALUE,NAME='TEXT'; values must not contain commas",
  );
}

/** Throws (exit 2) for invalid options and unreadable files. */
export async function resolveMysqlConnection(target: TargetOptions): Promise<MysqlConnectionConfig> {
  const { url, env, home } = target;
  const where = redactedUrl(url);
  const file = await readUserOptionFile(home);
  const byPlainName = (options: OptionValues): OptionValues =>
    new Map([...options].map(([name, value]) => [normaliseMysqlOption(name.replace(/^loose-/, "")), value]));
  const urlOptions = byPlainName(url.options);
  const options = new Map([...byPlainName(file.options), ...urlOptions]);
  const option = (name: string, variable: string): string | undefined =>
    options.get(name) || env[variable] || undefined;
  const port = parseTargetPort(option("port", "MYSQL_TCP_PORT") ?? String(MYSQL_PORT));
  if (port === null)
    throw invalidOption(
      "the port in ~/.my.cnf or MYSQL_TCP_PORT is invalid",
      where,
      "use a number from 1 to 65535",
    );
  const host = option("host", "MYSQL_HOST");
  const socket = option("socket", "MYSQL_UNIX_PORT");
  const [first, ...rest] = url.hosts.map(
    (one): MysqlEndpoint =>
      one.host.startsWith("/")
        ? { kind: "socket", file: one.host }
        : { kind: "address", host: one.host || "localhost", port: one.port ?? port },
  );
  const protocolName = urlOptions.get("protocol")?.toLowerCase();
  const protocol =
    protocolName === undefined ? null : parseEnumOption("protocol", protocolName, ["tcp", "socket"], where);
  if (protocol === "socket" && socket === undefined)
    throw invalidOption("protocol=socket needs the socket's path", where, "add socket=PATH");
  const hasNoHost = first === undefined && host === undefined && !urlOptions.has("port");
  const usesSocket =
    socket !== undefined &&
    (protocol === null ? urlOptions.has("socket") || hasNoHost : protocol === "socket");
  const mode = modeOfBoth(urlOptions, options, where);
  return {
    endpoints: usesSocket
      ? [{ kind: "socket", file: socket }]
      : [first ?? { kind: "address", host: host ?? "localhost", port }, ...rest],
    user: url.user ?? option("user", "USER") ?? env["USERNAME"] ?? "root",
    password: url.password ?? option("password", "MYSQL_PWD") ?? "",
    database: url.path || null,
    tablesDatabase: tablesDatabaseOf(url, where),
    sessionVariables: sessionOf(url.options.get("sessionVariables") ?? "", where),
    tls: mode === "disabled" || usesSocket ? null : await tlsOf(mode, options, where),
    allowsPlaintext: mode === "preferred",
    connectTimeoutMs: parseTimeoutOption("connect-timeout", options.get("connecttimeout") || "0", where),
    unreadIncludes: file.included,
  };
}
