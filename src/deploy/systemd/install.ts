// Installs a site or gateway on this machine: plans the changes, describes them, and applies them.
import { isExternalLocation } from "../../core/backup.ts";
import { dirname, resolve } from "node:path";
import { stat } from "node:fs/promises";
import { refusalError, usageError, type OutlastError } from "../../core/outcome.ts";
import { hasSingleVoter, hasWorkload, type Plan, type RoutingPlan, siteOf } from "../../core/plan/plan.ts";
import { addressedSites } from "../../core/plan/site-address.ts";
import { textTable } from "../../core/text/text-table.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import {
  describeCreatedToken,
  type PreparedJoining,
  prepareJoining,
  storeJoinToken,
} from "../joining/prepare-joining.ts";
import { CERTIFICATES_DIRECTORY, LAUNCHER_FILE } from "../../platform/runtime/directories.ts";
import { fileSize, readUserText } from "../../platform/runtime/files/files.ts";
import { executableDirectories, interruptSignal } from "../../platform/runtime/process.ts";
import { checkExistingData } from "../../strategies/wiring/check-existing-data.ts";
import { ensureServicesRun } from "./await-services.ts";
import { fencedSite } from "../fenced-site.ts";
import { checkSiteSoftware } from "./site-software.ts";
import { type InstallChange, nextInstallRecord, planInstall } from "./changes.ts";
import { describeInstallChange } from "./describe-changes.ts";
import { desiredInstall, DNF_PROTECTION, type DesiredInstall } from "./desired-state.ts";
import { requiredFirewallRules } from "./firewall.ts";
import type { InstallRecord } from "./install-record.ts";
import {
  AGENT_SERVICE,
  INSTALL_PATHS,
  installedBalancerDirectory,
  installedDataDirectory,
  type InstallTarget,
  SERVICE_ACCOUNT,
  TUNNEL_SERVICE,
} from "./layout.ts";
import {
  applyInstallChange,
  directoryHasContent,
  inspectMachine,
  saveInstallRecord,
  setFileAccess,
  accountIds,
  accountNameForUid,
  loadInstallRecord,
} from "./machine.ts";
import {
  checkDataDirectoryAccess,
  checkInstallPrerequisites,
  installTargetAddress,
  missingAddressMessage,
} from "./prerequisites.ts";
import { daemonReload, enableService } from "./systemctl.ts";
import { checkTunnelSecret } from "./tunnel.ts";
import { ensureTunnelSecret } from "../../network/east-west/plan/create-secret.ts";
import { nodeDirectoryForService, type ServiceCommand, servicePath } from "./units.ts";
import { strategyOf } from "../../strategies/table.ts";
import { memberDirectoryOf } from "../../engines/postgresql/adoption/adopt.ts";
import { readAdoptionRecord } from "../../engines/postgresql/adoption/record.ts";
import { installRefusal } from "../../plan/applied/plan-file.ts";
import { readInstalledRecord, withAppliedPlan } from "../../plan/applied/record.ts";
import { differingKeys, planSettingsOf } from "../../plan/applied/settings.ts";

export interface InstallOptions {
  readonly file: string;
  readonly join?: string;
  readonly data?: string;
  readonly user?: string;
  readonly dryRun?: boolean;
}

/** Returns null for two sites of which only one votes, because such a site never removes itself from the cluster. */
function etcdClusterOf(plan: Plan, site: string): InstallRecord["cluster"] {
  if (hasSingleVoter(plan)) return null;
  const others = plan.sites.filter(({ name }) => name !== site);
  return {
    port: strategyOf(plan).ports.etcd.client,
    others: addressedSites(others),
  };
}

function describeFirewallPorts(plan: RoutingPlan, target: InstallTarget): string {
  const columns = [{ title: "port" }, { title: "from" }, { title: "for" }];
  const rows = requiredFirewallRules(plan, target);
  const table = textTable(
    columns,
    rows.map(({ port, allowedFrom, purpose }) => [port, allowedFrom, purpose]),
  );
  return `Allow these ports in your firewall, and all traffic on the loopback interface:\n${table.replace(/\n$/, "").replaceAll(/^(?=.)/gm, "  ")}`;
}

const dataDirectoryOf = ({ name }: RoutingPlan, { data }: InstallOptions): string =>
  data === undefined ? installedDataDirectory(name) : resolve(data);

export async function installOnThisMachine(
  plan: RoutingPlan,
  target: InstallTarget,
  options: InstallOptions,
  print: (line: string) => void,
): Promise<void> {
  installTargetAddress(plan, target);
  const signal = interruptSignal();
  const agentDirectory = hasWorkload(plan) && target.kind === "site" ? dataDirectoryOf(plan, options) : null;
  const joiningOptions = { ...options, certificates: CERTIFICATES_DIRECTORY };
  const joining = await prepareJoining(plan, target, agentDirectory, joiningOptions, signal);
  if (resolve(options.file) === INSTALL_PATHS.plan && joining.planText !== (await readUserText(options.file)))
    throw usageError(
      "the installed plan must state spec.workload.databases and spec.certificates, and install does not edit this file",
      options.file,
      "add both keys, or keep the plan elsewhere and let install write this copy",
    );
  await install(joining, target, options, print, signal);
}

async function install(
  { plan, planText, newToken, createsToken, identity, tunnelSecret }: PreparedJoining,
  target: InstallTarget,
  options: InstallOptions,
  print: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const program = { path: LAUNCHER_FILE, nodeDirectory: nodeDirectoryForService(process.execPath) };
  const workloadPlan = hasWorkload(plan) ? plan : null;
  if (workloadPlan === null && options.data !== undefined)
    throw usageError(
      "--data does not apply to a plan without a workload, which stores no data",
      "--data",
      "omit --data",
    );
  const hasData =
    workloadPlan !== null && target.kind === "site" && siteOf(plan, target.name).witness !== true;
  const mountsDisk = hasData && strategyOf(workloadPlan).hostRequirements.mountsBlockDevices;
  if (mountsDisk && options.user !== undefined)
    throw usageError(
      "--user does not apply to this site, because mounting a volume requires root",
      "--user",
      "omit --user; the services of this site run as root",
    );
  const appliedKeys = await keysKeptAsApplied(planText, options.file, print);
  const secretFile = plan.eastWest?.secretFile;
  const derivesSecret =
    secretFile !== undefined && tunnelSecret !== null && (await fileSize(secretFile)) === null;
  if (options.dryRun !== true) {
    await checkInstallPrerequisites(plan, target, program, mountsDisk, signal);
    if (secretFile !== undefined && !derivesSecret) await checkTunnelSecret(secretFile);
  }
  const dataDirectory = dataDirectoryOf(plan, options);
  if (hasData) await checkExistingData(workloadPlan, dataDirectory);
  const desired = desiredInstall({
    ...(mountsDisk
      ? { account: "root", isAdopted: false }
      : await chooseServiceAccount(workloadPlan === null ? null : dataDirectory, options.user)),
    mountsDisk,
    workload: plan.name,
    engine: workloadPlan?.workload.engine ?? null,
    target,
    planText,
    program,
    dataDirectory,
    balancerDirectory: installedBalancerDirectory(plan.name),
    hasBackups: hasData && workloadPlan.backup !== undefined, // A witness has no space for restore tests.
    backsUpEtcdOverTls:
      workloadPlan?.workload.engine === "etcd" && plan.certificates === "required" && identity?.files == null,
    keepsProofRecords: workloadPlan?.proof !== undefined,
    hasDnf: (await fileSize(dirname(DNF_PROTECTION.path))) !== null,
    hasTunnel: plan.eastWest !== undefined,
    cluster:
      workloadPlan !== null && target.kind === "site" ? etcdClusterOf(workloadPlan, target.name) : null,
  });
  const machine = await inspectMachine(desired);
  const changes = planInstall(desired, machine);
  if (workloadPlan !== null && target.kind === "site" && options.dryRun !== true) {
    await checkDataDirectoryAccess(desired);
    const hasStore = strategyOf(workloadPlan).ports.storePorts.length > 0;
    const software = {
      workload: hasData ? workloadPlan.workload : null,
      hasStore,
      fence: hasStore && hasData ? fencedSite(workloadPlan, installTargetAddress(plan, target)) : null,
      hasRestic:
        hasData && workloadPlan.backup !== undefined && !isExternalLocation(workloadPlan.backup.storage),
    };
    const services = { dataDirectory, cacheDirectory: INSTALL_PATHS.cache, path: await agentPath(program) };
    await checkSiteSoftware(software, { ...services, progress: print }, signal);
  }
  const description = `${target.kind === "region" ? "the gateway of" : target.kind} ${target.name} of ${plan.name}`;
  if (changes.length === 0 && newToken === null && !derivesSecret)
    print(`This machine is ${description}; nothing needs to change.`);
  else {
    print(
      `This machine ${machine.record?.services.length ? "is" : "becomes"} ${description}. ${options.dryRun === true ? "Planned changes" : "Changes"}:`,
    );
    for (const change of changes) print(`  ${describeInstallChange(change)}`);
    if (newToken !== null)
      print(`  ${createsToken ? "create" : "store"} the join token in ${CERTIFICATES_DIRECTORY}`);
    if (derivesSecret) print(`  write ${secretFile}, derived from the join token`);
  }
  if (appliedKeys.length > 0)
    print(
      `This machine keeps the values that 'outlast apply' has given ${appliedKeys.join(", ")}. Update the file, or apply it to undo that change.`,
    );
  print(describeFirewallPorts(plan, target));
  if (options.dryRun === true) {
    const addressProblem = missingAddressMessage(plan, target);
    if (addressProblem !== null) print(`warning: ${addressProblem}`);
    return;
  }
  // The token is stored first, so that an interrupted run never leaves a plan that requires a token without one.
  await storeJoinToken(CERTIFICATES_DIRECTORY, newToken, desired.account);
  if (createsToken) print(describeCreatedToken(CERTIFICATES_DIRECTORY));
  if (derivesSecret) await ensureTunnelSecret(secretFile, `${tunnelSecret}\n`);
  if (changes.length > 0) {
    await saveInstallRecord(nextInstallRecord(desired, changes, machine.record));
    await applyChanges(changes, machine.services !== null);
    await storeJoinToken(CERTIFICATES_DIRECTORY, null, desired.account); // The account may be new.
  }
  // A file whose text is unchanged may still have the permissions for another user.
  for (const file of desired.files)
    if (file.reader !== undefined && machine.record?.files[file.path] !== undefined)
      await setFileAccess(file);
  if (machine.services !== null) {
    // The tunnel starts first, so that its failure is reported as its own.
    const names = desired.units.map(({ name }) => name);
    for (const isTunnel of [true, false])
      await ensureServicesRun(
        names.filter((name) => (name === TUNNEL_SERVICE) === isTunnel),
        { clock, signal, print },
      );
  }
  if (changes.length > 0) print("Done.");
  printNextSteps(desired, changes, machine.services !== null, print);
}

/** The keys that a file has as they were before `outlast apply` changed them. Throws PLAN_REFUSED (exit 4). */
async function keysKeptAsApplied(
  planText: string,
  file: string,
  print: (line: string) => void,
): Promise<string[]> {
  const record = await readInstalledRecord(planText, (message) => print(`warning: ${message}`));
  if (record === null || record.isRemoved === true) return [];
  const refusal = installRefusal(planText, record);
  if (refusal !== null)
    throw refusalError(
      "PLAN_REFUSED",
      refusal,
      file,
      "bring the file up to date with the applied plan, or run 'outlast apply' with it first",
    );
  const running = withAppliedPlan(planText, record);
  return differingKeys(planSettingsOf(running), planSettingsOf(planText)).map((key) => `spec.${key}`);
}

/** Starts no service. */
async function applyChanges(changes: readonly InstallChange[], hasSystemd: boolean): Promise<void> {
  for (const change of changes) await applyInstallChange(change);
  if (hasSystemd) await daemonReload();
  for (const change of changes) if (change.action === "enable") await enableService(change.service);
}

/** A drop-in file may set the agent's PATH, so in that case every directory that this command searches counts too. */
async function agentPath({ nodeDirectory }: ServiceCommand): Promise<readonly string[]> {
  const hasDropIn = await directoryHasContent(`${INSTALL_PATHS.units}/${AGENT_SERVICE}.d`);
  return [...servicePath(nodeDirectory), ...(hasDropIn ? executableDirectories() : [])];
}

function printNextSteps(
  { units, engine }: DesiredInstall,
  changes: readonly InstallChange[],
  hasSystemd: boolean,
  print: (line: string) => void,
): void {
  const names = units.map(({ name }) => name);
  if (!hasSystemd) {
    print(
      `systemd is not running, so no service was started. Once it is, run: systemctl enable --now ${names.join(" ")}`,
    );
    return;
  }
  const started = new Set(changes.flatMap((change) => (change.action === "start" ? [change.service] : [])));
  const hasUpdatedFile = changes.some((change) => change.action === "file" && !change.isNew);
  const alreadyRunning = names.filter((name) => !started.has(name));
  if (!hasUpdatedFile || alreadyRunning.length === 0) return;
  print(
    `Running services still use the old plan. Run this on one site at a time${engine === null ? "" : ", the primary last (docs/how-to/install.md)"}:`,
  );
  for (const name of alreadyRunning)
    print(`  systemctl ${name.includes("agent") ? "reload" : "restart"} ${name}`);
}

// Chooses the system user for a site's services in `outlast install`. For an adopted server it is the server's owner,
// because no other user can read its files.

const userOptionError = (what: string, next: string): OutlastError => usageError(what, "--user", next);

/** Returns null if no server was adopted in this directory, or the current user cannot read it. */
async function adoptedOwner(dataDirectory: string): Promise<string | null> {
  try {
    const adopted = await readAdoptionRecord(memberDirectoryOf(dataDirectory));
    return adopted === null ? null : await accountNameForUid((await stat(adopted.dataPath)).uid);
  } catch (cause) {
    if (["EACCES", "ENOENT"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

/** `dataDirectory` is null for a plan without a workload. `requested` is the value of --user. Throws OutlastError (exit 2). */
async function chooseServiceAccount(
  dataDirectory: string | null,
  requested: string | undefined,
): Promise<{ readonly account: string; readonly isAdopted: boolean }> {
  const owner = dataDirectory === null ? null : await adoptedOwner(dataDirectory);
  if (requested === "root")
    throw userOptionError(
      dataDirectory === null ? "a DNS server must not run as root" : "PostgreSQL refuses to run as root",
      "choose another user, or omit --user",
    );
  if (owner !== null && requested !== undefined && requested !== owner)
    throw userOptionError(`the adopted server's files belong to ${owner}`, "omit --user");
  if (requested !== undefined && requested !== SERVICE_ACCOUNT && (await accountIds(requested)) === null)
    throw userOptionError(
      `the system user ${requested} does not exist`,
      "choose an existing user, or omit --user",
    );
  const record = await loadInstallRecord();
  const previousUser = record?.dataDirectory === dataDirectory ? record.runsAs : null;
  return { account: requested ?? owner ?? previousUser ?? SERVICE_ACCOUNT, isAdopted: owner !== null };
}
