// Keeps the agents' role usable on the primary. Rotation jobs change its password, and policies expire it or forbid its login; sessions
// that are open continue, so without this the damage would show only in the next failover.
import { createHash, createHmac, pbkdf2 } from "node:crypto";
import { promisify } from "node:util";
import { done, type Outcome } from "../../../core/outcome.ts";
import { newToken } from "../../../platform/runtime/random.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { AGENT_ROLE, LEDGER_ROLE } from "../layout.ts";
import { readAgentPassword } from "./password.ts";
import type { RunningPostgresql } from "../replication/running-member.ts";

const ITERATIONS = 4096;
/** A verifier with more iterations was not written by Outlast, and is not worth checking. */
const ITERATIONS_MAX = 100_000;

/**
 * Computes the verifier that PostgreSQL stores (RFC 5802). The password is never sent, so no log or statistics view can
 * show it.
 */
async function scramVerifier(password: string, salt: Buffer, iterations: number): Promise<string> {
  const salted = await promisify(pbkdf2)(password, salt, iterations, 32, "sha256");
  const key = (name: string) => createHmac("sha256", salted).update(name).digest();
  const stored = createHash("sha256").update(key("Client Key")).digest("base64");
  return `SCRAM-SHA-256$${iterations}:${salt.toString("base64")}$${stored}:${key("Server Key").toString("base64")}`;
}

async function verifies(verifier: string, password: string): Promise<boolean> {
  const [, count, salt] = /^SCRAM-SHA-256\$([1-9]\d*):([^$]+)\$/.exec(verifier) ?? [];
  if (salt === undefined || Number(count) > ITERATIONS_MAX) return false;
  return verifier === (await scramVerifier(password, Buffer.from(salt, "base64"), Number(count)));
}

const ROLE = `SELECT rolpassword AS verifier, ARRAY[
  CASE WHEN NOT rolcanlogin THEN 'LOGIN' END,
  CASE WHEN NOT rolreplication THEN 'REPLICATION' END,
  CASE WHEN rolconnlimit <> -1 THEN 'CONNECTION LIMIT -1' END,
  CASE WHEN rolvaliduntil < 'infinity' THEN 'VALID UNTIL ''infinity''' END] AS repairs
FROM pg_authid WHERE rolname = '${AGENT_ROLE}'`;

const passwordClause = async (password: string): Promise<string> =>
  `PASSWORD '${await scramVerifier(password, Buffer.from(newToken()).subarray(0, 16), ITERATIONS)}'`;

/** Returns undefined if the member uses no password. */
export async function requirePassword(member: MemberSpec): Promise<Outcome<string | undefined>> {
  const password =
    member.passwordFile === undefined ? undefined : await readAgentPassword(member.passwordFile);
  if (password !== null) return done(password);
  return definiteFailure(
    "PASSWORD_NOT_KNOWN",
    "the replication password has not been read from the consensus store yet",
    describeMemberData(member),
    "wait until the consensus store is reachable",
  );
}

/** For a new ledger, so that its standbys and front-ends can log in at once. */
export const ledgerPasswordStatements = (password: string): Promise<string[]> =>
  Promise.all(
    [AGENT_ROLE, LEDGER_ROLE].map(async (role) => `ALTER ROLE ${role} ${await passwordClause(password)}`),
  );

/** The ledger's role has the sites' password too, and follows its rotation. */
async function repairLedgerRole(
  running: RunningPostgresql,
  password: string,
  signal: AbortSignal,
): Promise<Outcome<unknown>> {
  const reply = await running.sql(
    `SELECT rolpassword FROM pg_authid WHERE rolname = '${LEDGER_ROLE}'`,
    signal,
  );
  if (reply.kind !== "done") return reply;
  const [role] = reply.value;
  if (role === undefined || (await verifies(String(role["rolpassword"]), password))) return reply;
  return await running.sql(
    `SET LOCAL synchronous_commit = local; ALTER ROLE ${LEDGER_ROLE} ${await passwordClause(password)}`,
    signal,
  );
}

/** Returns what was repaired, or null if nothing was wrong or the role got its first password. Waits for no standby. */
export async function repairAgentRole(
  running: RunningPostgresql,
  member: MemberSpec,
  signal: AbortSignal,
): Promise<Outcome<string | null>> {
  const required = await requirePassword(member);
  if (required.kind !== "done") return required;
  const password = required.value;
  if (password !== undefined && member.hasUserDatabases !== true) {
    const repaired = await repairLedgerRole(running, password, signal);
    if (repaired.kind !== "done") return repaired;
  }
  const reply = await running.sql(ROLE, signal);
  if (reply.kind !== "done") return reply;
  const { verifier = null, repairs = [] } = (reply.value[0] ?? {}) as {
    verifier?: string | null;
    repairs?: (string | null)[];
  };
  const clauses = repairs.filter((clause) => clause !== null);
  const restored = [...clauses];
  if (password !== undefined && !(await verifies(verifier ?? "", password))) {
    clauses.push(await passwordClause(password));
    if (verifier !== null) restored.push("the password from the consensus store");
  }
  if (clauses.length === 0) return done(null);
  const altered = await running.sql(
    `SET LOCAL synchronous_commit = local; ALTER ROLE ${AGENT_ROLE} ${clauses.join(" ")}`,
    signal,
  );
  if (altered.kind !== "done") return altered;
  return done(
    restored.length === 0 ? null : `repaired the role ${AGENT_ROLE}: restored ${restored.join(", ")}`,
  );
}
