// One connection as libpq's users know it: the same options and variables, TLS by `sslmode`, several hosts. No startup
// option is sent that a pooler between would refuse, and never a CancelRequest.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import pg from "pg";
import { OutlastError } from "../../../domain/outcome.ts";
import { readWritten } from "../../../runtime/files.ts";
import type { TargetOptions } from "../../contract.ts";
import type { TargetHost } from "../../target-url.ts";
import { shownUrl } from "../../target-url.ts";
import { passwordFor } from "./password-file.ts";

const SSL_MODES = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] as const;
const SESSIONS = ["any", "read-write", "primary", "read-only", "standby", "prefer-standby"] as const;
const PORT = 5432;

export interface Reach {
  readonly hosts: readonly [TargetHost, ...TargetHost[]];
  readonly user: string;
  readonly database: string;
  /** null: none is known for this host; then the server asks for one in vain, or for none. */
  readonly password: (host: TargetHost) => string | null;
  readonly applicationName: string;
  /** null: without TLS. */
  readonly tls: ConnectionOptions | null;
  /** TLS where the server has it. */
  readonly plainToo: boolean;
  /** Only a server that takes writes will do. */
  readonly writable: boolean;
  /** A physical replication connection, which takes replication commands instead of SQL. */
  readonly replication?: boolean;
}

const oneOf = <T extends string>(name: string, value: string, known: readonly T[], where: string): T => {
  const found = known.find((one) => one === value);
  if (found !== undefined) return found;
  throw new OutlastError(
    {
      code: "TARGET_OPTION",
      definite: true,
      what: `${name} is "${value}"`,
      where,
      next: `one of: ${known.join(", ")}`,
    },
    2,
  );
};

async function fileOf(path: string, where: string): Promise<string> {
  try {
    return await readWritten(path);
  } catch (cause) {
    throw new OutlastError(
      {
        code: "TARGET_FILE",
        definite: true,
        what: `a file of the connection can't be read: ${(cause as Error).message}`,
        where,
        next: "name a file that is there and that you may read",
        cause,
      },
      2,
    );
  }
}

const optionalFile = async (path: string): Promise<string | undefined> => {
  try {
    return await readWritten(path);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw cause;
  }
};

/** From URL, then the variables that libpq knows. Throws (exit 2) for values that libpq would refuse. */
export async function reachOf({ url, env, home }: TargetOptions): Promise<Reach> {
  const where = shownUrl(url);
  const option = (name: string, variable: string): string | undefined =>
    url.options.get(name) || env[variable] || undefined;
  const mode = oneOf("sslmode", option("sslmode", "PGSSLMODE") ?? "prefer", SSL_MODES, where);
  const fallback = url.hosts.length > 1 ? "read-write" : "any";
  const session = option("target_session_attrs", "PGTARGETSESSIONATTRS") ?? fallback;
  const attributes = oneOf("target_session_attrs", session, SESSIONS, where);
  const named = (option("host", "PGHOST") ?? "localhost").split(",");
  const ports = (option("port", "PGPORT") ?? "").split(",");
  const listed = named.map((host, at) => {
    const port = ports[at] ?? (ports.length === 1 ? ports[0] : "");
    return { host, port: port === undefined || port === "" ? null : Number(port) };
  });
  const [first = { host: "localhost", port: null }, ...rest] = url.hosts.length > 0 ? url.hosts : listed;
  const user = url.user ?? option("user", "PGUSER") ?? env["USER"] ?? env["USERNAME"] ?? "postgres";
  const database = url.path || option("dbname", "PGDATABASE") || user;
  const given = url.password ?? option("password", "PGPASSWORD") ?? null;
  const kept = given === null ? await passwordFile(env["PGPASSFILE"] ?? join(home, ".pgpass")) : null;
  return {
    hosts: [first, ...rest],
    user,
    database,
    password: ({ host, port }) =>
      given ?? (kept === null ? null : passwordFor(kept, { host, port: port ?? PORT, database, user })),
    applicationName: option("application_name", "PGAPPNAME") ?? "outlast measure",
    tls: mode === "disable" ? null : await tlsOf(mode, option, home, where),
    plainToo: mode === "allow" || mode === "prefer",
    writable: attributes === "read-write" || attributes === "primary",
  };
}

/** As libpq: one that others may read is not used. */
async function passwordFile(path: string): Promise<string | null> {
  const found = await stat(path).catch(() => null); // most people have none
  if (found === null || !found.isFile() || (process.platform !== "win32" && (found.mode & 0o077) !== 0))
    return null;
  return await readWritten(path);
}

async function tlsOf(
  mode: Exclude<(typeof SSL_MODES)[number], "disable">,
  option: (name: string, variable: string) => string | undefined,
  home: string,
  where: string,
): Promise<ConnectionOptions> {
  const own = (name: string) => join(home, ".postgresql", name);
  const read = async (name: string, variable: string, file: string) => {
    const path = option(name, variable);
    return path === undefined ? await optionalFile(own(file)) : await fileOf(path, where);
  };
  const system = option("sslrootcert", "PGSSLROOTCERT") === "system";
  const ca = system ? undefined : await read("sslrootcert", "PGSSLROOTCERT", "root.crt");
  const cert = await read("sslcert", "PGSSLCERT", "postgresql.crt");
  const key = await read("sslkey", "PGSSLKEY", "postgresql.key");
  // As libpq has it: "require" with a root certificate checks the chain.
  const checked = system || mode.startsWith("verify") || (mode === "require" && ca !== undefined);
  return {
    rejectUnauthorized: checked,
    ...(mode === "verify-full" || system ? {} : { checkServerIdentity: () => undefined }),
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  };
}

export const destroy = (client: pg.Client): void => void client.connection.stream.destroy();

const hasNoTls = (cause: unknown): boolean =>
  cause instanceof Error && /does not support SSL connections/.test(cause.message);

/** Whether each host has TLS is found out once. */
export const plainHosts = (): Set<TargetHost> => new Set();

export interface Dialled {
  readonly client: pg.Client;
  /** What PostgreSQL 14 and newer say of themselves at the start; null: not told, as by a pooler. */
  readonly standby: boolean | null;
}

interface ParameterStatus {
  readonly parameterName: string;
  readonly parameterValue: string;
}

/** Throws what the driver throws. */
export async function dialHost(
  reach: Reach,
  host: TargetHost,
  plain: Set<TargetHost>,
  signal: AbortSignal,
): Promise<Dialled> {
  const attempt = async (tls: ConnectionOptions | null): Promise<Dialled> => {
    const client = new pg.Client({
      host: host.host,
      port: host.port ?? PORT,
      user: reach.user,
      database: reach.database,
      // "" and not nothing: the driver would look for one by itself, and warn.
      password: reach.password(host) ?? "",
      application_name: reach.applicationName,
      ssl: tls === null || host.host.startsWith("/") ? false : tls,
      ...(reach.replication === true ? { replication: "true" } : {}),
    });
    // An idle connection that breaks tells it here; who uses it next sees that it has ended.
    client.on("error", () => destroy(client));
    let standby: boolean | null = null;
    client.connection.on("parameterStatus", ({ parameterName, parameterValue }: ParameterStatus) => {
      if (parameterName === "in_hot_standby") standby = parameterValue === "on";
    });
    const abort = () => destroy(client);
    signal.addEventListener("abort", abort, { once: true });
    try {
      signal.throwIfAborted();
      await client.connect();
      return { client, standby };
    } catch (cause) {
      destroy(client);
      throw cause;
    } finally {
      signal.removeEventListener("abort", abort);
    }
  };
  if (reach.tls === null || plain.has(host)) return await attempt(null);
  try {
    return await attempt(reach.tls);
  } catch (cause) {
    if (!reach.plainToo || !hasNoTls(cause)) throw cause;
    plain.add(host);
    return await attempt(null);
  }
}
