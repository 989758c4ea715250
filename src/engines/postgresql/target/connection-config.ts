// Resolves a connection string to the servers, role and protection that psql would use.
import { stat } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";
import { readText } from "../../../platform/runtime/files/files.ts";
import type { TargetOptions } from "../../contracts/engine.ts";
import {
  parseEnumOption,
  invalidOption,
  parseTimeoutOption,
  unsupportedOption,
} from "../../connection-string/option-values.ts";
import { parseTargetPort } from "../../connection-string/syntax.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import { type AuthenticationPolicy, parseAuthenticationPolicy } from "./authentication.ts";
import { type LibpqKeyword, POSTGRESQL_PORT } from "./keywords.ts";
import { type LibpqParameters, resolveLibpqParameters } from "./parameters.ts";
import { lookUpPgpass } from "./password-file.ts";
import { type LibpqTls, resolveLibpqTls } from "./tls.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";

const SESSIONS = ["any", "read-write", "primary", "read-only", "standby", "prefer-standby"] as const;
export type SessionAttributes = (typeof SESSIONS)[number];

export interface LibpqEndpoint {
  /** The name for the certificate and the password file, or the directory of a socket. */
  readonly host: string;
  readonly port: number;
  /** `hostaddr`: the address to connect to instead of looking `host` up. */
  readonly address: string | null;
}

export interface LibpqConfig {
  readonly servers: readonly [LibpqEndpoint, ...LibpqEndpoint[]];
  readonly user: string;
  readonly database: string;
  /** From the connection string, the service file or PGPASSWORD. */
  readonly givenPassword: string | null;
  /** `givenPassword`, or the password file's. */
  readonly password: (server: LibpqEndpoint) => string | null;
  readonly applicationName: string;
  /** Command-line options for the server; null if none are given. */
  readonly serverOptions: string | null;
  /** Per server; 0 means no limit. */
  readonly connectTimeoutMs: number;
  readonly tls: LibpqTls;
  readonly authentication: AuthenticationPolicy;
  /** target_session_attrs; null if it is not given. */
  readonly sessionAttributes: SessionAttributes | null;
  /** A physical replication connection, which takes replication commands instead of SQL. */
  readonly replication?: boolean;
}

/** For each parameter that Outlast does not implement, the values that have no effect. */
const HARMLESS: readonly (readonly [LibpqKeyword, RegExp])[] = [
  ["gssencmode", /^(?:disable|allow|prefer)$/],
  ["requirepeer", /^$/],
  ["replication", /^(?:|0|false|off|no)$/i],
  ["min_protocol_version", /^3\.0$/],
  ["scram_client_key", /^$/],
  ["scram_server_key", /^$/],
  ["oauth_issuer", /^$/],
  ["oauth_client_id", /^$/],
  ["oauth_client_secret", /^$/],
  ["oauth_scope", /^$/],
];

function serversOf(parameters: LibpqParameters, where: string): LibpqConfig["servers"] {
  const list = (keyword: LibpqKeyword) => (parameters.get(keyword) || null)?.split(",") ?? [];
  const [hosts, addresses, ports] = [list("host"), list("hostaddr"), list("port")];
  const count = Math.max(1, hosts.length, addresses.length);
  if (hosts.length > 0 && addresses.length > 0 && hosts.length !== addresses.length)
    throw invalidOption("host and hostaddr differ in length", where, "give one hostaddr for each host");
  if (ports.length > 1 && ports.length !== count)
    throw invalidOption("host and port differ in length", where, "give one port, or one for each host");
  const server = (index: number): LibpqEndpoint => {
    const text = ports[ports.length === 1 ? 0 : index];
    const port = text ? parseTargetPort(text) : POSTGRESQL_PORT;
    if (port === null)
      throw invalidOption(`invalid value for port: "${text}"`, where, "use a number from 1 to 65535");
    const address = addresses[index] || null;
    if (address !== null && isIP(address) === 0)
      throw invalidOption(
        `invalid value for hostaddr: "${address}"`,
        where,
        "use an IP address, or host for a name",
      );
    return { host: hosts[index] || address || "localhost", port, address };
  };
  return [server(0), ...Array.from({ length: count - 1 }, (_, index) => server(index + 1))];
}

/** As in libpq, a file that others may read is not used. */
async function passwordFile(path: string): Promise<string | null> {
  const stats = await stat(path).catch(ifMissingOrForbidden(null)); // most users have none
  if (stats === null || !stats.isFile() || (process.platform !== "win32" && (stats.mode & 0o077) !== 0))
    return null;
  return await readText(path);
}

/** Throws TARGET_OPTION or TARGET_FILE (exit 2) for what libpq would refuse and what Outlast cannot honour. */
export async function resolveLibpqConfig(options: TargetOptions): Promise<LibpqConfig> {
  const { url, env, home } = options;
  const where = redactedUrl(url);
  const parameters = await resolveLibpqParameters(options);
  for (const [keyword, harmless] of HARMLESS) {
    const value = parameters.get(keyword);
    if (value !== undefined && !harmless.test(value))
      throw unsupportedOption(
        `the given ${keyword}`,
        where,
        "remove it from the string, the service or the environment",
      );
  }
  const user = parameters.get("user") || env["USER"] || env["USERNAME"] || "postgres";
  const database = parameters.get("dbname") || user;
  const givenPassword = parameters.get("password") || null;
  const pgpassText =
    givenPassword === null ? await passwordFile(parameters.get("passfile") || join(home, ".pgpass")) : null;
  const session = parameters.get("target_session_attrs");
  return {
    servers: serversOf(parameters, where),
    user,
    database,
    givenPassword,
    password: ({ host, port }) =>
      givenPassword ??
      (pgpassText === null ? null : lookUpPgpass(pgpassText, { host, port, database, user })),
    applicationName:
      parameters.get("application_name") || parameters.get("fallback_application_name") || "outlast measure",
    serverOptions: parameters.get("options") ?? null,
    connectTimeoutMs: parseTimeoutOption("connect_timeout", parameters.get("connect_timeout") || "0", where),
    tls: await resolveLibpqTls(parameters, home, where),
    authentication: parseAuthenticationPolicy(parameters, where),
    sessionAttributes:
      session === undefined ? null : parseEnumOption("target_session_attrs", session, SESSIONS, where),
  };
}
