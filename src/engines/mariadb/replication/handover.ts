// Carries the statuses of scheduled events and the automatic routine grants, which replication does not preserve, from one
// primary to the next. A primary records them in outlast.kept, with its binlog position. Its successor combines that
// record with the later statements in its own binlog, corrects itself, and reports whatever remains unknown.
import { basename } from "node:path";
import { type SiteProblem, warningProblem } from "../../../core/failover/site-problem.ts";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { quoteMariadbIdentifier } from "../backup/base/column-values.ts";
import { serverIdOf } from "../config/server-id.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import { listBinlogFiles } from "../data/identity.ts";
import { mariadbLayout } from "../layout.ts";
import type { MariadbStatus } from "../status/member.ts";
import { listSomeNames } from "../status/unclonable-tables.ts";
import type { ActionContext } from "./action-context.ts";
import { decideEventStatuses, type RecordedEvent } from "./inherited-events.ts";
import {
  AUTOMATIC_PRIVILEGES,
  databaseOf,
  decideRoutineGrants,
  grantsOfChangedRoutines,
  type RoutineGrant,
} from "./inherited-grants.ts";
import { readRecentBinlog, type RecentBinlog } from "./recent-binlog.ts";
import { type AccountPrivileges, readAccountPrivileges } from "./routine-creators.ts";
import { LOCAL_GRANT_SESSION } from "./routine-privileges.ts";
import { quotedEventName, readEvents, setEventStatuses, type StoredEvent } from "./scheduled-events.ts";
import { type StoredTexts, storeText } from "./stored-texts.ts";

/** Names in outlast.kept. Earlier releases read GRANTS and DISABLED_EVENTS. */
const HANDOVER = "handover";
const GRANTS = "routine grants";
const DISABLED_EVENTS = "resting events";
const UNVERIFIED_GRANTS = "unverified routine grants";
const UNVERIFIED_EVENTS = "unverified events";

interface HandoverRecord {
  readonly timeline: number;
  /** The events and grants include every transaction up to this GTID position. */
  readonly position: string;
  /** The record is renewed with each new file, so that a successor has little binlog to read. */
  readonly binlogFile: string;
  /** See `readRoutineVersion`. */
  readonly routineVersion: string;
  readonly events: readonly RecordedEvent[];
}

interface GrantRecord {
  readonly timeline: number;
  readonly grants: readonly RoutineGrant[];
  /** The grants with `only`, which earlier releases would mistake for both privileges. */
  readonly partialGrants?: readonly RoutineGrant[];
}

const stored = <Value>(kept: StoredTexts, name: string) =>
  JSON.parse(kept.get(name) ?? "null") as Value | null;
const storedNames = (kept: StoredTexts, name: string) => stored<readonly string[]>(kept, name) ?? [];
const timelineOf = ({ timelines }: MariadbStatus): number => timelines.at(-1)?.timeline ?? 0;

const GRANTS_SQL = `SELECT r.type, r.db, r.name, UNIX_TIMESTAMP(r.created) AS created, g.User AS user, g.Host AS host, g.Proc_priv AS privileges,
  r.definer = CONCAT(g.User, '@', g.Host) AS isDefiner, LOCATE(CONCAT(g.User, '@'), g.Grantor) = 1 AND NOT FIND_IN_SET('Grant', g.Proc_priv) AS isSelfGranted
FROM mysql.proc r LEFT JOIN mysql.procs_priv g ON (g.Db, g.Routine_name, g.Routine_type) = (r.db, r.name, CAST(r.type AS CHAR))
  AND g.Host <> '' AND g.Proc_priv NOT IN ('', 'Grant')
WHERE r.db NOT IN ('mysql', 'sys') ORDER BY 1, 2, 3, 5, 6`;

async function readGrants({ connections, signal }: ActionContext): Promise<Outcome<RoutineGrant[]>> {
  return mapOutcome(await connections.query({ text: GRANTS_SQL, readOnly: true }, signal), (rows) =>
    rows.map((row) => {
      const quoted = (column: string) => quoteMariadbIdentifier(String(row[column]));
      const [first, second] = AUTOMATIC_PRIVILEGES.filter((each) => String(row["privileges"]).includes(each));
      return {
        routine: `${String(row["type"])} ${quoted("db")}.${quoted("name")}`,
        created: String(row["created"]),
        account: first === undefined ? null : `${quoted("user")}@${quoted("host")}`,
        isDefiner: Number(row["isDefiner"]) === 1,
        isSelfGranted: Number(row["isSelfGranted"]) === 1,
        ...(first !== undefined && second === undefined ? { only: first } : {}),
      };
    }),
  );
}

interface Succession {
  readonly context: ActionContext;
  readonly kept: StoredTexts;
  readonly status: MariadbStatus;
  readonly record: HandoverRecord | null;
  readonly recentBinlog: () => Promise<Outcome<RecentBinlog>>;
}

/** Whether this server has been the only primary from `timeline` on. */
const isOnlyPrimarySince = ({ context, status }: Succession, timeline: number): boolean =>
  status.timelines.every(
    (each) => each.timeline < timeline || each.server === serverIdOf(context.member.address),
  );

/** Called before the corrections, after which a retry could not find the doubts again. */
async function addUnverified({ context, kept }: Succession, name: string, added: readonly string[]) {
  if (added.length === 0) return done(null);
  const names = new Set([...storedNames(kept, name), ...added]);
  return await storeText(context, kept, name, JSON.stringify([...names]));
}

async function inheritEvents(succession: Succession): Promise<Outcome<string[]>> {
  const { context, kept, status, record } = succession;
  const events = await readEvents(context);
  if (events.kind !== "done") return events;
  const previous = timelineOf(status) - 1;
  const isRestart = isOnlyPrimarySince(succession, previous);
  if (events.value.every((event) => event.status === "DISABLED" || (isRestart && event.status === "ENABLED")))
    return done([]);
  const binlog = await succession.recentBinlog();
  if (binlog.kind !== "done") return binlog;
  const isCurrent = record !== null && (record.timeline === previous || binlog.value.gap === null);
  const disabled = new Set(storedNames(kept, DISABLED_EVENTS));
  const decisions = decideEventStatuses(events.value, {
    recorded: isCurrent ? record.events : null,
    assumedStatus: (event) => (disabled.has(quotedEventName(event)) ? "DISABLED" : "ENABLED"),
    binlog: binlog.value,
    isRestart,
  });
  const doubts = decisions.flatMap(({ event, doubt }) =>
    doubt === null ? [] : `${quotedEventName(event)} (${doubt})`,
  );
  const noted = await addUnverified(succession, UNVERIFIED_EVENTS, doubts);
  if (noted.kind !== "done") return noted;
  const changes = decisions.filter(({ event, status }) => status !== event.status);
  const enabled = changes
    .filter(({ status }) => status === "ENABLED")
    .map(({ event }) => quotedEventName(event));
  return mapOutcome(await setEventStatuses(context, changes), () => [
    ...describe("enabled scheduled events on this primary", enabled),
    ...describe("left scheduled events disabled", doubts),
  ]);
}

async function inheritGrants(succession: Succession): Promise<Outcome<string[]>> {
  const { context, kept } = succession;
  const record = stored<GrantRecord>(kept, GRANTS);
  if (record === null || isOnlyPrimarySince(succession, record.timeline)) return done([]);
  const own = await readGrants(context);
  if (own.kind !== "done") return own;
  if (own.value.length === 0) return done([]);
  const binlog = await succession.recentBinlog();
  if (binlog.kind !== "done") return binlog;
  const history = { recorded: [...record.grants, ...(record.partialGrants ?? [])], binlog: binlog.value };
  const changed = grantsOfChangedRoutines(own.value, history);
  const accounts = new Map<string, readonly AccountPrivileges[]>();
  for (const database of new Set(changed.map(databaseOf))) {
    const found = await readAccountPrivileges(context, database);
    if (found.kind !== "done") return found;
    accounts.set(database, found.value);
  }
  const { corrections, unverified } = decideRoutineGrants(changed, { ...history, accounts });
  const noted = await addUnverified(succession, UNVERIFIED_GRANTS, unverified);
  if (noted.kind !== "done") return noted;
  // A binlogged REVOKE would stop a replica that does not have the grant.
  await using session = startMariadbAgentPool(context.member, 1, LOCAL_GRANT_SESSION);
  return mapOutcome(await runStatements(session, corrections, context.signal), () => [
    ...describe("restored the former primary's routine grants", corrections),
    ...describe("could not verify routine grants", unverified),
  ]);
}

const describe = (what: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [`${what}: ${names.join(", ")}`];

async function recordGrants(context: ActionContext, kept: StoredTexts, timeline: number) {
  const all = await readGrants(context);
  if (all.kind !== "done") return all;
  const record: GrantRecord = {
    timeline,
    grants: all.value.filter(({ only }) => only === undefined),
    partialGrants: all.value.filter(({ only }) => only !== undefined),
  };
  return await storeText(context, kept, GRANTS, JSON.stringify(record));
}

/** The scheduler does not binlog that a one-time event is complete, so an earlier release would run it again on a clone. */
async function recordDisabledEvents(
  context: ActionContext,
  kept: StoredTexts,
  events: readonly StoredEvent[],
) {
  const known = storedNames(kept, DISABLED_EVENTS);
  const disabled = events.filter(({ status }) => status !== "ENABLED");
  const completed = disabled
    .filter((event) => event.dueSecond !== null && event.hasRun && !known.includes(quotedEventName(event)))
    .map((event) => ({ event, status: event.status }));
  const altered = await setEventStatuses(context, completed);
  if (altered.kind !== "done") return altered;
  const text = JSON.stringify(disabled.map(quotedEventName));
  return text === JSON.stringify(known) ? done(null) : await storeText(context, kept, DISABLED_EVENTS, text);
}

async function writeRecord({ context, kept, status, record }: Succession, routineVersion: string) {
  const timeline = timelineOf(status);
  if (record?.timeline !== timeline || record.routineVersion !== routineVersion) {
    const recorded = await recordGrants(context, kept, timeline);
    if (recorded.kind !== "done") return recorded;
  }
  const events = await readEvents(context);
  if (events.kind !== "done") return events;
  const listed = await recordDisabledEvents(context, kept, events.value);
  if (listed.kind !== "done") return listed;
  const next: HandoverRecord = {
    timeline,
    position: status.written,
    binlogFile: basename((await listBinlogFiles(mariadbLayout(context.member.dataFolder).data)).at(-1) ?? ""),
    routineVersion,
    events: events.value.map(({ db, name, status, modifiedSecond, isJustModified }) => ({
      db,
      name,
      status,
      modifiedSecond,
      isJustModified,
    })),
  };
  if (JSON.stringify({ ...next, position: record?.position }) === JSON.stringify(record)) return done(null);
  return await storeText(context, kept, HANDOVER, JSON.stringify(next));
}

export interface HandoverOptions {
  /** Read before `routineVersion`. */
  readonly status: MariadbStatus;
  readonly routineVersion: string;
  /** The time allowed for reading the binlog. */
  readonly binlogLimitMs: number;
}

/**
 * Runs on a primary. Takes over from the predecessor unless this timeline already has a record, and then updates the
 * record. Returns a description of what was changed or found, or null if nothing was.
 */
export async function maintainHandover(
  context: ActionContext,
  kept: StoredTexts,
  { status, routineVersion, binlogLimitMs }: HandoverOptions,
): Promise<Outcome<string | null>> {
  const record = stored<HandoverRecord>(kept, HANDOVER);
  let binlog: Promise<Outcome<RecentBinlog>> | undefined;
  const recentBinlog = () => (binlog ??= readRecentBinlog(context, record?.position ?? null, binlogLimitMs));
  const succession = { context, kept, status, record, recentBinlog };
  const messages: string[] = [];
  if (record?.timeline !== timelineOf(status))
    for (const inherit of [inheritEvents, inheritGrants]) {
      const inherited = await inherit(succession);
      if (inherited.kind !== "done") return inherited;
      messages.push(...inherited.value);
    }
  return mapOutcome(await writeRecord(succession, routineVersion), () => messages.join("; ") || null);
}

export function handoverProblems(kept: StoredTexts): SiteProblem[] {
  const [grants, events] = [storedNames(kept, UNVERIFIED_GRANTS), storedNames(kept, UNVERIFIED_EVENTS)];
  const clear = (name: string) => `then run DELETE FROM outlast.kept WHERE name = '${name}'`;
  const problems: SiteProblem[] = [];
  if (grants.length > 0)
    problems.push(
      warningProblem(
        "ROUTINE_GRANTS_UNVERIFIED",
        `a promotion may have changed the automatic EXECUTE and ALTER ROUTINE grants on new routines: ${listSomeNames(grants)}`,
        `check them with SHOW GRANTS and correct them on the primary, ${clear(UNVERIFIED_GRANTS)}`,
      ),
    );
  if (events.length > 0)
    problems.push(
      warningProblem(
        "EVENTS_UNVERIFIED",
        `a promotion left scheduled events disabled: ${listSomeNames(events)}`,
        `enable those that should run with ALTER DEFINER = account EVENT name ENABLE on the primary, ${clear(UNVERIFIED_EVENTS)}`,
      ),
    );
  return problems;
}
