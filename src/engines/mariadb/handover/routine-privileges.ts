// Keeps the standbys' routine privileges equal to the primary's. With automatic_sp_privileges, the server grants a new
// routine to its creator, but does not binlog that grant. A replica grants the routine to its definer instead, so the
// sites differ after CREATE DEFINER = another_account. Only standbys are changed, and nothing is binlogged.
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import type { MemberAddress } from "../../contracts/engine.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { quoteMariadbIdentifier } from "../backup/base/column-values.ts";
import { mariadbPeerOptions, startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { MariadbPool } from "../connection/pool.ts";
import type { ActionContext } from "../replication/action-context.ts";
import { AUTOMATIC_PRIVILEGES } from "./inherited-grants.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** The privileges of each routine and account, which are quoted and form a JSON array. */
type RoutineGrants = ReadonlyMap<string, readonly string[]>;

/** Session settings for corrections, which must neither be binlogged nor create an account. */
export const LOCAL_GRANT_SESSION = "sql_log_bin=0, sql_mode='NO_AUTO_CREATE_USER'";
/** A role has no host, and gets no automatic grant. */
const GRANTS_SQL = `SELECT Routine_type AS kind, Db AS db, Routine_name AS name, User AS user, Host AS host, Proc_priv AS privileges
FROM mysql.procs_priv WHERE Host <> '' AND (Db, Routine_name, Routine_type) IN (SELECT db, name, CAST(type AS CHAR) FROM mysql.proc)`;
const POSITION_SQL = "SELECT @@global.gtid_current_pos AS written";
/** A standby that takes longer is compared at a later poll. */
const STANDBY_MAX_MS = 1_000;
const CATCH_UP_MAX_S = 0.3;

async function readGrants(connections: MariadbPool, signal: AbortSignal): Promise<Outcome<RoutineGrants>> {
  const result = await connections.query({ text: GRANTS_SQL, readOnly: true }, signal);
  return mapOutcome(result, (rows) => {
    const entries = rows.map((row) => {
      const quoted = (column: string) => quoteMariadbIdentifier(String(row[column]));
      const routine = `${String(row["kind"])} ${quoted("db")}.${quoted("name")}`;
      const key = JSON.stringify([routine, `${quoted("user")}@${quoted("host")}`]);
      return [key, String(row["privileges"]).split(",")] as const;
    });
    return new Map(entries);
  });
}

/** Returns the statements that turn `actual` into `expected`. */
function corrections(expected: RoutineGrants, actual: RoutineGrants): string[] {
  return [...new Set([...expected.keys(), ...actual.keys()])].flatMap((key) => {
    const [routine, account] = JSON.parse(key) as [string, string];
    return AUTOMATIC_PRIVILEGES.flatMap((privilege) => {
      const [isExpected, isHeld] = [expected, actual].map(
        (grants) => grants.get(key)?.includes(privilege) === true,
      );
      if (isExpected === isHeld) return [];
      return isExpected
        ? `GRANT ${privilege} ON ${routine} TO ${account}`
        : `REVOKE ${privilege} ON ${routine} FROM ${account}`;
    });
  });
}

export interface RoutinePrivilegeRepair {
  /** Runs on a primary. Returns a description of what was corrected, or null if nothing was. */
  repairStandbys(context: ActionContext, version: string): Promise<Outcome<string | null>>;
}

const VERSION_SQL = "CHECKSUM TABLE mysql.proc, mysql.procs_priv";

/** Returns a value that changes whenever a routine or a grant on one does. */
export const readRoutineVersion = async ({ connections, signal }: ActionContext): Promise<Outcome<string>> =>
  mapOutcome(await connections.query({ text: VERSION_SQL, readOnly: true }, signal), (rows) =>
    rows.map((row) => String(row["Checksum"])).join(),
  );

export function startRoutinePrivilegeRepair(): RoutinePrivilegeRepair {
  /** The primary's version at which each standby was last found equal. */
  const lastEqualVersion = new Map<string, string>();

  /**
   * A difference is real only if the standby has applied all that the primary had written when `version` was read, and the
   * primary's version is still the same afterwards. Returns null if the standby is unreachable or behind, which status reports.
   */
  async function compare(
    context: ActionContext,
    standby: MariadbPool,
    version: string,
    deadline: AbortSignal,
  ) {
    const primaryPosition = await context.connections.query(
      { text: POSITION_SQL, readOnly: true },
      context.signal,
    );
    if (primaryPosition.kind !== "done") return primaryPosition;
    const text = "SELECT MASTER_GTID_WAIT(?, ?) = 0 AND @@global.read_only = 1 AS reached";
    const waited = await standby.query(
      { text, values: [String(primaryPosition.value[0]?.["written"]), CATCH_UP_MAX_S], readOnly: true },
      deadline,
    );
    if (waited.kind !== "done" || Number(waited.value[0]?.["reached"]) !== 1) return done(null);
    const actual = await readGrants(standby, deadline);
    if (actual.kind !== "done") return done(null);
    const expected = await readGrants(context.connections, context.signal);
    if (expected.kind !== "done") return expected;
    return mapOutcome(await readRoutineVersion(context), (currentVersion) =>
      currentVersion === version ? corrections(expected.value, actual.value) : null,
    );
  }

  async function repair(
    context: ActionContext,
    site: MemberAddress,
    version: string,
  ): Promise<Outcome<string[]>> {
    const deadline = AbortSignal.any([
      context.signal,
      AbortSignal.timeout(linkTimeoutMs(STANDBY_MAX_MS, "session", site)),
    ]);
    await using standby = startMariadbAgentPool(
      mariadbPeerOptions(context.member, site),
      1,
      LOCAL_GRANT_SESSION,
    );
    const statements = await compare(context, standby, version, deadline);
    if (statements.kind !== "done" || statements.value === null) return mapOutcome(statements, () => []);
    if (statements.value.length > 0)
      return mapOutcome(await runStatements(standby, statements.value, context.signal), () => [site.name]);
    lastEqualVersion.set(site.name, version); // not after a correction, which may have raced with a user's GRANT
    return done([]);
  }

  return {
    async repairStandbys(context, version) {
      const { member } = context;
      const pendingStandbys = member.members.filter(
        ({ name }) => name !== member.name && lastEqualVersion.get(name) !== version,
      );
      const corrected: string[] = [];
      for (const result of await Promise.all(pendingStandbys.map((site) => repair(context, site, version)))) {
        if (result.kind !== "done") return result;
        corrected.push(...result.value);
      }
      return done(
        corrected.length === 0 ? null : `corrected the routine privileges on ${corrected.join(", ")}`,
      );
    },
  };
}
