// Collects connection parameters with libpq's precedence: the connection string, then the service file, then the environment.
import { join } from "node:path";
import { readText, readUserText } from "../../../platform/runtime/files/files.ts";
import type { TargetOptions } from "../../contracts/engine.ts";
import { readOptionFile, invalidOption } from "../../connection-string/option-values.ts";
import { redactedUrl, type TargetUrl } from "../../connection-string/target-url.ts";
import { type LibpqKeyword, LIBPQ_VARIABLES, LIBPQ_KEYWORDS } from "./keywords.ts";
import { didYouMean } from "../../../core/text/suggest.ts";
import {
  isSettingsOption,
  isSecretOption,
  looksLikeOptionName,
  hasJoinedSettings,
} from "../../connection-string/dialect.ts";

export type LibpqParameters = Pick<ReadonlyMap<LibpqKeyword, string>, "get">;

/** libpq has its directory compiled in: these are Debian's, the RPM packages' and that of a build from source. */
const SYSTEM_DIRECTORIES = ["/etc/postgresql-common", "/etc/sysconfig/pgsql", "/usr/local/pgsql/etc"];

/** As in libpq, a URL with several hosts always sets `port`, so PGPORT does not apply to it. */
function urlParameters({ hosts, user, password, path, options }: TargetUrl): ReadonlyMap<string, string> {
  const parts = Object.entries({
    host: hosts.map(({ host }) => host).join(","),
    port: hosts.map(({ port }) => port ?? "").join(","),
    user: user ?? "",
    password: password ?? "",
    dbname: path,
  });
  return new Map([...parts.filter(([, value]) => value !== ""), ...options]);
}

async function serviceOf(name: string, { url, env, home }: TargetOptions) {
  const serviceFile = env["PGSERVICEFILE"];
  const directories = env["PGSYSCONFDIR"] ? [env["PGSYSCONFDIR"]] : SYSTEM_DIRECTORIES;
  const files = [
    serviceFile || join(home, ".pg_service.conf"),
    ...directories.map((directory) => join(directory, "pg_service.conf")),
  ];
  for (const file of files) {
    const text =
      file === serviceFile
        ? await readOptionFile(file, "the service file (PGSERVICEFILE)", redactedUrl(url), readUserText)
        : await readText(file).catch((cause: unknown) => {
            throw invalidOption(
              `the service file cannot be read: ${String(cause)}`,
              file,
              "check its permissions",
            );
          });
    const service = text === null ? null : parseServiceFile(text, name, file);
    if (service !== null) return service;
  }
  throw invalidOption(
    `the service "${name}" is not defined`,
    redactedUrl(url),
    `add the section [${name}] to one of: ${files.join(", ")}`,
  );
}

/** Throws TARGET_OPTION or TARGET_FILE (exit 2). */
export async function resolveLibpqParameters(options: TargetOptions): Promise<LibpqParameters> {
  const { url, env } = options;
  const fromUrl = urlParameters(url);
  const name = fromUrl.get("service") ?? env["PGSERVICE"];
  const service = name ? await serviceOf(name, options) : null;
  const variable = (keyword: LibpqKeyword) => {
    const value = env[LIBPQ_VARIABLES[keyword] ?? ""] || undefined;
    return value ?? (keyword === "sslmode" && env["PGREQUIRESSL"] === "1" ? "require" : undefined);
  };
  return { get: (keyword) => fromUrl.get(keyword) ?? service?.get(keyword) ?? variable(keyword) };
}

// Reads one service from pg_service.conf, as the PostgreSQL manual describes it ("The Connection Service File"). Pure.

/** Returns null if the file does not define the service. Throws TARGET_OPTION (exit 2), which never quotes a value. */
function parseServiceFile(text: string, service: string, file: string): ReadonlyMap<string, string> | null {
  const lines = text.split(/\r\n|\n|\r/).map((line) => line.trim());
  const start = lines.findIndex((line) => line.startsWith(`[${service}]`));
  if (start < 0) return null;
  const parameters = new Map<string, string>();
  for (const [index, line] of lines.entries()) {
    if (index <= start || line === "" || line.startsWith("#")) continue;
    if (line.startsWith("[")) break;
    const refused = (what: string) =>
      invalidOption(what, `${file}:${index + 1}`, "write one libpq parameter per line, as keyword=value");
    const [, name, value = ""] = /^(\w+)\s*=\s*(.*)$/s.exec(line) ?? [];
    if (name === undefined) throw refused("the line is not keyword=value (LDAP lookups are not supported)");
    if (name === "service") throw refused("a service cannot refer to another service");
    if (!LIBPQ_KEYWORDS.includes(name)) {
      const hint = didYouMean(name, LIBPQ_KEYWORDS);
      throw refused(
        `the parameter ${hint !== "" || looksLikeOptionName(name) ? `"${name}" ` : ""}is not known${hint}`,
      );
    }
    if (!isSecretOption(name) && !isSettingsOption(name) && hasJoinedSettings(value))
      throw refused(`the value of ${name} runs into another setting or contains credentials`);
    // As in libpq, the first value wins.
    if (!parameters.has(name)) parameters.set(name, value);
  }
  return parameters;
}
