// Computes the changes that bring a machine to the desired state, from its current state and the installation record,
// or refuses. Pure.
//
//  A file that install did not write, or that has been modified since, is never overwritten.
import { refusalError } from "../../core/outcome.ts";
import { parsePlan } from "../../plan/parse.ts";
import { INSTALL_PATHS, sameInstallTarget, TUNNEL_SERVICE, type InstallTarget } from "./layout.ts";
import { fileDigest, type InstallRecord, wasWrittenByInstall } from "./install-record.ts";
import type { DesiredInstall, DesiredFile, DesiredDirectory } from "./desired-state.ts";

export interface DirectoryState {
  readonly mode: number;
  /** The owner's name, or the UID if it has none. */
  readonly owner: string;
  readonly isEmpty: boolean;
}

/** Null if systemd is not running. */
export type ServiceStates = Readonly<
  Record<string, { readonly enabled: boolean; readonly running: boolean }>
> | null;

export interface MachineState {
  readonly record: InstallRecord | null;
  readonly hasAccount: boolean;
  /** Keyed by path. A path that does not exist is absent. */
  readonly directories: Readonly<Record<string, DirectoryState>>;
  readonly files: Readonly<Record<string, string>>;
  readonly services: ServiceStates;
}

export type InstallChange =
  | { readonly action: "account"; readonly name: string }
  | { readonly action: "folder"; readonly directory: DesiredDirectory; readonly isNew: boolean }
  /** Changes the owner recursively. */
  | { readonly action: "hand over"; readonly directory: DesiredDirectory }
  | { readonly action: "file"; readonly file: DesiredFile; readonly isNew: boolean }
  | { readonly action: "enable" | "start"; readonly service: string };

/**
 * Throws OutlastError (exit 4) if another site or gateway is installed, or an existing file or directory is not ours.
 */
export function planInstall(desired: DesiredInstall, machine: MachineState): readonly InstallChange[] {
  refuseOtherTarget(desired, machine.record);
  refuseOtherDataKind(desired, machine);
  refuseTunnelChange(desired, machine.record);
  refuseOverlayChange(desired, machine);
  const { account, units } = desired;
  const directories = desired.directories.flatMap((directory) =>
    directoryChange(directory, desired, machine),
  );
  refuseWhileServicesRun(directories, machine.services);
  return [
    ...(account === null || machine.hasAccount ? [] : [{ action: "account" as const, name: account }]),
    ...directories,
    ...desired.files.flatMap((file) => fileChange(file, machine)),
    ...units.flatMap(({ name }) => {
      const service = machine.services?.[name];
      if (machine.services === null) return [];
      return [
        ...(service?.enabled === true ? [] : [{ action: "enable" as const, service: name }]),
        ...(service?.running === true ? [] : [{ action: "start" as const, service: name }]),
      ];
    }),
  ];
}

function refuseOtherTarget(
  { workload, engine, target, dataDirectory }: DesiredInstall,
  record: InstallRecord | null,
): void {
  if (record === null || record.services.length === 0) return;
  const installedAs = `${record.target.kind} ${record.target.name} of ${record.workload}`;
  const next = "use another machine, or first run 'outlast uninstall', which keeps the data";
  if (record.workload !== workload || !sameInstallTarget(record.target, target))
    throw refusalError(
      "PLACE_TAKEN",
      `this machine is already installed as ${installedAs}, and a machine can host only one site or gateway`,
      INSTALL_PATHS.record,
      next,
    );
  if ((record.engine === null) !== (engine === null))
    throw refusalError(
      "PLACE_TAKEN",
      `this machine is installed as ${installedAs} ${record.engine === null ? "without" : "with"} a workload, but the plan has ${engine === null ? "none" : "one"}`,
      INSTALL_PATHS.record,
      next,
    );
  if (record.dataDirectory !== dataDirectory)
    throw refusalError(
      "DATA_ELSEWHERE",
      `this machine's data directory is already ${record.dataDirectory}`,
      `--data ${dataDirectory}`,
      "keep --data unchanged; to move the data, run 'outlast uninstall', move the directory, and install again with --data",
    );
}

const addressChangeRemedy = ({ kind }: InstallTarget): string =>
  kind === "site"
    ? "install the new plan under another name on other machines, and move the data with a backup and a restore"
    : "run 'outlast uninstall' first";

/** A site's store and database are bound to its address, which a tunnel changes. */
function refuseTunnelChange({ units, target }: DesiredInstall, record: InstallRecord | null): void {
  if (record === null || record.services.length === 0) return;
  const hasTunnel = units.some(({ name }) => name === TUNNEL_SERVICE);
  if (record.services.includes(TUNNEL_SERVICE) === hasTunnel) return;
  throw refusalError(
    "EAST_WEST_CHANGED",
    `this machine is installed ${hasTunnel ? "without a tunnel, but the plan has one" : "with a tunnel, but the plan has none"}, which would change its address`,
    "spec.eastWest",
    addressChangeRemedy(target),
  );
}

/** The plan's values that fix this machine's address in the tunnel, by key. Empty if there is no valid plan with a tunnel. */
function overlaySettingsOf(
  planText: string | undefined,
  target: InstallTarget,
): Readonly<Record<string, string>> {
  const parsed = planText === undefined ? null : parsePlan(planText, INSTALL_PATHS.plan);
  if (parsed === null || !("plan" in parsed) || parsed.plan.eastWest === undefined) return {};
  const address =
    target.kind === "site" ? parsed.plan.sites.find(({ name }) => name === target.name)?.address : null;
  return {
    "spec.eastWest.network": parsed.plan.eastWest.network,
    ...(address == null ? {} : { "spec.sites[].address": address }),
  };
}

function refuseOverlayChange(desired: DesiredInstall, { record, files }: MachineState): void {
  if (record === null || !record.services.includes(TUNNEL_SERVICE)) return;
  const plannedText = desired.files.find(({ path }) => path === INSTALL_PATHS.plan)?.text;
  const planned = overlaySettingsOf(plannedText, desired.target);
  for (const [key, installed] of Object.entries(overlaySettingsOf(files[INSTALL_PATHS.plan], desired.target)))
    if (key in planned && planned[key] !== installed)
      throw refusalError(
        "EAST_WEST_CHANGED",
        `this machine is installed with ${installed}, but the plan has ${planned[key]}, which would change its address in the tunnel`,
        key,
        `keep ${installed}, or ${addressChangeRemedy(desired.target)}`,
      );
}

/** There is no conversion between a replicated volume and plain database files. */
function refuseOtherDataKind(
  { workload, dataDirectory, mountsDisk }: DesiredInstall,
  { record, directories }: MachineState,
): void {
  if (record === null || dataDirectory === null || record.mountsDisk === mountsDisk) return;
  if (record.dataDirectory !== dataDirectory || directories[dataDirectory]?.isEmpty !== false) return;
  throw refusalError(
    "DATA_OF_ANOTHER_KIND",
    `the data directory holds ${record.mountsDisk ? "a replicated volume, but the plan does not use one" : "plain database files, but the plan uses a replicated volume"}`,
    dataDirectory,
    `install the plan that the data was created with, or first delete this site's data: outlast uninstall --with-data ${workload}`,
  );
}

/** A running service would lose access to its files if their owner changed. */
function refuseWhileServicesRun(directories: readonly InstallChange[], services: ServiceStates): void {
  const running = Object.entries(services ?? {}).flatMap(([name, { running }]) => (running ? [name] : []));
  const ownerChange = directories.find((change) => change.action === "hand over");
  if (ownerChange === undefined || running.length === 0) return;
  throw refusalError(
    "SERVICES_RUN",
    `the directory's owner must change to ${ownerChange.directory.owner}, but ${running.join(" and ")} ${running.length === 1 ? "is" : "are"} still running as the previous user`,
    ownerChange.directory.path,
    `run 'systemctl stop ${running.join(" ")}', then repeat this command, which starts the services again`,
  );
}

function directoryChange(
  directory: DesiredDirectory,
  desired: DesiredInstall,
  { directories, record }: MachineState,
): InstallChange[] {
  const existing = directories[directory.path];
  if (existing === undefined) return [{ action: "folder", directory, isNew: true }];
  if (directory.isShared === true) return [];
  const owner = directory.owner ?? "root";
  const isOurs =
    (record?.directories.includes(directory.path) === true && existing.owner === record.runsAs) ||
    (desired.isAdopted && directory.path === desired.dataDirectory && existing.owner === "root");
  if (existing.owner !== owner && !existing.isEmpty && isOurs) return [{ action: "hand over", directory }];
  if (existing.owner !== owner && !existing.isEmpty)
    throw refusalError(
      "FOLDER_NOT_OURS",
      `the directory is not empty and is owned by ${existing.owner}, but must be owned by ${owner}`,
      directory.path,
      `specify another directory with --data or, if nothing else uses this one, run: chown -R ${owner}: ${directory.path}`,
    );
  return existing.owner === owner && existing.mode === directory.mode
    ? []
    : [{ action: "folder", directory, isNew: false }];
}

export function fileChange(
  file: DesiredFile,
  { files, record }: Pick<MachineState, "files"> & { readonly record: Pick<InstallRecord, "files"> | null },
): InstallChange[] {
  const existingText = files[file.path];
  if (existingText === undefined) return [{ action: "file", file, isNew: true }];
  if (existingText === file.text) return [];
  if (wasWrittenByInstall(record, file.path, existingText)) return [{ action: "file", file, isNew: false }];
  const isPlan = file.path === INSTALL_PATHS.plan;
  const digests = record?.files[file.path];
  throw refusalError(
    digests === undefined ? "FILE_NOT_OURS" : "FILE_CHANGED_BY_HAND",
    digests === undefined
      ? "the file already exists and was not created by 'outlast install'"
      : "the file has been modified since it was installed",
    file.path,
    isPlan
      ? `to use this file, pass -f ${file.path}; otherwise move it away and repeat the command`
      : "move the file away and repeat the command; use 'systemctl edit' for local settings, which then survive updates",
  );
}

/**
 * Returns the record to save before the changes begin. It lists everything that install has created or is about to
 * create.
 */
export function nextInstallRecord(
  desired: DesiredInstall,
  changes: readonly InstallChange[],
  previous: InstallRecord | null,
): InstallRecord {
  const createdDirectories = changes.flatMap((change) =>
    change.action === "folder" && change.isNew ? [change.directory.path] : [],
  );
  const makesAccount = changes.some((change) => change.action === "account");
  return {
    workload: desired.workload,
    engine: desired.engine,
    target: desired.target,
    dataDirectory: desired.dataDirectory,
    mountsDisk: desired.mountsDisk,
    cluster: desired.cluster,
    runsAs: desired.account,
    account: makesAccount ? desired.account : (previous?.account ?? null),
    directories: [...new Set([...(previous?.directories ?? []), ...createdDirectories])],
    files: {
      ...previous?.files,
      ...Object.fromEntries(
        desired.files.flatMap(({ path, text }) => {
          const earlierDigests = previous?.files[path];
          // A file that already existed with exactly the desired content is not ours.
          const isOurs =
            earlierDigests !== undefined ||
            changes.some((change) => change.action === "file" && change.file.path === path);
          return isOurs
            ? [[path, [...new Set([fileDigest(text), ...(earlierDigests ?? []).slice(0, 1)])]]]
            : [];
        }),
      ),
    },
    // If the plan no longer has backups, their service stays recorded. It exits by itself, and uninstall removes it.
    services: [...new Set([...desired.units.map(({ name }) => name), ...(previous?.services ?? [])])],
  };
}
