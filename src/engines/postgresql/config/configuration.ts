// Checks, changes and reloads the configuration of a PostgreSQL server with user databases. Changes go into postgresql.auto.conf, as with
// ALTER SYSTEM, but the file is written directly: values keep the syntax of postgresql.conf, and a server that is down can be repaired.
import { join } from "node:path";
import { done, type Outcome, OutlastError } from "../../../core/outcome.ts";
import type { SettingChanges } from "../../../core/failover/setting-changes.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { EngineConfiguration, EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { notObservedFailure } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { startAgentRolePool } from "../connection/agent-pool.ts";
import type { PostgresqlRow } from "../connection/pool.ts";
import { AUTO_CONF } from "./restore-overrides.ts";
import { isTlsOffered } from "../connection/encryption.ts";
import { serverErrorOf } from "../connection/errors.ts";
import { postgresArguments, postgresqlBinary } from "../launch.ts";
import { postgresqlLayout } from "../layout.ts";
import { refreshAccessRules } from "./managed-files.ts";
import { parseSettings, withSettings } from "./setting-lines.ts";
import { readSiteSettings } from "./site-settings.ts";
import { testStart } from "./test-start.ts";
import { readUserConfigPaths } from "./user-config.ts";

/** Settings that Outlast manages, in addition to those on the server's command line. */
const MANAGED_BY_OUTLAST =
  /^(?:listen_addresses|port|cluster_name|primary_conninfo|primary_slot_name|synchronous_standby_names|promote_trigger_file|recovery_target.*|recovery_min_apply_delay|outlast\..*)$/;
const NOT_A_SERVER_SETTING =
  /^(?:include(?:_dir|_if_exists)?|transaction_(?:read_only|isolation|deferrable)|role|session_authorization|seed)$/;

const QUERY_MS = 10_000;
const RELOAD_POLL_MS = 20;
/** Read and write for the owner, read for a group that the data directory admits. */
const AUTO_CONF_MODE = 0o640;

const RUNNING_MEMORY = `SELECT (SELECT setting FROM pg_settings WHERE name = 'shared_memory_size') AS memory,
  current_setting('huge_pages') AS huge`;
const FILE_ERRORS =
  "SELECT sourcefile, sourceline, name FROM pg_file_settings ORDER BY error IS NULL, seqno DESC";
/**
 * file_name exists from PostgreSQL 16, in which these files can include others. A rule that keeps its type has only a
 * warning, such as hostssl while TLS is off.
 */
const firstErrorIn = (view: string) => `SELECT to_jsonb(rule) ->> 'file_name' AS file, line_number, error
  FROM ${view} AS rule WHERE error IS NOT NULL AND to_jsonb(rule) ->> 'type' IS NULL LIMIT 1`;
const VALUES = "SELECT name, current_setting(name, true) AS value FROM unnest($1::text[]) AS name";
/** For a setting that a session cannot change, set_config() does not look at the value. */
const TYPE_CHECK_SQL = `SELECT CASE WHEN vartype = 'bool' THEN $2::text::bool IS NOT NULL
  WHEN vartype = 'enum' THEN lower($2) = ANY (enumvals)
  WHEN vartype <> 'string' AND unit IS NULL THEN $2::numeric BETWEEN min_val::numeric AND max_val::numeric
  ELSE true END AS fits FROM pg_settings WHERE lower(name) = $1`;
const CANNOT_CHANGE_NOW = "55P02";

/** Returns null without user databases, because Outlast then manages the whole configuration. */
export function postgresqlConfiguration(
  installed: EngineInstallation,
  member: MemberSpec,
  clock: Clock,
): EngineConfiguration | null {
  if (member.hasUserDatabases !== true) return null;
  const layout = postgresqlLayout(member.memberDirectory);
  const autoConf = join(layout.data, AUTO_CONF);
  const rejected = (what: string) =>
    definiteFailure("CONFIGURATION_REJECTED", what, describeMemberData(member), "correct the setting");

  /** Uses a new session, which has the postmaster's current settings. */
  async function query(
    text: string,
    values: unknown[],
    signal: AbortSignal,
  ): Promise<Outcome<readonly PostgresqlRow[]>> {
    await using connections = startAgentRolePool(member, 1);
    const request = { name: "configuration", text, values, readOnly: true };
    return await withTimeout(QUERY_MS, signal, (timeoutSignal) => connections.query(request, timeoutSignal));
  }

  /** PostgreSQL's message about an invalid value names the setting, but not the line. */
  async function located(problem: string, changes: SettingChanges, signal: AbortSignal): Promise<string> {
    const lines = await query(FILE_ERRORS, [], signal);
    const line = (lines.kind === "done" ? lines.value : []).find(({ name }) => {
      const setting = String(name).toLowerCase();
      return !(setting in changes) && problem.toLowerCase().includes(`"${setting}"`);
    });
    return line === undefined
      ? problem
      : `${String(line["sourcefile"])} line ${String(line["sourceline"])}: ${problem}`;
  }

  async function accessProblem(signal: AbortSignal): Promise<Outcome> {
    await refreshAccessRules(member);
    const views = new Map([["pg_hba_file_rules", layout.hbaFile]]);
    const ident = await query("SELECT current_setting('ident_file') AS file", [], signal);
    if (ident.kind !== "done") return ident;
    const identFile = String(ident.value[0]?.["file"]);
    if ((await readText(identFile)) !== null) views.set("pg_ident_file_mappings", identFile); // the file is optional
    for (const [view, mainFile] of views) {
      const errors = await query(firstErrorIn(view), [], signal);
      if (errors.kind !== "done") return errors;
      const [first] = errors.value;
      if (first === undefined) continue;
      const location = await usersLine(
        (first["file"] as string | null) ?? mainFile,
        Number(first["line_number"]),
      );
      return rejected(`${location}: ${String(first["error"])}`);
    }
    return done(undefined);
  }

  /** The server reads Outlast's pg_hba.conf, which ends with a copy of the user's. */
  async function usersLine(file: string, line: number): Promise<string> {
    if (file !== layout.hbaFile) return `${file} line ${line}`;
    const { access } = await readUserConfigPaths(member.memberDirectory);
    const lineCount = async (path: string) => ((await readText(path)) ?? "").trimEnd().split("\n").length;
    return `${access} line ${line - (await lineCount(file)) + (await lineCount(access))}`;
  }

  /** The trial start only warns about an extension's setting, and then uses the default. */
  async function extensionProblem(name: string, value: string, signal: AbortSignal): Promise<Outcome> {
    let reply = await query("SELECT set_config($1, $2, true) IS NOT NULL AS fits", [name, value], signal);
    if (serverErrorOf(reply).code === CANNOT_CHANGE_NOW)
      reply = await query(TYPE_CHECK_SQL, [name, value], signal);
    if (reply.kind !== "done") return rejected(`${name}: ${reply.failure.what}`);
    return reply.value[0]?.["fits"] === false
      ? rejected(`invalid value for parameter "${name}"`)
      : done(undefined);
  }

  async function check(changes: SettingChanges, signal: AbortSignal): Promise<Outcome<SettingChanges>> {
    const memory = await query(RUNNING_MEMORY, [], signal);
    const row = memory.kind === "done" ? memory.value[0] : undefined;
    const running =
      row === undefined ? null : { memoryMb: Number(row["memory"]), hugePages: String(row["huge"]) };
    const options = { autoConf: withSettings((await readText(autoConf)) ?? "", changes), changes, running };
    const result = await testStart(installed, member, options, signal);
    if (result.kind !== "done") return rejected(await located(result.failure.what, changes, signal));
    const unknown = Object.keys(result.value).find(
      (name) => result.value[name] === null && !name.includes("."),
    );
    if (unknown !== undefined) return rejected(`unrecognized configuration parameter "${unknown}"`);
    if (running === null) return result;
    for (const [name, value] of Object.entries(changes)) {
      if (value === null || !name.includes(".")) continue;
      const validation = await extensionProblem(name, value, signal);
      if (validation.kind !== "done") return validation;
    }
    const access = await accessProblem(signal);
    return access.kind === "done" ? result : access;
  }

  async function reload(signal: AbortSignal): Promise<Outcome> {
    await refreshAccessRules(member);
    const before = await query("SELECT pg_conf_load_time()::text AS loaded, pg_reload_conf()", [], signal);
    if (before.kind !== "done") return before;
    const loaded = [before.value[0]?.["loaded"]];
    const after = await pollUntil(
      () => query("SELECT pg_conf_load_time() <> $1::timestamptz AS reloaded", loaded, signal),
      (outcome) => outcome.kind !== "done" || outcome.value[0]?.["reloaded"] === true,
      { clock, intervalMs: RELOAD_POLL_MS, timeoutMs: QUERY_MS, signal },
    );
    if (after.kind !== "done") return after;
    if (after.value[0]?.["reloaded"] === true) return done(undefined);
    return notObservedFailure(
      "timed out waiting for the server to reload its configuration",
      describeMemberData(member),
    );
  }

  return {
    reservedReason(name) {
      if (NOT_A_SERVER_SETTING.test(name)) return `${name} is not a server-wide setting`;
      const onCommandLine = postgresArguments(installed, member, {}).some((word) =>
        word.startsWith(`${name}=`),
      );
      return onCommandLine || MANAGED_BY_OUTLAST.test(name) || (name === "ssl" && isTlsOffered())
        ? `${name} is managed by Outlast, because failover depends on it (see docs/how-to/operate.md)`
        : null;
    },
    check: (changes, signal) => asOutcome(check(changes, signal)),
    async write(changes) {
      const before = (await readText(autoConf)) ?? "";
      const after = withSettings(before, changes);
      if (after !== before) await writeFileAtomic(autoConf, after, AUTO_CONF_MODE);
    },
    writtenSettings: async () => parseSettings((await readText(autoConf)) ?? ""),
    reload,
    async values(names, signal) {
      const reply = await query(VALUES, [names], signal);
      if (reply.kind !== "done") return reply;
      return done(
        Object.fromEntries(reply.value.map(({ name, value }) => [String(name), value as string | null])),
      );
    },
    async current(signal) {
      await using connections = startAgentRolePool(member, 1);
      return await withTimeout(QUERY_MS, signal, (timeoutSignal) =>
        readSiteSettings(connections, timeoutSignal),
      );
    },
    installedVersion: (signal) => asOutcome(installedVersion(installed, member, signal)),
  };
}

async function installedVersion(
  installed: EngineInstallation,
  member: MemberSpec,
  signal: AbortSignal,
): Promise<Outcome<string>> {
  const program = postgresqlBinary(installed, "postgres");
  const argv = asUnprivilegedUser([program, "--version"], engineOwnedDirectory(member.memberDirectory));
  const { stdout, stderr } = await runCommand(argv, { signal, timeoutMs: QUERY_MS });
  const version = /\(PostgreSQL\) (\S+)/.exec(stdout)?.[1];
  return version === undefined
    ? definiteFailure(
        "ENGINE_DOES_NOT_START",
        `${program} does not run: ${stderr.trim()}`,
        describeMemberData(member),
        "reinstall it",
      )
    : done(version);
}

const asOutcome = <T>(running: Promise<Outcome<T>>): Promise<Outcome<T>> =>
  running.catch((cause: unknown) => {
    if (cause instanceof OutlastError) return { kind: "failed", failure: cause.failure };
    throw cause;
  });
