// Maintains a primary with user databases. It stores the settings for sites that have none yet, repairs the agent and
// replication accounts, which a user may mistake for leftovers, and passes events and routine grants on to the next
// primary (handover.ts).
import type { Problem } from "../../../core/problem.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import { hasReachedTlsStage } from "../../../platform/certificates/tls-identity.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import type { MemberObservation } from "../../contracts/engine.ts";
import type { MariadbStatus } from "../status/member.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { requireCredentials } from "../config/managed-files.ts";
import type { ActionContext } from "./action-context.ts";
import { readRoutineVersion, startRoutinePrivilegeRepair } from "../handover/routine-privileges.ts";
import { trackPreparedXa } from "../status/prepared-transactions.ts";
import { storeTextStatements } from "../schema.ts";
import { handoverProblems, maintainHandover } from "../handover/handover.ts";
import { readStoredTexts, type StoredTexts, storeText } from "./stored-texts.ts";
import { watchNonTransactionalTables } from "../status/non-transactional-tables.ts";
import {
  type MariadbAccount,
  accountStatements,
  mariadbLiteral,
  ledgerAccounts,
  managedAccounts,
  updateCredentialsStatement,
} from "../config/settings.ts";
import { eventSchedulerFile, isEventSchedulerOn, userOptionFile } from "../config/user-config.ts";

export interface UserDatabaseMaintenance {
  /** Runs on a primary. Returns a description of what was repaired, or null if nothing was. */
  maintain(context: ActionContext, status: MariadbStatus): Promise<Outcome<string | null>>;
  /** Runs only the part of `maintain` on which the next primary depends. */
  prepareHandover(context: ActionContext, status: MariadbStatus): Promise<Outcome<unknown>>;
  /** Runs during a promotion, before any client or event can write. If it fails, `maintain` completes it. */
  afterPromotion(context: ActionContext, status: MariadbStatus): Promise<Outcome<string | null>>;
  /** Returns the results of the last poll of the primary. */
  findings(): Pick<MemberObservation, "leavesBehind" | "unprotected" | "undecided" | "problems">;
}

type MaintenanceStep = (
  context: ActionContext,
  storedTexts: StoredTexts,
  routineVersion: string,
) => Promise<Outcome<string | null>>;

/** The time allowed for reading the binlog. Each leaves time for the rest of its action. */
const BINLOG_LIMIT_MS = { promotion: 5_000, maintain: 1_000 };

const handover =
  (status: MariadbStatus, binlogLimitMs: number): MaintenanceStep =>
  (context, storedTexts, routineVersion) =>
    maintainHandover(context, storedTexts, { status, routineVersion, binlogLimitMs });

export function startUserDatabaseMaintenance(
  expendable: readonly string[],
  clock: Clock,
): UserDatabaseMaintenance {
  const nonTransactional = watchNonTransactionalTables(clock);
  const preparedXa = trackPreparedXa(clock);
  const routines = startRoutinePrivilegeRepair();
  const polls = [nonTransactional, preparedXa].map(
    (each) => (context: ActionContext) => each.poll(context.connections, context.signal),
  );
  const repairStandbys: MaintenanceStep = (context, _storedTexts, version) =>
    routines.repairStandbys(context, version);
  let inheritedProblems: readonly Problem[] = [];

  async function run(
    context: ActionContext,
    steps: readonly MaintenanceStep[],
  ): Promise<Outcome<string | null>> {
    const messages: (string | null)[] = [];
    const storedTexts = await readStoredTexts(context.connections, context.signal);
    if (storedTexts.kind !== "done") return storedTexts;
    inheritedProblems = handoverProblems(storedTexts.value);
    const routineVersion = await readRoutineVersion(context);
    if (routineVersion.kind !== "done") return routineVersion;
    for (const step of steps) {
      const result = await step(context, storedTexts.value, routineVersion.value);
      if (result.kind !== "done") return result;
      messages.push(result.value);
    }
    return done(messages.filter((each) => each !== null).join("; ") || null);
  }
  return {
    prepareHandover: (context, status) =>
      run(context, [handover(status, BINLOG_LIMIT_MS.maintain), repairStandbys]),
    async afterPromotion(context, status) {
      const result = await run(context, [handover(status, BINLOG_LIMIT_MS.promotion)]);
      // The status shows new doubts at once, not only after the next `maintain`.
      const storedTexts = await readStoredTexts(context.connections, context.signal);
      if (storedTexts.kind === "done") inheritedProblems = handoverProblems(storedTexts.value);
      return result;
    },
    maintain: (context, status) =>
      run(context, [
        storeSettings,
        repairAccounts,
        handover(status, BINLOG_LIMIT_MS.maintain),
        ...polls,
        repairStandbys,
      ]),
    findings() {
      const unprotected = nonTransactional.unprotected(expendable);
      return {
        ...(unprotected === null ? {} : { unprotected }),
        leavesBehind: nonTransactional.describeLosses(),
        problems: [...nonTransactional.problems(), ...inheritedProblems],
        undecided: preparedXa.undecided(),
      };
    },
  };
}

/** Called once per epoch, so that it does not override a user who disables the scheduler manually. */
export async function enableEventScheduler({
  member,
  connections,
  signal,
}: Pick<ActionContext, "member" | "connections" | "signal">): Promise<Outcome<unknown>> {
  if (!isEventSchedulerOn(await readText(eventSchedulerFile(member.memberDirectory)))) return done(null);
  return await connections.query({ text: "SET GLOBAL event_scheduler = ON" }, signal);
}

/** A name in outlast.kept. */
const SETTINGS = "my.cnf";

export const storedUserSettings = (storedTexts: StoredTexts): string | undefined => storedTexts.get(SETTINGS);
export const storeSettingsStatements = (text: string): readonly string[] =>
  storeTextStatements(SETTINGS, text);

async function storeSettings(context: ActionContext, storedTexts: StoredTexts): Promise<Outcome<null>> {
  const text = await readText(userOptionFile(context.member.memberDirectory));
  return text === null ? done(null) : await storeText(context, storedTexts, SETTINGS, text);
}

export async function repairAccounts({
  member,
  connections,
  signal,
}: ActionContext): Promise<Outcome<string | null>> {
  const credentials = await requireCredentials(member);
  if (credentials.kind !== "done") return credentials;
  const accounts = [
    ...managedAccounts(member.members, member.listenAddress, credentials.value),
    ...ledgerAccounts(member, credentials.value),
  ];
  const text = `SELECT User AS user, Host AS host, COALESCE(JSON_VALUE(Priv, '$.ssl_type'), 0) = 2 AS certificate,
  COALESCE(JSON_VALUE(Priv, '$.authentication_string'), '') = PASSWORD(${mariadbLiteral(credentials.value?.password ?? "")}) AS known
FROM mysql.global_priv`;
  const result = await connections.query({ text, readOnly: true }, signal);
  if (result.kind !== "done") return result;
  const rowOf = ({ user, host }: MariadbAccount) =>
    result.value.find((row) => row["user"] === user && row["host"] === host);
  const hasCorrectCredentials = (account: MariadbAccount): boolean => {
    const row = rowOf(account);
    return (
      account.credentials === null ||
      (Number(row?.["known"]) === 1 &&
        Boolean(Number(row?.["certificate"])) === account.credentials.requiresCertificate)
    );
  };
  const missing = accounts.filter((account) => rowOf(account) === undefined);
  // While 'outlast secure' runs, the sites differ on purpose (securing.ts), and a repair would replicate to all of them.
  const isSecuring = hasReachedTlsStage("accept") && !hasReachedTlsStage("secured");
  const outdated = accounts.filter(
    (account) => !isSecuring && rowOf(account) !== undefined && !hasCorrectCredentials(account),
  );
  const repaired = await runStatements(
    connections,
    [...accountStatements(missing), ...outdated.map(updateCredentialsStatement)],
    signal,
  );
  if (repaired.kind !== "done") return repaired;
  const names = [...missing, ...outdated].map(({ user, host }) => `${user}@${host}`);
  return done(
    names.length === 0 ? null : `recreated the agent and replication accounts: ${names.join(", ")}`,
  );
}
