// Installs and removes the timers of scheduled tests (docs/how-to/schedule.md). They are independent of a site's installation: a machine
// can have several, and each has its own installation record.
import { stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import * as z from "zod";
import type { RecordsLocation } from "../../core/api/proof-record.ts";
import { formatRepositoryLocation } from "../../core/backup.ts";
import { definiteError, usageError } from "../../core/outcome.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { LAUNCHER_FILE } from "../../platform/runtime/directories.ts";
import { fileSize, listDirectory, readText, removeTree } from "../../platform/runtime/files/files.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { nextDueMs } from "../../storage/proof/calendar.ts";
import { STORE_TIMEOUT_MS, warnIfNotStored } from "../../storage/proof/record.ts";
import { updateSchedules } from "../../storage/proof/schedules.ts";
import type { ProofSubject, ScheduledTest } from "../../storage/proof/subject.ts";
import { SPOOL_DIRECTORY, spoolDirectory } from "../../storage/proof/unsent.ts";
import { fileChange, type InstallChange } from "./changes.ts";
import { describeInstallChange, describeUninstallStep } from "./describe-changes.ts";
import { fileDigest, wasWrittenByInstall } from "./install-record.ts";
import { INSTALL_PATHS } from "./layout.ts";
import {
  accountIds,
  accountNameForUid,
  applyInstallChange,
  loadInstallRecord,
  readExistingFiles,
  removeIfEmpty,
} from "./machine.ts";
import { requireExecutableByOthers, requireRoot } from "./prerequisites.ts";
import { daemonReload, enableService, readServiceStates, restartService, stopService } from "./systemctl.ts";
import { buildTimerUnits, reportsDirectory, timerBaseName, type TimerIdentity } from "./timer-units.ts";
import { nodeDirectoryForService } from "./units.ts";

type Print = (line: string) => void;

const timerRecordSchema = z.object({
  type: z.enum(["rehearsal", "drill"]),
  name: z.string(),
  user: z.string(),
  location: z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("folder"), path: z.string() }),
    z.object({ kind: z.literal("s3"), address: z.string(), credentialsFile: z.string().nullable() }),
  ]),
  /** As in a site's installation record. */
  files: z.record(z.string(), z.array(z.string())),
});
type TimerRecord = z.output<typeof timerRecordSchema>;

const recordPath = (timer: TimerIdentity): string =>
  join(INSTALL_PATHS.timers, `${timerBaseName(timer)}.json`);

async function readTimerRecord(path: string): Promise<TimerRecord | null> {
  const text = await readText(path);
  if (text === null) return null;
  const { data } = timerRecordSchema.safeParse(parseJsonOrNull(text));
  if (data !== undefined) return data;
  throw definiteError(
    "RECORD_DAMAGED",
    3,
    "the installation record of a timer is damaged",
    path,
    "move it and the timer's units away, and run 'outlast install --schedule' again",
  );
}

const storeSchedule = (
  location: RecordsLocation,
  { type, name }: TimerIdentity,
  scheduled: readonly ScheduledTest[],
  file?: string,
) =>
  withTimeout(STORE_TIMEOUT_MS, null, (signal) =>
    updateSchedules(
      location,
      {
        name,
        owns: (test) => test.type === type,
        scheduled,
        ...(file === undefined ? {} : { source: { file, isInstalling: true } }),
      },
      clock.wall(),
      signal,
    ),
  );

export interface TimerInstallOptions {
  readonly file: string;
  readonly user?: string;
  readonly dryRun?: boolean;
}

/** The file decides what the service runs, so by default the service has no more privileges than the file's owner. */
async function chooseUser(
  { file, user }: TimerInstallOptions,
  previous: TimerRecord | null,
): Promise<string> {
  const name = user ?? previous?.user ?? (await accountNameForUid((await stat(file)).uid));
  if (/^[\w.-]+$/.test(name) && (await accountIds(name)) !== null) return name;
  throw usageError(`the system user ${name} does not exist`, "--user", "choose an existing user");
}

/** Node.js has its own time zone database, which also accepts other spellings. */
async function requireTimeZone({ schedule: { timing } }: ScheduledTest): Promise<void> {
  if (timing.kind !== "cron" || timing.timeZone === "UTC") return;
  if ((await fileSize(join("/usr/share/zoneinfo", timing.timeZone))) === null)
    throw usageError(
      `systemd does not know the time zone ${timing.timeZone}`,
      "spec.proof.schedule.timeZone",
      "spell it as 'timedatectl list-timezones' does, or install the package tzdata",
    );
}

/** Makes this machine and the stored schedule match the file. A file without a schedule removes both. */
export async function installTimer(
  timer: TimerIdentity & { readonly subject: ProofSubject | null },
  options: TimerInstallOptions,
  print: Print,
): Promise<void> {
  const { type, name, subject } = timer;
  const previous = await readTimerRecord(recordPath(timer));
  const test = subject?.scheduled.find((each) => each.type === type);
  if (subject === null || test === undefined) {
    if (previous !== null) return await removeTimer(previous, options, print);
    const ended =
      subject === null || options.dryRun === true
        ? []
        : (await storeSchedule(subject.location, timer, [])).changes;
    if (ended.length > 0) return print(`The ${type} of ${name} is no longer scheduled.`);
    throw usageError(
      "the file has no schedule",
      options.file,
      "add spec.proof.schedule (docs/how-to/schedule.md)",
    );
  }
  await requireTimeZone(test);
  const program = { path: LAUNCHER_FILE, nodeDirectory: nodeDirectoryForService(process.execPath) };
  const user = await chooseUser(options, previous);
  const { timing } = test.schedule;
  const file = resolve(options.file);
  const units = buildTimerUnits({
    type,
    name,
    file,
    scenario: test.scope.subject,
    fromBackup: test.fromBackup,
    timing,
    user,
    program,
  });
  const [{ name: serviceName }, { name: timerName }] = units;
  const desired = units.map((unit) => ({ path: join(INSTALL_PATHS.units, unit.name), text: unit.text }));
  const files = await readExistingFiles(desired.map(({ path }) => path));
  const states = await readServiceStates([timerName]);
  const state = states?.[timerName];
  const changes: InstallChange[] = [
    ...desired.flatMap((each) => fileChange(each, { files, record: previous })),
    ...(state?.enabled === false ? [{ action: "enable" as const, service: timerName }] : []),
    ...(state?.running === false ? [{ action: "start" as const, service: timerName }] : []),
  ];
  if (options.dryRun !== true) {
    requireRoot("installing a timer", "outlast install");
    if (user !== "root") await requireExecutableByOthers(program);
  }
  print(
    `The ${type} of ${name} runs ${file} as ${user}. ${options.dryRun === true ? "Planned changes" : "Changes"}:`,
  );
  for (const change of changes) print(`  ${describeInstallChange(change)}`);
  print(`  store the schedule in ${formatRepositoryLocation(subject.location)}, unless it is there`);
  if (options.dryRun === true) return;

  // First, so that a timer that never runs is reported as overdue.
  await storeSchedule(subject.location, timer, [test], file);
  const digests = desired.map<[string, string[]]>(({ path, text }) => [
    path,
    [...new Set([text, files[path] ?? text].map(fileDigest))],
  ]);
  const record: TimerRecord = {
    type,
    name,
    user,
    location: subject.location,
    files: Object.fromEntries(digests),
  };
  const recordFile = { path: recordPath(timer), text: `${JSON.stringify(record, null, 2)}\n` };
  await applyInstallChange({ action: "file", file: recordFile, isNew: previous === null });
  for (const change of changes) await applyInstallChange(change);
  if (states === null)
    return print(
      `systemd is not running, so the timer was not started. Once it is, run: systemctl enable --now ${timerName}`,
    );
  await daemonReload();
  await enableService(timerName);
  if (changes.length > 0) await restartService(timerName);
  print(`Done. The next run is at ${new Date(nextDueMs(timing, Date.parse(clock.wall()))).toISOString()}.`);
  print(`Run it once now, to check that ${user} can: systemctl start ${serviceName}`);
}

async function removeTimer(
  record: TimerRecord,
  { dryRun }: { readonly dryRun?: boolean },
  print: Print,
): Promise<void> {
  if (dryRun !== true) requireRoot("removing a timer", "outlast uninstall");
  const base = timerBaseName(record);
  const files = Object.entries(await readExistingFiles(Object.keys(record.files)));
  const unmodified = files.flatMap(([path, text]) => (wasWrittenByInstall(record, path, text) ? [path] : []));
  const states = await readServiceStates([`${base}.timer`, `${base}.service`]);
  const active = Object.entries(states ?? {}).flatMap(([unit, { enabled, running }]) =>
    enabled || running ? [unit] : [],
  );
  print(
    `The ${record.type} of ${record.name} was scheduled here. ${dryRun === true ? "Planned changes" : "Changes"}:`,
  );
  for (const service of active) print(`  ${describeUninstallStep({ action: "stop", service })}`);
  for (const path of unmodified) print(`  ${describeUninstallStep({ action: "file", path })}`);
  print(`  end the schedule in ${formatRepositoryLocation(record.location)}`);
  for (const [path] of files)
    if (!unmodified.includes(path))
      print(`${path} is kept, because it has been modified since it was installed`);
  print(`The proof records are kept, and so are any reports in ${reportsDirectory(record)}.`);
  if (dryRun === true) return;

  for (const unit of active) await stopService(unit);
  for (const path of unmodified) await removeTree(path);
  if (states !== null) await daemonReload();
  // The location may be gone for good, which must not prevent the removal.
  await storeSchedule(record.location, record, []).catch((cause: unknown) => {
    warnIfNotStored(print)(cause);
    print(
      "The test stays due until 'outlast install --schedule' is given its file without spec.proof.schedule.",
    );
  });
  await removeTree(recordPath(record));
  const spool = spoolDirectory(record.user);
  // A site's backup scheduler may run as the same user.
  if ((await loadInstallRecord())?.directories.includes(spool) !== true) await removeIfEmpty(spool);
  for (const directory of [SPOOL_DIRECTORY, INSTALL_PATHS.timers, INSTALL_PATHS.state])
    await removeIfEmpty(directory);
}

/** Removes the timers of the plan or rehearsal `name`, or all of them. Returns how many there were. */
export async function uninstallTimers(
  name: string | null,
  options: { readonly dryRun?: boolean },
  print: Print,
): Promise<number> {
  let count = 0;
  for (const file of (await listDirectory(INSTALL_PATHS.timers))
    .filter((each) => each.endsWith(".json"))
    .sort()) {
    const record = await readTimerRecord(join(INSTALL_PATHS.timers, file));
    if (record === null || (name !== null && record.name !== name)) continue;
    await removeTimer(record, options, print);
    count += 1;
  }
  return count;
}
