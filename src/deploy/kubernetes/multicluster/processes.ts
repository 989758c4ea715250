// Connects each of the cluster set's processes to the system that it runs on, and runs it until the signal aborts.
import { Resolver } from "node:dns/promises";
import { TOOLS_ON_PATH } from "../../../platform/linux/network-tools.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { type Log, logStarted, startLog } from "../../../platform/runtime/log.ts";
import type { KubernetesClient } from "../api-client.ts";
import { type ApiServerAccess, connectToApiServer } from "../api-access.ts";
import { CLUSTER_SET_PORTS, type GatewayLocation } from "./cluster-set.ts";
import { runClusterSetDns } from "./dns/server.ts";
import { SCHEMA_VERSION_NAME } from "./dns/zone.ts";
import { gatewayDataPath } from "./gateway/data-path.ts";
import { runGateway } from "./gateway/gateway.ts";
import { runNodeAgent } from "./network/node-agent.ts";
import { vxlanDevice } from "./network/vxlan-device.ts";
import { startPodProbeServer } from "./pod-path/probe-server.ts";
import { startGatewayWatchdog } from "./watchdog/gateway-watchdog.ts";

type Run = (context: {
  readonly api: KubernetesClient;
  readonly clock: typeof clock;
  readonly log: Log;
}) => Promise<void>;

async function runProcess(
  component: string,
  access: ApiServerAccess,
  signal: AbortSignal,
  run: Run,
): Promise<void> {
  const log = startLog(component, "cluster");
  const api = await connectToApiServer(access);
  logStarted(log);
  try {
    await run({ api, clock, log });
  } finally {
    api.close();
  }
  log.emit({ event: "stopping", because: String(signal.reason) });
}

const DNS_TIMEOUT_MS = 2_000;

/** Uses the pod's resolver, as applications do. */
const checkDns = (): Promise<string | null> =>
  new Resolver({ timeout: DNS_TIMEOUT_MS, tries: 2 }).resolveTxt(`${SCHEMA_VERSION_NAME}.`).then(
    () => null,
    (cause: NodeJS.ErrnoException) => cause.code ?? cause.message,
  );

export interface GatewayProcessOptions extends ApiServerAccess, GatewayLocation {
  readonly secretFile: string;
  readonly state: string;
}

export const runGatewayProcess = (options: GatewayProcessOptions, signal: AbortSignal): Promise<void> =>
  runProcess("clusterset-gateway", options, signal, async (context) => {
    const { pod, address, nodeAddress, secretFile, state: directory } = options;
    await using dataPath = gatewayDataPath({
      secretFile,
      directory,
      applyLayout: vxlanDevice(TOOLS_ON_PATH),
      log: context.log,
    });
    await runGateway({ ...context, self: { pod, address, nodeAddress }, dataPath, checkDns }, signal);
  });

export const runNodeProcess = (
  options: ApiServerAccess & { readonly nodeAddress: string },
  signal: AbortSignal,
): Promise<void> =>
  runProcess("clusterset-node", options, signal, (context) =>
    runNodeAgent(
      { ...context, address: options.nodeAddress, applyLayout: vxlanDevice(TOOLS_ON_PATH) },
      signal,
    ),
  );

export const runDnsProcess = (
  options: ApiServerAccess & { readonly address: string },
  signal: AbortSignal,
): Promise<void> =>
  runProcess("clusterset-dns", options, signal, async (context) => {
    await using _watchdog = startGatewayWatchdog(context);
    await using _probes = await startPodProbeServer({ ...context, host: options.address });
    await runClusterSetDns({ ...context, host: options.address, port: CLUSTER_SET_PORTS.dns }, signal);
  });

export const runProbeProcess = (
  options: ApiServerAccess & { readonly address: string },
  signal: AbortSignal,
): Promise<void> =>
  runProcess("clusterset-probe", options, signal, async (context) => {
    await using _probes = await startPodProbeServer({ ...context, host: options.address });
    await whenAborted(signal);
  });
