// Maintains a primary with user databases. It stores the settings for sites that have none yet, repairs the agent and
// replication accounts, which a user may mistake for leftovers, and re-enables the events that were disabled while it
// was a standby.
import type { SiteProblem } from "../../../core/failover/site-problem.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import type { MemberObservation } from "../../contracts/engine.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { requireCredentials } from "../config/managed-files.ts";
import type { ActionContext } from "./action-context.ts";
import { startRoutinePrivilegeRepair } from "./routine-privileges.ts";
import { trackPreparedXa } from "../status/prepared-transactions.ts";
import { storeTextStatements } from "../schema.ts";
import { recordRoutineGrants, unverifiedGrantProblems } from "./inherited-grants.ts";
import { readStoredTexts, type StoredTexts, storeText } from "./stored-texts.ts";
import { watchNonTransactionalTables } from "../status/non-transactional-tables.ts";
import {
  type MariadbAccount,
  accountStatements,
  mariadbLiteral,
  managedAccounts,
  updateCredentialsStatement,
} from "../config/settings.ts";
import { eventSchedulerFile, isEventSchedulerOn, userOptionFile } from "../config/user-config.ts";

export interface UserDatabaseMaintenance {
  /** Runs on a primary. Returns a description of what was repaired, or null if nothing was. */
  keep(context: ActionContext): Promise<Outcome<string | null>>;
  /** Runs only the part of `keep` on which the next primary depends. */
  prepareHandover(context: ActionContext): Promise<Outcome<unknown>>;
  /** Returns the results of the last poll of the primary. */
  watched(): Pick<MemberObservation, "leavesBehind" | "undecided" | "problems">;
}

type MaintenanceStep = (context: ActionContext, kept: StoredTexts) => Promise<Outcome<string | null>>;

export function startUserDatabaseMaintenance(clock: Clock): UserDatabaseMaintenance {
  const weak = watchNonTransactionalTables(clock);
  const prepared = trackPreparedXa(clock);
  const routines = startRoutinePrivilegeRepair();
  const looks = [weak, prepared].map(
    (each) => (context: ActionContext) => each.look(context.connections, context.signal),
  );
  const forSuccessor = [restoreEvents, recordRoutineGrants];
  let grantProblems: readonly SiteProblem[] = [];

  async function run(
    context: ActionContext,
    steps: readonly MaintenanceStep[],
  ): Promise<Outcome<string | null>> {
    const messages: (string | null)[] = [];
    const kept = await readStoredTexts(context.connections, context.signal);
    if (kept.kind !== "done") return kept;
    grantProblems = unverifiedGrantProblems(kept.value);
    for (const step of steps) {
      const result = await step(context, kept.value);
      if (result.kind !== "done") return result;
      messages.push(result.value);
    }
    return done(messages.filter((each) => each !== null).join("; ") || null);
  }
  return {
    prepareHandover: (context) => run(context, [...forSuccessor, routines.keep]),
    keep: (context) =>
      run(context, [storeSettings, repairAccounts, ...forSuccessor, ...looks, routines.keep]),
    watched: () => ({
      leavesBehind: weak.words(),
      problems: [...weak.problems(), ...grantProblems],
      undecided: prepared.undecided(),
    }),
  };
}

/** Called once per epoch, so that it does not override a user who disables the scheduler manually. */
export async function enableEventScheduler({
  member,
  connections,
  signal,
}: Pick<ActionContext, "member" | "connections" | "signal">): Promise<Outcome<unknown>> {
  if (!isEventSchedulerOn(await readText(eventSchedulerFile(member.dataFolder)))) return done(null);
  return await connections.query({ text: "SET GLOBAL event_scheduler = ON" }, signal);
}

/** Names in outlast.kept. */
const SETTINGS = "my.cnf";
const DISABLED_EVENTS = "resting events";

export const storedUserSettings = (kept: StoredTexts): string | undefined => kept.get(SETTINGS);
export const storeSettingsStatements = (text: string): readonly string[] =>
  storeTextStatements(SETTINGS, text);

async function storeSettings(context: ActionContext, kept: StoredTexts): Promise<Outcome<null>> {
  const text = await readText(userOptionFile(context.member.dataFolder));
  return text === null ? done(null) : await storeText(context, kept, SETTINGS, text);
}

async function repairAccounts({
  member,
  connections,
  signal,
}: ActionContext): Promise<Outcome<string | null>> {
  const guard = await requireCredentials(member);
  if (guard.kind !== "done") return guard;
  const accounts = managedAccounts(member.members, member.listenAddress, guard.value);
  const text = `SELECT User AS user, Host AS host, COALESCE(JSON_VALUE(Priv, '$.ssl_type'), 0) = 2 AS certificate,
  COALESCE(JSON_VALUE(Priv, '$.authentication_string'), '') = PASSWORD(${mariadbLiteral(guard.value?.password ?? "")}) AS known
FROM mysql.global_priv`;
  const asked = await connections.query({ text, readOnly: true }, signal);
  if (asked.kind !== "done") return asked;
  const there = ({ user, host }: MariadbAccount) =>
    asked.value.find((row) => row["user"] === user && row["host"] === host);
  const isRight = (account: MariadbAccount): boolean => {
    const row = there(account);
    return (
      account.proof === null ||
      (Number(row?.["known"]) === 1 && Boolean(Number(row?.["certificate"])) === account.proof.certificate)
    );
  };
  const missing = accounts.filter((account) => there(account) === undefined);
  const wrong = accounts.filter((account) => there(account) !== undefined && !isRight(account));
  const made = await runStatements(
    connections,
    [...accountStatements(missing), ...wrong.map(updateCredentialsStatement)],
    signal,
  );
  if (made.kind !== "done") return made;
  const names = [...missing, ...wrong].map(({ user, host }) => `${user}@${host}`);
  return done(
    names.length === 0 ? null : `recreated the agent and replication accounts: ${names.join(", ")}`,
  );
}

/**
 * Re-enables events after a promotion. A standby disables every replicated event, which hides that a user had disabled
 * one and altered it afterwards. The events that a user has disabled are therefore recorded.
 */
async function restoreEvents(context: ActionContext, kept: StoredTexts): Promise<Outcome<string | null>> {
  const { connections, signal } = context;
  const text = `SELECT EVENT_SCHEMA AS \`schema\`, EVENT_NAME AS name, DEFINER AS definer, STATUS = 'DISABLED' AS rests,
  EVENT_TYPE = 'ONE TIME' AND LAST_EXECUTED IS NOT NULL AS hasRun, CHARACTER_SET_CLIENT AS charset, COLLATION_CONNECTION AS collation FROM information_schema.EVENTS
WHERE STATUS <> 'ENABLED' ORDER BY 1, 2`;
  const asked = await connections.query({ text, readOnly: true }, signal);
  if (asked.kind !== "done") return asked;
  const known = JSON.parse(kept.get(DISABLED_EVENTS) ?? "[]") as readonly string[];
  const events = asked.value.map((row) => {
    const event = `${quoted(row["schema"])}.${quoted(row["name"])}`;
    const isSwitchedOff = Number(row["rests"]) === 1;
    return {
      event,
      definer: definerOf(String(row["definer"])),
      charset: mariadbLiteral(String(row["charset"])),
      collation: mariadbLiteral(String(row["collation"])),
      // The scheduler does not binlog that a one-time event is complete, so a clone or a former primary would run it again.
      needsAlter: !isSwitchedOff || (Number(row["hasRun"]) === 1 && !known.includes(event)),
      rests: isSwitchedOff || known.includes(event),
    };
  });
  const changed = events.filter(({ needsAlter }) => needsAlter);
  // ALTER EVENT replaces the character set and collation of the event's body with those of the session.
  await using session = startMariadbAgentPool(context.member, 1);
  const statements = changed.flatMap(({ event, definer, rests, charset, collation }) => {
    const alter = Buffer.from(`ALTER DEFINER = ${definer} EVENT ${event} ${rests ? "DISABLE" : "ENABLE"}`);
    return [
      `SET character_set_client = ${charset}, collation_connection = ${collation}`,
      `EXECUTE IMMEDIATE BINARY CONVERT(_utf8mb4 x'${alter.toString("hex")}' USING ${charset})`,
    ];
  });
  const altered = await runStatements(session, statements, signal);
  if (altered.kind !== "done") return altered;
  const resting = JSON.stringify(events.filter(({ rests }) => rests).map(({ event }) => event));
  const written =
    resting === JSON.stringify(known) ? done(null) : await storeText(context, kept, DISABLED_EVENTS, resting);
  if (written.kind !== "done") return written;
  const running = changed.filter(({ rests }) => !rests).map(({ event }) => event);
  return done(
    running.length === 0 ? null : `enabled scheduled events on this primary: ${running.join(", ")}`,
  );
}

/** ALTER EVENT would otherwise make the agent the definer. A role has no host. */
function definerOf(account: string): string {
  const at = account.lastIndexOf("@");
  const parts = at < 0 ? [account] : [account.slice(0, at), account.slice(at + 1)];
  return parts
    .filter((part) => part !== "")
    .map(quoted)
    .join("@");
}

const quoted = (name: unknown): string => `\`${String(name).replaceAll("`", "``")}\``;
