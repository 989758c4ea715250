// Inspects, enters and stops a lab that is already running.
import { existsSync } from "node:fs";
import pc from "picocolors";
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../platform/runtime/directories.ts";
import { waitUntil } from "../../platform/runtime/poll.ts";
import { outlastCommand, runCommand } from "../../platform/runtime/process.ts";
import { onLabHost } from "../lab/apply-network.ts";
import { LAB_OUTPUT_DIRECTORY } from "../lab/disks/disks.ts";
import { type LabSupervisorClient, labHostsOf } from "../lab/supervisor-client.ts";
import { logNameOf } from "../lab/supervisor/host.ts";
import { LAB_LOGS_DIRECTORY } from "../lab/supervisor/supervisor.ts";
import { adminKubeconfigOf, adminKubectlArguments, KUBECTL_CACHE } from "../sites/kubernetes/cluster.ts";
import { kubernetesInCache } from "../sites/kubernetes/provision.ts";

const DOWN_WAIT_MS = 5_000;

/** A supervisor that does not respond within this time is frozen or dead. */
const RESPONSE_TIMEOUT_MS = 10_000;

const notFound = (what: string, where: string, next: string): OutlastError =>
  definiteError("PLACE_NOT_FOUND", 2, what, where, next);

async function findLabHost(supervisor: LabSupervisorClient, name: string) {
  const status = await supervisor.call("status", {}, AbortSignal.timeout(RESPONSE_TIMEOUT_MS));
  const hostStatus = labHostsOf(status).find((candidate) => candidate.name === name);
  if (hostStatus === undefined)
    throw notFound(
      `the lab has no host "${name}"`,
      `lab ${status.name}`,
      `use one of: ${labHostsOf(status)
        .map((one) => one.name)
        .join(", ")}`,
    );
  return { hostStatus, status };
}

export async function readLabReport(supervisor: LabSupervisorClient) {
  const status = await supervisor.call("status", {}, AbortSignal.timeout(RESPONSE_TIMEOUT_MS));
  const fidelity = await supervisor.call(
    "fidelity",
    { reset: false },
    AbortSignal.timeout(RESPONSE_TIMEOUT_MS),
  );
  return { ...status, fidelity };
}

export function formatLabReport(
  { fidelity, ...status }: Awaited<ReturnType<typeof readLabReport>>,
  supervisorPid: number,
): string[] {
  const lines: string[] = [];
  lines.push(`${pc.bold(status.name)}  plan ${status.plan}, supervisor pid ${supervisorPid}`);
  const width = Math.max(...labHostsOf(status).map((hostStatus) => hostStatus.name.length));
  for (const hostStatus of labHostsOf(status)) {
    const processes = hostStatus.processes
      .map((one) => `${one.name}${one.restarts > 0 ? ` (restarted ${one.restarts}×)` : ""}`)
      .join(", ");
    lines.push(
      `${hostStatus.name.padEnd(width)}  ${hostStatus.address.padEnd(12)}  ${hostStatus.up ? pc.green("up  ") : pc.red("down")}  ${processes}`,
    );
  }
  for (const change of status.changes)
    lines.push(
      `${pc.yellow("fault")} ${change.fault} on ${change.target}, ends automatically in ${(change.remainingMs / 1000).toFixed(0)} s`,
    );
  lines.push(`links: ${fidelity.packets} packets, lateness p99 ${fidelity.latenessMs.p99.toFixed(1)} ms`);
  return lines;
}

/** Returns the command line that runs `argv`, or a shell if it is empty, on a lab host. */
export async function commandOnLabHost(
  supervisor: LabSupervisorClient,
  host: string,
  argv: readonly string[],
): Promise<readonly string[]> {
  const { hostStatus } = await findLabHost(supervisor, host);
  if (hostStatus.initPid === null)
    throw notFound(
      `${host} is down`,
      "the lab supervisor",
      "wait until the fault has ended; see 'outlast lab status'",
    );
  const [program = "sh", ...args] = argv;
  const command =
    program === "outlast"
      ? outlastCommand(...args)
      : program === "kubectl"
        ? await kubectlCommand(supervisor, host, args)
        : [program, ...args];
  return onLabHost(supervisor.supervisorPid, hostStatus.initPid, command);
}

/**
 * If the site is a cluster, runs the provisioned kubectl as its administrator. Otherwise kubectl is an ordinary
 * command.
 */
async function kubectlCommand(supervisor: LabSupervisorClient, site: string, args: readonly string[]) {
  const isCluster = existsSync(supervisor.pathOf(adminKubeconfigOf(site)));
  const kubernetes = isCluster ? await kubernetesInCache(defaultCacheDirectory()) : null;
  if (kubernetes === null) return ["kubectl", ...args];
  if (args[0] !== "outlast") return [`${kubernetes.bin}/kubectl`, ...adminKubectlArguments(site), ...args];
  // kubectl accepts no flags before a plugin's name, and this plugin need not be installed.
  const variables = [`KUBECONFIG=${adminKubeconfigOf(site)}`, `KUBECACHEDIR=${KUBECTL_CACHE}`];
  const onPath = ["sh", "-c", 'PATH=$0:$PATH exec "$@"', kubernetes.bin];
  return ["env", ...variables, ...onPath, ...outlastCommand("kubectl", ...args.slice(1))];
}

export async function findLabLogs(
  supervisor: LabSupervisorClient,
  host: string,
  processName: string,
): Promise<string[]> {
  if (host !== "lab") await findLabHost(supervisor, host);
  const name = logNameOf(host, processName);
  const candidates = [
    `${LAB_LOGS_DIRECTORY}/${name}.jsonl`,
    `${LAB_LOGS_DIRECTORY}/${name}.log`,
    `${LAB_OUTPUT_DIRECTORY}/${name}.log`,
  ]
    .map((path) => supervisor.pathOf(path))
    .filter(existsSync);
  if (candidates.length === 0)
    throw notFound(
      `${host} has no process "${processName}"`,
      "the lab's logs",
      "'outlast lab status' lists the hosts and their processes, and 'outlast check -f PLAN' those of a recipe",
    );
  return candidates;
}

/** Kills a supervisor that does not stop in time. */
export async function stopLab(supervisor: LabSupervisorClient, warn: (line: string) => void): Promise<void> {
  await supervisor.call("down", {}, AbortSignal.timeout(DOWN_WAIT_MS)).catch((error: unknown) => {
    warn(`the lab supervisor does not respond and will be killed: ${String(error)}`);
  });
  await waitUntil(() => !existsSync(`/proc/${supervisor.supervisorPid}`), {
    clock: systemClock,
    intervalMs: 20,
    timeoutMs: DOWN_WAIT_MS,
  });
  if (existsSync(`/proc/${supervisor.supervisorPid}`))
    await runCommand(["kill", "-9", String(supervisor.supervisorPid)]);
}
