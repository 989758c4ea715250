// Maintains a primary with user databases. It stores the settings for sites that have none yet, repairs the agent and
// replication accounts, which a user may mistake for leftovers, and passes events and routine grants on to the next
// primary (handover.ts).
import type { SiteProblem } from "../../../core/failover/site-problem.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import type { MemberObservation } from "../../contracts/engine.ts";
import type { MariadbStatus } from "../status/member.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { requireCredentials } from "../config/managed-files.ts";
import type { ActionContext } from "./action-context.ts";
import { readRoutineVersion, startRoutinePrivilegeRepair } from "./routine-privileges.ts";
import { trackPreparedXa } from "../status/prepared-transactions.ts";
import { storeTextStatements } from "../schema.ts";
import { handoverProblems, maintainHandover } from "./handover.ts";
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
  keep(context: ActionContext, status: MariadbStatus): Promise<Outcome<string | null>>;
  /** Runs only the part of `keep` on which the next primary depends. */
  prepareHandover(context: ActionContext, status: MariadbStatus): Promise<Outcome<unknown>>;
  /** Runs during a promotion, before any client or event can write. If it fails, `keep` completes it. */
  afterPromotion(context: ActionContext, status: MariadbStatus): Promise<Outcome<string | null>>;
  /** Returns the results of the last poll of the primary. */
  watched(): Pick<MemberObservation, "leavesBehind" | "undecided" | "problems">;
}

type MaintenanceStep = (
  context: ActionContext,
  kept: StoredTexts,
  routineVersion: string,
) => Promise<Outcome<string | null>>;

/** The time allowed for reading the binlog. Each leaves time for the rest of its action. */
const BINLOG_LIMIT_MS = { promotion: 5_000, keep: 1_000 };

const handover =
  (status: MariadbStatus, binlogLimitMs: number): MaintenanceStep =>
  (context, kept, routineVersion) =>
    maintainHandover(context, kept, { status, routineVersion, binlogLimitMs });

export function startUserDatabaseMaintenance(clock: Clock): UserDatabaseMaintenance {
  const weak = watchNonTransactionalTables(clock);
  const prepared = trackPreparedXa(clock);
  const routines = startRoutinePrivilegeRepair();
  const looks = [weak, prepared].map(
    (each) => (context: ActionContext) => each.look(context.connections, context.signal),
  );
  const repairStandbys: MaintenanceStep = (context, _kept, version) => routines.keep(context, version);
  let inheritedProblems: readonly SiteProblem[] = [];

  async function run(
    context: ActionContext,
    steps: readonly MaintenanceStep[],
  ): Promise<Outcome<string | null>> {
    const messages: (string | null)[] = [];
    const kept = await readStoredTexts(context.connections, context.signal);
    if (kept.kind !== "done") return kept;
    inheritedProblems = handoverProblems(kept.value);
    const routineVersion = await readRoutineVersion(context);
    if (routineVersion.kind !== "done") return routineVersion;
    for (const step of steps) {
      const result = await step(context, kept.value, routineVersion.value);
      if (result.kind !== "done") return result;
      messages.push(result.value);
    }
    return done(messages.filter((each) => each !== null).join("; ") || null);
  }
  return {
    prepareHandover: (context, status) =>
      run(context, [handover(status, BINLOG_LIMIT_MS.keep), repairStandbys]),
    async afterPromotion(context, status) {
      const result = await run(context, [handover(status, BINLOG_LIMIT_MS.promotion)]);
      // The status shows new doubts at once, not only after the next `keep`.
      const kept = await readStoredTexts(context.connections, context.signal);
      if (kept.kind === "done") inheritedProblems = handoverProblems(kept.value);
      return result;
    },
    keep: (context, status) =>
      run(context, [
        storeSettings,
        repairAccounts,
        handover(status, BINLOG_LIMIT_MS.keep),
        ...looks,
        repairStandbys,
      ]),
    watched: () => ({
      leavesBehind: weak.words(),
      problems: [...weak.problems(), ...inheritedProblems],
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

/** A name in outlast.kept. */
const SETTINGS = "my.cnf";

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
