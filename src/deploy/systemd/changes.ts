// Computes the changes that bring a machine to the desired state, from its current state and the installation record,
// or refuses. Pure.
//
//  A file that install did not write, or that has been modified since, is never overwritten.
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { INSTALL_PATHS, sameInstallTarget, TUNNEL_SERVICE } from "./layout.ts";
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
  readonly folders: Readonly<Record<string, DirectoryState>>;
  readonly files: Readonly<Record<string, string>>;
  readonly services: ServiceStates;
}

export type InstallChange =
  | { readonly do: "account"; readonly name: string }
  | { readonly do: "folder"; readonly folder: DesiredDirectory; readonly isNew: boolean }
  /** Changes the owner recursively. */
  | { readonly do: "hand over"; readonly folder: DesiredDirectory }
  | { readonly do: "file"; readonly file: DesiredFile; readonly isNew: boolean }
  | { readonly do: "enable" | "start"; readonly service: string };

const refused = (code: ErrorCode, what: string, where: string, next: string): OutlastError =>
  definiteError(code, 4, what, where, next);

/**
 * Throws OutlastError (exit 4) if another site or gateway is installed, or an existing file or directory is not ours.
 */
export function planInstall(wanted: DesiredInstall, found: MachineState): readonly InstallChange[] {
  refuseOtherTarget(wanted, found.record);
  refuseOtherDataKind(wanted, found);
  refuseTunnelChange(wanted, found.record);
  const { account, units } = wanted;
  const folders = wanted.folders.flatMap((folder) => directoryChange(folder, wanted, found));
  refuseWhileServicesRun(folders, found.services);
  return [
    ...(account === null || found.hasAccount ? [] : [{ do: "account" as const, name: account }]),
    ...folders,
    ...wanted.files.flatMap((file) => fileChange(file, found)),
    ...units.flatMap(({ name }) => {
      const service = found.services?.[name];
      if (found.services === null) return [];
      return [
        ...(service?.enabled === true ? [] : [{ do: "enable" as const, service: name }]),
        ...(service?.running === true ? [] : [{ do: "start" as const, service: name }]),
      ];
    }),
  ];
}

function refuseOtherTarget(
  { workload, engine, place, dataFolder }: DesiredInstall,
  record: InstallRecord | null,
): void {
  if (record === null || record.services.length === 0) return;
  const is = `${record.place.kind} ${record.place.name} of ${record.workload}`;
  const next = "use another machine, or first run 'outlast uninstall', which keeps the data";
  if (record.workload !== workload || !sameInstallTarget(record.place, place))
    throw refused(
      "PLACE_TAKEN",
      `this machine is already installed as ${is}, and a machine can host only one site or gateway`,
      INSTALL_PATHS.record,
      next,
    );
  if ((record.engine === null) !== (engine === null))
    throw refused(
      "PLACE_TAKEN",
      `this machine is installed as ${is} ${record.engine === null ? "without" : "with"} a workload, but the plan has ${engine === null ? "none" : "one"}`,
      INSTALL_PATHS.record,
      next,
    );
  if (record.dataFolder !== dataFolder)
    throw refused(
      "DATA_ELSEWHERE",
      `this machine's data directory is already ${record.dataFolder}`,
      `--data ${dataFolder}`,
      "keep --data unchanged; to move the data, run 'outlast uninstall', move the directory, and install again with --data",
    );
}

/** A site's store and database are bound to its address, which a tunnel changes. */
function refuseTunnelChange({ units, place }: DesiredInstall, record: InstallRecord | null): void {
  if (record === null || record.services.length === 0) return;
  const hasTunnel = units.some(({ name }) => name === TUNNEL_SERVICE);
  if (record.services.includes(TUNNEL_SERVICE) === hasTunnel) return;
  throw refused(
    "EAST_WEST_CHANGED",
    `this machine is installed ${hasTunnel ? "without a tunnel, but the plan has one" : "with a tunnel, but the plan has none"}, which would change its address`,
    "spec.eastWest",
    place.kind === "site"
      ? "install the new plan under another name on other machines, and move the data with a backup and a restore"
      : "run 'outlast uninstall' first",
  );
}

/** There is no conversion between a replicated volume and plain database files. */
function refuseOtherDataKind(
  { workload, dataFolder, mountsDisk }: DesiredInstall,
  { record, folders }: MachineState,
): void {
  if (record === null || dataFolder === null || record.mountsDisk === mountsDisk) return;
  if (record.dataFolder !== dataFolder || folders[dataFolder]?.isEmpty !== false) return;
  throw refused(
    "DATA_OF_ANOTHER_KIND",
    `the data directory holds ${record.mountsDisk ? "a replicated volume, but the plan does not use one" : "plain database files, but the plan uses a replicated volume"}`,
    dataFolder,
    `install the plan that the data was created with, or first delete this site's data: outlast uninstall --with-data ${workload}`,
  );
}

/** A running service would lose access to its files if their owner changed. */
function refuseWhileServicesRun(folders: readonly InstallChange[], services: ServiceStates): void {
  const running = Object.entries(services ?? {}).flatMap(([name, { running }]) => (running ? [name] : []));
  const given = folders.find((change) => change.do === "hand over");
  if (given === undefined || running.length === 0) return;
  throw refused(
    "SERVICES_RUN",
    `the directory's owner must change to ${given.folder.owner}, but ${running.join(" and ")} ${running.length === 1 ? "is" : "are"} still running as the previous user`,
    given.folder.path,
    `run 'systemctl stop ${running.join(" ")}', then repeat this command, which starts the services again`,
  );
}

function directoryChange(
  folder: DesiredDirectory,
  wanted: DesiredInstall,
  { folders, record }: MachineState,
): InstallChange[] {
  const found = folders[folder.path];
  if (found === undefined) return [{ do: "folder", folder, isNew: true }];
  if (folder.isShared === true) return [];
  const owner = folder.owner ?? "root";
  const isOurs =
    (record?.folders.includes(folder.path) === true && found.owner === record.runsAs) ||
    (wanted.isAdopted && folder.path === wanted.dataFolder && found.owner === "root");
  if (found.owner !== owner && !found.isEmpty && isOurs) return [{ do: "hand over", folder }];
  if (found.owner !== owner && !found.isEmpty)
    throw refused(
      "FOLDER_NOT_OURS",
      `the directory is not empty and is owned by ${found.owner}, but must be owned by ${owner}`,
      folder.path,
      `specify another directory with --data or, if nothing else uses this one, run: chown -R ${owner}: ${folder.path}`,
    );
  return found.owner === owner && found.mode === folder.mode ? [] : [{ do: "folder", folder, isNew: false }];
}

function fileChange(file: DesiredFile, { files, record }: MachineState): InstallChange[] {
  const there = files[file.path];
  if (there === undefined) return [{ do: "file", file, isNew: true }];
  if (there === file.text) return [];
  if (wasWrittenByInstall(record, file.path, there)) return [{ do: "file", file, isNew: false }];
  const isPlan = file.path === INSTALL_PATHS.plan;
  const written = record?.files[file.path];
  throw refused(
    written === undefined ? "FILE_NOT_OURS" : "FILE_CHANGED_BY_HAND",
    written === undefined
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
  wanted: DesiredInstall,
  changes: readonly InstallChange[],
  before: InstallRecord | null,
): InstallRecord {
  const made = changes.flatMap((change) =>
    change.do === "folder" && change.isNew ? [change.folder.path] : [],
  );
  const makesAccount = changes.some((change) => change.do === "account");
  return {
    workload: wanted.workload,
    engine: wanted.engine,
    place: wanted.place,
    dataFolder: wanted.dataFolder,
    mountsDisk: wanted.mountsDisk,
    cluster: wanted.cluster,
    runsAs: wanted.account,
    account: makesAccount ? wanted.account : (before?.account ?? null),
    folders: [...new Set([...(before?.folders ?? []), ...made])],
    files: {
      ...before?.files,
      ...Object.fromEntries(
        wanted.files.flatMap(({ path, text }) => {
          const earlier = before?.files[path];
          // A file that already existed with exactly the desired content is not ours.
          const isOurs =
            earlier !== undefined ||
            changes.some((change) => change.do === "file" && change.file.path === path);
          return isOurs ? [[path, [...new Set([fileDigest(text), ...(earlier ?? []).slice(0, 1)])]]] : [];
        }),
      ),
    },
    // If the plan no longer has backups, their service stays recorded. It exits by itself, and uninstall removes it.
    services: [...new Set([...wanted.units.map(({ name }) => name), ...(before?.services ?? [])])],
  };
}
