// Connects to a product that has an HTTP API, and sends each request once. Redirects are not followed.
import type { z } from "zod";
import { done, externalCode, type Outcome } from "../../core/outcome.ts";
import {
  endpointOrigin,
  type HttpCallResult,
  type HttpConnection,
  type HttpEndpoint,
  openHttpConnection,
} from "../../platform/protocols/http/connection.ts";
import type { DialTlsOptions } from "../../platform/protocols/tcp/dial.ts";
import { invalidOption, readOptionFile } from "../connection-string/option-values.ts";
import { failureOutcome, UNTRUSTED_CERTIFICATE } from "./failures.ts";
import { createHostSelector } from "./host-selector.ts";

export interface HttpApiConfig {
  readonly servers: readonly [HttpEndpoint, ...HttpEndpoint[]];
  /** Sent with every request. */
  readonly headers: Readonly<Record<string, string>>;
  /** Values that must never be printed, although a server or proxy may echo them. */
  readonly secrets: readonly string[];
}

/** Remedies in the terms of the product's URL. */
export interface TlsAdvice {
  readonly trustCa: string;
  readonly presentCertificate: string;
  /** For a port that may or may not use TLS. */
  readonly checkScheme: string;
}

export interface ApiRequest {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly path: string;
  readonly body?: string;
  /** Whether the request changes no data, so that every failure is definite. The default is true only for GET. */
  readonly readOnly?: boolean;
}

export interface ApiResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
  readonly readOnly: boolean;
  /** The server's origin, for error messages. */
  readonly where: string;
  /** Shortens a part of the response for an error message, and masks the secrets in it. */
  readonly quote: (text: string) => string;
}

/** Carries one request at a time. */
export interface ApiConnection {
  readonly server: HttpEndpoint;
  /** Succeeds with a response of any status. */
  request(request: ApiRequest, signal: AbortSignal): Promise<Outcome<ApiResponse>>;
}

export type PinnedApiConnection = ApiConnection & Pick<HttpConnection, "ended" | "end">;

export interface HttpApi {
  /** A failure is always definite. */
  open(signal: AbortSignal): Promise<Outcome<PinnedApiConnection>>;
  /** Runs infrequent requests on a connection of their own, which is replaced if the server closes it between two. */
  once<T>(signal: AbortSignal, use: (connection: ApiConnection) => Promise<Outcome<T>>): Promise<Outcome<T>>;
}

const QUOTED_MAX = 300;

/**
 * If there are several servers, `checkServing` checks each new connection. Otherwise a frozen or isolated server, which still
 * accepts connections, would be chosen again and again.
 */
export function createHttpApi(
  { servers, headers, secrets }: HttpApiConfig,
  advice: TlsAdvice,
  checkServing: (connection: ApiConnection, signal: AbortSignal) => Promise<Outcome>,
): HttpApi {
  const hosts = createHostSelector<HttpEndpoint>(servers);
  const quote = (text: string): string =>
    secrets
      .reduce((masked, secret) => masked.replaceAll(secret, "…"), text)
      .replaceAll(/[\s\p{Cc}]+/gu, " ")
      .trim()
      .slice(0, QUOTED_MAX);

  async function dial(server: HttpEndpoint, signal: AbortSignal): Promise<Outcome<PinnedApiConnection>> {
    const opened = await connectHttp(server, advice, signal);
    if (opened.kind !== "done") return opened;
    const where = endpointOrigin(server);
    const connection: PinnedApiConnection = {
      server,
      ended: () => opened.value.ended(),
      end: () => opened.value.end(),
      async request({ method, path, body = null, readOnly = method === "GET" }, requestSignal) {
        const type = body === null ? {} : { "content-type": "application/json" };
        const all = { accept: "application/json", "user-agent": "outlast-measure", ...type, ...headers };
        const result = await opened.value.exchange({ method, path, headers: all, body }, requestSignal);
        if (result.kind === "no-answer") return missingResponse(result, readOnly, where, advice);
        return done({
          status: result.status,
          headers: result.headers,
          text: result.text,
          readOnly,
          where,
          quote,
        });
      },
    };
    const checked = servers.length === 1 ? done(undefined) : await checkServing(connection, signal);
    if (checked.kind === "done") return done(connection);
    connection.end();
    return checked;
  }

  const open: HttpApi["open"] = (signal) => hosts.first(dial, (late) => late.end(), signal);
  return {
    open,
    async once(signal, use) {
      const opened = await open(signal);
      if (opened.kind !== "done") return opened;
      let current = opened.value;
      const request: ApiConnection["request"] = async (next, requestSignal) => {
        const usable = current.ended() ? await dial(current.server, requestSignal) : done(current);
        if (usable.kind !== "done") return usable;
        current = usable.value;
        return await current.request(next, requestSignal);
      };
      try {
        return await use({ server: current.server, request });
      } finally {
        current.end();
      }
    },
  };
}

/** A failure is always definite. */
export async function connectHttp(
  server: HttpEndpoint,
  advice: TlsAdvice,
  signal: AbortSignal,
): Promise<Outcome<HttpConnection>> {
  try {
    return done(await openHttpConnection(server, signal));
  } catch (cause) {
    const failure = { definite: true, where: endpointOrigin(server) };
    const next = "check the host and port, and that the server is running and reachable from this machine";
    if (signal.aborted)
      return failureOutcome({ ...failure, code: "DEADLINE", what: "the connection attempt timed out", next });
    const { code = "", message, reason } = cause as NodeJS.ErrnoException & { readonly reason?: string };
    if (code.startsWith("ERR_SSL_") || code === "EPROTO") {
      const what = `the TLS handshake failed: ${reason ?? message}`;
      const remedy = /CERTIFICATE/.test(code) ? advice.presentCertificate : advice.checkScheme;
      return failureOutcome({ ...failure, code: "NO_CONNECTION", what, next: remedy });
    }
    if (UNTRUSTED_CERTIFICATE.test(code))
      return failureOutcome({
        ...failure,
        code: "CERTIFICATE_NOT_TRUSTED",
        what: message,
        next: advice.trustCa,
      });
    const errorCode = code === "" ? "NO_CONNECTION" : externalCode(code);
    return failureOutcome({ ...failure, code: errorCode, what: message || code, next });
  }
}

export function missingResponse(
  { code, what, sent }: Extract<HttpCallResult, { kind: "no-answer" }>,
  readOnly: boolean,
  where: string,
  advice: TlsAdvice,
): Outcome<never> {
  // With TLS 1.3, a server rejects the client's certificate only after the handshake.
  const next = /alert.*certificate/.test(what)
    ? advice.presentCertificate
    : `check the server's log${code === "CONNECTION_LOST" ? `; ${advice.checkScheme}` : ""}`;
  return failureOutcome({ code, definite: !sent, what, where, next }, readOnly);
}

/** Returns null if the text is not JSON of this shape. */
export function parseJsonAs<T>(schema: z.ZodType<T>, text: string): T | null {
  try {
    return schema.safeParse(JSON.parse(text)).data ?? null;
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    return null; // not JSON
  }
}

/** Reads the body of a successful response. If it has another shape, the outcome of a write is unknown. */
export function responseBody<T>(schema: z.ZodType<T>, response: ApiResponse): Outcome<T> {
  const body = parseJsonAs(schema, response.text);
  return body === null ? unexpectedResponse(response) : done(body);
}

export const unexpectedResponse = ({ status, text, quote, where, readOnly }: ApiResponse): Outcome<never> =>
  failureOutcome(
    {
      code: "UNEXPECTED_RESPONSE",
      definite: false,
      what: `the response (${status}) is not one that the product sends: ${quote(text) || "it is empty"}`,
      where,
      next: "check that the URL's scheme matches the product at this address, and any proxy in between",
    },
    readOnly,
  );

/** A file, and the option or variable that names it. */
export interface NamedFile {
  readonly path: string | undefined;
  readonly name: string;
}

/** Returns null if no file is named. Throws TARGET_FILE or TARGET_OPTION (exit 2). */
export async function readTlsFiles(
  files: Readonly<Record<"ca" | "cert" | "key", NamedFile>>,
  where: string,
): Promise<Pick<DialTlsOptions, "ca" | "cert" | "key"> | null> {
  if (!files.cert.path !== !files.key.path)
    throw invalidOption(
      "a client certificate and its key must be given together",
      where,
      `specify both ${files.cert.name} and ${files.key.name}`,
    );
  const contents: { ca?: string; cert?: string; key?: string } = {};
  for (const kind of ["ca", "cert", "key"] as const) {
    const { path, name } = files[kind];
    if (path) contents[kind] = await readOptionFile(path, `the file of ${name}`, where);
  }
  return Object.keys(contents).length === 0 ? null : contents;
}

/** Throws TARGET_OPTION (exit 2) if a credential cannot be sent in a header. The message does not quote it. */
export function headerCredential(value: string, name: string, where: string): string {
  if (/^[!-~]+$/.test(value)) return value;
  throw invalidOption(
    `${name} is empty, or contains spaces or characters other than ASCII`,
    where,
    "copy it again, without quotes or line breaks",
  );
}
