// The steps of a rehearsal in its environment: restore, start, check. Each records what it observes, and throws if the next cannot run.
import { CLOCK_SKEW_MS } from "../../core/clock-skew.ts";
import { definiteError, OutlastError, usageError } from "../../core/outcome.ts";
import { failing, isFailing } from "../../core/problem.ts";
import { formatBackupSize } from "../../storage/backup/output/listing.ts";
import { isRealRoot } from "../../platform/linux/real-root.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { chownTree, ROOT_OWNER } from "../../platform/runtime/files/chown-tree.ts";
import { backupDriverForEngine } from "../../storage/backup/drivers.ts";
import { isCausedByHost, isHostProblem } from "./blame.ts";
import { dataDirectoryOf, type Environment, type EnvironmentPlan } from "./environment.ts";
import type { ProbeResult } from "./inside/protocol.ts";
import { describeTotals, totalRows } from "./inventory/compare.ts";
import { type Journal, notRun, updateSource } from "./journal.ts";
import { type CheckResult, failedCheckProblems } from "./result.ts";
import { showProgress } from "./show-progress.ts";
import type { ResolvedSource, SourceContext } from "./sources.ts";
import type { CheckSpec, Probe } from "./spec.ts";

export interface StepContext extends EnvironmentPlan, SourceContext {
  readonly environment: Environment;
  readonly journal: Journal;
  readonly clock: Clock;
  /** The copy will be used in production. */
  readonly isDurable?: boolean;
  readonly mask: (text: string) => string;
  /** Shows text that may contain user data, and so stays out of the result. */
  readonly showOutput: (title: string, text: string) => void;
}

const BUILT_IN_CHECK_MS = 24 * 3_600_000;
const TIME_QUERY_MS = 3_600_000;
/** Many servers listen before their workers have loaded the application. */
const CRASH_WATCH_MS = 3_000;
/** The errors of a restore that include the server's message about a statement. */
const QUOTES_ROWS: readonly string[] = ["BACKUP_NOT_LOADED", "LOG_NOT_REPLAYED"];
const OUTPUT_MAX = 1_000;

const ACTIVITIES = {
  fetch: "restoring",
  restore: "loading",
  start: "starting",
  verification: "verifying",
} as const;

/** Runs a step for one database, directory or service. If it fails, shows that one's log, and names it in the error. */
async function step(
  name: string,
  phase: keyof typeof ACTIVITIES,
  context: StepContext,
  work: () => Promise<unknown>,
): Promise<number> {
  try {
    const directory =
      phase === "fetch" || phase === "restore" ? dataDirectoryOf(context.workspace, name) : null;
    await using _progress = showProgress(`${name}: ${ACTIVITIES[phase]}`, directory, context);
    await work();
  } catch (cause) {
    context.journal.endPhase(phase);
    if (
      !(cause instanceof OutlastError) ||
      context.signal.aborted ||
      cause.failure.code === "ENVIRONMENT_FAILED"
    )
      throw cause;
    context.showOutput(`the log of ${name}`, await context.environment.request("logTail", { name }));
    const exitCode = isCausedByHost(cause.failure, "recover") ? 3 : 1;
    if (phase !== "fetch" || !QUOTES_ROWS.includes(cause.failure.code))
      throw new OutlastError({ ...cause.failure, where: name }, exitCode);
    context.showOutput(`the error of ${name}`, cause.failure.what);
    const what =
      "the server rejected a statement of the backup; the error is printed only to standard error, because it may quote a row";
    throw new OutlastError({ ...cause.failure, what, where: name }, exitCode);
  }
  return context.journal.endPhase(phase);
}

export async function restoreSource(
  { spec, engine, backup, server, bytes }: ResolvedSource,
  context: StepContext,
): Promise<void> {
  const { journal, environment, signal } = context;
  const { name } = spec;
  const directory = dataDirectoryOf(context.workspace, name);
  if (backup.kind === "dump") {
    context.progress(`${name}: loading the backup, ${formatBackupSize(bytes)}`);
    const { file, header, database, following } = backup;
    const target = {
      database,
      following,
      isDurable: context.isDurable === true,
      user: spec.dump.user ?? null,
    };
    const copy = { programs: server?.installation.programs ?? {}, dataDirectory: directory };
    await step(name, "restore", context, async () => {
      const task = { name, engine, file, header, password: spec.dump.password, ...target, ...copy };
      const { additions, omittedTables = [], problems = [] } = await environment.request("loadDump", task);
      updateSource(journal, name, { isRestored: true, additions, omittedTables });
      journal.addProblems(problems, name);
    });
    return;
  }
  const { repository, choice } = backup;
  context.progress(`${name}: restoring the backup ${choice.backup.id}, ${formatBackupSize(bytes)}`);
  const driver = await backupDriverForEngine(engine);
  let replayedMs = 0;
  await step(name, "fetch", context, async () => {
    const restored = await driver.restore({
      ...context,
      progress: (line) => context.progress(`${name}: ${line}`),
      repository,
      choice,
      directory,
      queries: [],
      isRehearsal: true,
    });
    replayedMs = Math.floor(restored.replayedMs);
    journal.addProblems(restored.problems ?? [], name);
    // Root gets the files back with their owners, but the environment has only one user.
    if (server === null && isRealRoot()) await chownTree(directory, ROOT_OWNER, signal);
  });
  journal.phasesMs.fetch -= replayedMs;
  journal.phasesMs.replay += replayedMs;
  updateSource(journal, name, { isRestored: true, dataTime: choice.to ?? choice.backup.at });
}

/** It runs before the application starts, which could write a newer row. */
async function readDataTime({ spec: { name, dump } }: ResolvedSource, context: StepContext): Promise<void> {
  if (dump.timeQuery === undefined) return;
  const probe = { kind: "sql", server: name, query: dump.timeQuery } as const;
  const askedMs = Date.parse(context.clock.wall());
  const { reason, output } = await context.environment.request("probe", { probe, timeoutMs: TIME_QUERY_MS });
  const nowMs = Date.parse(context.clock.wall());
  const dataMs = /^\d{9,10}(?:\.\d+)?$/.test(output) ? Number(output) * 1_000 : Number.NaN;
  // A query of the server's clock would make every dump look new. So would a materialized view, which the load refreshes.
  const { fetch, restore, replay, start } = context.journal.phasesMs;
  const loadedMs = askedMs - fetch - restore - replay - start - context.journal.verificationMs;
  const isClockTime =
    Math.min(Math.floor(askedMs / 1_000) * 1_000, loadedMs) <= dataMs && dataMs <= nowMs + 1_000;
  if (reason === null && !isClockTime && dataMs <= nowMs + CLOCK_SKEW_MS)
    return updateSource(context.journal, name, { dataTime: new Date(dataMs).toISOString() });
  context.showOutput(`the result of the time query of ${name}`, output);
  throw definiteError(
    "DATA_AGE_UNKNOWN",
    1,
    `dump.timeQuery failed: ${reason ?? "its result is not a past time in seconds since 1970"}`,
    name,
    "use a query such as 'shop: select extract(epoch from max(created_at)) from orders', or unix_timestamp() in MariaDB",
  );
}

const isLogicalDump = ({ backup }: ResolvedSource): boolean =>
  backup.kind === "dump" && backup.header.format !== "physical";

/** Loading a logical dump writes new pages and indexes, so only those of other backups can be corrupt. */
const verifiesStorage = (source: ResolvedSource, { spec }: StepContext): boolean =>
  spec.verify === "full" && !isLogicalDump(source);

async function startDatabase(source: ResolvedSource, context: StepContext): Promise<void> {
  const {
    spec: { name },
    engine,
    server,
  } = source;
  const listener = context.addressPlan.databases[name];
  if (server === null || listener === undefined) return;
  const copy = {
    programs: server.installation.programs,
    dataDirectory: dataDirectoryOf(context.workspace, name),
  };
  const input = {
    name,
    engine,
    ...copy,
    ...listener,
    port: server.port,
    path: source.spec.path,
    isFromDump: isLogicalDump(source),
  };
  if (verifiesStorage(source, context))
    await step(name, "verification", context, () =>
      context.environment.request("verifyPages", { name, engine, ...copy }),
    );
  context.progress(`${name}: starting ${engine} ${server.installation.version}`);
  await step(name, "start", context, () => context.environment.request("startDatabase", input));
  await readDataTime(source, context);
  context.journal.endPhase("start");
}

function withDatabase(probe: Probe, { journal }: StepContext): Probe {
  if (probe.kind !== "sql") return probe;
  const source = journal.sources.find(({ name }) => name === probe.server);
  if (source?.version === null) throw usageError("the backup is a directory", "--check", "remove the option");
  if (probe.query.database !== "") return probe;
  const databases = [...new Set(source?.inventory?.tables.map(({ database }) => database))];
  if (databases.length > 1)
    throw usageError(
      `the backup has several databases: ${databases.join(", ")}`,
      "--check",
      `name one before the query, as in '${databases[0]}: QUERY'`,
    );
  return { ...probe, query: { ...probe.query, database: databases[0] ?? "" } };
}

function checkResult(
  check: Pick<CheckResult, "name" | "kind">,
  { reason, output }: ProbeResult,
  showsOutput: boolean,
  context: StepContext,
): CheckResult {
  // Masking comes first, so that the cut cannot leave half of a secret.
  const excerpt = context.mask(output).slice(0, OUTPUT_MAX);
  if (reason !== null) context.showOutput(`the output of the check "${check.name}"`, excerpt);
  return { ...check, passed: reason === null, reason, output: showsOutput ? excerpt : null };
}

async function runCheck(check: CheckSpec, context: StepContext): Promise<CheckResult> {
  const probe = withDatabase(check.probe, context);
  // The built-in check has failed already, because it found no database with a table.
  if (probe.kind === "sql" && probe.query.database === "") return notRun(check);
  const result = await context.environment.request("probe", { probe, timeoutMs: check.timeoutMs });
  return checkResult(notRun(check), result, check.showsOutput, context);
}

async function inspectDatabase(source: ResolvedSource, context: StepContext): Promise<ProbeResult> {
  const { name } = source.spec;
  const scope = {
    readsRows: context.spec.verify === "full",
    verifiesIndexes: verifiesStorage(source, context),
  };
  const inspection = await context.environment.request("inspect", { name, ...scope });
  if ("reason" in inspection) return inspection;
  const { inventory, defects } = inspection;
  updateSource(context.journal, name, { inventory });
  context.journal.addProblems(defects, name);
  if (!scope.readsRows)
    context.journal.limitations.push(
      `Limited verification (${name}): the tables were not read, and no pages or indexes were verified. Missing rows and damage would go unnoticed.`,
    );
  const rows = totalRows(inventory.tables);
  return {
    reason: rows === 0 ? "the backup has no rows" : null,
    output: describeTotals(inventory.tables.length, rows),
  };
}

/** A backup that starts can still be empty or unreadable, whatever the user's own checks find. */
async function verifyCopy(source: ResolvedSource, context: StepContext): Promise<void> {
  const { name } = source.spec;
  const tables = context.spec.verify === "full" ? `every table of ${name} is readable` : `${name} has tables`;
  const files = { kind: "files", directory: dataDirectoryOf(context.workspace, name) } as const;
  await step(name, "verification", context, async () => {
    const [check, result] =
      source.server === null
        ? [
            { name: `${name} has files`, kind: files.kind },
            await context.environment.request("probe", { probe: files, timeoutMs: BUILT_IN_CHECK_MS }),
          ]
        : [{ name: tables, kind: "tables" as const }, await inspectDatabase(source, context)];
    context.journal.checks.push(checkResult(check, result, result.reason === null, context));
  });
}

/** Restores the backups, starts their databases, and verifies them. Returns false if a restore found a problem. */
export async function startCopies(context: StepContext): Promise<boolean> {
  const { sources, journal } = context;
  for (const source of sources) await restoreSource(source, context);
  if (journal.isUntested || journal.problems.some(isFailing)) return false;
  for (const source of sources) await startDatabase(source, context);
  // This comes before the application, which could add rows or files to an empty backup.
  for (const source of sources) await verifyCopy(source, context);
  return true;
}

/** Starts the services, and runs each of the user's checks once. */
export async function startApplication(context: StepContext): Promise<void> {
  const { spec, journal, environment } = context;
  for (const [index, service] of spec.services.entries()) {
    context.progress(`${service.name}: starting`);
    const readyAfterMs = await step(service.name, "start", context, () =>
      environment.request("startService", service),
    );
    journal.services[index] = { name: service.name, readyAfterMs };
  }
  for (const [index, check] of spec.checks.entries()) journal.checks[index] = await runCheck(check, context);
  const checksMs = journal.endPhase("checks");
  if (spec.services.some(({ ready }) => ready.kind === "tcp"))
    await context.clock.sleep(Math.max(0, CRASH_WATCH_MS - checksMs), context.signal);
}

/** Returns what has failed so far, as errors, for a caller that cannot go on after a failure. */
export const failuresOf = ({ problems, checks }: Journal): OutlastError[] =>
  [...problems, ...failedCheckProblems(checks)]
    .filter((problem) => isFailing(problem) || isHostProblem(problem))
    .map(({ code, severity = "failing", what, where, next }) =>
      definiteError(code, severity === "failing" ? 1 : 3, what, where ?? "the backup", next),
    );

/** A process that was ready once may have died since, whether or not a check noticed. */
export async function recordAftermath({ environment, journal, showOutput }: StepContext): Promise<void> {
  journal.unresolvedNames = await environment.request("unresolvedNames", null);
  for (const name of await environment.request("exited", null)) {
    showOutput(`the log of ${name}`, await environment.request("logTail", { name }));
    journal.problems.push({
      ...failing("SERVICE_NOT_READY", "it exited after it had become ready", "read its log"),
      where: name,
    });
  }
}
