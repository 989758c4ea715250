// Removes what an installation created on this machine, and nothing else.
import { join } from "node:path";
import { definiteError } from "../../core/outcome.ts";
import { readAdoptionRecord } from "../../engines/postgresql/adoption/record.ts";
import { removeSiteFence } from "../../failover/fence/remove-site-fence.ts";
import { removeTunnel } from "../../network/east-west/tunnel.ts";
import { restoreEarlierSysctls } from "../../platform/linux/earlier-sysctls.ts";
import { listDirectory, readText, removeTree } from "../../platform/runtime/files/files.ts";
import { isProcessRunning, parseProcessIdentity } from "../../platform/runtime/process-identity.ts";
import { interruptSignal, runCommand } from "../../platform/runtime/process.ts";
import { volumeMemberLayout } from "../../storage/volumes/member/layout.ts";
import { loadVolumeMode } from "../../storage/volumes/member/modes.ts";
import { createEngine } from "../../strategies/wiring/engine-drivers.ts";
import { describeUninstallStep } from "./describe-changes.ts";
import type { InstallRecord } from "./install-record.ts";
import { installedBalancerDirectory, INSTALL_PATHS, tunnelMemberName } from "./layout.ts";
import {
  directoryHasContent,
  emptyDirectory,
  existingDirectories,
  findFileOwnedBy,
  loadInstallRecord,
  readExistingFiles,
  removeAccount,
  removeIfEmpty,
  saveInstallRecord,
} from "./machine.ts";
import { planUninstall, type UninstallStep } from "./removals.ts";
import { daemonReload, readServiceStates, stopService } from "./systemctl.ts";
import { Cluster } from "../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import { startEtcdClient } from "../../platform/protocols/etcd/client.ts";

export interface UninstallOptions {
  readonly withData?: string;
  readonly dryRun?: boolean;
}

/** Finds a process that outlived its agent, or whose agent was not run by a service. */
async function findRunningProcess(dataFolder: string): Promise<string | null> {
  for (const name of await listDirectory(dataFolder)) {
    if (!name.endsWith(".process")) continue;
    const identity = parseProcessIdentity(await readText(join(dataFolder, name)));
    if (identity !== null && isProcessRunning(identity))
      return `${name.replace(".process", "")} (pid ${identity.pid})`;
  }
  return null;
}

async function refuseWhileRunning({ dataFolder }: InstallRecord): Promise<void> {
  // On a volume, the engine is the child of another process, which writes its process file in member/.
  const running =
    dataFolder === null
      ? null
      : ((await findRunningProcess(dataFolder)) ?? (await findRunningProcess(join(dataFolder, "member"))));
  if (running === null) return;
  throw definiteError(
    "STILL_RUNS",
    4,
    `${running} is still running without an agent`,
    dataFolder ?? "",
    "start the agent so that it takes over the process (systemctl start outlast-agent, or as you started it before), then stop the agent cleanly",
  );
}

/** An adopted server's data stays in its original location, and was not created by install. */
async function refuseAdopted({ dataFolder, place }: InstallRecord): Promise<void> {
  const adopted = dataFolder === null ? null : await readAdoptionRecord(join(dataFolder, "member"));
  if (adopted === null) return;
  throw definiteError(
    "SERVER_ADOPTED",
    4,
    "the data belongs to an adopted server, so Outlast will not delete it",
    adopted.home ?? adopted.place,
    `run 'outlast uninstall' without --with-data, then 'outlast release --site ${place.name}' to get the server back`,
  );
}

export async function uninstallFromThisMachine(
  { withData, dryRun }: UninstallOptions,
  print: (line: string) => void,
): Promise<void> {
  const record = await loadInstallRecord();
  if (record === null) return print("Nothing is installed on this machine.");
  if (withData !== undefined && withData !== record.workload)
    throw definiteError(
      "UNKNOWN_WORKLOAD",
      2,
      `this machine has no data for workload "${withData}"`,
      "--with-data",
      `the installed workload is ${record.workload}`,
    );
  if (dryRun !== true && process.getuid?.() !== 0)
    throw definiteError(
      "ROOT_NEEDED",
      3,
      "removing services requires root",
      "outlast uninstall",
      "run it with sudo; --dry-run needs no root",
    );
  if (withData !== undefined) await refuseAdopted(record);
  const found = {
    files: await readExistingFiles(Object.keys(record.files)),
    services: await readServiceStates(record.services),
    folders: await existingDirectories(record.folders),
    withData: withData !== undefined,
    hasData: record.dataFolder !== null && (await directoryHasContent(record.dataFolder)),
  };
  const wanted = planUninstall(record, found);
  print(
    `This machine was ${record.place.kind} ${record.place.name} of ${record.workload}. ${dryRun === true ? "Planned changes" : "Changes"}:`,
  );
  for (const removal of wanted.removals) print(`  ${describeUninstallStep(removal)}`);
  for (const line of wanted.stays) print(line);
  if (dryRun === true) return;

  const stops = wanted.removals.filter((removal) => removal.do === "stop");
  for (const removal of stops) await stopService(removal.service);
  await refuseWhileRunning(record);
  const isLast = (removal: UninstallStep) => removal.do === "folder" || removal.do === "account";
  for (const removal of wanted.removals) if (!isLast(removal)) await performRemoval(removal, record, print);
  await saveInstallRecord(wanted.rest); // First, because the record is in one of the directories.
  for (const removal of wanted.removals) if (isLast(removal)) await performRemoval(removal, record, print);
  if (stops.length > 0) await daemonReload();
  print("Done.");
}

/** Mounts can be stacked if an agent was killed more than once. */
async function unmountVolume(dataFolder: string): Promise<void> {
  const places = volumeMemberLayout(join(dataFolder, "member"));
  // The installed plan may be gone, so detach both kinds of volume.
  for (const copied of [true, false]) await (await loadVolumeMode(copied)).detach(places);
  while ((await runCommand(["umount", "--lazy", places.disk])).code === 0);
}

async function performRemoval(
  removal: UninstallStep,
  { workload, place, engine, mountsDisk, dataFolder }: InstallRecord,
  print: (line: string) => void,
): Promise<void> {
  switch (removal.do) {
    case "stop":
      return; // Already done, before everything else.
    case "unmount":
      return await unmountVolume(removal.path);
    case "fence":
      if (dataFolder !== null)
        return await removeSiteFence(workload, dataFolder, INSTALL_PATHS.cache, interruptSignal());
      for (const line of await restoreEarlierSysctls(installedBalancerDirectory(workload))) print(line); // a gateway
      return;
    case "tunnel":
      return await removeTunnel(workload, tunnelMemberName(place), interruptSignal());
    case "file":
    case "tree":
      return await removeTree(removal.path);
    case "leave":
      return print(await leaveEtcdCluster(place.name, removal.cluster, interruptSignal()));
    case "data": {
      if (!mountsDisk && engine !== null) {
        // Also remove the engine's data in other directories, such as tablespaces.
        const driver = await createEngine(engine, { cacheFolder: INSTALL_PATHS.cache, progress: print });
        await driver.removeData?.(join(removal.path, "member"));
      }
      return await emptyDirectory(removal.path);
    }
    case "folder":
      return await removeIfEmpty(removal.path);
    case "account": {
      const file = await findFileOwnedBy(removal.name);
      if (file === null) await removeAccount(removal.name);
      else print(`user ${removal.name} was not removed, because it owns ${file}`);
      return;
    }
    default:
      removal satisfies never;
  }
}

// Removes a site whose data is deleted from its etcd cluster. The other members would otherwise count it as failed
// forever, and the next failure could cost them their quorum.

const CALL_MS = 3_000;

/** Returns a message for the user. Idempotent. */
async function leaveEtcdCluster(
  site: string,
  { port, others }: NonNullable<InstallRecord["cluster"]>,
  signal: AbortSignal,
): Promise<string> {
  let last = "";
  for (const other of others) {
    await using etcd = startEtcdClient(other.address, port);
    const bounded = () => ({
      signal: AbortSignal.any([signal, AbortSignal.timeout(CALL_MS)]),
      requireLeader: true,
    });
    const list = await etcd.call(
      Cluster.method.memberList,
      { linearizable: true },
      { ...bounded(), readOnly: true },
    );
    if (list.kind !== "done") {
      last = `${other.name}: ${list.failure.what}`;
      continue;
    }
    const own = list.value.members.find(({ name }) => name === site);
    if (own === undefined) return `${site} is not a member of the other sites' etcd cluster`;
    const removed = await etcd.call(Cluster.method.memberRemove, { ID: own.ID }, bounded());
    if (removed.kind === "done") return `removed ${site} from the other sites' etcd cluster`;
    last = `${other.name}: ${removed.failure.what}`;
  }
  return `warning: could not remove ${site} from the etcd cluster, so any remaining sites still count it as a failed member (${last})`;
}
