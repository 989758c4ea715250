// The lab supervisor ("keeper"), which runs at the root of the lab's user, network, mount and PID namespaces. All lab
// processes are its descendants, so the lab ends when it exits for any reason. It applies changes and reverts each at
// its deadline.
//
//    start-lab.ts ── unshare ──► keeper ──► relay (own netns)
//                                   └─────► one init per host ──► agent, balancer, resolver, load …
import { rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { JOIN_TOKEN_FILE } from "../../../platform/certificates/join-token.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { makeDirectory, OWNER_ONLY, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { outlastCommand, signalProcess } from "../../../platform/runtime/process.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { applyIpBatches, removeLabHost, tuneLabHost } from "../apply-network.ts";
import {
  type LabChangeReport,
  type LabChangeRequest,
  effectiveLinks,
  faultProcessOf,
  type LabChange,
} from "../changes.ts";
import {
  type DiskKind,
  type Disks,
  DISKS_DIRECTORY,
  SUPERVISOR_DIRECTORY,
  LAB_DIRECTORY,
} from "../disks/disks.ts";
import { restoreStoreLog, trimStoreLog } from "../disks/trim-store-log.ts";
import type { LinkDriverKind, LinkFidelity } from "../link.ts";
import { storedLabChange } from "../stored-change.ts";
import {
  LAB_TUNNEL_SECRET,
  type LabMachine,
  type LabHost,
  labHostOf,
  type LabTopology,
} from "../topology.ts";
import { startNetemLinks } from "../netem/netem-links.ts";
import { namespaceBatch, hostBatches } from "../network.ts";
import { startRelayLinks } from "../relay/relay-links.ts";
import { type LabProcessSpec, type RunningLabHost, startLabHost } from "./host.ts";
import { startCpuPriorities } from "./cpu-priorities.ts";
import type { LinkDriver } from "../link-driver.ts";

export interface LabConfig {
  readonly name: string;
  readonly topology: LabTopology;
  /** Text of the plan with the lab's addresses, as daemons read it. */
  readonly planText: string;
  /** Host name → the services that it runs. */
  readonly programs: Readonly<Record<string, readonly LabProcessSpec[]>>;
  /** Other small files below LAB_DIRECTORY: path → text (resolver configurations). */
  readonly files: Readonly<Record<string, string>>;
  readonly links: LinkDriverKind;
  /** The disks of the sites. Other hosts always use memory disks. */
  readonly disks: DiskKind;
  readonly diskBytesPerHost: number;
  /** The directory of the consensus store's write-ahead log, relative to a site's disk. */
  readonly storeLogDirectory?: string;
  /** Where disks of the kind "directory" are. */
  readonly disksDirectory?: string;
  /** The sites start without their services, which `startPrograms` then starts. */
  readonly sitesStartBare?: true;
  readonly seed: number;
  /** Host name → its setup as a full machine. If present, the lab has no user namespace and requires root. */
  readonly machines?: Readonly<Record<string, LabMachine>>;
}

/** Inside the lab's mount namespace, where /run is a private tmpfs. */
export const LAB_CONTROL_SOCKET = `${SUPERVISOR_DIRECTORY}/control.sock`;
/** In the lab's tmpfs, so callers must copy out any logs that should outlive the lab. */
export const LAB_LOGS_DIRECTORY = `${SUPERVISOR_DIRECTORY}/logs`;
export const LAB_PLAN_FILE = `${LAB_DIRECTORY}/plan.yaml`;
export const hostDiskPath = (host: LabHost) => `${DISKS_DIRECTORY}/${host.namespace}`;
const fillerFileOf = (host: LabHost) => join(hostDiskPath(host), "filler");

export interface LabHostStatus {
  readonly name: string;
  readonly kind: LabHost["kind"];
  readonly address: string;
  readonly up: boolean;
  /** In the supervisor's PID namespace. `lab exec` enters this process's namespaces. */
  readonly initPid: number | null;
  readonly processes: readonly {
    readonly name: string;
    readonly pid: number | null;
    readonly restarts: number;
  }[];
}

export interface LabStatus {
  readonly name: string;
  readonly plan: string;
  readonly places: readonly LabHostStatus[];
  readonly changes: readonly {
    readonly id: string;
    readonly fault: string;
    readonly target: string;
    readonly remainingMs: number;
  }[];
}

export interface LabSupervisor extends AsyncDisposable {
  apply(request: LabChangeRequest): Promise<LabChangeReport>;
  /** Reverts a change. Idempotent. */
  heal(id: string, because: string): Promise<LabChangeReport>;
  startProcess(hostName: string, spec: LabProcessSpec): Promise<void>;
  /** Starts the services of a host that was healed with `returnsBare`. */
  startPrograms(hostName: string): Promise<void>;
  stopProcess(hostName: string, name: string): void;
  writePlan(text: string): Promise<void>;
  ended(
    hostName: string,
    name: string,
  ): Promise<{ readonly code: number | null; readonly signal: string | null }>;
  fidelity(reset: boolean): Promise<LinkFidelity>;
  status(): LabStatus;
}

interface ActiveChange {
  readonly request: LabChangeRequest;
  readonly deadlineAtMs: number;
  readonly timer: NodeJS.Timeout;
}

/** The storage for sites and for other hosts. */
export interface LabDisks {
  readonly sites: Disks;
  readonly others: Disks;
}

export async function startLabSupervisor(
  config: LabConfig,
  disks: LabDisks,
  log: Log,
  clock: Clock,
): Promise<LabSupervisor> {
  const { topology } = config;
  // If startup fails, everything started so far is disposed of.
  await using stack = new AsyncDisposableStack();
  await makeDirectory(LAB_LOGS_DIRECTORY);
  await writeFileAtomic(LAB_PLAN_FILE, config.planText);
  for (const [path, text] of Object.entries(config.files)) {
    await makeDirectory(dirname(join(LAB_DIRECTORY, path)));
    await writeFileAtomic(
      join(LAB_DIRECTORY, path),
      text,
      path === LAB_TUNNEL_SECRET || basename(path) === JOIN_TOKEN_FILE ? OWNER_ONLY : undefined,
    );
  }

  const driver = stack.use(await startLinks(config, log));
  const priorities = stack.use(startCpuPriorities(clock));
  const runningHosts = new Map<string, RunningLabHost>();
  stack.defer(() =>
    Promise.all([...runningHosts.values()].map((runningHost) => runningHost.kill())).then(() => undefined),
  );
  const activeChanges = new Map<string, ActiveChange>();
  const trimmedLog = config.disks === "memory" ? config.storeLogDirectory : undefined;
  if (trimmedLog !== undefined) stack.use(keepTrimmingStoreLogs(trimmedLog, runningHosts, activeChanges));

  const disksOf = (host: LabHost) => (host.kind === "site" ? disks.sites : disks.others);
  const namespacesOf = (names: readonly string[]) => names.map((name) => labHostOf(topology, name).namespace);
  const attachNetwork = async (host: LabHost) => {
    await applyIpBatches([namespaceBatch(host)]);
    if (host.kind !== "clients") await driver.attach(host);
    await applyIpBatches(hostBatches(topology, host));
    await tuneLabHost(host);
  };
  const detachNetwork = async (host: LabHost) => {
    await removeLabHost(host); // its old sockets must not send when the link heals
    await driver.detach(host);
  };
  const bootHost = async (host: LabHost) => {
    const running = await startLabHost(host, LAB_LOGS_DIRECTORY, log, clock, config.machines?.[host.name]);
    runningHosts.set(host.name, running);
    return running;
  };
  const startAll = async (running: RunningLabHost) => {
    for (const spec of config.programs[running.host.name] ?? []) await running.start(spec);
  };
  const bootWithPrograms = async (host: LabHost) => await startAll(await bootHost(host));

  await Promise.all(topology.hosts.map((host) => disksOf(host).make(host.namespace)));
  // Gateways are wired first, because client links are created in their namespaces. Resolvers then listen on those
  // links.
  await Promise.all(topology.hosts.filter((host) => host.kind !== "clients").map(attachNetwork));
  await Promise.all(topology.hosts.filter((host) => host.kind === "clients").map(attachNetwork));
  await Promise.all(
    topology.hosts.map((host) =>
      config.sitesStartBare === true && host.kind === "site" ? bootHost(host) : bootWithPrograms(host),
    ),
  );

  const runningHostNamed = (name: string): RunningLabHost => {
    const runningHost = runningHosts.get(name);
    if (runningHost === undefined) throw new RangeError(`${labHostOf(topology, name).name} is not up`);
    return runningHost;
  };
  const signal = (hostName: string, name: string, signalName: NodeJS.Signals): number => {
    const pids = runningHostNamed(hostName).pidsOf(name);
    for (const pid of pids) signalProcess(pid, signalName); // signalling one may already have ended the next
    return pids.length;
  };
  const setLinks = () =>
    driver.set(
      effectiveLinks(
        topology.links,
        [...activeChanges.values()].map((change) => change.request.changes),
      ),
    );

  const applyOne = async (change: LabChange, id: string) => {
    switch (change.kind) {
      case "links":
        return; // `setLinks` has already applied all link changes
      case "lose-host": {
        const running = runningHostNamed(change.host);
        runningHosts.delete(change.host);
        await running.kill();
        await detachNetwork(running.host);
        if (change.wipeDisks) await disksOf(running.host).wipe(running.host.namespace);
        return;
      }
      case "power-off": {
        const poweredOff = change.hosts.map(runningHostNamed);
        for (const name of change.hosts) runningHosts.delete(name);
        await Promise.all(poweredOff.map((running) => running.kill()));
        await disks.sites.power?.powerOff(namespacesOf(change.hosts));
        await Promise.all(poweredOff.map((running) => detachNetwork(running.host)));
        return;
      }
      case "kill-process":
        if (signal(change.host, change.process, "SIGKILL") === 0)
          throw new RangeError(`no process ${change.host}/${change.process}`);
        return;
      case "freeze-process":
        if (signal(change.host, change.process, "SIGSTOP") === 0)
          throw new RangeError(`no process ${change.host}/${change.process}`);
        return;
      case "run-command":
        await runningHostNamed(change.host).start({
          name: faultProcessOf(id),
          restart: false,
          argv: outlastCommand(...change.args),
        });
        return;
      case "fill-disk": {
        const { host } = runningHostNamed(change.host);
        if (trimmedLog !== undefined) await restoreStoreLog(hostDiskPath(host), trimmedLog);
        await fillDisk(fillerFileOf(host));
        return;
      }
      default:
        change satisfies never;
    }
  };

  const revertOne = async (change: LabChange, hasSurvivingSite: boolean) => {
    if (change.kind === "power-off") await disks.sites.power?.restore(namespacesOf(change.hosts));
    const lostHostNames =
      change.kind === "lose-host" ? [change.host] : change.kind === "power-off" ? change.hosts : [];
    await Promise.all(
      lostHostNames.map(async (name) => {
        const host = labHostOf(topology, name);
        const isBare = change.kind === "lose-host" && change.returnsBare === true;
        await attachNetwork(host);
        const running = await bootHost(host);
        if (hasSurvivingSite) priorities.markReturning(running.initPid);
        if (!isBare) await startAll(running);
      }),
    );
    if (change.kind === "freeze-process") await runningHosts.get(change.host)?.resume(change.process);
    if (change.kind === "fill-disk") rmSync(fillerFileOf(labHostOf(topology, change.host)), { force: true });
  };

  const heal = async (id: string, because: string): Promise<LabChangeReport> => {
    const beforeNs = clock.nowNs().toString();
    const change = activeChanges.get(id);
    if (change === undefined) return { beforeNs, afterNs: beforeNs };
    activeChanges.delete(id);
    clearTimeout(change.timer);
    await setLinks();
    const hasSurvivingSite = [...runningHosts.values()].some(({ host }) => host.kind === "site");
    for (const one of change.request.changes) await revertOne(one, hasSurvivingSite);
    log.emit({ event: "fault-healed", fault: change.request.fault, target: change.request.target, because });
    return { beforeNs, afterNs: clock.nowNs().toString() };
  };

  const apply = async (request: LabChangeRequest): Promise<LabChangeReport> => {
    if (activeChanges.has(request.id)) throw new RangeError(`change ${request.id} is already active`);
    if (disks.sites.power === undefined && request.changes.some(({ kind }) => kind === "power-off"))
      throw new RangeError(
        "cannot simulate power loss on in-memory disks: they have no unsynced writes to lose",
      );
    priorities.clearReturning();
    const timer = setTimeout(() => {
      heal(request.id, "its deadline passed").catch((error: unknown) =>
        log.error(`change ${request.id} could not be reverted: ${String(error)}`),
      );
    }, request.deadlineMs);
    const beforeNs = clock.nowNs().toString();
    activeChanges.set(request.id, { request, deadlineAtMs: clock.nowMs() + request.deadlineMs, timer });
    await setLinks();
    for (const change of request.changes) await applyOne(change, request.id);
    const afterNs = clock.nowNs().toString();
    log.emit({
      event: "fault-applied",
      fault: request.fault,
      target: request.target,
      detail: { changes: request.changes.map(storedLabChange), beforeNs, afterNs },
    });
    return { beforeNs, afterNs };
  };

  stack.defer(() => {
    for (const change of activeChanges.values()) clearTimeout(change.timer);
  });
  const owned = stack.move();
  return {
    apply,
    heal,
    startProcess: (hostName, spec) => runningHostNamed(hostName).start(spec),
    startPrograms: (hostName) => startAll(runningHostNamed(hostName)),
    stopProcess: (hostName, name) => runningHostNamed(hostName).stop(name),
    writePlan: (text) => writeFileAtomic(LAB_PLAN_FILE, text),
    ended: (hostName, name) => runningHostNamed(hostName).ended(name),
    fidelity: (reset) => driver.fidelity(reset),
    status: () => ({
      name: config.name,
      plan: topology.plan.name,
      places: topology.hosts.map((host) => {
        const running = runningHosts.get(host.name);
        return {
          name: host.name,
          kind: host.kind,
          address: host.address,
          up: running?.isUp() === true,
          initPid: running?.initPid ?? null,
          processes: running?.status() ?? [],
        };
      }),
      changes: [...activeChanges.values()].map(({ request, deadlineAtMs }) => ({
        id: request.id,
        fault: request.fault,
        target: request.target,
        remainingMs: Math.round(deadlineAtMs - clock.nowMs()),
      })),
    }),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

const TRIM_INTERVAL_MS = 250;

/** Skips the hosts that are down, because their disks may be unmounted at any time. Pauses while a disk must stay full. */
function keepTrimmingStoreLogs(
  logDirectory: string,
  runningHosts: ReadonlyMap<string, RunningLabHost>,
  activeChanges: ReadonlyMap<string, ActiveChange>,
): Disposable {
  return setInterval(() => {
    const changes = [...activeChanges.values()].flatMap(({ request }) => request.changes);
    if (changes.some(({ kind }) => kind === "fill-disk")) return;
    for (const { host } of runningHosts.values())
      if (host.kind === "site") trimStoreLog(hostDiskPath(host), logDirectory);
  }, TRIM_INTERVAL_MS);
}

function startLinks({ links, topology, seed }: LabConfig, log: Log): Promise<LinkDriver> {
  switch (links) {
    case "relay":
      return startRelayLinks(topology, seed);
    case "netem":
      return startNetemLinks(topology, log);
    default:
      return links satisfies never;
  }
}

/** Fills the file system that holds `path`. */
async function fillDisk(path: string): Promise<void> {
  const chunk = new Uint8Array(1024 * 1024).fill(0x6f);
  for (let size = chunk.length; size >= 4096; ) {
    try {
      await writeFile(path, chunk.subarray(0, size), { flag: "a" });
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== "ENOSPC") throw cause;
      size = Math.floor(size / 2);
    }
  }
}
