// The machine that an agent or a command runs on: its files, its connections to other sites, its processes and its
// random IDs. Both reach these only through `currentHost`, and time only through their clock, so that several can run in one
// process (docs/adr/0091-deterministic-simulation.md).
import { AsyncLocalStorage } from "node:async_hooks";
import { appendFile, chmod, lstat, readdir, rename } from "node:fs/promises";
import type { FastifyInstance } from "fastify";
import { requestJson } from "../platform/protocols/http/client.ts";
import { acceptsConnections } from "../platform/protocols/tcp/accepts-connections.ts";
import { probeConnection } from "../platform/protocols/tcp/port-probe.ts";
import { diskState } from "../platform/runtime/files/disk-state.ts";
import { tryFileLock } from "../platform/runtime/files/file-lock.ts";
import { foreignOwner } from "../platform/runtime/files/file-owner.ts";
import {
  listDirectory,
  makeDirectory,
  readOptionalUserText,
  readText,
  removeTree,
  restrictToOwner,
  writeFileAtomic,
} from "../platform/runtime/files/files.ts";
import { sourceAddressFor } from "../platform/runtime/local-addresses.ts";
import { newId } from "../platform/runtime/random.ts";
import { memberProcess } from "./agent/member/process.ts";
import { loadServiceProbe } from "./client-path/service-probe.ts";

export interface HostFiles {
  readonly readOptionalUserText: typeof readOptionalUserText;
  readonly readText: typeof readText;
  readonly writeFileAtomic: typeof writeFileAtomic;
  readonly appendFile: (path: string, text: string, options: { flush: true }) => Promise<void>;
  readonly makeDirectory: typeof makeDirectory;
  readonly listDirectory: typeof listDirectory;
  readonly hasSymbolicLinks: (directory: string) => Promise<boolean>;
  /** When the path was last created, renamed or changed, in ms since 1970. */
  readonly changedAtMs: (path: string) => Promise<number>;
  readonly removeTree: typeof removeTree;
  readonly rename: (from: string, to: string) => Promise<void>;
  readonly chmod: (path: string, mode: number) => Promise<void>;
  readonly restrictToOwner: typeof restrictToOwner;
  readonly foreignOwner: typeof foreignOwner;
  readonly diskState: typeof diskState;
  readonly tryFileLock: (path: string) => Promise<{ readonly fd: number; close(): Promise<void> } | null>;
}

export interface HostNetwork {
  readonly requestJson: typeof requestJson;
  /**
   * Replaces the agent's HTTP server. The real one is not here, because commands start faster without Fastify, and an agent
   * must load it before its loops start: loading it later would hold up the lease's renewals.
   */
  readonly newServer?: (bodyLimit: number) => FastifyInstance;
  readonly acceptsConnections: typeof acceptsConnections;
  readonly probeConnection: typeof probeConnection;
  readonly loadServiceProbe: typeof loadServiceProbe;
  readonly sourceAddressFor: typeof sourceAddressFor;
}

export interface Host extends HostFiles, HostNetwork {
  readonly memberProcess: typeof memberProcess;
  readonly newId: typeof newId;
}

const systemHost: Host = {
  readOptionalUserText,
  readText,
  writeFileAtomic,
  appendFile,
  makeDirectory,
  listDirectory,
  hasSymbolicLinks: async (directory) =>
    (await readdir(directory, { recursive: true, withFileTypes: true })).some((each) =>
      each.isSymbolicLink(),
    ),
  changedAtMs: async (path) => (await lstat(path)).ctimeMs,
  removeTree,
  rename,
  chmod,
  restrictToOwner,
  foreignOwner,
  diskState,
  tryFileLock,
  requestJson,
  acceptsConnections,
  probeConnection,
  loadServiceProbe,
  sourceAddressFor,
  memberProcess,
  newId,
};

const hostScope = new AsyncLocalStorage<Host>();

/** The host of the enclosing `withHost`, or else this machine. */
export const currentHost = (): Host => hostScope.getStore() ?? systemHost;

/** Runs `action`, and all that it starts, on `host`. */
export const withHost = <T>(host: Host, action: () => T): T => hostScope.run(host, action);
