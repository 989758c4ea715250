// The HTTPS client with which a joined machine calls the first one. Failures are returned as values, and only `join` is
// retried.
import { createReadStream } from "node:fs";
import * as z from "zod";
import { done, externalCode, type Failure, type Outcome } from "../../../../core/outcome.ts";
import {
  type HttpRequestOptions,
  https,
  jsonPost,
  requestText,
} from "../../../../platform/protocols/http/request.ts";
import { pskClientOptions } from "../../../../platform/protocols/tcp/tls-psk.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import type { CoordinatorAddress } from "./coordinator-server.ts";
import {
  HISTORY_CONTENT_TYPE,
  type JoinResponse,
  type JoinRequest,
  joinResponseSchema,
  type LeaveRequest,
  COORDINATOR_PATHS,
  coordinatorRefusalSchema,
  type TimeResponse,
  timeResponseSchema,
  type MarkerRequest,
  requestBody,
} from "./messages.ts";

export interface CoordinatorClient {
  /** HOST:PORT */
  readonly address: string;
  /** Retries if no response arrives, because the first machine may already have registered the join. */
  join(request: JoinRequest, signal: AbortSignal): Promise<Outcome<JoinResponse>>;
  leave(request: LeaveRequest, signal: AbortSignal): Promise<Outcome<unknown>>;
  time(signal: AbortSignal): Promise<Outcome<TimeResponse>>;
  sendMarker(request: MarkerRequest, signal: AbortSignal): Promise<Outcome<unknown>>;
  /** Streams the history. Resolves once the first machine has validated and stored it. */
  uploadHistory(location: string, historyPath: string, signal: AbortSignal): Promise<Outcome<unknown>>;
}

const CALL_MS = 2_000;
const JOIN_TRIES = 3;
/** An upload fails if it makes no progress, or is not validated, for this long. */
const STALLED_MS = 60_000;

const COORDINATOR_UNREACHABLE = "FIRST_NOT_REACHED";
/** The connection was refused: the host is up, but nothing is listening. */
export const COORDINATOR_GONE = "FIRST_GONE";

export function coordinatorClient({ host, port }: CoordinatorAddress, token: string): CoordinatorClient {
  const address = `${host}:${port}`;
  const agent = new https.Agent({ keepAlive: true, ...pskClientOptions(Buffer.from(token)) });

  const send = async <S extends z.ZodType>(
    path: string,
    schema: S,
    request: HttpRequestOptions,
  ): Promise<Outcome<z.output<S>>> => {
    const failed = (failure: Pick<Failure, "code" | "what" | "next">): Outcome<never> => ({
      kind: "failed",
      failure: { definite: true, where: address, ...failure },
    });
    try {
      const { status, text } = await requestText(
        `https://${address}${path}`,
        { ...request, agent },
        Infinity,
      );
      const body: unknown = JSON.parse(text);
      const parsed = status >= 200 && status < 300 ? schema.safeParse(body) : null;
      if (parsed?.success === true) return done(parsed.data);
      const refusal = coordinatorRefusalSchema.safeParse(body);
      return failed(
        refusal.success ? { ...refusal.data, code: externalCode(refusal.data.code) } : NOT_UNDERSTOOD,
      );
    } catch (cause) {
      if (cause instanceof SyntaxError) return failed(NOT_UNDERSTOOD);
      const { code = "", message } = ((cause as Error).cause ?? cause) as NodeJS.ErrnoException;
      if (KEY_MISMATCH.test(message)) return failed(WRONG_TOKEN);
      return {
        kind: "unknown",
        failure: {
          code: code === "ECONNREFUSED" ? COORDINATOR_GONE : COORDINATOR_UNREACHABLE,
          definite: false,
          what: `the first machine is not responding: ${message || code}`,
          where: address,
          next: "check that the first machine is running the measurement with the same version of Outlast, and that this machine can connect to it",
          cause,
        },
      };
    }
  };
  const call = <S extends z.ZodType>(path: string, schema: S, signal: AbortSignal, payload?: unknown) =>
    withTimeout(CALL_MS, signal, (timeoutSignal) =>
      send(path, schema, {
        ...(payload === undefined ? {} : jsonPost(JSON.stringify(payload))),
        signal: timeoutSignal,
      }),
    );
  return {
    address,
    async join(request, signal) {
      for (let tries = 1; ; tries += 1) {
        const response = await call(COORDINATOR_PATHS.join, joinResponseSchema, signal, requestBody(request));
        if (response.kind !== "unknown" || tries === JOIN_TRIES || signal.aborted) return response;
      }
    },
    leave: ({ location, attempt }, signal) =>
      call(COORDINATOR_PATHS.leave, z.object({}), signal, requestBody({ location, attempt })),
    time: (signal) => call(COORDINATOR_PATHS.time, timeResponseSchema, signal),
    sendMarker: (request, signal) =>
      call(COORDINATOR_PATHS.marker, z.object({}), signal, requestBody(request)),
    async uploadHistory(location, historyPath, signal) {
      const stalled = new AbortController();
      const timer = setTimeout(() => stalled.abort(new Error("the upload stalled")), STALLED_MS);
      const file = createReadStream(historyPath);
      file.on("data", () => timer.refresh());
      try {
        return await send(`${COORDINATOR_PATHS.history}/${location}`, z.object({}), {
          method: "POST",
          signal: AbortSignal.any([signal, stalled.signal]),
          headers: { "content-type": HISTORY_CONTENT_TYPE },
          body: file,
        });
      } finally {
        clearTimeout(timer);
        file.destroy();
      }
    },
  };
}

/** The TLS alerts with which a server ends a handshake that used another key. */
const KEY_MISMATCH = /alert (?:bad record mac|decrypt error)/;

const WRONG_TOKEN = {
  code: "WRONG_TOKEN" as const,
  what: "the first machine rejected the token",
  next: "enter the token that the first machine printed",
};

const NOT_UNDERSTOOD = {
  code: "NOT_UNDERSTOOD" as const,
  what: "the server at this address is not an Outlast measurement of a compatible version",
  next: "use the HOST:PORT that the first machine printed",
};
