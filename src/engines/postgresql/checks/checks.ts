// Checks a PostgreSQL site over new connections: to its own server as a client does, and to its peers as replication does.
import { realpath } from "node:fs/promises";
import { join } from "node:path";
import { X509Certificate } from "node:crypto";
import { familyOf, hostPrefix } from "../../../platform/protocols/ip-address.ts";
import type { Outcome } from "../../../core/outcome.ts";
import { failing, impairmentProblem, type Problem, warning } from "../../../core/problem.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { listDirectory, readText } from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import type {
  CheckedMember,
  EngineChecks,
  SiteCheckResult,
  MemberSpec,
  PeerLogin,
  EngineInstallation,
} from "../../contracts/engine.ts";
import { keepsFormerUpstream } from "../adoption/record.ts";
import { backupSlotsAbove, releaseBackupSlotSql } from "../backup/slot-limit.ts";
import { walFreeBytes } from "../replication/catch-up-slot.ts";
import { postgresqlPeerOptions, startAgentRolePool } from "../connection/agent-pool.ts";
import { postmasterPid } from "../data/control-data.ts";
import { serverErrorOf } from "../connection/errors.ts";
import { isDiskFull, isLossOfFiles, isStorageDamage } from "../connection/storage-errors.ts";
import { AGENT_ROLE, postgresqlLayout, OUTLAST_DATABASE } from "../layout.ts";
import { postgresqlLiteral } from "../literal.ts";
import { readUserConfigPaths } from "../config/user-config.ts";
import { ACCESS_RULES_SQL, type AccessRule, accessRules, rulesRefusedLocally } from "./access-rules.ts";
import {
  connectionsExhausted,
  SERVER_FACTS_SQL,
  type ServerFacts,
  serverFacts,
  serverProblems,
  walHoldersOf,
} from "./server-facts.ts";
import { postgresqlDatabaseChecks } from "./databases.ts";
import { FAILOVER_SLOTS_SQL, failoverSlotProblems } from "./failover-slots.ts";
import { AUTO_CONF } from "../config/restore-overrides.ts";
import { testStart } from "../config/test-start.ts";
import type { PostgresqlPool } from "../connection/pool.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";

const TOO_MANY_CONNECTIONS = "53300";
const NOT_ACCEPTING = "57P03";
const INSUFFICIENT_PRIVILEGE = "42501";
/** For example, a library in session_preload_libraries is missing. */
const UNDEFINED_FILE = "58P01";
/** Class 28: invalid authorization. */
const isLoginRefused = (code = ""): boolean => code.startsWith("28");

/**
 * Sessions of a role that has been dropped keep its old OID, and with it no privileges, and its WAL senders would not count as
 * the sites' standbys. The agent and the standbys then connect again.
 */
const endOrphanedSessionsSql = (
  peers: readonly string[],
): string => `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
WHERE usesysid IS NOT NULL AND usename IS NULL AND (backend_type = 'client backend' AND datname = '${OUTLAST_DATABASE}'
  OR backend_type = 'walsender' AND application_name = ANY (ARRAY[${peers.map(postgresqlLiteral).join(", ")}]::text[]))`;

const PEER_FACTS = `SELECT pg_is_in_recovery() AS standby, ${ACCESS_RULES_SQL}::text AS rules,
  ${FAILOVER_SLOTS_SQL} AS slots`;

const RESTORE_ROLE = `as a superuser on the primary, run ALTER ROLE ${AGENT_ROLE} SUPERUSER REPLICATION LOGIN (CREATE ROLE, if it was dropped)`;

const AWAITS_ADOPTED_PRIMARY = failing(
  "AGENT_ROLE_UNUSABLE",
  `this adopted standby has not received the role ${AGENT_ROLE} from the primary yet`,
  "run 'outlast adopt' on the primary, which creates the role, and start its agent; do not create the role yourself",
);

const examined = (problem: Problem): SiteCheckResult => ({
  kind: "examined",
  problems: [problem],
  writeError: null,
  processes: [],
  walHolders: [],
});

function notExamined(
  reply: Exclude<Outcome<unknown>, { kind: "done" }>,
  aborted: boolean,
  isPrimary: boolean,
): SiteCheckResult {
  const { failure } = reply;
  if (aborted) return { kind: failure.code === "NO_CONNECTION" ? "silent" : "slow" };
  const error = serverErrorOf(reply);
  const { code } = error;
  // A backend opens its catalogs for writing, so on a read-only disk it fails before the first query.
  if (isStorageDamage(error))
    return { kind: "damaged", cause: failure.what, hasLostFiles: isLossOfFiles(error) };
  if (isDiskFull(error))
    return { kind: "examined", problems: [], writeError: failure.what, processes: [], walHolders: [] };
  if (code === NOT_ACCEPTING || code === "ECONNREFUSED") return { kind: "closed", cause: failure.what };
  if (code === TOO_MANY_CONNECTIONS) return examined(connectionsExhausted(isPrimary));
  if (isLoginRefused(code) || code === INSUFFICIENT_PRIVILEGE)
    return examined(
      failing("AGENT_ROLE_UNUSABLE", `the role ${AGENT_ROLE} cannot be used: ${failure.what}`, RESTORE_ROLE),
    );
  return examined(
    (code === UNDEFINED_FILE ? impairmentProblem : failing)(
      "NEW_CONNECTION_FAILS",
      `a new connection fails: ${failure.what}`,
      "look for the cause in PostgreSQL's log (member.log in the agent's directory)",
    ),
  );
}

/** Returns the data directory, the WAL directory and the tablespaces, or nothing if there is no data. */
export async function serverDirectories(data: string): Promise<string[]> {
  const tablespaces = (await listDirectory(join(data, "pg_tblspc"))).map((oid) =>
    join(data, "pg_tblspc", oid),
  );
  const paths = [data, join(data, "base"), join(data, "pg_wal"), ...tablespaces];
  // A path that can't be resolved is kept: the disk check reports why.
  const resolved = await Promise.all(paths.map((path) => realpath(path).catch(ifMissingOrForbidden(path))));
  return (await listDirectory(data)).length === 0 ? [] : resolved;
}

type PostgresqlChecks = EngineChecks &
  Required<Pick<EngineChecks, "examine">> & {
    readonly standbys: Required<NonNullable<EngineChecks["standbys"]>>;
  };

export function postgresqlChecks({ installed, member }: CheckedMember, clock: Clock): PostgresqlChecks {
  const peers = member.members.map(({ name }) => name).filter((name) => name !== member.name);
  const layout = postgresqlLayout(member.memberDirectory);
  const accessFile = async () =>
    member.hasUserDatabases === true
      ? (await readUserConfigPaths(member.memberDirectory)).access
      : layout.hbaFile;
  /** The facts from the last examination. */
  let lastFacts: ServerFacts | null = null;
  const restartProblems = createRestartCheck(installed, member, clock);
  const databases = member.hasUserDatabases === true ? postgresqlDatabaseChecks(member, clock) : null;

  async function examine(write: boolean, signal: AbortSignal): Promise<SiteCheckResult> {
    await using connection = startAgentRolePool(member, 1);
    const reply = await connection.query({ text: SERVER_FACTS_SQL, readOnly: true }, signal);
    if (reply.kind !== "done") {
      const isRefused = isLoginRefused(serverErrorOf(reply).code);
      if (isRefused && (await keepsFormerUpstream(member.memberDirectory)))
        return examined(AWAITS_ADOPTED_PRIMARY);
      return notExamined(reply, signal.aborted, write);
    }
    const facts = serverFacts.parse(JSON.parse(String(reply.value[0]?.["facts"])));
    lastFacts = facts;
    await releaseLargeBackupSlots(facts, connection, signal);
    // Another test write would wait too, and each would keep a connection.
    if (write && facts.isWriteProbeWaiting) return { kind: "slow" };
    await databases?.list(connection, signal);
    const problems = serverProblems(facts, { peers, accessFile: await accessFile() });
    if (facts.usesTls) problems.push(...(await tlsProblems(connection, member, signal)));
    const terminated = await connection.query({ text: endOrphanedSessionsSql(peers) }, signal);
    const writes = terminated.kind === "done" && write && !facts.inRecovery && facts.inOwnDatabase;
    const written = writes ? await writeProbe(connection, signal) : terminated;
    if (written.kind !== "done" && signal.aborted) return { kind: "slow" };
    const failureMessage = written.kind === "done" ? null : written.failure.what;
    const error = serverErrorOf(written);
    const writeError = isDiskFull(error) || isStorageDamage(error) ? failureMessage : null;
    if (failureMessage !== null && writeError === null)
      problems.push(
        failing(
          "WRITE_PROBE_FAILS",
          `a test write fails: ${failureMessage}`,
          `if the error is about the table write_probe in the database ${OUTLAST_DATABASE}, drop that table; Outlast creates it again`,
        ),
      );
    return {
      kind: "examined",
      problems,
      writeError,
      processes: facts.processes,
      walHolders: walHoldersOf(facts),
    };
  }

  /**
   * A slot uses at most half of the space that it found. Releasing one that is within wal_keep_size would free nothing. After a failure,
   * the next examination tries again, and WAL_RETAINED or DISK_LOW names the slot meanwhile.
   */
  async function releaseLargeBackupSlots(
    { slots, walKeepBytes }: ServerFacts,
    connection: PostgresqlPool,
    signal: AbortSignal,
  ): Promise<void> {
    const candidates = backupSlotsAbove(slots, walKeepBytes);
    if (candidates.length === 0) return;
    for (const { name } of backupSlotsAbove(candidates, await walFreeBytes(member)))
      await connection.query({ text: releaseBackupSlotSql(name) }, signal);
  }

  async function accessProblems(primary: string, peerRules: readonly AccessRule[]): Promise<Problem[]> {
    // A former primary rejects clients until it follows the new one, and a promotion would end that too.
    if (lastFacts?.inRecovery !== true || lastFacts.isDraining) return [];
    const family = familyOf(member.address);
    const missing = rulesRefusedLocally(lastFacts.accessRules, peerRules, lastFacts.hasMd5Passwords, family);
    const [extra] = rulesRefusedLocally(peerRules, lastFacts.accessRules, lastFacts.hasMd5Passwords, family);
    // Servers often list each other, and leave out their own address.
    const isOfSite = (rule: string) =>
      member.members.some(({ address }) => rule.includes(` ${hostPrefix(address)} `));
    const rule = missing.find((each) => !isOfSite(each)) ?? missing[0];
    if (rule !== undefined)
      return [
        (isOfSite(rule) ? warning : failing)(
          "ACCESS_RULES_DIFFER",
          `after a failover this site would refuse clients that ${primary} admits by the pg_hba.conf rule "${rule}"`,
          `give ${await accessFile()} the same rules as on ${primary}`,
        ),
      ];
    if (extra === undefined) return [];
    return [
      warning(
        "ACCESS_RULES_DIFFER",
        `the primary ${primary} refuses clients that this site admits by the pg_hba.conf rule "${extra}"`,
        "give all sites the same rules",
      ),
    ];
  }

  async function logIn(peer: Pick<MemberSpec, "name" | "address">, signal: AbortSignal): Promise<PeerLogin> {
    await using connection = startAgentRolePool(postgresqlPeerOptions(peer, member), 1);
    const reply = await connection.query({ text: PEER_FACTS, readOnly: true }, signal);
    if (reply.kind === "done") {
      const { standby, rules, slots } = reply.value[0] ?? {};
      if (standby === true) return { kind: "answered", problems: [] };
      const peerRules = accessRules.parse(JSON.parse(String(rules)));
      const slotProblems =
        lastFacts?.inRecovery === true
          ? failoverSlotProblems(member.name, slots as string[], lastFacts.slotCopies)
          : [];
      return {
        kind: "answered",
        problems: [...(await accessProblems(peer.name, peerRules)), ...slotProblems],
      };
    }
    const { code } = serverErrorOf(reply);
    // The peer reports these errors itself.
    if (
      code === TOO_MANY_CONNECTIONS ||
      code === INSUFFICIENT_PRIVILEGE ||
      isStorageDamage(serverErrorOf(reply))
    )
      return { kind: "answered", problems: [] };
    if (!isLoginRefused(code)) return { kind: "unreachable", cause: reply.failure.what };
    const problem = failing(
      "PEER_LOGIN_FAILS",
      `the role ${AGENT_ROLE} cannot log in at ${peer.name}: ${reply.failure.what}`,
      `the primary's agent restores the password within seconds; if the problem persists, ${RESTORE_ROLE}`,
    );
    return { kind: "answered", problems: [problem] };
  }

  return {
    examine,
    ...(databases === null ? {} : { databases }),
    listenerPid: () => postmasterPid(member),
    standbys: {
      logIn,
      restartProblems: (signal) => restartProblems(lastFacts?.startup ?? null, signal),
      directories: () => serverDirectories(layout.data),
    },
    testRunCommand: (program) =>
      asUnprivilegedUser([program, "--version"], engineOwnedDirectory(member.memberDirectory)),
  };
}

// Runs a trial start if the configuration has settings that only a start would test. A running server reports an
// invalid shared_buffers with the same message as a valid change that is pending a restart.

/** When to repeat the trial for unchanged settings, because a library may have been removed or installed. */
const RECHECK_MS = { passed: 300_000, failed: 15_000 };

function createRestartCheck(installed: EngineInstallation, member: MemberSpec, clock: Clock) {
  let cached: {
    readonly settings: string;
    readonly untilMs: number;
    readonly problems: readonly Problem[];
  } | null = null;
  return async (startup: ServerFacts["startup"] | null, signal: AbortSignal): Promise<readonly Problem[]> => {
    if (member.hasUserDatabases !== true || startup === null || startup.settings === "") return [];
    const { settings, ...running } = startup;
    if (cached?.settings === settings && clock.nowMs() < cached.untilMs) return cached.problems;
    const autoConf = (await readText(join(postgresqlLayout(member.memberDirectory).data, AUTO_CONF))) ?? "";
    const result = await testStart(installed, member, { autoConf, changes: {}, running }, signal);
    const problems =
      result.kind === "done"
        ? []
        : [
            failing(
              "CONFIGURATION_INVALID",
              `PostgreSQL would not start again: ${result.failure.what}`,
              "correct that setting",
            ),
          ];
    cached = {
      settings,
      problems,
      untilMs: clock.nowMs() + RECHECK_MS[problems.length === 0 ? "passed" : "failed"],
    };
    return problems;
  };
}

// Checks the TLS files of a running server, which reads them only at a start or a reload.

/** Opens each file as the server's user, and fails if it can't. No byte of the key is read. */
const TLS_FILES = `SELECT setting AS file, name = 'ssl_cert_file' AS certificate, extract(epoch FROM clock_timestamp())::float8 * 1000 AS now,
  pg_read_binary_file(setting, 0, CASE WHEN name = 'ssl_cert_file' THEN 65536 ELSE 0 END) AS content
FROM pg_settings WHERE name IN ('ssl_cert_file', 'ssl_key_file', 'ssl_ca_file') AND setting <> ''`;

/** Returns null if the certificate is valid. */
function invalidReason(pem: Buffer, now: Date): string | null {
  try {
    const expiry = new X509Certificate(pem).validToDate;
    return expiry > now ? null : `expired at ${expiry.toISOString()}`;
  } catch (cause) {
    return `is not a certificate (${String(cause)})`;
  }
}

async function tlsProblems(
  connection: PostgresqlPool,
  { memberDirectory }: Pick<MemberSpec, "memberDirectory">,
  signal: AbortSignal,
): Promise<Problem[]> {
  const reply = await connection.query({ text: TLS_FILES, readOnly: true }, signal);
  if (reply.kind !== "done") {
    const cause = `PostgreSQL cannot read a TLS file, and would not start again: ${reply.failure.what}`;
    return [
      failing("SERVER_FILE_MISSING", cause, "restore the file, and make it readable by the server's user"),
    ];
  }
  const row = reply.value.find(({ certificate }) => certificate === true);
  // The agent checks the site's own certificate at its source.
  if (row === undefined || row["file"] === join(engineOwnedDirectory(memberDirectory), "tls.crt")) return [];
  const reason = invalidReason(row["content"] as Buffer, new Date(Number(row["now"])));
  if (reason === null) return [];
  const cause = `PostgreSQL's TLS certificate ${String(row["file"])} ${reason}`;
  return [failing("SERVER_CERTIFICATE_INVALID", cause, "replace the file, then run 'outlast reload'")];
}

// Probes a primary with a write that needs new disk space. WAL alone does not, because PostgreSQL recycles segments, so
// commits can succeed on a full disk.

const TABLE = "public.write_probe";
/** The table is emptied at this size, which also needs a new file. */
const PAGES_MAX = 64;
const UNDEFINED_TABLE = "42P01";

/** Waits for no standby. With fillfactor 10, each of these rows extends the table by a page. */
const INSERT = `SET LOCAL synchronous_commit = local; INSERT INTO ${TABLE} VALUES ('')`;
const CREATE = `SET LOCAL synchronous_commit = local;
CREATE TABLE ${TABLE} (filler char(500)) USING heap
WITH (fillfactor = 10, autovacuum_enabled = off) TABLESPACE pg_default`;
/** NOWAIT avoids waiting for a dump that is reading the table. */
const EMPTY = `SET LOCAL synchronous_commit = local; DO $$ BEGIN
  IF pg_relation_size('${TABLE}') >= ${PAGES_MAX} * current_setting('block_size')::int THEN
    LOCK ${TABLE} NOWAIT; TRUNCATE ${TABLE};
  END IF;
EXCEPTION WHEN lock_not_available THEN NULL; END $$`;

/** `connection` must be to Outlast's own database on a primary. */
async function writeProbe(connection: PostgresqlPool, signal: AbortSignal): Promise<Outcome<unknown>> {
  const inserted = await connection.query({ text: INSERT }, signal);
  if (serverErrorOf(inserted).code === UNDEFINED_TABLE)
    return await connection.query({ text: CREATE }, signal);
  return inserted.kind === "done" ? await connection.query({ text: EMPTY }, signal) : inserted;
}
