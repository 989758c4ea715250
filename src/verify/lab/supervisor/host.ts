// Runs one lab host (a `LabHost`): a PID and mount namespace on top of its network namespace, and the processes in it. A
// site failure is simulated by killing the host's init, which ends all of them at once.
import { closeSync, existsSync, openSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { isProcessAwake, processActivity } from "../../../platform/runtime/process-identity.ts";
import { type ManagedProcess, signalProcess, startProcess } from "../../../platform/runtime/process.ts";
import { LAB_PIDS_DIRECTORY, SUPERVISOR_DIRECTORY } from "../disks/disks.ts";
import { inNetworkNamespace } from "../apply-network.ts";
import { type LabMachine, MACHINE_NAMESPACES, type LabHost } from "../topology.ts";
import { ifProcessHidden } from "../../../platform/runtime/files/expected-errors.ts";

export interface LabProcessSpec {
  readonly name: string;
  readonly argv: readonly string[];
  /** Whether to restart the process when it exits, as a service manager would. */
  readonly restart: boolean;
}

export interface LabProcessStatus {
  readonly name: string;
  readonly pid: number | null;
  readonly restarts: number;
  /** Exit of a process that is not restarted. */
  readonly ended: { readonly code: number | null; readonly signal: string | null } | null;
}

export interface RunningLabHost extends AsyncDisposable {
  readonly host: LabHost;
  /** In the supervisor's PID namespace. */
  readonly initPid: number;
  /** False once its init has exited, also if no fault of the lab ended it. */
  isUp(): boolean;
  start(spec: LabProcessSpec): Promise<void>;
  /**
   * The recipe's process with this name and its descendants. If there is none, all processes on the host whose
   * argv[0] has this base name, or that run this outlast verb.
   */
  pidsOf(name: string): readonly number[];
  /** Sends SIGCONT to all processes with this name. */
  resume(name: string): Promise<void>;
  status(): readonly LabProcessStatus[];
  /** Resolves when the process has exited and will not be restarted, or the host is gone. */
  ended(name: string): Promise<{ readonly code: number | null; readonly signal: string | null }>;
  /** Sends SIGTERM to the supervised process with this name. */
  stop(name: string): void;
  /** Kills all processes on the host at once. */
  kill(): Promise<void>;
}

const RESTART_DELAY_MIN_MS = 50;
const RESTART_DELAY_MAX_MS = 2_000;
const HEALTHY_AFTER_MS = 5_000;
const RESUME_MAX_MS = 10_000;
const SHARED_MEMORY_MAX = "256m";
// The host's init. It masks the supervisor's directory, mounts a private /dev/shm, and then reaps orphans until it gets
// SIGKILL.
const INIT = `mount -t tmpfs -o size=4k,ro outlast ${SUPERVISOR_DIRECTORY} || exit 1
[ ! -d /dev/shm ] || mount -t tmpfs -o size=${SHARED_MEMORY_MAX},mode=1777 outlast /dev/shm || exit 1
[ $# = 0 ] || sh -ec "$1" </dev/null >&2 || exit 1
echo up; exec 1>&-; while :; do sleep 3600 & wait $!; done`;

/** gateway/eu-west, balancer → gateway-eu-west-balancer. Events go to NAME.jsonl, and other output to NAME.log. */
export const logNameOf = (hostName: string, process: string) => `${hostName.replace("/", "-")}-${process}`;

export const pidFileOf = (hostName: string, process: string): string =>
  `${LAB_PIDS_DIRECTORY}/${logNameOf(hostName, process)}.pid`;

interface SupervisedProcess {
  readonly spec: LabProcessSpec;
  child: ManagedProcess | null;
  restarts: number;
  ended: { code: number | null; signal: string | null } | null;
  readonly whenEnded: PromiseWithResolvers<{ code: number | null; signal: string | null }>;
}

export async function startLabHost(
  host: LabHost,
  logsDirectory: string,
  log: Log,
  clock: Clock,
  machine?: LabMachine,
): Promise<RunningLabHost> {
  const hostEnded = new AbortController();
  const extraNamespaces = machine === undefined ? [] : MACHINE_NAMESPACES;
  const init = await startProcess(
    inNetworkNamespace(host.namespace, [
      ...(machine?.enter ?? []),
      "unshare",
      ...extraNamespaces,
      "--mount",
      "--propagation",
      "slave", // unmounts must propagate to every host, or the kernel would not release a disk after power loss
      "--ipc", // shared memory disappears with the host
      "--pid",
      "--fork",
      "--kill-child",
      "--mount-proc",
      "--",
      "sh",
      "-c",
      INIT,
      "sh",
      ...(machine === undefined ? [] : [machine.prepare]),
    ]),
    { stdio: ["ignore", "pipe", "inherit"] },
  );
  await new Promise<void>((resolve, reject) => {
    init.process.stdout?.once("data", () => resolve());
    void init.exited.then(({ code, signal }) =>
      reject(new Error(`lab host ${host.name} did not start: ${code ?? signal}`)),
    );
  });
  init.process.stdout?.resume();
  const initPid = onlyChildOf(init.pid);
  const processNamespace = readlinkSync(`/proc/${initPid}/ns/pid`);
  const supervised = new Map<string, SupervisedProcess>();
  void init.exited.then(() => hostEnded.abort());

  const launch = async (entry: SupervisedProcess) => {
    const { name, argv } = entry.spec;
    const out = openSync(join(logsDirectory, `${logNameOf(host.name, name)}.jsonl`), "a");
    const err = openSync(join(logsDirectory, `${logNameOf(host.name, name)}.log`), "a");
    try {
      entry.child = await startProcess(
        [
          "nsenter",
          `--target=${initPid}`,
          "--net",
          "--pid",
          "--ipc",
          "--mount",
          ...extraNamespaces,
          "--",
          ...argv,
        ],
        // Each process gets its own session. With sched_autogroup, CPU time is divided between sessions first, so all
        // load generators and balancers together would otherwise get only the share of one engine.
        { stdio: ["ignore", out, err], detached: true },
      );
    } finally {
      closeSync(out);
      closeSync(err);
    }
    log.emit({ event: "process-started", process: `${host.name}/${name}`, pid: entry.child.pid });
  };

  const supervise = async (entry: SupervisedProcess) => {
    let delayMs = RESTART_DELAY_MIN_MS;
    for (;;) {
      const startedMs = clock.nowMs();
      const exit = (await entry.child?.exited) ?? { code: null, signal: null };
      log.emit({ event: "process-exited", process: `${host.name}/${entry.spec.name}`, ...exit });
      if (!entry.spec.restart || hostEnded.signal.aborted) {
        entry.ended = exit;
        entry.child = null;
        return entry.whenEnded.resolve(exit);
      }
      delayMs =
        clock.nowMs() - startedMs > HEALTHY_AFTER_MS
          ? RESTART_DELAY_MIN_MS
          : Math.min(delayMs * 2, RESTART_DELAY_MAX_MS);
      await clock.sleep(delayMs, hostEnded.signal);
      if (hostEnded.signal.aborted) {
        entry.ended = exit;
        return entry.whenEnded.resolve(exit);
      }
      entry.restarts += 1;
      await launch(entry);
    }
  };

  const pidsOf = (name: string) => {
    const pids = pidsIn(processNamespace);
    const file = pidFileOf(host.name, name);
    if (!existsSync(file)) return pids.filter((pid) => matchesProcessName(commandLine(pid), name));
    const recordedPid = Number(readFileSync(file, "utf8"));
    const parents = new Map(pids.map((pid) => [pid, statusOf(pid, "PPid")[0]]));
    const withDescendants = (root: number): number[] => [
      root,
      ...pids.filter((pid) => parents.get(pid) === root).flatMap(withDescendants),
    ];
    // NSpid lists a process's PID in this namespace, and then in the host's.
    return pids.filter((pid) => statusOf(pid, "NSpid")[1] === recordedPid).flatMap(withDescendants);
  };

  const kill = async () => {
    hostEnded.abort();
    signalProcess(initPid, "SIGKILL");
    // The namespace ends only when all its processes are reaped, which nsenter cannot do if it has stopped along with
    // its child.
    for (const { child } of supervised.values()) if (child !== null) signalProcess(child.pid, "SIGKILL");
    await init.exited;
    await Promise.all([...supervised.values()].map((entry) => entry.whenEnded.promise));
  };

  return {
    host,
    initPid,
    isUp: () => !hostEnded.signal.aborted,
    async start(spec) {
      const existing = supervised.get(spec.name);
      if (existing !== undefined && existing.ended === null)
        throw new RangeError(`${host.name}/${spec.name} is already running`);
      const entry: SupervisedProcess = {
        spec,
        child: null,
        restarts: 0,
        ended: null,
        whenEnded: Promise.withResolvers(),
      };
      supervised.set(spec.name, entry);
      await launch(entry);
      supervise(entry).catch((error: unknown) => {
        log.error(`${host.name}/${spec.name} cannot be supervised: ${String(error)}`);
        entry.ended = { code: null, signal: null };
        entry.whenEnded.resolve(entry.ended);
      });
    },
    pidsOf,
    async resume(name) {
      for (const pid of pidsOf(name)) signalProcess(pid, "SIGCONT");
      for (const { child } of supervised.values()) if (child !== null) await resumeNsenter(child.pid, clock);
    },
    status: () =>
      [...supervised.values()].map(({ spec, child, restarts, ended }) => ({
        name: spec.name,
        pid: child === null ? null : child.pid,
        restarts,
        ended,
      })),
    ended: (name) =>
      supervised.get(name)?.whenEnded.promise ??
      Promise.reject(new RangeError(`no process ${host.name}/${name}`)),
    stop(name) {
      const entry = supervised.get(name);
      if (entry === undefined) throw new RangeError(`no process ${host.name}/${name}`);
      // Signal nsenter's child. nsenter waits for it and then exits.
      if (entry.child !== null) for (const pid of childrenOf(entry.child.pid)) signalProcess(pid, "SIGTERM");
    },
    kill,
    [Symbol.asyncDispose]: kill,
  };
}

/**
 * nsenter stops itself some time after its child has stopped, and then does not notice the child's exit. One SIGCONT
 * can arrive before it has stopped, so this returns only when nsenter waits for its child again. An nsenter whose child
 * is still frozen is left alone, because it would resume the child.
 */
async function resumeNsenter(pid: number, clock: Clock): Promise<void> {
  const isStopped = (one: number) => processActivity(one)?.isStopped === true;
  const deadlineMs = clock.nowMs() + RESUME_MAX_MS;
  while (isProcessAwake(pid) && !childrenOf(pid).some(isStopped)) {
    if (clock.nowMs() > deadlineMs)
      throw new Error(`process ${pid} did not resume within ${RESUME_MAX_MS} ms`);
    if (isStopped(pid)) signalProcess(pid, "SIGCONT");
    await clock.sleep(1);
  }
}

function childrenOf(pid: number): number[] {
  try {
    const text = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    return text === "" ? [] : text.split(" ").map(Number);
  } catch (cause) {
    return ifProcessHidden([])(cause);
  }
}

/** nsenter has exec'd unshare under the same PID, and its only child is the init of the new namespace. */
function onlyChildOf(pid: number): number {
  const [child, ...more] = childrenOf(pid);
  if (child === undefined || more.length > 0) throw new Error(`process ${pid} should have one child`);
  return child;
}

/** The supervisor's /proc shows only its own lab. */
export const labPids = (): number[] =>
  readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map(Number);

/** Includes processes in nested PID namespaces, such as containers. */
function pidsIn(processNamespace: string): number[] {
  const ownNamespace = readlinkSync("/proc/self/ns/pid");
  const isWithin = (pid: number): boolean => {
    try {
      const namespace = readlinkSync(`/proc/${pid}/ns/pid`);
      if (namespace === processNamespace) return true;
      return namespace !== ownNamespace && isWithin(parentOf(pid));
    } catch (cause) {
      return ifProcessHidden(false)(cause);
    }
  };
  return labPids().filter(isWithin);
}

const parentOf = (pid: number): number => statusOf(pid, "PPid")[0] ?? Number.NaN;

/** Returns the numbers in a line of /proc/PID/status. */
function statusOf(pid: number, field: "PPid" | "NSpid"): number[] {
  try {
    const line = new RegExp(`^${field}:\\s*(.*)$`, "m").exec(readFileSync(`/proc/${pid}/status`, "utf8"));
    return (line?.[1] ?? "").split("\t").map(Number);
  } catch (cause) {
    return ifProcessHidden([])(cause);
  }
}

function commandLine(pid: number): string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(0, -1);
  } catch (cause) {
    return ifProcessHidden([])(cause);
  }
}

/**
 * Matches a process by its binary ("etcd"), its outlast verb ("ledger"), or its process title ("postgres: walwriter").
 */
export function matchesProcessName(argv: readonly string[], name: string): boolean {
  if (argv[0]?.startsWith(`${name}: `) === true) return true;
  const base = argv[0]?.split("/").at(-1);
  if (base === name) return true;
  const main = argv.findIndex((argument) => /\/cli\/main\.[jt]s$/.test(argument));
  return main >= 0 && argv[main + 1] === name;
}
