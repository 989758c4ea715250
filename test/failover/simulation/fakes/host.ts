// Implements the production `Host` on a simulated machine.
import type { FastifyInstance } from "fastify";
import { PORTS } from "../../../../src/core/plan/plan.ts";
import type { SupervisedProcess } from "../../../../src/failover/agent/member/supervise.ts";
import type { Host, HostFiles } from "../../../../src/failover/host.ts";
import { connectionFailure } from "../../../../src/platform/protocols/tcp/port-probe.ts";
import type { JsonResponse } from "../../../../src/platform/protocols/http/client.ts";
import { type HttpServer, newHttpServer } from "./http-server.ts";
import type { Machine, SimulatedProcess } from "./machine.ts";
import type { Network } from "./network.ts";

export interface HostOptions {
  readonly process: SimulatedProcess;
  readonly network: Network;
  /** The members' processes by directory. They outlive the agent. */
  readonly children: Map<string, SimulatedProcess>;
  /** Runs the program that a `LaunchSpec` names. */
  readonly execute: (argv: readonly string[], child: SimulatedProcess) => void;
  /** Whether the fence and the database would admit a client on that port. */
  readonly admits: (address: string, port: number) => boolean;
  /** Runs a request's handler in the scope of this process. */
  readonly enter: <T>(action: () => T) => T;
}

const GIB = 1024 ** 3;

const pathsUnder = ({ files }: Machine, path: string): string[] =>
  [...files.keys()].filter((each) => each === path || each.startsWith(`${path}/`));

export const removeFiles = (machine: Machine, path: string): void =>
  pathsUnder(machine, path).forEach((each) => machine.files.delete(each));

function simulatedFiles({ machine, clock }: SimulatedProcess): HostFiles {
  const { files } = machine;
  /** A crash can come before the change, or between the change and its acknowledgement. */
  async function write(path: string, change: () => void): Promise<void> {
    await clock.sleep(machine.syncMs());
    const code = machine.diskError;
    if (code !== null)
      throw Object.assign(new Error(`${code}: write '${path}'`), { code, path, syscall: "write" });
    change();
    await clock.sleep(machine.syncMs());
  }
  const textOf = (path: string) => (files.get(path) as string | undefined) ?? null;
  return {
    readOptionalUserText: async (path) => textOf(path),
    readText: async (path) => textOf(path),
    writeFileAtomic: (path, content) => write(path, () => files.set(path, content)),
    appendFile: (path, text) => write(path, () => files.set(path, (textOf(path) ?? "") + text)),
    makeDirectory: async (path) => path,
    listDirectory: async (path) => [
      ...new Set(pathsUnder(machine, path).map((each) => each.slice(path.length + 1).split("/")[0] ?? "")),
    ],
    hasSymbolicLinks: async () => false,
    changedAtMs: async () => 0,
    removeTree: async (path) => removeFiles(machine, path),
    rename: (from, to) =>
      write(from, () => {
        for (const path of pathsUnder(machine, from))
          files.set(to + path.slice(from.length), files.get(path));
        removeFiles(machine, from);
      }),
    chmod: async () => {},
    restrictToOwner: async () => {},
    foreignOwner: async () => null,
    diskState: async (directory) => ({
      directory,
      device: 1,
      totalBytes: 100 * GIB,
      freeBytes: machine.diskError === "ENOSPC" ? 0 : 80 * GIB,
      totalInodes: 0,
      freeInodes: 0,
    }),
    // A site starts its next agent only after the last one has exited.
    tryFileLock: async () => ({ fd: 3, close: async () => {} }),
  };
}

function supervised(
  { clock, machine }: SimulatedProcess,
  child: SimulatedProcess,
  attached: boolean,
): SupervisedProcess {
  const exited: SupervisedProcess["exited"] = new Promise((resolve) =>
    child.onExit(() => clock.setTimer(attached ? 50 : 1, () => resolve({ code: null, signal: null }))),
  );
  return {
    pid: child.pid,
    attached,
    exited,
    async stop(graceMs) {
      machine.world.time.after(0, () => child.deliver(child.terminate));
      const cancel = clock.setTimer(graceMs, () => child.exit());
      await exited;
      cancel();
    },
  };
}

export function simulatedHost({ process, network, children, execute, admits, enter }: HostOptions): Host {
  const { machine, clock } = process;
  const { random } = machine.world;
  const hexDigits = () =>
    random
      .below(2 ** 32)
      .toString(16)
      .padStart(8, "0");

  return {
    ...simulatedFiles(process),
    newId: () => `${hexDigits()}-${hexDigits()}`,
    memberProcess: ({ dataDirectory }) => ({
      async attach() {
        const child = children.get(dataDirectory);
        return child?.isAlive() === true ? supervised(process, child, true) : null;
      },
      async start({ argv }) {
        await clock.sleep(2);
        const child = machine.spawn();
        children.set(dataDirectory, child);
        execute(argv, child);
        return supervised(process, child, false);
      },
      lastOutput: async () => children.get(dataDirectory)?.lastOutput ?? null,
    }),
    newServer: () => newHttpServer(process, enter) as unknown as FastifyInstance,
    async requestJson(url, signal, json, headers = {}) {
      const { hostname, port, pathname } = new URL(url);
      const request = { path: pathname, body: JSON.stringify(json), headers, ip: machine.address };
      const result = await network.call<HttpServer, { status: number; text: string }>(
        process,
        hostname,
        Number(port),
        (server, reply) =>
          Number(port) === PORTS.agent ? server.handle(request, reply) : reply({ status: 200, text: "{}" }),
        { signal },
      );
      if (result === "refused") throw new Error(`connect ECONNREFUSED ${hostname}:${port}`);
      if (result === "silent") throw new Error("no answer", { cause: signal.reason });
      return { status: result.value.status, body: JSON.parse(result.value.text) } satisfies JsonResponse;
    },
    acceptsConnections: async (address, port, timeoutMs) =>
      typeof (await network.connect(process, address, port, { timeoutMs })) === "object",
    async probeConnection(address, port, signal) {
      const result = await network.connect(process, address, port, { signal });
      if (typeof result === "object") return { kind: "connected" };
      return connectionFailure(result === "refused" ? "ECONNREFUSED" : "ETIMEDOUT");
    },
    loadServiceProbe:
      async () =>
      async (address, { port }) =>
        admits(address, port) ? { kind: "reply" } : connectionFailure("ECONNREFUSED"),
    sourceAddressFor: async () => machine.address,
  };
}
