// Reads and writes outlast.kept, the replicated table in which a primary leaves named texts for the other sites.
import { done, type Outcome } from "../../../core/outcome.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberAddress, MemberSpec } from "../../contracts/engine.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { mariadbPeerOptions, startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { STORED_TEXTS_SQL, storeTextStatements } from "../schema.ts";
import { isMissingObjectError } from "../status/member.ts";
import type { ActionContext } from "./action-context.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export type StoredTexts = ReadonlyMap<string, string>;

export const storedLines = (texts: StoredTexts, name: string): string[] =>
  (texts.get(name) ?? "").split("\n").filter((line) => line !== "");

/** Returns the stored texts by name. The map is empty if nothing has been stored yet. */
export async function readStoredTexts(
  connections: Pick<MariadbPool, "query">,
  signal: AbortSignal,
): Promise<Outcome<StoredTexts>> {
  const result = await connections.query({ text: STORED_TEXTS_SQL, readOnly: true }, signal);
  if (result.kind === "done")
    return done(new Map(result.value.map((row) => [String(row["name"]), String(row["text"])])));
  return isMissingObjectError(result.failure.what) ? done(new Map()) : result;
}

/** Reads another site's texts over a connection of its own. */
export async function readPeerTexts(
  member: MemberSpec,
  peer: MemberAddress,
  limitMs: number,
  signal: AbortSignal,
): Promise<Outcome<StoredTexts>> {
  await using connections = startMariadbAgentPool(mariadbPeerOptions(member, peer), 1);
  return await withTimeout(linkTimeoutMs(limitMs, "session", member), signal, (deadline) =>
    readStoredTexts(connections, deadline),
  );
}

export async function storeText(
  { connections, signal }: ActionContext,
  storedTexts: StoredTexts,
  name: string,
  text: string,
): Promise<Outcome<null>> {
  if (storedTexts.get(name) === text) return done(null);
  // If the table exists, no DDL is needed, which a report of divergent writes would list.
  const statements = storeTextStatements(name, text).slice(storedTexts.size > 0 ? -1 : 0);
  const written = await runStatements(connections, statements, signal);
  return written.kind === "done" ? done(null) : written;
}

/** Returns whether the row is current. The session must not be logged, so that only this member has the row, and cannot diverge because of it. */
export async function storeUnloggedLines(
  unlogged: MariadbPool,
  name: string,
  lines: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const stored = await readStoredTexts(unlogged, signal);
  if (stored.kind !== "done") return false;
  const text = lines.join("\n");
  if ((stored.value.get(name) ?? "") === text) return true;
  // Only the last statement runs, because replicas would lack a table that this session created.
  return (await runStatements(unlogged, storeTextStatements(name, text).slice(-1), signal)).kind === "done";
}
