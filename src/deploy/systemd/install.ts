// Installs a site or gateway on this machine: plans the changes, describes them, and applies them.
import { dirname, resolve } from "node:path";
import { stat } from "node:fs/promises";
import { usageError, type OutlastError } from "../../core/outcome.ts";
import { hasSingleVoter, hasWorkload, type Plan, type RoutingPlan, siteOf } from "../../core/plan/plan.ts";
import { addressedSites } from "../../core/plan/site-address.ts";
import { textTable } from "../../core/text/text-table.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { LAUNCHER_FILE } from "../../platform/runtime/directories.ts";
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
import { nodeDirectoryForService, type ServiceCommand, servicePath } from "./units.ts";
import { strategyOf } from "../../strategies/table.ts";
import { memberDirectoryOf } from "../../engines/postgresql/adoption/adopt.ts";
import { readAdoptionRecord } from "../../engines/postgresql/adoption/record.ts";

export interface InstallOptions {
  readonly file: string;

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

function describeFirewallPorts(plan: RoutingPlan, place: InstallTarget): string {
  const columns = [{ title: "port" }, { title: "from" }, { title: "for" }];
  const rows = requiredFirewallRules(plan, place);
  const table = textTable(
    columns,
    rows.map(({ port, from, why }) => [port, from, why]),
  );
  return `Allow these ports in your firewall, and all traffic on the loopback interface:\n${table.replace(/\n$/, "").replaceAll(/^(?=.)/gm, "  ")}`;
}

export async function installOnThisMachine(
  plan: RoutingPlan,
  place: InstallTarget,
  options: InstallOptions,
  print: (line: string) => void,
): Promise<void> {
  installTargetAddress(plan, place);
  const signal = interruptSignal();
  const program = { path: LAUNCHER_FILE, nodeFolder: nodeDirectoryForService(process.execPath) };
  const full = hasWorkload(plan) ? plan : null;
  if (full === null && options.data !== undefined)
    throw usageError(
      "--data does not apply to a plan without a workload, which stores no data",
      "--data",
      "omit --data",
    );
  const hasData = full !== null && place.kind === "site" && siteOf(plan, place.name).witness !== true;
  const mountsDisk = hasData && strategyOf(full).host.mountsBlockDevices;
  if (mountsDisk && options.user !== undefined)
    throw usageError(
      "--user does not apply to this site, because mounting a volume requires root",
      "--user",
      "omit --user; the services of this site run as root",
    );
  if (options.dryRun !== true) await checkInstallPrerequisites(plan, place, program, mountsDisk, signal);
  const dataFolder = options.data === undefined ? installedDataDirectory(plan.name) : resolve(options.data);
  if (hasData) await checkExistingData(full, dataFolder);
  const wanted = desiredInstall({
    ...(mountsDisk
      ? { account: "root", isAdopted: false }
      : await chooseServiceAccount(full === null ? null : dataFolder, options.user)),
    mountsDisk,
    workload: plan.name,
    engine: full?.workload.engine ?? null,
    place,
    planText: await readUserText(options.file),
    program,
    dataFolder,
    balancerFolder: installedBalancerDirectory(plan.name),
    hasBackups: hasData && full.backup !== undefined, // A witness has no space for restore tests.
    hasDnf: (await fileSize(dirname(DNF_PROTECTION.path))) !== null,
    hasTunnel: plan.eastWest !== undefined,
    cluster: full !== null && place.kind === "site" ? etcdClusterOf(full, place.name) : null,
  });
  const found = await inspectMachine(wanted);
  const changes = planInstall(wanted, found);
  if (full !== null && place.kind === "site" && options.dryRun !== true) {
    await checkDataDirectoryAccess(wanted);
    const hasStore = strategyOf(full).ports.store.length > 0;
    const software = {
      workload: hasData ? full.workload : null,
      hasStore,
      fence: hasStore && hasData ? fencedSite(full, installTargetAddress(plan, place)) : null,
      hasRestic: hasData && full.backup !== undefined && full.backup.place.kind !== "pgbackrest",
    };
    const services = { dataFolder, cacheFolder: INSTALL_PATHS.cache, path: await agentPath(program) };
    await checkSiteSoftware(software, { ...services, progress: print }, signal);
  }
  const is = `${place.kind === "region" ? "the gateway of" : place.kind} ${place.name} of ${plan.name}`;
  if (changes.length === 0) print(`This machine is ${is}; nothing needs to change.`);
  else {
    print(
      `This machine ${found.record?.services.length ? "is" : "becomes"} ${is}. ${options.dryRun === true ? "Planned changes" : "Changes"}:`,
    );
    for (const change of changes) print(`  ${describeInstallChange(change)}`);
  }
  print(describeFirewallPorts(plan, place));
  if (options.dryRun === true) {
    const away = missingAddressMessage(plan, place);
    if (away !== null) print(`warning: ${away}`);
    return;
  }
  if (changes.length > 0) {
    await saveInstallRecord(nextInstallRecord(wanted, changes, found.record));
    await applyChanges(changes, found.services !== null);
  }
  if (found.services !== null) {
    // The tunnel starts first, so that its failure is reported as its own.
    const names = wanted.units.map(({ name }) => name);
    for (const isTunnel of [true, false])
      await ensureServicesRun(
        names.filter((name) => (name === TUNNEL_SERVICE) === isTunnel),
        { clock, signal, print },
      );
  }
  if (changes.length > 0) print("Done.");
  printNextSteps(wanted, changes, found.services !== null, print);
}

/** Starts no service. */
async function applyChanges(changes: readonly InstallChange[], hasSystemd: boolean): Promise<void> {
  for (const change of changes) await applyInstallChange(change);
  if (hasSystemd) await daemonReload();
  for (const change of changes) if (change.do === "enable") await enableService(change.service);
}

/** A drop-in file may set the agent's PATH, so in that case every directory that this command searches counts too. */
async function agentPath({ nodeFolder }: ServiceCommand): Promise<readonly string[]> {
  const hasDropIn = await directoryHasContent(`${INSTALL_PATHS.units}/${AGENT_SERVICE}.d`);
  return [...servicePath(nodeFolder), ...(hasDropIn ? executableDirectories() : [])];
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
  const started = new Set(changes.flatMap((change) => (change.do === "start" ? [change.service] : [])));
  const updated = changes.some((change) => change.do === "file" && !change.isNew);
  const old = names.filter((name) => !started.has(name));
  if (!updated || old.length === 0) return;
  print(
    `Running services still use the old plan. Run this on one site at a time${engine === null ? "" : ", the primary last (docs/tutorials/postgresql-on-three-servers.md)"}:`,
  );
  for (const name of old) print(`  systemctl ${name.includes("agent") ? "reload" : "restart"} ${name}`);
}

// Chooses the system user for a site's services in `outlast install`. For an adopted server it is the server's owner,
// because no other user can read its files.

const wrong = (what: string, next: string): OutlastError => usageError(what, "--user", next);

/** Returns null if no server was adopted in this directory, or the current user cannot read it. */
async function adoptedOwner(dataFolder: string): Promise<string | null> {
  try {
    const adopted = await readAdoptionRecord(memberDirectoryOf(dataFolder));
    return adopted === null ? null : await accountNameForUid((await stat(adopted.place)).uid);
  } catch (cause) {
    if (["EACCES", "ENOENT"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

/** `dataFolder` is null for a plan without a workload. `asked` is the value of --user. Throws OutlastError (exit 2). */
async function chooseServiceAccount(
  dataFolder: string | null,
  asked: string | undefined,
): Promise<{ readonly account: string; readonly isAdopted: boolean }> {
  const owner = dataFolder === null ? null : await adoptedOwner(dataFolder);
  if (asked === "root")
    throw wrong(
      dataFolder === null ? "a DNS server must not run as root" : "PostgreSQL refuses to run as root",
      "choose another user, or omit --user",
    );
  if (owner !== null && asked !== undefined && asked !== owner)
    throw wrong(`the adopted server's files belong to ${owner}`, "omit --user");
  if (asked !== undefined && asked !== SERVICE_ACCOUNT && (await accountIds(asked)) === null)
    throw wrong(`the system user ${asked} does not exist`, "choose an existing user, or omit --user");
  const before = await loadInstallRecord();
  const known = before?.dataFolder === dataFolder ? before.runsAs : null;
  return { account: asked ?? owner ?? known ?? SERVICE_ACCOUNT, isAdopted: owner !== null };
}
