// Installs, audits and removes the fence's policy routing, which routing.ts defines.
import { OutlastError } from "../../../core/outcome.ts";
import { readSysctls, recordEarlierSysctls } from "../../../platform/linux/earlier-sysctls.ts";
import type { NetworkTools } from "../../../platform/linux/network-tools.ts";
import { readSysctl, setSysctl } from "../../../platform/linux/sysctl.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { localAddresses } from "../../../platform/runtime/local-addresses.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";
import {
  DEFAULT_SYSCTLS,
  FENCE_SYSCTLS,
  type FenceRouting,
  hasEngineRoute,
  routingDifferences,
  routingInstallCommands,
  routingRemovalCommands,
} from "./routing.ts";
import type { FenceSpec } from "./spec.ts";

const IP_TIMEOUT_MS = 10_000;
const ROUTE_POLL_MS = 20;

/** Runs `ip` commands for one address family in one process. With `force`, it continues after a failure. */
async function runIpCommands(
  tools: NetworkTools,
  { family }: FenceRouting,
  commands: readonly string[],
  { signal, force }: { readonly signal: AbortSignal | undefined; readonly force?: true },
): Promise<string> {
  const argv = [tools.ip, family === "ip" ? "-4" : "-6", force ? "-force" : "-details", "-batch", "-"];
  const input = `${commands.join("\n")}\n`;
  const options = { input, timeoutMs: IP_TIMEOUT_MS, ...(signal === undefined ? {} : { signal }) };
  return (await (force ? runCommand : runCommandOk)(argv, options)).stdout;
}

/** If the engine's address exists and nothing is recorded, an earlier release has already changed the values. */
export async function recordFenceSysctls({ dataDirectory, addresses }: FenceSpec, log?: Log): Promise<void> {
  if (dataDirectory === undefined) return;
  const isInstalled = addresses.some(({ engine }) => localAddresses().includes(engine));
  const originalValues = isInstalled ? DEFAULT_SYSCTLS : await readSysctls(Object.keys(FENCE_SYSCTLS));
  await recordEarlierSysctls(dataDirectory, originalValues, log);
}

/**
 * Sets the fence's sysctls, unless they are in effect. In a pod, /proc/sys is read-only and an init container has set
 * them. Throws SYSCTL_FAILED.
 */
export async function enforceFenceSysctls(): Promise<void> {
  for (const [name, value] of Object.entries(FENCE_SYSCTLS)) await setSysctl(name, value);
}

export async function hasChangedSysctl(): Promise<boolean> {
  for (const [name, value] of Object.entries(FENCE_SYSCTLS))
    if ((await readSysctl(name)) !== value) return true;
  return false;
}

/** The kernel adds an IPv6 address's route from a work queue, even with `nodad`, so it may appear after `ip` has exited. */
async function waitForEngineRoute(
  tools: NetworkTools,
  routing: FenceRouting,
  clock: Clock,
  signal?: AbortSignal,
): Promise<void> {
  const listRoutes = () => runIpCommands(tools, routing, ["route show table local"], { signal });
  await pollUntil(listRoutes, (routes) => hasEngineRoute(routing, routes), {
    clock,
    intervalMs: ROUTE_POLL_MS,
    timeoutMs: IP_TIMEOUT_MS,
    signal,
  });
}

/** Replaces existing rules without a gap. Throws FENCE_ROUTING_TAKEN or PROGRAM_FAILED. */
export async function installFenceRouting(
  tools: NetworkTools,
  spec: FenceSpec,
  clock: Clock,
  signal?: AbortSignal,
): Promise<void> {
  for (const routing of spec.addresses) {
    const output = await runIpCommands(tools, routing, ["rule show"], { signal });
    await runIpCommands(tools, routing, routingInstallCommands(routing, output), { signal });
    if (routing.family === "ip6") await waitForEngineRoute(tools, routing, clock, signal);
  }
  const differences = await auditFenceRouting(tools, spec, signal);
  if (differences.length > 0)
    throw new OutlastError({
      code: "FENCE_ROUTING_TAKEN",
      definite: true,
      what: `another process changed the policy routing while the fence was being installed: ${differences.join("; ")}`,
      where: "ip rule, ip route show table local",
      next: "find that process with 'ip monitor rule', then start the agent again",
    });
}

/** Describes each difference from the installed routing. Returns an empty list if there is none. */
export async function auditFenceRouting(
  tools: NetworkTools,
  spec: FenceSpec,
  signal?: AbortSignal,
): Promise<string[]> {
  const differences: string[] = [];
  for (const routing of spec.addresses) {
    const output = await runIpCommands(tools, routing, ["rule show", "route show table local"], { signal });
    differences.push(...routingDifferences(routing, output));
  }
  return differences;
}

/** Items that are already gone are ignored. */
export async function removeFenceRouting(
  tools: NetworkTools,
  spec: FenceSpec,
  signal?: AbortSignal,
): Promise<void> {
  for (const routing of spec.addresses) {
    const output = await runIpCommands(tools, routing, ["rule show"], { signal });
    await runIpCommands(tools, routing, routingRemovalCommands(routing, output), { signal, force: true });
  }
}
