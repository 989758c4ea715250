// Where the application is, and what of the environment goes into its requests.
import { rootCertificates } from "node:tls";
import type { Application } from "../../../domain/application.ts";
import type { TargetOptions } from "../../contract.ts";
import { optionFile, refusedOption } from "../../target-option.ts";
import { shownUrl } from "../../target-url.ts";
import type { HttpServer } from "./connection.ts";
import { variablesIn, type Variables } from "./fill.ts";

export interface HttpReach {
  readonly servers: readonly [HttpServer, ...HttpServer[]];
  /** Before every path of the file; "" or "/api". */
  readonly base: string;
  /** From the URL's user and password; the file's own headers come first. */
  readonly headers: Readonly<Record<string, string>>;
  readonly variables: Variables;
  /** Never told to anybody. */
  readonly secrets: readonly string[];
}

/** Throws OutlastError (exit 2). */
export async function httpReach(application: Application, { url, env }: TargetOptions): Promise<HttpReach> {
  const where = shownUrl(url);
  const variables = Object.fromEntries(variablesIn(application).map((name) => [name, env[name]]));
  for (const [name, value] of Object.entries(variables))
    if (value === undefined || /[\r\n\0]/.test(value))
      throw refusedOption(
        `the application file uses the environment variable ${name}, which ${value === undefined ? "is not set" : "contains a line break"}`,
        where,
        `set it before the command: ${name}=… outlast measure …`,
      );
  const authority = env["SSL_CERT_FILE"];
  const ca = authority ? await optionFile(authority, "the CA file (SSL_CERT_FILE)", where) : null;
  const secure = url.scheme === "https";
  const tls = secure
    ? { rejectUnauthorized: true, ...(ca === null ? {} : { ca: [...rootCertificates, ca] }) }
    : null;
  const [first, ...rest] = url.hosts.map(({ host, port }) => ({
    host,
    port: port ?? (secure ? 443 : 80),
    tls,
  }));
  if (first === undefined) throw refusedOption("the URL has no host", where, "write https://HOST");
  const { user, password } = url;
  const login =
    user === null && password === null
      ? null
      : Buffer.from(`${user ?? ""}:${password ?? ""}`).toString("base64");
  return {
    servers: [first, ...rest],
    base: url.path === "" ? "" : `/${encodeURI(url.path.replace(/\/+$/, ""))}`,
    headers: login === null ? {} : { authorization: `Basic ${login}` },
    variables,
    secrets: [login, password, ...Object.values(variables)].flatMap((one) => (one ? [one] : [])),
  };
}
