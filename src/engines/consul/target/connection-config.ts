// Resolves Consul's agents and credentials from the URL, falling back to the consul command's environment variables.
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import { readUserText } from "../../../platform/runtime/files/files.ts";
import {
  invalidOption,
  parseBooleanOption,
  parseEnumOption,
  readOptionFile,
} from "../../connection-string/option-values.ts";
import { parseTargetHost } from "../../connection-string/syntax.ts";
import { redactedUrl, type TargetHost } from "../../connection-string/target-url.ts";
import type { TargetOptions } from "../../contracts/target.ts";
import { headerCredential, type HttpApiConfig, readTlsFiles } from "../../shared/http-api.ts";

const CONSISTENCY_MODES = ["consistent", "default", "stale"] as const;
export type ConsulConsistency = (typeof CONSISTENCY_MODES)[number];

export interface ConsulConnectionConfig extends HttpApiConfig {
  readonly consistency: ConsulConsistency;
  /** The mode of the read-back. Only a stale read shows what one server has, so that is the mode for a replica. */
  readonly readBack: "consistent" | "stale";
  /** Null for the agent's own. */
  readonly datacenter: string | null;
  /** The query parameters that select the datacenter, namespace and partition, each as "name=value". */
  readonly scope: readonly string[];
}

const HTTP_PORT = 8500;
const HTTPS_PORT = 8501;

/** Throws OutlastError (exit 2). */
export async function resolveConsulConnection({
  url,
  env,
  isReplica = false,
}: Pick<TargetOptions, "url" | "env" | "isReplica">): Promise<ConsulConnectionConfig> {
  const where = redactedUrl(url);
  if (url.path !== "")
    throw invalidOption(
      "a Consul URL cannot specify a key prefix",
      where,
      `remove "/${url.path}" from the URL`,
    );
  if ((url.user === null) !== !url.password)
    throw invalidOption(
      "the URL has a user name or a password, but not both",
      where,
      "give an ACL token in CONSUL_HTTP_TOKEN or as ?token=…; USER:PASSWORD@ is for a proxy with basic authentication",
    );
  const setting = (option: string, variable: string) => url.options.get(option) || env[variable] || undefined;
  const file = (option: string, variable: string) => ({
    path: setting(option, variable),
    name: `${option} (${variable})`,
  });
  const flag = (variable: string) =>
    env[variable] ? parseBooleanOption(variable, env[variable], where) : null;

  const files = await readTlsFiles(
    {
      ca: file("ca-file", "CONSUL_CACERT"),
      cert: file("client-cert", "CONSUL_CLIENT_CERT"),
      key: file("client-key", "CONSUL_CLIENT_KEY"),
    },
    where,
  );
  const [firstHost, ...otherHosts] = url.hosts;
  const first = firstHost === undefined ? agentOf(env["CONSUL_HTTP_ADDR"] || "127.0.0.1", where) : firstHost;
  // As in the consul command, the variables of the TLS files do not turn TLS on.
  const usesTls =
    url.scheme === "consul+https" ||
    "secure" in first ||
    flag("CONSUL_HTTP_SSL") === true ||
    ["ca-file", "client-cert", "tls-server-name"].some((option) => url.options.has(option));
  const serverName = setting("tls-server-name", "CONSUL_TLS_SERVER_NAME");
  const identityCheck =
    serverName === undefined
      ? {}
      : {
          checkServerIdentity: (_host: string, cert: PeerCertificate) =>
            checkServerIdentity(serverName, cert),
        };
  const tls = usesTls
    ? { rejectUnauthorized: flag("CONSUL_HTTP_SSL_VERIFY") ?? true, ...files, ...identityCheck }
    : null;
  const endpoint = ({ host, port }: TargetHost) => ({
    host,
    port: port ?? (usesTls ? HTTPS_PORT : HTTP_PORT),
    tls,
  });

  const token = await tokenOf(url.options.get("token"), env, where);
  const login = url.user === null ? env["CONSUL_HTTP_AUTH"] : `${url.user}:${url.password}`;
  const basicAuth = login ? Buffer.from(login).toString("base64") : null;
  const consistency = parseEnumOption(
    "consistency",
    url.options.get("consistency") ?? "default",
    CONSISTENCY_MODES,
    where,
  );
  const datacenter = url.options.get("datacenter") || null;
  const scope = {
    dc: datacenter,
    ns: setting("namespace", "CONSUL_NAMESPACE"),
    partition: setting("partition", "CONSUL_PARTITION"),
  };
  return {
    servers: [endpoint(first), ...otherHosts.map(endpoint)],
    headers: {
      ...(token === null ? {} : { "x-consul-token": token }),
      ...(basicAuth === null ? {} : { authorization: `Basic ${basicAuth}` }),
    },
    secrets: [token, basicAuth, login?.slice(login.indexOf(":") + 1)].flatMap((secret) =>
      secret ? [secret] : [],
    ),
    consistency: isReplica ? "stale" : consistency,
    readBack: isReplica ? "stale" : "consistent",
    datacenter,
    scope: Object.entries(scope).flatMap(([key, value]) =>
      value ? [`${key}=${encodeURIComponent(value)}`] : [],
    ),
  };
}

/** Parses CONSUL_HTTP_ADDR: HOST[:PORT], optionally after http:// or https://. */
function agentOf(address: string, where: string): TargetHost & { readonly secure?: true } {
  const agent = parseTargetHost(address.replace(/^https?:\/\//, "").replace(/\/$/, ""));
  if (agent === null || agent.host === "" || agent.host.startsWith("/"))
    throw invalidOption("CONSUL_HTTP_ADDR is not HOST:PORT", where, "specify the agent's host in the URL");
  return address.startsWith("https://") ? { ...agent, secure: true } : agent;
}

async function tokenOf(
  urlToken: string | undefined,
  env: TargetOptions["env"],
  where: string,
): Promise<string | null> {
  if (urlToken !== undefined) return headerCredential(urlToken, "the token", where);
  const path = env["CONSUL_HTTP_TOKEN_FILE"];
  if (path) {
    const text = await readOptionFile(path, "the token file (CONSUL_HTTP_TOKEN_FILE)", where, readUserText);
    return headerCredential(text.trim(), "the token in CONSUL_HTTP_TOKEN_FILE", where);
  }
  const token = env["CONSUL_HTTP_TOKEN"];
  return token ? headerCredential(token, "CONSUL_HTTP_TOKEN", where) : null;
}
