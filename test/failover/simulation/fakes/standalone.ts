// Runs the simulated store and the simulated database without agents, for the conformance tests that the real ones pass.
// Those tests wait in real time, so virtual time races ahead of them.
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { done, type Outcome } from "../../../../src/core/outcome.ts";
import { PORTS } from "../../../../src/core/plan/plan.ts";
import type {
  Engine,
  EngineClient,
  EngineResponse,
  MemberSpec,
  ReadMode,
} from "../../../../src/engines/contracts/engine.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { seededRandom } from "../../../../src/platform/runtime/random.ts";
import { replicate, type TestCluster, type TestMember } from "../../../engines/cluster.ts";
import { until } from "../../../support/until.ts";
import { startVirtualTime } from "../../../support/virtual-time.ts";
import { databaseFailure, queryDatabase, simulatedDatabaseEngine } from "./database-engine.ts";
import { type DatabaseServer, lastRecord, runDatabaseServer } from "./database-server.ts";
import { removeFiles } from "./host.ts";
import { type Machine, newMachine, type SimulatedProcess } from "./machine.ts";
import { newNetwork } from "./network.ts";
import { type Caller, openSimulatedStore } from "./store-client.ts";
import { runStoreServer, type StoreServer } from "./store-server.ts";

function startMachines() {
  const time = startVirtualTime();
  const world = { time, random: seededRandom(1), trace: () => {}, milestone: () => {} };
  const machines = [1, 2, 3].map((number) => newMachine(world, `site${number}`, `10.0.${number}.1`));
  const members = machines.map(({ name, address }) => ({ name, address }));
  return { time, machines, members, network: newNetwork(world, machines, () => 10) };
}

function freezer(processOf: () => SimulatedProcess | null): Pick<TestMember, "freeze" | "thaw"> {
  let resume: (() => void) | undefined;
  return {
    async freeze() {
      resume = processOf()?.pause();
    },
    thaw: () => resume?.(),
  };
}

export async function startSimulatedStore() {
  const { time, machines, members, network } = startMachines();
  const serverAt = ({ listeners }: Machine) => listeners.get(PORTS.storeClient) as StoreServer | undefined;
  const freezers = machines.map((machine) => {
    const process = machine.spawn();
    const launch = { name: machine.name, members, memberDirectory: "/store", clusterName: "test" };
    runStoreServer(process, network, { ...launch, clusterState: "new", heartbeatMs: 25, electionMs: 150 });
    return freezer(() => process);
  });
  await until("all members serve", 10_000, () =>
    machines.every((machine) => serverAt(machine) !== undefined),
  );
  return {
    open(member = 0) {
      const machine = network.machineAt(members[member]?.address ?? "");
      return openSimulatedStore({ process: machine.spawn(), network }, machine.address);
    },
    async compact(revision: number) {
      for (const server of machines.flatMap((machine) => serverAt(machine) ?? []))
        server.compactedRevision = revision;
    },
    cluster: { members: freezers },
    [Symbol.asyncDispose]: async () => time.stop(),
  };
}

/** The ledger's client. As in PostgreSQL's, a linearizable read commits a record. */
function databaseClient(caller: Caller, address: string): EngineClient {
  type Changes = readonly (readonly [string, string])[];
  function transact<T>(
    mode: ReadMode,
    signal: AbortSignal,
    body: (rows: ReadonlyMap<string, string>) => { readonly value: T; readonly changes?: Changes },
  ): Promise<Outcome<EngineResponse<T>>> {
    return queryDatabase(caller, address, { signal }, (server: DatabaseServer, reply) => {
      const { value, changes = null } = body(
        new Map(server.files.log.flatMap((record) => record.changes ?? [])),
      );
      const respond = (position: number) => reply(done({ value, position, term: server.observe().term }));
      if (mode === "replica") respond(server.files.flushed);
      else if (!server.isPrimary()) reply(databaseFailure("NOT_PRIMARY", "this member is a standby"));
      else if (!server.hasEpoch()) reply(databaseFailure("EPOCH_NOT_RECORDED", "this timeline has no epoch"));
      else server.commit({ changes }, true, respond);
    });
  }
  const readOnly = <T>(outcome: Outcome<T>): Outcome<T> =>
    outcome.kind === "done" ? outcome : { ...outcome, kind: "failed" };
  return {
    role: (signal) =>
      queryDatabase(caller, address, { signal }, (server, reply) => {
        const term = lastRecord(server.files).epochs.at(-1)?.epoch ?? 0;
        reply(
          done({ primary: server.isPrimary(), sourceAddress: server.observe().replication.source, term }),
        );
      }),
    read: async (key, mode, signal) =>
      readOnly(await transact(mode, signal, (rows) => ({ value: rows.get(key) ?? null }))),
    write: (key, value, signal) =>
      transact("linearizable", signal, () => ({ value: null, changes: [[key, value]] })),
    compareAndSet: (changes, signal) =>
      transact("linearizable", signal, (rows) =>
        changes.every(({ key, from }) => (rows.get(key) ?? null) === from)
          ? { value: true, changes: changes.map(({ key, to }) => [key, to]) }
          : { value: false },
      ),
    list: (prefix, { mode, limit, after }, signal) =>
      transact(mode, signal, (rows) => {
        const all = [...rows]
          .filter(([key]) => key.startsWith(prefix))
          .map(([key, value]) => ({ key, value }));
        const end = Number(after ?? 0) + limit;
        return {
          value: { entries: all.slice(end - limit, end), next: end < all.length ? String(end) : null },
        };
      }),
    [Symbol.asyncDispose]: async () => {},
  };
}

/** Each member has its own driver, as it has its own machine. `engine` passes a call on to the right one. */
export function simulatedDatabases(): { readonly engine: Engine; startCluster(): Promise<TestCluster> } {
  const { time, machines, members: addresses, network } = startMachines();
  const root = mkdtempSync(join(tmpdir(), "outlast-engine-"));

  const parts = machines.map((machine) => {
    const caller = { process: machine.spawn(), network };
    const engine = simulatedDatabaseEngine(caller, writeFileSync);
    const { name, address } = machine;
    const spec: MemberSpec = {
      name,
      address,
      members: addresses,
      memberDirectory: join(root, name),
      clusterState: "new",
    };
    const replicated = engine.replication?.attach({ member: spec } as never);
    if (replicated === undefined) throw new RangeError("the simulated database has no replication");
    let child: SimulatedProcess | null = null;
    const member: TestMember = {
      spec,
      view: replicated,
      client: databaseClient(caller, address),
      replicated,
      drain: replicated.drain ?? null,
      async start() {
        child = machine.spawn();
        runDatabaseServer(child, network, spec.memberDirectory);
      },
      kill: async () => child?.exit(),
      async stop() {
        const sinceMs = time.nowMs();
        const exitedAtMs = new Promise<number>((resolve) => child?.onExit(() => resolve(time.nowMs())));
        child?.terminate();
        return (await exitedAtMs) - sinceMs;
      },
      perform: (action) => replicated.perform(action, AbortSignal.timeout(10_000)),
      empty: async () => removeFiles(machine, spec.memberDirectory),
      ...freezer(() => child),
    };
    return { engine, member };
  });
  const members = parts.map(({ member }) => member);
  const engineAt = (directory: string): Engine => {
    const part = parts.find(({ member }) => member.spec.memberDirectory === directory);
    if (part === undefined) throw new RangeError(`no member in ${directory}`);
    return part.engine;
  };

  return {
    engine: {
      ...engineAt(join(root, "site1")),
      hasData: (directory) => engineAt(directory).hasData(directory),
    },
    async startCluster() {
      await replicate(members);
      return {
        members,
        until,
        observe: () => Promise.all(members.map(({ view }) => view.observe(AbortSignal.timeout(10_000)))),
        async [Symbol.asyncDispose]() {
          time.stop();
          await removeTree(root);
        },
      };
    },
  };
}
