// Resolves a Redis URL in the forms that common clients use. The Sentinel form follows Redis-Sentinel-Url, LangChain
// and Prefect, and its variant with ?sentinelMasterId=… follows Lettuce. The TLS options are named as in redis-py.
//
//   redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE]                        valkey:// is the same; rediss://, valkeys://: TLS
//   redis+sentinel://[USER:PASSWORD@]SENTINEL[:PORT][,…]/SERVICE[/DATABASE]
//   redis+cluster://[USER:PASSWORD@]NODE[:PORT][,…]
import type { ConnectionOptions } from "node:tls";
import type { OutlastError } from "../../../core/outcome.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { readPemText } from "../../../platform/runtime/files/files.ts";
import type { TargetOptions } from "../../contracts/engine.ts";
import { redactedUrl, type TargetHost } from "../../connection-string/target-url.ts";
import { invalidOption } from "../../connection-string/option-values.ts";

export interface RedisAddress {
  /** A name, an address, or the path of a socket file. */
  readonly host: string;
  readonly port: number;
}

export interface RedisLogin {
  readonly user: string | null;
  readonly password: string | null;
}

export interface RedisConnectionConfig {
  readonly kind: "server" | "sentinel" | "cluster";
  /** With Sentinel, the addresses of the sentinels. */
  readonly hosts: readonly [RedisAddress, ...RedisAddress[]];
  readonly login: RedisLogin;
  readonly sentinelLogin: RedisLogin;
  /** The master's name in Sentinel. */
  readonly service: string;
  readonly database: number;
  /** Null without TLS. */
  readonly tls: ConnectionOptions | null;
  /** How many replicas must have a write before it counts as acknowledged. */
  readonly replicas: number;
  /** The URL for messages, without a password. */
  readonly displayUrl: string;
}

const SCHEME = /^(?:redis|valkey)(s?)(?:[+-](sentinel|cluster))?$/;
const PORTS = { server: 6379, cluster: 6379, sentinel: 26_379 } as const;
const REPLICAS_MAX = 16;

/** Throws (exit 2) for an invalid URL or option. */
export async function resolveRedisConnection({ url, env }: TargetOptions): Promise<RedisConnectionConfig> {
  const password = (url.password ?? (url.options.get("password") || env["REDISCLI_AUTH"])) || null;
  const displayUrl = redactedUrl({ ...url, password });
  const refused = (what: string, next: string) => invalidOption(what, displayUrl, next);
  const [, tlsSuffix, topology] = SCHEME.exec(url.scheme) ?? [];
  if (tlsSuffix === undefined)
    throw refused(
      `${url.scheme}:// is not a Redis or Valkey URL scheme`,
      "use redis://, rediss:// (TLS), redis+sentinel:// or redis+cluster://, or the same schemes with valkey",
    );
  const kind = topology === "sentinel" || topology === "cluster" ? topology : "server";
  for (const [name, value] of url.options) {
    if (name.startsWith("ssl_") && tlsSuffix === "" && !/^(?:|false|(?:cert_)?none)$/i.test(value))
      throw refused(
        `the option "${name}" needs TLS, which ${url.scheme}:// does not use`,
        "write rediss:// or valkeys://",
      );
    if (name.startsWith("sentinel") && kind !== "sentinel")
      throw refused(
        `the option "${name}" needs Sentinel, which ${url.scheme}:// does not use`,
        "write redis+sentinel://",
      );
  }
  const parseNumber = (text: string, what: string, max: number): number => {
    if (!/^\d{1,6}$/.test(text) || Number(text) > max)
      throw refused(`invalid value for ${what}: "${text}"`, `write a number from 0 to ${max}`);
    return Number(text);
  };
  const option = (name: string) => url.options.get(name) || undefined;
  const path = url.path.split("/").filter((part) => part !== "");
  const service = kind === "sentinel" ? (option("sentinelMasterId") ?? path.shift() ?? "mymaster") : "";
  if (path.length > 1)
    throw refused(
      `"${url.path}" is not a database number`,
      "put the database number after the host: redis://HOST/0",
    );
  const address = ({ host, port }: TargetHost): RedisAddress => ({ host, port: port ?? PORTS[kind] });
  const [first = { host: "localhost", port: null }, ...rest] = url.hosts;
  return {
    kind,
    hosts: [address(first), ...rest.map(address)],
    login: { user: url.user ?? option("username") ?? null, password },
    sentinelLogin: {
      user: option("sentinel_username") ?? null,
      password: option("sentinel_password") ?? null,
    },
    service,
    database: parseNumber(option("db") ?? path[0] ?? "0", "the database number", 100_000),
    tls: tlsSuffix === "s" ? await tlsOf(option, refused) : null,
    replicas: parseNumber(option("wait") ?? "0", "wait", REPLICAS_MAX),
    displayUrl,
  };
}

async function tlsOf(
  option: (name: string) => string | undefined,
  refused: (what: string, next: string) => OutlastError,
): Promise<ConnectionOptions> {
  const file = async (name: string) => {
    const path = option(name);
    if (path === undefined) return undefined;
    return await readPemText(path).catch((cause: unknown) => {
      throw refused(
        `could not read ${name}: ${errorMessage(cause)}`,
        "check that the file exists and is readable",
      );
    });
  };
  const parseChoice = (name: string, choices: Readonly<Record<string, boolean>>, fallback: string) => {
    const text = (option(name) ?? fallback).toLowerCase().replace(/^cert_/, "");
    const value = choices[text];
    if (value === undefined)
      throw refused(`invalid value for ${name}: "${text}"`, `use one of: ${Object.keys(choices).join(", ")}`);
    return value;
  };
  const verifiesCertificate = parseChoice(
    "ssl_cert_reqs",
    { required: true, optional: true, none: false },
    "required",
  );
  const checksHostname = parseChoice("ssl_check_hostname", { true: true, false: false }, "true");
  const [ca, cert, key] = [await file("ssl_ca_certs"), await file("ssl_certfile"), await file("ssl_keyfile")];
  return {
    rejectUnauthorized: verifiesCertificate,
    ...(checksHostname ? {} : { checkServerIdentity: () => undefined }),
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  };
}
