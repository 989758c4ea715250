// Runs one member of a plan's tunnel until it is stopped.
import { resolve } from "node:path";
import { logStarted, runUntilAborted, startLog } from "../../../platform/runtime/log.ts";
import { serviceManager } from "../../../platform/runtime/service-manager.ts";
import { startTunnel } from "../tunnel.ts";
import { defaultTunnelDirectory } from "./local-member.ts";
import {
  type EastWestPlan,
  listenPortOf,
  planMember,
  planMembers,
  requireEndpoints,
} from "./plan-members.ts";

export interface RunMemberOptions {
  readonly member: string;
  readonly state?: string;
  readonly listenPort?: number;
  readonly secretFile?: string;
  readonly statusHost?: readonly string[];
  readonly isInPod: boolean;
}

export async function runTunnelMember(
  plan: EastWestPlan,
  options: RunMemberOptions,
  signal: AbortSignal,
): Promise<void> {
  const manager = serviceManager();
  const self = planMember(plan, options.member);
  requireEndpoints(plan);
  const { mtu, rotateKeysEveryMs, secretFile } = plan.eastWest;
  const log = startLog("eastwest", self.name);
  await using _tunnel = await startTunnel({
    network: plan.name,
    self: self.name,
    members: planMembers(plan).map((each) => ({ ...each, tunnelOnly: each.kind !== "gateway" })),
    listenPort: options.listenPort ?? listenPortOf(self),
    mtu,
    rotateKeysEveryMs,
    secretFile: options.secretFile ?? secretFile,
    // A mounted Secret is private to its pod, and the kubelet decides its owner and mode, as for an fsGroup.
    requiresPrivateSecret: !options.isInPod,
    directory: resolve(options.state ?? defaultTunnelDirectory(plan.name)),
    statusHosts: options.statusHost ?? [],
    log,
    signal,
  });
  logStarted(log);
  await manager.ready();
  await runUntilAborted(log, signal);
}
