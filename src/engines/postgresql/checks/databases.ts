// Opens each user database at this site, as a client would after a promotion (database-facts.ts).
//
// A connection costs the server about as much as all other checks together. A database is therefore opened when it is new
// or altered, after a restart, when its directory seems to have gone, and otherwise in turn, one per run.
import { failing, isFailing, type Problem } from "../../../core/problem.ts";
import type { Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { DatabaseChecks, DatabaseDamage, MemberSpec } from "../../contracts/engine.ts";
import { isStorageDamageProblem, storageDamageProblem } from "../../../core/failover/storage-damage.ts";
import { startAgentRolePool, startDatabasePool } from "../connection/agent-pool.ts";
import { serverErrorOf } from "../connection/errors.ts";
import type { PostgresqlPool } from "../connection/pool.ts";
import { isLossOfFiles, isStorageDamage } from "../connection/storage-errors.ts";
import { OUTLAST_DATABASE } from "../layout.ts";
import {
  compareWithCollationsSql,
  databaseFactsSql,
  DATABASE_LIST_SQL,
  databaseFacts,
  type DatabaseList,
  databaseList,
  databaseProblems,
  MISSING_MAPS_SQL,
  MISSING_TABLESPACES_SQL,
  missingTablespaceProblem,
  unusableDatabaseProblem,
} from "./database-facts.ts";

export interface PostgresqlDatabaseChecks extends DatabaseChecks {
  /** Updates the list of databases over a connection that is open anyway. */
  list(connection: PostgresqlPool, signal: AbortSignal): Promise<void>;
}

interface Subject {
  /** Changes if an earlier result no longer applies. */
  readonly key: string;
  /** Absent if the subject is a role's settings. */
  readonly database?: { readonly name: string; readonly id: string };
  /** Resolves to null if the check was inconclusive. */
  readonly check: (signal: AbortSignal) => Promise<readonly Problem[] | null>;
}

interface SubjectState {
  readonly problems: readonly Problem[] | null;
  /** `problems` is the result for the engine's present process, whose data may have been replaced. */
  readonly isCurrent: boolean;
  /** Consecutive attempts that found damage. An inconclusive one ends the series. */
  readonly damageCount: number;
  readonly dueAtMs: number;
  /** Consecutive attempts that timed out. */
  readonly timeouts: number;
}

const RECHECK_MS = { usable: 15_000, unusable: 3_000 };
/** An attempt that waits for a lock keeps its server process, so the delay doubles with each timeout. */
const RETRY_MS = { first: 1_000, max: 3_600_000 };
/** No further database is opened after this time, so that the last one can finish within the run's limit. */
const RUN_MS = 1_500;

/** The database's owner controls its search_path, and the agent is a superuser. */
const SESSION = ["search_path=pg_catalog", "role=none", "lock_timeout=1s", "jit=off"];
/** From PostgreSQL 17. A user's login trigger would run as a superuser at every check, and may refuse it. */
const WITHOUT_LOGIN_TRIGGERS = ["event_triggers=off", "transaction_timeout=0"];
/** The settings with which the agent opens a user database. */
export const sessionSettings = (hasLoginTriggers: boolean): string[] => [
  ...SESSION,
  ...(hasLoginTriggers ? WITHOUT_LOGIN_TRIGGERS : []),
];
/**
 * SQLSTATEs that say nothing about the database: authorisation, recovery conflicts, resources, locks, timeouts and shutdowns. Other
 * checks report those that persist.
 */
const INCONCLUSIVE = /^(?:08|25|28|40|42501|53|55P03|57)/;
/** For a database that pg_database still lists afterwards, this means that its directory is missing. */
const NO_SUCH_DATABASE = "3D000";
const SQL_STATE = /^(?=.*\d)[0-9A-Z]{5}$/;

const NOT_ALL_CHECKED = failing(
  "CHECK_FAILED",
  "not every database has been opened at this site yet",
  "try again once 'outlast status' is healthy",
);

const isUnusable = (problems: readonly Problem[] | null): boolean => problems?.some(isFailing) === true;

function failureProblems(
  subject: string,
  outcome: Exclude<Outcome<unknown>, { kind: "done" }>,
): Problem[] | null {
  const error = serverErrorOf(outcome);
  const { code = "", detail } = error;
  const cause = `${subject}: ${outcome.failure.what}${detail === undefined ? "" : ` (${detail})`}`;
  if (isStorageDamage(error) || code === NO_SUCH_DATABASE)
    return [storageDamageProblem({ cause, hasLostFiles: isLossOfFiles(error) })];
  return !SQL_STATE.test(code) || INCONCLUSIVE.test(code) ? null : [unusableDatabaseProblem(cause)];
}

export function postgresqlDatabaseChecks(member: MemberSpec, clock: Clock): PostgresqlDatabaseChecks {
  let databaseListing: DatabaseList | null = null;
  let listProblems: readonly Problem[] = [];
  let states = new Map<string, SubjectState>();
  let checkedProcess: string | null = null;
  let previousSuspects: readonly string[] = [];

  async function checkDatabase(name: string, signal: AbortSignal): Promise<Problem[] | null> {
    const options = sessionSettings(databaseListing?.hasLoginTriggers === true);
    await using connection = startDatabasePool(member, name, options);
    const query = (text: string) => connection.query({ text, readOnly: true }, signal);
    const reply = await query(databaseFactsSql());
    if (reply.kind !== "done")
      return failureProblems(
        `database ${name} cannot be ${reply.failure.code === "NO_CONNECTION" ? "opened" : "queried"}`,
        reply,
      );
    const facts = databaseFacts.parse(JSON.parse(String(reply.value[0]?.["facts"])));
    const tablespaces = await query(MISSING_TABLESPACES_SQL);
    if (tablespaces.kind !== "done")
      return failureProblems(`database ${name} cannot read a tablespace`, tablespaces);
    if (tablespaces.value.length > 0)
      return tablespaces.value.map((row) => missingTablespaceProblem(name, String(row["name"])));
    const compared =
      facts.collations.length === 0 ? reply : await query(compareWithCollationsSql(facts.collations));
    return compared.kind === "done"
      ? databaseProblems(name, facts)
      : failureProblems(`database ${name} uses a collation that cannot be loaded`, compared);
  }

  async function checkPreload({ role, setting }: DatabaseList["preloads"][number], signal: AbortSignal) {
    await using connection = startDatabasePool(member, OUTLAST_DATABASE, [setting]);
    const reply = await connection.query({ text: "SELECT", readOnly: true }, signal);
    if (reply.kind !== "done" && serverErrorOf(reply).code === NO_SUCH_DATABASE) return null;
    return reply.kind === "done" ? [] : failureProblems(`role ${role} cannot connect with ${setting}`, reply);
  }

  const subjectsOf = ({ databases, preloads }: DatabaseList): Subject[] => [
    ...databases.map((each) => ({
      key: JSON.stringify(each),
      database: each,
      check: (signal: AbortSignal) => checkDatabase(each.name, signal),
    })),
    ...preloads.map((each) => ({
      key: JSON.stringify(each),
      check: (signal: AbortSignal) => checkPreload(each, signal),
    })),
  ];

  async function list(connection: PostgresqlPool, signal: AbortSignal): Promise<void> {
    const reply = await connection.query({ text: DATABASE_LIST_SQL, readOnly: true }, signal);
    if (reply.kind === "done")
      databaseListing = databaseList.parse(JSON.parse(String(reply.value[0]?.["facts"])));
    // The check of the server reports a connection that fails.
    const hasFailed = reply.kind !== "done" && reply.failure.code !== "NO_CONNECTION";
    const problems = hasFailed ? failureProblems("the databases cannot be listed", reply) : null;
    listProblems = (problems ?? []).map(({ what }) =>
      failing("CHECK_FAILED", what, "look for the cause in member.log in the agent's directory"),
    );
  }

  const subjects = (): Subject[] => (databaseListing === null ? [] : subjectsOf(databaseListing));
  const subjectsNamed = (names: readonly string[]): Subject[] =>
    subjects().filter(({ database }) => database !== undefined && names.includes(database.name));

  /** Makes the databases due whose files have just become suspect. An unreadable file makes all suspect, because only the message names it. */
  async function hastenSuspects(connection: PostgresqlPool, signal: AbortSignal): Promise<void> {
    const reply = await connection.query({ text: MISSING_MAPS_SQL, readOnly: true }, signal);
    if (signal.aborted) return;
    const suspects =
      reply.kind === "done"
        ? reply.value.map(({ name }) => String(name))
        : (databaseListing?.databases.map(({ name }) => name) ?? []);
    for (const { key } of subjectsNamed(suspects.filter((name) => !previousSuspects.includes(name)))) {
      const state = states.get(key);
      if (state !== undefined) states.set(key, { ...state, dueAtMs: 0 });
    }
    previousSuspects = suspects;
  }

  async function listAgain(signal: AbortSignal): Promise<void> {
    await using connection = startAgentRolePool(member, 1);
    await list(connection, signal);
  }

  async function checkSubject(
    { key, check }: Subject,
    signal: AbortSignal,
  ): Promise<readonly Problem[] | null> {
    const problems = await check(signal);
    const previous = states.get(key);
    const timeouts = problems === null && signal.aborted ? (previous?.timeouts ?? 0) + 1 : 0;
    const waitMs =
      problems === null
        ? Math.min(RETRY_MS.first * 2 ** timeouts, RETRY_MS.max)
        : RECHECK_MS[isUnusable(problems) ? "unusable" : "usable"];
    // A database that was dropped or closed after it was listed is not a problem.
    if (isUnusable(problems) && !isUnusable(previous?.problems ?? null)) await listAgain(signal);
    states.set(key, {
      problems: problems ?? previous?.problems ?? null,
      isCurrent: problems !== null || previous?.isCurrent === true,
      damageCount: problems?.some(isStorageDamageProblem) === true ? (previous?.damageCount ?? 0) + 1 : 0,
      dueAtMs: clock.nowMs() + waitMs,
      timeouts,
    });
    return problems;
  }

  async function checkInOrder(due: readonly Subject[], signal: AbortSignal): Promise<void> {
    const deadlineMs = clock.nowMs() + RUN_MS;
    for (const subject of due)
      if (!signal.aborted && clock.nowMs() < deadlineMs) await checkSubject(subject, signal);
  }

  /** Returns the listed subjects that are due by then, the most overdue first. */
  function dueBy(timeMs: number): Subject[] {
    const dueAtMs = ({ key }: Subject) => states.get(key)?.dueAtMs ?? 0;
    return subjects()
      .filter((each) => dueAtMs(each) <= timeMs)
      .toSorted((a, b) => dueAtMs(a) - dueAtMs(b));
  }

  function findings(): { readonly problems: readonly Problem[]; readonly isComplete: boolean } {
    if (databaseListing === null) return { problems: listProblems, isComplete: false };
    const keys = new Set(subjectsOf(databaseListing).map(({ key }) => key));
    states = new Map([...states].filter(([key]) => keys.has(key)));
    const results = [...keys].map((key) => states.get(key)?.problems ?? null);
    return {
      problems: [...listProblems, ...results.flatMap((problems) => problems ?? [])],
      isComplete: !results.includes(null),
    };
  }

  function damage(process: string): DatabaseDamage | null {
    if (process !== checkedProcess || databaseListing === null) return null;
    const found = subjects().flatMap(({ key, database }) => {
      const state = states.get(key);
      const problems = state?.isCurrent === true ? (state.problems ?? []) : [];
      const isConfirmed = (state?.damageCount ?? 0) >= 2;
      return problems.filter(isStorageDamageProblem).map((problem) => ({ problem, database, isConfirmed }));
    });
    if (found[0] === undefined) return null;
    return {
      cause: found[0].problem.what,
      isConfirmed: found.some(({ isConfirmed }) => isConfirmed),
      databases: [...new Set(found.flatMap(({ database }) => database?.name ?? []))],
      lostIds: found.flatMap(({ problem, database }) => (problem.hasLostFiles ? (database?.id ?? []) : [])),
    };
  }

  return {
    damage,
    listedIds: () => databaseListing?.ids ?? null,
    async list(connection, signal) {
      await list(connection, signal);
      await hastenSuspects(connection, signal);
    },
    async examineNamed(names, signal) {
      await listAgain(signal);
      const results: (readonly Problem[] | null)[] = [];
      for (const subject of subjectsNamed(names)) results.push(await checkSubject(subject, signal));
      const isComplete = results.length === new Set(names).size && !results.includes(null);
      return [
        ...results.flatMap((problems) => problems ?? []),
        ...findings().problems.filter(isStorageDamageProblem),
        ...(isComplete ? [] : [NOT_ALL_CHECKED]),
      ];
    },
    async examine(process, signal) {
      if (process !== checkedProcess || databaseListing === null) {
        states = new Map(
          [...states].map(([key, state]) => [
            key,
            { ...state, isCurrent: false, damageCount: 0, dueAtMs: 0, timeouts: 0 },
          ]),
        );
        checkedProcess = process;
        await listAgain(signal);
      }
      const isRoutine = ({ key }: Subject) => {
        const state = states.get(key);
        return (
          state !== undefined && state.dueAtMs > 0 && state.problems !== null && !isUnusable(state.problems)
        );
      };
      const due = dueBy(clock.nowMs());
      await checkInOrder(
        [...due.filter((each) => !isRoutine(each)), ...due.filter(isRoutine).slice(0, 1)],
        signal,
      );
      const { problems, isComplete } = findings();
      return isComplete || isUnusable(problems) ? problems : null;
    },
    async examineAll(signal) {
      await listAgain(signal);
      await checkInOrder(dueBy(clock.nowMs() + RECHECK_MS.usable), signal);
      const { problems, isComplete } = findings();
      return isComplete ? problems : [...problems, NOT_ALL_CHECKED];
    },
  };
}
