// Removes what an installation created on this machine, and nothing else.
import { retireJoinToken } from "../../platform/certificates/token-directory.ts";
import { loadRoutingPlan } from "../../plan/load.ts";
import { JOIN_TOKEN_FILE } from "../../platform/certificates/join-token.ts";
import { loadTlsIdentity } from "../../platform/certificates/load-identity.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { CERTIFICATES_DIRECTORY } from "../../platform/runtime/directories.ts";
import { ifMissingOrForbidden } from "../../platform/runtime/files/expected-errors.ts";
import { join } from "node:path";
import { definiteError, OutlastError, usageError } from "../../core/outcome.ts";
import { holdsSpool } from "../../engines/backup/work-directory.ts";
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
import {
  installedBackupDirectory,
  installedBalancerDirectory,
  INSTALL_PATHS,
  tunnelMemberName,
} from "./layout.ts";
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
import { requireRoot } from "./prerequisites.ts";
import { uninstallTimers } from "./timers.ts";
import { isRemovedSite } from "../../plan/applied/record.ts";
import { uninstallWatchServices } from "./watch-service.ts";

export interface UninstallOptions {
  readonly withData?: string;
  readonly dryRun?: boolean;
  /** Remove only the timers of the plan or rehearsal with this name. */
  readonly schedule?: string;
  /** Remove only the watcher with this name. */
  readonly watch?: string;
}

/** Finds a process that outlived its agent, or whose agent was not run by a service. */
async function findRunningProcess(dataDirectory: string): Promise<string | null> {
  for (const name of await listDirectory(dataDirectory)) {
    if (!name.endsWith(".process")) continue;
    const identity = parseProcessIdentity(await readText(join(dataDirectory, name)));
    if (identity !== null && isProcessRunning(identity))
      return `${name.replace(".process", "")} (pid ${identity.pid})`;
  }
  return null;
}

async function refuseWhileRunning({ dataDirectory }: InstallRecord): Promise<void> {
  // On a volume, the engine is the child of another process, which writes its process file in member/.
  const runningProcess =
    dataDirectory === null
      ? null
      : ((await findRunningProcess(dataDirectory)) ??
        (await findRunningProcess(join(dataDirectory, "member"))));
  if (runningProcess === null) return;
  throw definiteError(
    "STILL_RUNS",
    4,
    `${runningProcess} is still running without an agent`,
    dataDirectory ?? "",
    "start the agent so that it takes over the process (systemctl start outlast-agent, or as you started it before), then stop the agent cleanly",
  );
}

/** An adopted server's data stays in its original location, and was not created by install. */
async function refuseAdopted({ dataDirectory, target }: InstallRecord): Promise<void> {
  const adoptionRecord =
    dataDirectory === null ? null : await readAdoptionRecord(join(dataDirectory, "member"));
  if (adoptionRecord === null) return;
  throw definiteError(
    "SERVER_ADOPTED",
    4,
    "the data belongs to an adopted server, so Outlast will not delete it",
    adoptionRecord.home ?? adoptionRecord.dataPath,
    `run 'outlast uninstall' without --with-data, then 'outlast release --site ${target.name}' to get the server back`,
  );
}

/** A site that `outlast apply` has removed is no member of the store any more. */
async function withoutLeftCluster(record: InstallRecord | null): Promise<InstallRecord | null> {
  if (record?.dataDirectory == null) return record;
  return (await isRemovedSite(record.dataDirectory)) ? { ...record, cluster: null } : record;
}

export async function uninstallFromThisMachine(
  options: UninstallOptions,
  print: (line: string) => void,
): Promise<void> {
  const { withData, dryRun, schedule, watch } = options;
  if (watch !== undefined) {
    if ((await uninstallWatchServices(watch, options, print)) > 0) return;
    throw usageError(
      `this machine has no watcher "${watch}"`,
      "--watch",
      "'outlast uninstall --dry-run' lists the watchers",
    );
  }
  const uninstallTests = async () =>
    (await uninstallTimers(null, options, print)) + (await uninstallWatchServices(null, options, print));
  if (schedule !== undefined) {
    if ((await uninstallTimers(schedule, options, print)) > 0) return;
    throw usageError(
      `this machine has no timer for "${schedule}"`,
      "--schedule",
      "give the metadata.name of the plan or rehearsal file; 'outlast uninstall --dry-run' lists the timers",
    );
  }
  const record = await withoutLeftCluster(await loadInstallRecord());
  if (record === null) {
    if ((await uninstallTests()) === 0) print("Nothing is installed on this machine.");
    return;
  }
  if (withData !== undefined && withData !== record.workload)
    throw definiteError(
      "UNKNOWN_WORKLOAD",
      2,
      `this machine has no data for workload "${withData}"`,
      "--with-data",
      `the installed workload is ${record.workload}`,
    );
  if (dryRun !== true) requireRoot("removing services", "outlast uninstall");
  if (withData !== undefined) await refuseAdopted(record);
  await uninstallTests();
  const machineState = {
    files: await readExistingFiles(Object.keys(record.files)),
    services: await readServiceStates(record.services),
    directories: await existingDirectories(record.directories),
    withData: withData !== undefined,
    hasJoinToken: (await listDirectory(CERTIFICATES_DIRECTORY).catch(ifMissingOrForbidden([""]))).includes(
      JOIN_TOKEN_FILE,
    ),
    hasData: record.dataDirectory !== null && (await directoryHasContent(record.dataDirectory)),
  };
  const preview = planUninstall(record, machineState);
  print(
    `This machine was ${record.target.kind} ${record.target.name} of ${record.workload}. ${dryRun === true ? "Planned changes" : "Changes"}:`,
  );
  for (const removal of preview.removals) print(`  ${describeUninstallStep(removal)}`);
  for (const line of preview.keptMessages) print(line);
  if (dryRun === true) return;

  if (preview.removals.some(({ action }) => action === "leave")) await loadSiteIdentity(record, print);
  const stopSteps = preview.removals.filter((removal) => removal.action === "stop");
  for (const removal of stopSteps) await stopService(removal.service);
  await refuseWhileRunning(record);
  const hasSpool = holdsSpool(installedBackupDirectory(record.workload));
  const uninstallPlan = planUninstall(record, { ...machineState, hasSpool });
  for (const line of uninstallPlan.keptMessages) if (!preview.keptMessages.includes(line)) print(line);
  const runsLast = (removal: UninstallStep) => removal.action === "folder" || removal.action === "account";
  for (const removal of uninstallPlan.removals)
    if (!runsLast(removal)) await performRemoval(removal, record, print);
  await saveInstallRecord(uninstallPlan.remainingRecord); // First, because the record is in one of the directories.
  for (const removal of uninstallPlan.removals)
    if (runsLast(removal)) await performRemoval(removal, record, print);
  if (stopSteps.length > 0) await daemonReload();
  print("Done.");
}

/** Mounts can be stacked if an agent was killed more than once. */
async function unmountVolume(dataDirectory: string): Promise<void> {
  const layout = volumeMemberLayout(join(dataDirectory, "member"));
  // The installed plan may be gone, so detach both kinds of volume.
  for (const isAsynchronous of [true, false]) await (await loadVolumeMode(isAsynchronous)).detach(layout);
  while ((await runCommand(["umount", "--lazy", layout.mountPoint])).code === 0);
}

async function performRemoval(
  removal: UninstallStep,
  { workload, target, engine, mountsDisk, dataDirectory }: InstallRecord,
  print: (line: string) => void,
): Promise<void> {
  switch (removal.action) {
    case "stop":
      return; // Already done, before everything else.
    case "unmount":
      return await unmountVolume(removal.path);
    case "fence":
      if (dataDirectory !== null)
        return await removeSiteFence(workload, dataDirectory, INSTALL_PATHS.cache, interruptSignal());
      for (const line of await restoreEarlierSysctls(installedBalancerDirectory(workload))) print(line); // a gateway
      return;
    case "tunnel":
      return await removeTunnel(workload, tunnelMemberName(target), interruptSignal());
    case "file":
    case "tree":
      return await removeTree(removal.path);
    case "token":
      return await retireJoinToken(CERTIFICATES_DIRECTORY, new Date(systemClock.wall()));
    case "leave":
      return print(await leaveEtcdCluster(target.name, removal.cluster, interruptSignal()));
    case "data": {
      if (!mountsDisk && engine !== null) {
        // Also remove the engine's data in other directories, such as tablespaces.
        const driver = await createEngine(engine, { cacheDirectory: INSTALL_PATHS.cache, progress: print });
        await driver.removeData?.(join(removal.path, "member"));
      }
      return await emptyDirectory(removal.path);
    }
    case "folder":
      return await removeIfEmpty(removal.path);
    case "account": {
      const ownedFile = await findFileOwnedBy(removal.name);
      if (ownedFile === null) await removeAccount(removal.name);
      else print(`user ${removal.name} was not removed, because it owns ${ownedFile}`);
      return;
    }
    default:
      removal satisfies never;
  }
}

// Removes a site whose data is deleted from its etcd cluster. The other members would otherwise count it as failed
// forever, and the next failure could cost them their quorum.

const CALL_TIMEOUT_MS = 3_000;

/** Must run while the plan is installed. A site without a usable certificate can still be removed from this machine. */
async function loadSiteIdentity({ target }: InstallRecord, print: (line: string) => void): Promise<void> {
  try {
    const plan = await loadRoutingPlan(INSTALL_PATHS.plan);
    await loadTlsIdentity(plan, { certificates: CERTIFICATES_DIRECTORY }, { site: target.name }, systemClock);
  } catch (cause) {
    if (!(cause instanceof OutlastError)) throw cause;
    print(`warning: the other sites are contacted without a certificate: ${cause.failure.what}`);
  }
}

/** Returns a message for the user. Idempotent. */
async function leaveEtcdCluster(
  site: string,
  { port, others: peers }: NonNullable<InstallRecord["cluster"]>,
  signal: AbortSignal,
): Promise<string> {
  let lastError = "";
  for (const peer of peers) {
    await using etcd = startEtcdClient(peer.address, port);
    const callOptions = () => ({
      signal: AbortSignal.any([signal, AbortSignal.timeout(CALL_TIMEOUT_MS)]),
      requireLeader: true,
    });
    const listOutcome = await etcd.call(
      Cluster.method.memberList,
      { linearizable: true },
      { ...callOptions(), readOnly: true },
    );
    if (listOutcome.kind !== "done") {
      lastError = `${peer.name}: ${listOutcome.failure.what}`;
      continue;
    }
    const ownMember = listOutcome.value.members.find(({ name }) => name === site);
    if (ownMember === undefined) return `${site} is not a member of the other sites' etcd cluster`;
    const removeOutcome = await etcd.call(Cluster.method.memberRemove, { ID: ownMember.ID }, callOptions());
    if (removeOutcome.kind === "done") return `removed ${site} from the other sites' etcd cluster`;
    lastError = `${peer.name}: ${removeOutcome.failure.what}`;
  }
  return `warning: could not remove ${site} from the etcd cluster, so any remaining sites still count it as a failed member (${lastError})`;
}
