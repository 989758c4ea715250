// Installs and removes the services of watchers (docs/how-to/watch.md). Like timers, they are independent of a site's installation.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import type { RecordsLocation } from "../../core/api/proof-record.ts";
import { definiteError, usageError } from "../../core/outcome.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { shellQuote } from "../../core/text/shell-quote.ts";
import { LAUNCHER_FILE } from "../../platform/runtime/directories.ts";
import { ifMissingOrForbidden } from "../../platform/runtime/files/expected-errors.ts";
import { listDirectory, readText, removeTree } from "../../platform/runtime/files/files.ts";
import { interruptSignal, runCommand } from "../../platform/runtime/process.ts";
import { fileChange } from "./changes.ts";
import { describeInstallChange, describeUninstallStep } from "./describe-changes.ts";
import { fileDigest, wasWrittenByInstall } from "./install-record.ts";
import { INSTALL_PATHS } from "./layout.ts";
import {
  accountIds,
  accountNameForUid,
  applyInstallChange,
  readExistingFiles,
  removeIfEmpty,
} from "./machine.ts";
import { requireExecutableByOthers, requireRoot } from "./prerequisites.ts";
import { daemonReload, enableService, readServiceStates, stopService } from "./systemctl.ts";
import {
  commandLine,
  nodeDirectoryForService,
  pathDirectives,
  type ServiceCommand,
  UNIT_HEADER,
} from "./units.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { ensureServicesRun } from "./await-services.ts";

type Print = (line: string) => void;

interface WatchService {
  readonly name: string;
  readonly location: RecordsLocation;
  readonly url: string;
  /** The options that `watch clean` needs too, and the others. */
  readonly targetArgs: readonly string[];
  readonly watchArgs: readonly string[];
}

const recordSchema = z.object({
  name: z.string(),
  user: z.string(),
  targetArgs: z.array(z.string()),
  /** As in a site's installation record. */
  files: z.record(z.string(), z.array(z.string())),
});
type WatchRecord = z.output<typeof recordSchema>;

const CLEAN_TIMEOUT_MS = 900_000;

function pathsOf(name: string) {
  const base = `outlast-watch-${name}`;
  return {
    base,
    service: `${base}.service`,
    unitFile: join(INSTALL_PATHS.units, `${base}.service`),
    state: `/var/lib/${base}`,
    record: join(INSTALL_PATHS.watchers, `${name}.json`),
    urlFile: join(INSTALL_PATHS.watchers, `${name}.url`),
  };
}

/** Pure. */
function watchUnitText(
  { name, targetArgs, watchArgs }: Omit<WatchService, "url" | "location">,
  user: string,
  program: ServiceCommand,
): string {
  const { base, state, urlFile } = pathsOf(name);
  const lines = [
    UNIT_HEADER,
    "[Unit]",
    `Description=Outlast watcher of ${name}`,
    "Wants=network-online.target",
    "After=network-online.target remote-fs.target",
    "StartLimitIntervalSec=0",
    "",
    "[Service]",
    "Type=notify",
    "NotifyAccess=all",
    `ExecStart=${commandLine([program.path, "watch", "--url-file", urlFile, ...targetArgs, ...watchArgs])}`,
    "Restart=always",
    "RestartSec=5",
    "RestartPreventExitStatus=2",
    "SuccessExitStatus=130",
    `User=${user}`,
    ...pathDirectives(program.nodeDirectory),
    `StateDirectory=${base}`,
    "StateDirectoryMode=0700",
    `Environment=OUTLAST_STATE=${state}`,
    "NoNewPrivileges=yes",
    "ProtectSystem=full",
    "",
    "[Install]",
    "WantedBy=multi-user.target",
  ];
  return `${lines.join("\n")}\n`;
}

async function readRecord(path: string): Promise<WatchRecord | null> {
  const text = await readText(path);
  const record = text === null ? null : recordSchema.safeParse(parseJsonOrNull(text)).data;
  if (record !== undefined) return record;
  throw definiteError(
    "RECORD_DAMAGED",
    3,
    "the installation record of a watcher is damaged",
    path,
    "move it and the watcher's files away, and run 'outlast install watch' again",
  );
}

/** The service must write the records, so by default it is whoever owns them. */
async function chooseUser(given: string | undefined, location: RecordsLocation): Promise<string> {
  const path = location.kind === "folder" ? location.path : location.credentialsFile;
  const owner = path === null ? undefined : (await stat(path).catch(ifMissingOrForbidden(null)))?.uid;
  if (path !== null && owner === undefined)
    throw usageError("this path does not exist", path, "create it, for the user that runs the watcher");
  const name = given ?? (owner === undefined ? "" : await accountNameForUid(owner));
  if (/^[\w.-]+$/.test(name) && (await accountIds(name)) !== null) return name;
  throw usageError(
    name === "" ? "the service needs a user" : `the system user ${name} does not exist`,
    "--user",
    "choose an existing user",
  );
}

export async function installWatchService(
  watch: WatchService,
  options: { readonly user?: string; readonly dryRun?: boolean },
  print: Print,
): Promise<void> {
  const { name, url, targetArgs } = watch;
  const paths = pathsOf(name);
  const previous = await readRecord(paths.record);
  if (options.dryRun !== true || previous !== null)
    requireRoot("installing a watcher", "outlast install watch");
  const user = await chooseUser(options.user ?? previous?.user, watch.location);
  const program = { path: LAUNCHER_FILE, nodeDirectory: nodeDirectoryForService(process.execPath) };
  if (options.dryRun !== true && user !== "root") await requireExecutableByOthers(program);
  const urlFile = { path: paths.urlFile, text: `${url}\n`, reader: user };
  const unit = { path: paths.unitFile, text: watchUnitText(watch, user, program) };
  const files = await readExistingFiles([unit.path]);
  const changes = [
    { action: "file", file: urlFile, isNew: previous === null } as const,
    ...fileChange(unit, { files, record: previous }),
  ];
  print(
    `The watcher of ${name} runs as ${user}. ${options.dryRun === true ? "Planned changes" : "Changes"}:`,
  );
  for (const change of [...changes, { action: "start", service: paths.service } as const])
    print(`  ${describeInstallChange(change)}`);
  if (options.dryRun === true) return;

  const digests = [...new Set([unit.text, files[paths.unitFile] ?? unit.text].map(fileDigest))];
  const record: WatchRecord = {
    name,
    user,
    targetArgs: [...targetArgs],
    files: { [paths.unitFile]: digests },
  };
  const recordFile = { path: paths.record, text: `${JSON.stringify(record, null, 2)}\n` };
  await applyInstallChange({ action: "file", file: recordFile, isNew: previous === null });
  for (const change of changes) await applyInstallChange(change);
  if ((await readServiceStates([paths.service])) === null)
    return print(
      `systemd is not running, so the watcher was not started. Once it is, run: systemctl enable --now ${paths.service}`,
    );
  await daemonReload();
  await stopService(paths.service);
  await enableService(paths.service);
  await ensureServicesRun([paths.service], { clock, signal: interruptSignal(), print });
  print(`Done. Its log: journalctl -u ${paths.service}`);
}

async function removeWatchService(record: WatchRecord, dryRun: boolean, print: Print): Promise<void> {
  if (!dryRun) requireRoot("removing a watcher", "outlast uninstall");
  const paths = pathsOf(record.name);
  const unitText = (await readExistingFiles([paths.unitFile]))[paths.unitFile];
  const isOurs = unitText !== undefined && wasWrittenByInstall(record, paths.unitFile, unitText);
  print(`${record.name} was watched here. ${dryRun ? "Planned changes" : "Changes"}:`);
  print(`  ${describeUninstallStep({ action: "stop", service: paths.service })}`);
  print("  remove its data from the database, and record that it has ended");
  if (isOurs) print(`  ${describeUninstallStep({ action: "file", path: paths.unitFile })}`);
  else if (unitText !== undefined)
    print(`${paths.unitFile} is kept, because it has been modified since it was installed`);
  if (dryRun) return;

  const states = await readServiceStates([paths.service]);
  if (states !== null && unitText !== undefined) await stopService(paths.service);
  const asUser = [
    "runuser",
    "-u",
    record.user,
    "--",
    "env",
    `OUTLAST_STATE=${paths.state}`,
    LAUNCHER_FILE,
    "watch",
    "clean",
  ];
  const hasRun = (await listDirectory(paths.state)).length > 0;
  const cleaned = hasRun
    ? await runCommand([...asUser, "--url-file", paths.urlFile, ...record.targetArgs], {
        cwd: "/",
        timeoutMs: CLEAN_TIMEOUT_MS,
      })
    : null;
  // The database may be gone for good, which must not prevent the removal.
  if (cleaned !== null && cleaned.code !== 0)
    print(
      `warning: its data was not removed: ${cleaned.stderr.trim()}\nTo try again: ${[...asUser, ...record.targetArgs].map(shellQuote).join(" ")} URL`,
    );
  else await removeTree(paths.state);
  for (const path of [...(isOurs ? [paths.unitFile] : []), paths.urlFile, paths.record])
    await removeTree(path);
  if (states !== null) await daemonReload();
  for (const directory of [INSTALL_PATHS.watchers, INSTALL_PATHS.state]) await removeIfEmpty(directory);
}

/** Removes the watcher `name`, or all of them. Returns how many there were. */
export async function uninstallWatchServices(
  name: string | null,
  { dryRun = false }: { readonly dryRun?: boolean },
  print: Print,
): Promise<number> {
  const files = (await listDirectory(INSTALL_PATHS.watchers)).filter((file) =>
    name === null ? file.endsWith(".json") : file === `${name}.json`,
  );
  for (const file of files.toSorted()) {
    const record = await readRecord(join(INSTALL_PATHS.watchers, file));
    if (record !== null) await removeWatchService(record, dryRun, print);
  }
  return files.length;
}
