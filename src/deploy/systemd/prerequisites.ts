// Checks that this machine can run a site or gateway, before anything is installed.
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { hasWorkload, type RoutingPlan } from "../../core/plan/plan.ts";
import { requireAddress, siteAddress } from "../../core/plan/site-address.ts";
import { hasEastWest, planMember, requireEndpoints } from "../../network/east-west/plan/plan-members.ts";
import { localAddresses } from "../../platform/runtime/local-addresses.ts";
import {
  findToolFailures,
  type HostToolName,
  throwToolFailures,
} from "../../platform/linux/tool-versions.ts";
import type { DesiredInstall } from "./desired-state.ts";
import { serviceTools } from "./systemctl.ts";
import { type InstallTarget, tunnelMemberName } from "./layout.ts";
import { checkWireGuard, otherEndpointMessage } from "./tunnel.ts";
import { closedParentDirectory, firstInaccessibleComponent } from "./machine.ts";
import type { ServiceCommand } from "./units.ts";
import { strategyOf } from "../../strategies/table.ts";

/** Throws ADDRESS_MISSING (exit 2) if the plan leaves its addresses or endpoints to the lab. */
export function installTargetAddress(plan: RoutingPlan, target: InstallTarget): string {
  const { kind, name } = target;
  if (hasEastWest(plan)) {
    requireEndpoints(plan);
    return planMember(plan, tunnelMemberName(target)).address;
  }
  return kind === "site"
    ? siteAddress(plan, name)
    : requireAddress(
        plan.regions.find((region) => region.name === name)?.gateway ?? null,
        `the gateway of ${name}`,
      );
}

/**
 * Returns a message if this machine lacks the plan's address, on which agents and balancers must listen, and otherwise
 * null.
 */
export function missingAddressMessage(plan: RoutingPlan, target: InstallTarget): string | null {
  const address = installTargetAddress(plan, target);
  const localIps = localAddresses();
  if (hasEastWest(plan)) return otherEndpointMessage(plan, target, localIps);
  if (localIps.includes(address)) return null;
  const other = plan.sites.find((site) => site.address !== null && localIps.includes(site.address));
  const hint = other === undefined ? "" : `; it has the address of site ${other.name}`;
  return `the plan gives ${target.kind} ${target.name} the address ${address}, which this machine does not have${hint}`;
}

export function requireRoot(action: string, command: string): void {
  if (process.getuid?.() !== 0)
    throw definiteError(
      "ROOT_NEEDED",
      3,
      `${action} requires root`,
      command,
      "run it with sudo; --dry-run needs no root",
    );
}

export async function requireExecutableByOthers(program: ServiceCommand): Promise<void> {
  for (const path of [program.path, ...(program.nodeDirectory === null ? [] : [process.execPath])]) {
    const inaccessible = await firstInaccessibleComponent(path);
    if (inaccessible !== null)
      throw definiteError(
        "PROGRAM_NOT_READABLE",
        3,
        `the service user has no permission to execute ${path}`,
        inaccessible,
        "install Outlast in a world-readable location: use the .deb package, or npm install --global --prefix /usr/local",
      );
  }
}

export async function checkInstallPrerequisites(
  plan: RoutingPlan,
  target: InstallTarget,
  program: ServiceCommand,
  mountsDisk: boolean,
  signal: AbortSignal,
): Promise<void> {
  requireRoot("installing services", "outlast install");
  const addressProblem = missingAddressMessage(plan, target);
  if (addressProblem !== null)
    throw definiteError(
      "ADDRESS_NOT_HERE",
      2,
      addressProblem,
      hasEastWest(plan) ? "spec.sites[].endpoint" : "spec.sites[].address, spec.regions[].gateway",
      "correct the address in the plan, the --site or --region option, or this machine's network configuration",
    );
  const runsAsRoot = mountsDisk || (target.kind !== "site" && hasWorkload(plan));
  if (!runsAsRoot) await requireExecutableByOthers(program);
  const tools: HostToolName[] = [...(await serviceTools()), "glibc"];
  if (hasEastWest(plan)) tools.push("ip", "nft", "wg");
  // A site's agent can download its own network tools (site-software.ts).
  if (hasWorkload(plan) && target.kind === "region") tools.push("ip", "nft", "conntrack", "kernel");
  throwToolFailures(await findToolFailures([...new Set(tools)], { signal }));
  if (!hasWorkload(plan)) return;
  const storageObstacle = mountsDisk ? await strategyOf(plan).hostRequirements.storageObstacle() : null;
  if (storageObstacle !== null) throw new OutlastError(storageObstacle.failure, 3);
  if (hasEastWest(plan)) await checkWireGuard();
}

/** Throws FOLDER_CLOSED (exit 4), typically for a parent directory that was created with umask 077. */
export async function checkDataDirectoryAccess({
  dataDirectory,
  account,
  directories,
}: DesiredInstall): Promise<void> {
  if (dataDirectory === null || account === null) return;
  const inaccessible = await closedParentDirectory(
    dataDirectory,
    account,
    directories.map(({ path }) => path),
  );
  if (inaccessible !== null)
    throw definiteError(
      "FOLDER_CLOSED",
      4,
      `the user ${account} has no permission to enter this directory or one above it, and so cannot reach ${dataDirectory}`,
      inaccessible,
      `allow that with 'chmod o+x' ('namei -l ${inaccessible}' shows the permissions), or choose another directory with --data`,
    );
}
