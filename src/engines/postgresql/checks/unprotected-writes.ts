// Finds the acknowledged writes on a primary that replication does not protect, and keeps a switchover from losing them.
import * as z from "zod";
import { type Problem, unverified } from "../../../core/problem.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import { expendableAdvice, isExpendable } from "../../../core/plan/expendable.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { MemberObservation, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { startDatabasePool } from "../connection/agent-pool.ts";
import { AGENT_ROLE } from "../layout.ts";
import { postgresqlLiteral } from "../literal.ts";
import type { RunningPostgresql } from "../replication/running-member.ts";
import { WEAK_SUBSCRIPTIONS_SQL, WEAKENS_COMMITS_SQL } from "../status/member.ts";
import { findUnloggedTables, type OpenDatabase } from "./unlogged-tables.ts";

/** The pause after a check is a multiple of its duration, within these bounds. */
const PAUSE = { factor: 20, minMs: 2_000, maxMs: 30_000 };
const CHECK_TIMEOUT_MS = 30_000;
/** A single failure is normal while the server stops or a database is dropped. */
const FAILURES_TOLERATED = 2;

const overridesSchema = z.object({
  checkedAt: z.string(),
  /** The sessions of that role and database that began between `first` and `last` may have the override. An OID of 0 means any. */
  overrides: z.array(
    z.object({
      name: z.string(),
      role: z.number(),
      database: z.number(),
      first: z.string(),
      last: z.string(),
    }),
  ),
  subscriptions: z.array(z.string()),
});
type Overrides = z.infer<typeof overridesSchema>;
const UNCHECKED: Overrides = { checkedAt: "-infinity", overrides: [], subscriptions: [] };

/** A session keeps the setting with which it began, so an override that was removed counts until its sessions have ended. */
const overridesSql = ({ checkedAt, overrides }: Overrides): string => `WITH earlier AS (
  SELECT * FROM json_to_recordset(convert_from(decode('${Buffer.from(JSON.stringify(overrides)).toString("hex")}', 'hex'), 'UTF8')::json)
    AS (name text, role bigint, database bigint, first timestamptz, last timestamptz)
), present AS (
  SELECT coalesce('role ' || rolname, 'database ' || datname, 'role ALL') AS name, setrole::bigint AS role, setdatabase::bigint AS database
  FROM pg_db_role_setting s LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase
  WHERE ${WEAKENS_COMMITS_SQL}
), overrides AS (
  SELECT coalesce(present.name, earlier.name) AS name, role, database, coalesce(first, ${postgresqlLiteral(checkedAt)}) AS first,
    CASE WHEN present.name IS NULL THEN last ELSE now() END AS last
  FROM present FULL JOIN earlier USING (role, database)
  WHERE present.name IS NOT NULL OR EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'client backend' AND usename <> '${AGENT_ROLE}'
    AND role IN (0, usesysid::bigint) AND database IN (0, datid::bigint) AND backend_start BETWEEN first AND last)
) SELECT json_build_object('checkedAt', now(), 'subscriptions', ${WEAK_SUBSCRIPTIONS_SQL},
  'overrides', (SELECT coalesce(json_agg(overrides ORDER BY name), '[]') FROM overrides))::text AS facts`;

export interface UnprotectedWritesWatch extends AsyncDisposable {
  /** Returns the last result, and starts a check in the background if one is due. */
  findings(role: MemberObservation["role"]): Pick<
    MemberObservation,
    "unprotected" | "hasUnflushedCommits"
  > & {
    readonly problems: readonly Problem[];
  };
  /** Checks now, and fails unless every unlogged table is known to be empty or expendable. */
  checkSwitchover(signal: AbortSignal): Promise<Outcome>;
}

export function watchUnprotectedWrites(
  running: Pick<RunningPostgresql, "sql">,
  member: MemberSpec,
  clock: Clock,
): UnprotectedWritesWatch {
  const { expendable = [] } = member;
  const open: OpenDatabase = (database, settings) => startDatabasePool(member, database, settings);
  const closing = new AbortController();
  let overrides = UNCHECKED;
  let tables: readonly string[] | null = null;
  let failures = { count: 0, cause: "" };
  let dueMs = Number.NEGATIVE_INFINITY;
  let checking: Promise<void> | null = null;

  async function checkTables(signal: AbortSignal): Promise<Outcome<string[]>> {
    const found =
      member.hasUserDatabases === true
        ? await findUnloggedTables(running, open, expendable, signal)
        : done([]);
    if (found.kind === "done") tables = found.value;
    return found;
  }

  async function check(): Promise<void> {
    const signal = AbortSignal.any([closing.signal, AbortSignal.timeout(CHECK_TIMEOUT_MS)]);
    const startedMs = clock.nowMs();
    const reply = await running.sql(overridesSql(overrides), signal);
    if (reply.kind === "done")
      overrides = overridesSchema.parse(JSON.parse(String(reply.value[0]?.["facts"])));
    const result = reply.kind === "done" ? await checkTables(signal) : reply;
    failures =
      result.kind === "done"
        ? { count: 0, cause: "" }
        : { count: failures.count + 1, cause: result.failure.what };
    const pauseMs = (clock.nowMs() - startedMs) * PAUSE.factor;
    dueMs = clock.nowMs() + Math.min(Math.max(pauseMs, PAUSE.minMs), PAUSE.maxMs);
    checking = null;
  }

  function committers(): string[] {
    const names = [
      // With the ledger, an override is an alarm that takes the primary out of service.
      ...(member.hasUserDatabases === true ? overrides.overrides.map(({ name }) => name) : []),
      ...overrides.subscriptions.map((name) => `subscription ${name}`),
    ];
    return [...new Set(names)].filter((name) => !isExpendable(expendable, name));
  }

  return {
    findings(role) {
      if (role !== "leader") {
        [tables, dueMs, failures] = [null, Number.NEGATIVE_INFINITY, { count: 0, cause: "" }];
        return { problems: [] };
      }
      if (clock.nowMs() >= dueMs) checking ??= check();
      const problem = unverified(
        "CHECK_FAILED",
        `cannot check for unlogged tables and asynchronous commits: ${failures.cause}`,
        "look for the cause in PostgreSQL's log (member.log in the agent's directory)",
      );
      const isAsynchronous = member.isAsynchronous === true;
      const names = [...(isAsynchronous ? [] : committers()), ...(tables ?? [])];
      const mayHaveCommitters = overrides === UNCHECKED || committers().length > 0;
      return {
        ...(isAsynchronous && mayHaveCommitters && { hasUnflushedCommits: true }),
        ...(tables === null && names.length === 0 ? {} : { unprotected: names }),
        problems: failures.count > FAILURES_TOLERATED ? [problem] : [],
      };
    },
    async checkSwitchover(signal) {
      const found = await checkTables(AbortSignal.any([signal, AbortSignal.timeout(CHECK_TIMEOUT_MS)]));
      const where = describeMemberData(member);
      if (found.kind !== "done")
        return definiteFailure(
          "CHECK_FAILED",
          `cannot check for unlogged tables: ${found.failure.what}; try again`,
          where,
          "try again",
        );
      if (found.value.length === 0) return done(undefined);
      const remedy = `run ALTER TABLE … SET LOGGED; or, ${expendableAdvice(expendable, found.value)}`;
      // A workflow reports only the cause.
      const cause = `a switchover would empty the unlogged ${found.value.join(", ")} (UNLOGGED_TABLE_HAS_ROWS): ${remedy}`;
      return definiteFailure("UNLOGGED_TABLE_HAS_ROWS", cause, where, remedy);
    },
    async [Symbol.asyncDispose]() {
      closing.abort();
      await checking;
    },
  };
}
