// The steps of a rehearsal in its environment: restore, start, check. Each records what it observes, and throws if the next cannot run.
import { formatRepositoryLocation } from "../../core/backup.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { failing, type Problem } from "../../core/problem.ts";
import { formatBackupSize } from "../../storage/backup/output/listing.ts";
import { isRealRoot } from "../../platform/linux/real-root.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { runCommandOk } from "../../platform/runtime/process.ts";
import { backupDriverForEngine } from "../../storage/backup/drivers.ts";
import { dataDirectoryOf, type Environment, type EnvironmentPlan } from "./environment.ts";
import {
  type CheckResult,
  failedCheckProblems,
  type Observations,
  type Phase,
  PHASES,
  type SourceResult,
} from "./result.ts";
import type { ResolvedSource, SourceContext } from "./sources.ts";
import type { CheckSpec, RehearsalSpec } from "./spec.ts";

/** The observations while they are being made. Whatever has not happened yet counts as unknown. */
export interface Journal extends Observations {
  readonly phasesMs: Record<Phase, number>;
  readonly sources: SourceResult[];
  readonly services: Observations["services"][number][];
  readonly checks: CheckResult[];
  unresolvedNames: readonly string[];
  readonly problems: Problem[];
  /** Adds the time since the last call to a phase, and returns it. */
  endPhase(phase: Phase): number;
}

export interface StepContext extends EnvironmentPlan, SourceContext {
  readonly environment: Environment;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly mask: (text: string) => string;
  /** Shows text that may contain user data, and so stays out of the result. */
  readonly showOutput: (title: string, text: string) => void;
}

const BUILT_IN_CHECK_MS = 24 * 3_600_000;
const TIME_QUERY_MS = 3_600_000;
const CHOWN_WITHIN_MS = 3_600_000;
/** Many servers listen before their workers have loaded the application. */
const CRASH_WATCH_MS = 3_000;
/** The errors of a restore that include the server's message about a statement. */
const QUOTES_ROWS: readonly string[] = ["BACKUP_NOT_LOADED", "LOG_NOT_REPLAYED"];
const OUTPUT_MAX = 1_000;
/** How far a database's clock may be ahead of this host's. */
const CLOCK_SKEW_MS = 60_000;

const notRun = ({ name, probe }: CheckSpec): CheckResult => ({
  name,
  kind: probe.kind,
  passed: null,
  reason: null,
  output: null,
});

export function newJournal(
  { sources, services, checks }: RehearsalSpec,
  hiddenPaths: Journal["hiddenPaths"],
  clock: Clock,
): Journal {
  let phaseStartMs = clock.nowMs();
  const phasesMs = Object.fromEntries(PHASES.map((phase) => [phase, 0])) as Record<Phase, number>;
  return {
    phasesMs,
    sources: sources.map(({ name, repository }) => ({
      name,
      location: formatRepositoryLocation(repository.storage),
      engine: null,
      version: null,
      backup: null,
      dataTime: null,
      isRestored: false,
    })),
    services: services.map(({ name }) => ({ name, readyAfterMs: null })),
    checks: checks.map(notRun),
    unresolvedNames: [],
    hiddenPaths,
    problems: [],
    endPhase(phase) {
      const tookMs = Math.round(clock.nowMs() - phaseStartMs);
      phaseStartMs += tookMs;
      phasesMs[phase] += tookMs;
      return tookMs;
    },
  };
}

export function updateSource({ sources }: Journal, name: string, changes: Partial<SourceResult>): void {
  const index = sources.findIndex((source) => source.name === name);
  const source = sources[index];
  if (source !== undefined) sources[index] = { ...source, ...changes };
}

/** Runs a step for one database, directory or service. If it fails, shows that one's log, and names it in the error. */
async function step(
  name: string,
  phase: Phase,
  context: StepContext,
  work: () => Promise<unknown>,
): Promise<number> {
  try {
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
    if (phase !== "fetch" || !QUOTES_ROWS.includes(cause.failure.code))
      throw new OutlastError({ ...cause.failure, where: name }, 1);
    context.showOutput(`the error of ${name}`, cause.failure.what);
    const what =
      "the server rejected a statement of the backup; the error is printed only to standard error, because it may quote a row";
    throw new OutlastError({ ...cause.failure, what, where: name }, 1);
  }
  return context.journal.endPhase(phase);
}

async function restoreSource(
  { spec, engine, backup, server, bytes }: ResolvedSource,
  context: StepContext,
): Promise<void> {
  const { journal, environment, signal } = context;
  const { name } = spec;
  const directory = dataDirectoryOf(context.workspace, name);
  if (backup.kind === "dump") {
    context.progress(`${name}: loading the dump, ${formatBackupSize(bytes)}`);
    const { file, header } = backup;
    const target = { database: spec.dump.database ?? header.database ?? name, user: spec.dump.user ?? null };
    const copy = { programs: server?.installation.programs ?? {}, dataDirectory: directory };
    await step(name, "restore", context, () =>
      environment.request("loadDump", { name, engine, file, header, ...target, ...copy }),
    );
    return updateSource(journal, name, { isRestored: true });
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
    journal.problems.push(...(restored.problems ?? []).map((problem) => ({ ...problem, location: name })));
    // Root gets the files back with their owners, but the environment has only one user.
    if (server === null && isRealRoot())
      await runCommandOk(["chown", "-hR", "0:0", "--", directory], { signal, timeoutMs: CHOWN_WITHIN_MS });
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
  const isClockTime =
    Math.min(Math.floor(askedMs / 1_000) * 1_000, askedMs - fetch - restore - replay - start) <= dataMs &&
    dataMs <= nowMs + 1_000;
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

const isQueried = ({ checks }: RehearsalSpec, database: string): boolean =>
  checks.some(({ probe }) => probe.kind === "sql" && probe.server === database);

async function startDatabase(source: ResolvedSource, context: StepContext): Promise<void> {
  const {
    spec: { name },
    engine,
    server,
    backup,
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
    isFromDump: backup.kind === "dump",
    verifiesPages: backup.kind !== "dump" && !isQueried(context.spec, name),
  };
  context.progress(`${name}: starting ${engine} ${server.installation.version}`);
  await step(name, "start", context, () => context.environment.request("startDatabase", input));
  await readDataTime(source, context);
}

async function runCheck(check: CheckSpec, context: StepContext): Promise<CheckResult> {
  const { reason, output } = await context.environment.request("probe", check);
  // Masking comes first, so that the cut cannot leave half of a secret.
  const excerpt = context.mask(output).slice(0, OUTPUT_MAX);
  if (reason !== null) context.showOutput(`the output of the check "${check.name}"`, excerpt);
  return { ...notRun(check), passed: reason === null, reason, output: check.showsOutput ? excerpt : null };
}

/** A backup that starts can still be empty or unreadable. A database that the user queries is left to those queries. */
function builtInChecks({ spec, sources, workspace }: StepContext): CheckSpec[] {
  const common = { showsOutput: true, timeoutMs: BUILT_IN_CHECK_MS };
  return sources.flatMap(({ spec: { name }, server }): CheckSpec[] => {
    if (server === null)
      return [
        {
          ...common,
          name: `${name} has files`,
          probe: { kind: "files", directory: dataDirectoryOf(workspace, name) },
        },
      ];
    return isQueried(spec, name)
      ? []
      : [{ ...common, name: `every table of ${name} is readable`, probe: { kind: "tables", server: name } }];
  });
}

/** Restores the backups, starts their databases, and checks that they have data. Returns false if a restore found a problem. */
export async function startCopies(context: StepContext): Promise<boolean> {
  const { sources, journal } = context;
  for (const source of sources) await restoreSource(source, context);
  if (journal.problems.some(({ severity }) => severity === "failing")) return false;
  for (const source of sources) await startDatabase(source, context);
  journal.endPhase("start");
  // They come before the application, which could add rows or files to an empty backup.
  const builtIn: CheckResult[] = [];
  for (const check of builtInChecks(context)) {
    const result = await runCheck(check, context);
    builtIn.push(result.passed ? result : { ...result, output: null });
  }
  journal.checks.push(...builtIn);
  journal.endPhase("checks");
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
    .filter(({ severity }) => severity === "failing")
    .map(({ code, cause, location, remedy }) =>
      definiteError(code, 1, cause, location ?? "the backup", remedy),
    );

/** A process that was ready once may have died since, whether or not a check noticed. */
export async function recordAftermath({ environment, journal, showOutput }: StepContext): Promise<void> {
  journal.unresolvedNames = await environment.request("unresolvedNames", null);
  for (const name of await environment.request("exited", null)) {
    showOutput(`the log of ${name}`, await environment.request("logTail", { name }));
    journal.problems.push({
      ...failing("SERVICE_NOT_READY", "it exited after it had become ready", "read its log"),
      location: name,
    });
  }
}
