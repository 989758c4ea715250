// A lab without an engine or balancer, for tests of the lab itself. It has only namespaces, links and a sleeping
// process.
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import {
  toolDirectories,
  provideSystemTools,
  type SystemTools,
} from "../../../src/platform/provisioning/system-tools.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { onLabHost } from "../../../src/verify/lab/apply-network.ts";
import type { LabConfig } from "../../../src/verify/lab/supervisor/supervisor.ts";
import type { LabProcessSpec } from "../../../src/verify/lab/supervisor/host.ts";
import { type Lab, startLab, type StartLabOptions } from "../../../src/verify/lab/start-lab.ts";
import { topologyOf } from "../../../src/verify/lab/topology.ts";
import { newId } from "../../../src/platform/runtime/random.ts";
import { type CommandResult, runCommand } from "../../../src/platform/runtime/process.ts";

export async function bareConfig(
  programs: Readonly<Record<string, readonly LabProcessSpec[]>> = {},
): Promise<LabConfig> {
  const plan = await loadPlan("examples/etcd.yaml");
  return {
    name: `test-${newId().slice(0, 8)}`,
    topology: topologyOf(plan),
    planText: "",
    programs,
    files: {},
    links: "relay",
    disks: "memory",
    diskBytesPerHost: 16 * 1024 * 1024,
    seed: 1,
  };
}

/** Provisions the tools as a real lab does. */
export async function labTools(): Promise<SystemTools> {
  const names = ["ip", "ss", "nft", "ethtool", "nsenter", "unshare"] as const;
  return orThrow(await provideSystemTools(names, defaultCacheDirectory(), AbortSignal.timeout(120_000)));
}

export async function startBareLab(config: LabConfig, options: Partial<StartLabOptions> = {}): Promise<Lab> {
  const toolPaths = toolDirectories(await labTools());
  const signal = AbortSignal.timeout(120_000);
  return startLab(config, {
    detached: false,
    toolDirectories: toolPaths,
    path: process.env.PATH ?? "",
    signal,
    ...options,
  });
}

/** Runs a command inside one of the lab's hosts, as `outlast lab exec` does. */
export async function runOnLabHost(lab: Lab, host: string, ...argv: string[]): Promise<CommandResult> {
  const status = await lab.call("status", {});
  const initPid = status.places.find((one) => one.name === host)?.initPid;
  if (initPid === null || initPid === undefined) throw new Error(`${host} is not up`);
  return runCommand(onLabHost(lab.supervisorPid, initPid, argv), { timeoutMs: 20_000 });
}

/**
 * Opens a TCP connection from `from` to `address`. Returns the round trip in ms, or null after 1 s without a response.
 */
export async function echoRoundTripMs(lab: Lab, from: string, address: string): Promise<number | null> {
  const script = `
    const net = require("node:net"); const t = process.hrtime.bigint();
    const s = net.connect({ host: "${address}", port: 7 });
    s.setTimeout(1000, () => { console.log("silent"); process.exit(); });
    s.on("error", (e) => { console.log(e.code); process.exit(); });
    s.on("connect", () => { console.log(Number(process.hrtime.bigint() - t) / 1e6); process.exit(); });`;
  const { stdout } = await runOnLabHost(lab, from, process.execPath, "-e", script);
  const text = stdout.trim();
  if (text === "silent") return null;
  const roundTripMs = Number(text);
  if (Number.isNaN(roundTripMs)) throw new Error(`${from} → ${address}: ${text}`);
  return roundTripMs;
}

export const echoServer: LabProcessSpec = {
  name: "echo",
  restart: true,
  argv: [process.execPath, "-e", `require("node:net").createServer((s) => s.pipe(s)).listen(7, "0.0.0.0")`],
};
