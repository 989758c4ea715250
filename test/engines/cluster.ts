// Runs real members of one engine on loopback addresses. Tests can start, kill, freeze and wipe each member.
import { readdirSync, readlinkSync } from "node:fs";
import { mkdtemp, readdir, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Outcome, Reading } from "../../src/core/outcome.ts";
import type { Plan } from "../../src/core/plan/plan.ts";
import type {
  SyncStandbyConfig,
  EngineDrain,
  Engine,
  EngineClient,
  EngineInstallation,
  ObservedMember,
  MemberSpec,
  MemberObservation,
  ActionProof,
  ReplicatedMember,
  ReplicationAction,
} from "../../src/engines/contracts/engine.ts";
import { systemClock } from "../../src/platform/runtime/clock.ts";
import { openProcessLog, removeTree } from "../../src/platform/runtime/files/files.ts";
import { type ManagedProcess, signalProcess, startProcess } from "../../src/platform/runtime/process.ts";
import { until } from "../support/until.ts";

export interface TestMember {
  readonly spec: MemberSpec;
  readonly view: ObservedMember & AsyncDisposable;
  readonly client: EngineClient;
  start(cluster: "new" | "existing"): Promise<void>;
  kill(): Promise<void>;
  stop(): Promise<number>;
  /** Performs one replication action within a time limit. */
  perform(action: ReplicationAction, limitMs?: number): Promise<Outcome<ActionProof>>;
  /** null if the engine does not support draining. */
  readonly drain: EngineDrain | null;
  /** The interface that the agent uses, if the engine has replication. */
  readonly replicated: ReplicatedMember | undefined;
  /** Resolves once every thread has stopped. */
  freeze(): Promise<void>;
  thaw(): void;
  empty(): Promise<void>;
}

export interface TestCluster extends AsyncDisposable {
  readonly members: readonly TestMember[];
  observe(): Promise<Reading<MemberObservation>[]>;
  /** Like `until`, but a failure includes each member's state and the end of its log. */
  until<T extends {}>(what: string, limitMs: number, ask: () => Promise<T | null>): Promise<T>;
}

const LOG_END_LINES = 20;
const soon = (limitMs = 10_000) => AbortSignal.timeout(limitMs);

export async function startTestCluster(
  engine: Engine,
  installed: EngineInstallation,
  addresses: readonly string[],
  more: Pick<MemberSpec, "hasUserDatabases" | "passwordFile" | "expendable"> = {},
): Promise<TestCluster> {
  const root = await mkdtemp(join(tmpdir(), "outlast-engine-"));
  const named = addresses.map((address, at) => ({ name: `site${at + 1}`, address }));
  const plan = {
    name: "conformance",
    links: [],
    workload: { engine: engine.kind, version: null, replicas: 3, heartbeatMs: null, electionTimeoutMs: null },
  } as unknown as Plan;
  const logOf = ({ name }: Pick<MemberSpec, "name">) => join(root, `${name}.log`);
  const members = named.map(({ name, address }): TestMember => {
    const spec: MemberSpec = {
      name,
      address,
      memberDirectory: join(root, name),
      members: named,
      clusterState: "new",
      ...more,
    };
    let child: ManagedProcess | null = null;
    const replicated = engine.replication?.attach({ installed, member: spec, plan });
    const stopSignal = () => engine.launch(installed, spec, plan).stopSignal ?? "SIGTERM";
    /** Returns the processes that it signalled. */
    const signalAll = (signal: NodeJS.Signals): number[] => {
      if (child?.process.exitCode !== null || child.process.signalCode !== null) return [];
      const pids = [child.pid ?? 0, ...processesIn(spec.memberDirectory)].filter((pid) => pid > 0);
      for (const pid of pids) signalProcess(pid, signal);
      return pids;
    };
    return {
      spec,
      view: replicated ?? engine.attach(spec),
      client: engine.client(spec),
      async start(clusterState) {
        const launch = engine.launch(installed, { ...spec, clusterState }, plan);
        const log = await openProcessLog(logOf(spec), 1e6);
        child = await startProcess(launch.argv, { env: launch.env, stdio: ["ignore", log.fd, log.fd] });
        await log.close();
      },
      async kill() {
        child?.process.kill("SIGKILL");
        await child?.exited;
        // Child processes exit when they notice that the parent is gone. Two instances must never share a data
        // directory.
        for (const pid of processesIn(spec.memberDirectory)) signalProcess(pid, "SIGCONT");
        await until("its processes are gone", 10_000, async () =>
          processesIn(spec.memberDirectory).length === 0 ? true : null,
        );
      },
      async perform(action, limitMs) {
        if (replicated === undefined) throw new RangeError(`${engine.kind} has no replication`);
        return await replicated.perform(action, soon(limitMs ?? 60_000)); // cloning is slow on a busy disk
      },
      async stop() {
        const sinceMs = systemClock.nowMs();
        await child?.stop(engine.launch(installed, spec, plan).stopGraceMs, stopSignal());
        return systemClock.nowMs() - sinceMs;
      },
      drain: replicated?.drain ?? null,
      replicated,
      async freeze() {
        // SIGSTOP is asynchronous: the other threads keep serving until the one that receives it is scheduled.
        const pids = signalAll("SIGSTOP");
        await until(`${spec.name} is frozen`, 10_000, async () =>
          (await Promise.all(pids.map(isStopped))).every(Boolean),
        );
      },
      thaw: () => void signalAll("SIGCONT"),
      empty: () => removeTree(spec.memberDirectory),
    };
  });
  try {
    if (engine.replication === undefined) await Promise.all(members.map((member) => member.start("new")));
    else await replicate(members);
  } catch (cause) {
    for (const member of members) await member.kill();
    throw cause;
  }
  const describeMember = async ({ spec, view }: TestMember): Promise<string> => {
    const log = await readFile(logOf(spec), "utf8");
    const end = log.trimEnd().split("\n").slice(-LOG_END_LINES).join("\n  ");
    return `${spec.name}: ${JSON.stringify(await view.observe(soon()))}\n  ${end}`;
  };
  return {
    members,
    observe: () => Promise.all(members.map(({ view }) => view.observe(soon()))),
    async until(what, limitMs, ask) {
      try {
        return await until(what, limitMs, ask);
      } catch (cause) {
        const descriptions = await Promise.all(members.map(describeMember));
        throw new Error([String(cause), ...descriptions].join("\n"), { cause });
      }
    },
    [Symbol.asyncDispose]: async () => {
      for (const member of members) {
        member.thaw();
        await member.stop(); // releases its shared memory
        await member.kill();
        await member.view[Symbol.asyncDispose]();
        await member.client[Symbol.asyncDispose]();
      }
      await removeTree(root);
    },
  };
}

/** Returns the value, or throws an error that describes the failure. */
export function expectDone<T>(outcome: Outcome<T>): T {
  if (outcome.kind === "done") return outcome.value;
  throw new Error(`${outcome.kind}: ${JSON.stringify(outcome.failure)}`);
}

export const waitUntilResponding = (member: TestMember) =>
  until(`${member.spec.name} answers`, 20_000, async () => {
    const seen = await member.view.observe(soon());
    return seen.kind === "known" ? seen.value : null;
  });

/** Requires any one of the other members to acknowledge each commit. */
export const anyOtherStandby = (member: TestMember, members: readonly TestMember[]) => ({
  count: 1,
  members: members.filter((other) => other !== member).map(({ spec }) => spec.name),
});

/** Promotes the member and waits until it answers in the next epoch. */
export async function promoteAndWait(
  member: TestMember,
  acknowledgement: SyncStandbyConfig,
): Promise<ActionProof> {
  const proof = expectDone(await member.perform({ kind: "promote", acknowledgement }));
  const { term } = await waitUntilResponding(member);
  expectDone(await member.perform({ kind: "record-epoch", epoch: term + 1 }));
  return proof;
}

/** Bootstraps the first member as the primary and clones the others from it. */
export async function replicate([first, ...others]: readonly TestMember[]): Promise<void> {
  if (first === undefined) return;
  expectDone(await first.perform({ kind: "found" }));
  await first.start("new");
  await waitUntilResponding(first);
  await promoteAndWait(first, anyOtherStandby(first, [first, ...others]));
  for (const other of others) {
    expectDone(await other.perform({ kind: "reseed", source: first.spec }));
    await other.start("existing");
    await waitUntilResponding(other);
  }
}

/** Lists the processes whose working directory is in a member's directory, which are the server's children, if any. */
function processesIn(directory: string): number[] {
  return readdirSync("/proc").flatMap((entry) => {
    if (!/^\d+$/.test(entry)) return [];
    try {
      return readlinkSync(`/proc/${entry}/cwd`).startsWith(`${directory}/`) ? [Number(entry)] : [];
    } catch {
      return []; // the process has exited, or belongs to another user
    }
  });
}

/** Whether no thread of the process can run. A process or thread that has exited counts as stopped. */
async function isStopped(pid: number): Promise<boolean> {
  const unlessGone = (cause: NodeJS.ErrnoException) => {
    if (cause.code !== "ENOENT" && cause.code !== "ESRCH") throw cause;
    return null;
  };
  const threads = (await readdir(`/proc/${pid}/task`).catch(unlessGone)) ?? [];
  const statuses = await Promise.all(
    threads.map((thread) => readFile(`/proc/${pid}/task/${thread}/status`, "utf8").catch(unlessGone)),
  );
  return statuses.every((status) => status === null || /^State:\s+[TZX]/m.test(status));
}
