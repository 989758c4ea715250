// Carries the statuses of scheduled events and the automatic routine grants, which replication does not preserve, from one
// primary to the next. A primary records them in outlast.kept, with its binlog position. Its successor combines that
// record with the later statements in its own binlog, corrects itself, and reports whatever remains unknown.
import { basename } from "node:path";
import { type Problem, warning } from "../../../core/problem.ts";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { quoteMariadbIdentifier } from "../backup/base/column-values.ts";
import { serverIdOf } from "../config/server-id.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import { listBinlogFiles } from "../data/identity.ts";
import { mariadbLayout } from "../layout.ts";
import type { MariadbStatus } from "../status/member.ts";
import { listSomeNames } from "../status/unclonable-tables.ts";
import type { ActionContext } from "../replication/action-context.ts";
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
import { type StoredTexts, storeText } from "../replication/stored-texts.ts";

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

const stored = <Value>(storedTexts: StoredTexts, name: string) =>
  JSON.parse(storedTexts.get(name) ?? "null") as Value | null;
const storedNames = (storedTexts: StoredTexts, name: string) =>
  stored<readonly string[]>(storedTexts, name) ?? [];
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
  readonly storedTexts: StoredTexts;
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
async function addUnverified({ context, storedTexts }: Succession, name: string, added: readonly string[]) {
  if (added.length === 0) return done(null);
  const names = new Set([...storedNames(storedTexts, name), ...added]);
  return await storeText(context, storedTexts, name, JSON.stringify([...names]));
}

async function inheritEvents(succession: Succession): Promise<Outcome<string[]>> {
  const { context, storedTexts, status, record } = succession;
  const events = await readEvents(context);
  if (events.kind !== "done") return events;
  const previousTimeline = timelineOf(status) - 1;
  const isRestart = isOnlyPrimarySince(succession, previousTimeline);
  if (events.value.every((event) => event.status === "DISABLED" || (isRestart && event.status === "ENABLED")))
    return done([]);
  const binlog = await succession.recentBinlog();
  if (binlog.kind !== "done") return binlog;
  const isCurrent = record !== null && (record.timeline === previousTimeline || binlog.value.gap === null);
  const disabled = new Set(storedNames(storedTexts, DISABLED_EVENTS));
  const decisions = decideEventStatuses(events.value, {
    recorded: isCurrent ? record.events : null,
    assumedStatus: (event) => (disabled.has(quotedEventName(event)) ? "DISABLED" : "ENABLED"),
    binlog: binlog.value,
    isRestart,
  });
  const doubts = decisions.flatMap(({ event, doubt }) =>
    doubt === null ? [] : `${quotedEventName(event)} (${doubt})`,
  );
  const recorded = await addUnverified(succession, UNVERIFIED_EVENTS, doubts);
  if (recorded.kind !== "done") return recorded;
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
  const { context, storedTexts } = succession;
  const record = stored<GrantRecord>(storedTexts, GRANTS);
  if (record === null || isOnlyPrimarySince(succession, record.timeline)) return done([]);
  const currentGrants = await readGrants(context);
  if (currentGrants.kind !== "done") return currentGrants;
  if (currentGrants.value.length === 0) return done([]);
  const binlog = await succession.recentBinlog();
  if (binlog.kind !== "done") return binlog;
  const history = { recorded: [...record.grants, ...(record.partialGrants ?? [])], binlog: binlog.value };
  const changed = grantsOfChangedRoutines(currentGrants.value, history);
  const accounts = new Map<string, readonly AccountPrivileges[]>();
  for (const database of new Set(changed.map(databaseOf))) {
    const privileges = await readAccountPrivileges(context, database);
    if (privileges.kind !== "done") return privileges;
    accounts.set(database, privileges.value);
  }
  const { corrections, unverified } = decideRoutineGrants(changed, { ...history, accounts });
  const recorded = await addUnverified(succession, UNVERIFIED_GRANTS, unverified);
  if (recorded.kind !== "done") return recorded;
  // A binlogged REVOKE would stop a replica that does not have the grant.
  await using session = startMariadbAgentPool(context.member, 1, LOCAL_GRANT_SESSION);
  return mapOutcome(await runStatements(session, corrections, context.signal), () => [
    ...describe("restored the former primary's routine grants", corrections),
    ...describe("could not verify routine grants", unverified),
  ]);
}

const describe = (what: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [`${what}: ${names.join(", ")}`];

async function recordGrants(context: ActionContext, storedTexts: StoredTexts, timeline: number) {
  const grants = await readGrants(context);
  if (grants.kind !== "done") return grants;
  const record: GrantRecord = {
    timeline,
    grants: grants.value.filter(({ only }) => only === undefined),
    partialGrants: grants.value.filter(({ only }) => only !== undefined),
  };
  return await storeText(context, storedTexts, GRANTS, JSON.stringify(record));
}

/** The scheduler does not binlog that a one-time event is complete, so an earlier release would run it again on a clone. */
async function recordDisabledEvents(
  context: ActionContext,
  storedTexts: StoredTexts,
  events: readonly StoredEvent[],
) {
  const recordedNames = storedNames(storedTexts, DISABLED_EVENTS);
  const disabled = events.filter(({ status }) => status !== "ENABLED");
  const completed = disabled
    .filter(
      (event) => event.dueSecond !== null && event.hasRun && !recordedNames.includes(quotedEventName(event)),
    )
    .map((event) => ({ event, status: event.status }));
  const altered = await setEventStatuses(context, completed);
  if (altered.kind !== "done") return altered;
  const text = JSON.stringify(disabled.map(quotedEventName));
  return text === JSON.stringify(recordedNames)
    ? done(null)
    : await storeText(context, storedTexts, DISABLED_EVENTS, text);
}

async function writeRecord({ context, storedTexts, status, record }: Succession, routineVersion: string) {
  const timeline = timelineOf(status);
  if (record?.timeline !== timeline || record.routineVersion !== routineVersion) {
    const recorded = await recordGrants(context, storedTexts, timeline);
    if (recorded.kind !== "done") return recorded;
  }
  const events = await readEvents(context);
  if (events.kind !== "done") return events;
  const listed = await recordDisabledEvents(context, storedTexts, events.value);
  if (listed.kind !== "done") return listed;
  const nextRecord: HandoverRecord = {
    timeline,
    position: status.written,
    binlogFile: basename(
      (await listBinlogFiles(mariadbLayout(context.member.memberDirectory).datadir)).at(-1) ?? "",
    ),
    routineVersion,
    events: events.value.map(({ db, name, status, modifiedSecond, isJustModified }) => ({
      db,
      name,
      status,
      modifiedSecond,
      isJustModified,
    })),
  };
  if (JSON.stringify({ ...nextRecord, position: record?.position }) === JSON.stringify(record))
    return done(null);
  return await storeText(context, storedTexts, HANDOVER, JSON.stringify(nextRecord));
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
  storedTexts: StoredTexts,
  { status, routineVersion, binlogLimitMs }: HandoverOptions,
): Promise<Outcome<string | null>> {
  const record = stored<HandoverRecord>(storedTexts, HANDOVER);
  let binlog: Promise<Outcome<RecentBinlog>> | undefined;
  const recentBinlog = () => (binlog ??= readRecentBinlog(context, record?.position ?? null, binlogLimitMs));
  const succession = { context, storedTexts, status, record, recentBinlog };
  const messages: string[] = [];
  if (record?.timeline !== timelineOf(status))
    for (const inherit of [inheritEvents, inheritGrants]) {
      const inherited = await inherit(succession);
      if (inherited.kind !== "done") return inherited;
      messages.push(...inherited.value);
    }
  return mapOutcome(await writeRecord(succession, routineVersion), () => messages.join("; ") || null);
}

export function handoverProblems(storedTexts: StoredTexts): Problem[] {
  const [grants, events] = [
    storedNames(storedTexts, UNVERIFIED_GRANTS),
    storedNames(storedTexts, UNVERIFIED_EVENTS),
  ];
  const clear = (name: string) => `then run DELETE FROM outlast.kept WHERE name = '${name}'`;
  const problems: Problem[] = [];
  if (grants.length > 0)
    problems.push(
      warning(
        "ROUTINE_GRANTS_UNVERIFIED",
        `a promotion may have changed the automatic EXECUTE and ALTER ROUTINE grants on new routines: ${listSomeNames(grants)}`,
        `check them with SHOW GRANTS and correct them on the primary, ${clear(UNVERIFIED_GRANTS)}`,
      ),
    );
  if (events.length > 0)
    problems.push(
      warning(
        "EVENTS_UNVERIFIED",
        `a promotion left scheduled events disabled: ${listSomeNames(events)}`,
        `enable those that should run with ALTER DEFINER = account EVENT name ENABLE on the primary, ${clear(UNVERIFIED_EVENTS)}`,
      ),
    );
  return problems;
}
