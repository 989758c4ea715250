// Translates the test client's requests, and the listing of a prefix, into calls of Consul's KV API.
import * as z from "zod";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import type { TestRequest, TestResponse } from "../../contracts/target.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import {
  type ApiConnection,
  type ApiRequest,
  type ApiResponse,
  responseBody,
} from "../../shared/http-api.ts";
import type { ConsulConnectionConfig, ConsulConsistency } from "./connection-config.ts";
import { consulError } from "./errors.ts";
import { journalKey, registerKey } from "./keys.ts";

export interface ConsulSession {
  readonly connection: ApiConnection;
  readonly config: Pick<ConsulConnectionConfig, "consistency" | "readBack" | "scope">;
  readonly signal: AbortSignal;
}

const ENTRY = z.tuple([z.object({ ModifyIndex: z.number(), Value: z.string().nullable() })]);
const SWAP_ATTEMPTS_MAX = 5;

export const scopedPath = (
  { config }: ConsulSession,
  path: string,
  ...parameters: readonly string[]
): string => `/v1/${path}?${[...parameters, ...config.scope].join("&")}`.replace(/\?$/, "");

const bodyOrError = <T>(schema: z.ZodType<T>, response: ApiResponse): Outcome<T> =>
  response.status === 200 ? responseBody(schema, response) : consulError(response);

export async function callConsul<T>(
  { connection, signal }: ConsulSession,
  request: ApiRequest,
  schema: z.ZodType<T>,
): Promise<Outcome<T>> {
  const response = await connection.request(request, signal);
  return response.kind === "done" ? bodyOrError(schema, response.value) : response;
}

/** Returns null if there is no such key. A 404 without Consul's index header comes from another server. */
async function get<T>(
  { connection, signal }: ConsulSession,
  path: string,
  schema: z.ZodType<T>,
): Promise<Outcome<T | null>> {
  const response = await connection.request({ method: "GET", path }, signal);
  if (response.kind !== "done") return response;
  const { status, headers } = response.value;
  return status === 404 && "x-consul-index" in headers ? done(null) : bodyOrError(schema, response.value);
}

/** Unlike a listing, this fails if the token may not read the key, whether or not the key exists. */
export async function readKey(
  session: ConsulSession,
  key: string,
  consistency: ConsulConsistency,
): Promise<Outcome<{ readonly value: string; readonly index: number } | null>> {
  const mode = consistency === "default" ? [] : [consistency];
  return mapOutcome(await get(session, scopedPath(session, `kv/${key}`, ...mode), ENTRY), (entries) => {
    if (entries === null) return null;
    return { value: Buffer.from(entries[0].Value ?? "", "base64").toString(), index: entries[0].ModifyIndex };
  });
}

/** Lists the names directly below `prefix`. Keys that the token may not read are omitted silently. */
export async function listNames(session: ConsulSession, prefix: string): Promise<Outcome<readonly string[]>> {
  const path = scopedPath(session, `kv/${prefix}`, "keys", "separator=/", session.config.readBack);
  return mapOutcome(await get(session, path, z.array(z.string().startsWith(prefix))), (keys) =>
    (keys ?? []).map((key) => key.slice(prefix.length)),
  );
}

/** With `index`, returns false unless the key was last modified at that index. Index 0 means that the key is absent. */
function put(session: ConsulSession, key: string, body: string, index?: number): Promise<Outcome<boolean>> {
  const path = scopedPath(session, `kv/${key}`, ...(index === undefined ? [] : [`cas=${index}`]));
  return callConsul<boolean>(
    session,
    { method: "PUT", path, body },
    index === undefined ? z.literal(true) : z.boolean(),
  );
}

/** Consul compares indexes, not values. After a rejected write, which had no effect, the value is compared again. */
async function compareAndSet(
  session: ConsulSession,
  key: string,
  from: string | null,
  to: string,
): Promise<Outcome<boolean>> {
  for (let attempt = 0; attempt < SWAP_ATTEMPTS_MAX; attempt += 1) {
    const current = await readKey(session, key, "consistent");
    if (current.kind !== "done") return current;
    if ((current.value?.value ?? null) !== from) return done(false);
    const swapped = await put(session, key, to, current.value?.index ?? 0);
    if (swapped.kind !== "done" || swapped.value) return swapped;
  }
  return definiteFailure("SWAP_CONFLICT", "the key was rewritten during every attempt", key, "lower --rate");
}

export async function sendConsulRequest(
  session: ConsulSession,
  run: string,
  request: TestRequest,
): Promise<Outcome<TestResponse>> {
  switch (request.op) {
    case "append": {
      const key = journalKey(run, request.id);
      const created = await put(session, key, "", 0);
      if (created.kind !== "done" || created.value) return created;
      return failureOutcome({
        code: "SENT_TWICE",
        definite: false,
        what: "the key already exists: a proxy may be retrying writes",
        where: key,
        next: "check whether a proxy in front of Consul retries writes",
      });
    }
    case "write":
      return await put(session, registerKey(run, request.key), request.value);
    case "read": {
      const entry = await readKey(session, registerKey(run, request.key), session.config.consistency);
      return mapOutcome(entry, (stored) => stored?.value ?? null);
    }
    case "cas":
      return await compareAndSet(session, registerKey(run, request.key), request.from, request.to);
    default:
      return request satisfies never;
  }
}
