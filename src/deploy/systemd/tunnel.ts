// The parts of an installation that concern a plan's tunnel: its member, and what the machine needs to run it.
import { definiteError, orThrow } from "../../core/outcome.ts";
import { type EastWestPlan, planMember, planMembers } from "../../network/east-west/plan/plan-members.ts";
import { checkSecretIsPrivate, readTunnelSecrets } from "../../network/east-west/secret.ts";
import { fileSize } from "../../platform/runtime/files/files.ts";
import { findExecutable, runCommand } from "../../platform/runtime/process.ts";
import { type InstallTarget, tunnelMemberName } from "./layout.ts";

/**
 * Returns a message if this machine has another member's endpoint, but not the target's. Installing it would retire the
 * real member. Behind NAT a machine has no member's endpoint, so nothing more can be checked. Pure.
 */
export function otherEndpointMessage(
  plan: EastWestPlan,
  target: InstallTarget,
  localIps: readonly string[],
): string | null {
  const self = planMember(plan, tunnelMemberName(target));
  const local = planMembers(plan).filter(
    ({ endpoint }) => endpoint !== null && localIps.includes(endpoint.host),
  );
  const [other] = local;
  if (other === undefined || local.some(({ name }) => name === self.name)) return null;
  return `this machine has the endpoint of ${other.name}, ${other.endpoint?.host}, so it cannot be ${self.name}`;
}

async function hasKernelWireGuard(): Promise<boolean> {
  if ((await fileSize("/sys/module/wireguard")) !== null) return true;
  if ((await findExecutable("modprobe")) === null) return false;
  return (await runCommand(["modprobe", "--dry-run", "wireguard"])).code === 0;
}

/** The tunnel runs as root, so it must not use downloads from the service user's cache. Throws TOOLS_MISSING (exit 3). */
export async function checkWireGuard(): Promise<void> {
  if ((await hasKernelWireGuard()) || (await findExecutable("wireguard-go")) !== null) return;
  throw definiteError(
    "TOOLS_MISSING",
    3,
    "the tunnel needs WireGuard, but the kernel has no such module and wireguard-go is not installed",
    "PATH",
    "use a kernel with CONFIG_WIREGUARD, or install wireguard-go (Debian: 'apt-get install wireguard-go')",
  );
}

/** The service has no capability to read another user's file. Throws TUNNEL_SECRET_INVALID (exit 3). */
export async function checkTunnelSecret(path: string): Promise<void> {
  orThrow(await readTunnelSecrets(path));
  await checkSecretIsPrivate(path);
}
