// Finds out whether PostgreSQL would start with a given postgresql.auto.conf, without touching the running server. The postgres binary reads
// the real configuration files over a scratch data directory that holds only a copy of pg_control.
//
//   postgres -C shared_memory_size   parses and validates every setting, and loads shared_preload_libraries and the TLS files
//   postgres --check                 allocates shared memory and semaphores
import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { SettingChanges } from "../../../core/failover/setting-changes.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import { makeOwnedDirectory, removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import {
  engineOwnedDirectory,
  foreignOwner,
  type FileOwner,
} from "../../../platform/runtime/files/file-owner.ts";
import { usableMemoryBytes } from "../../../platform/linux/memory.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import type { EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { AUTO_CONF } from "./restore-overrides.ts";
import { postgresArguments } from "../launch.ts";
import { postgresqlLayout } from "../layout.ts";
import { localPreloadPath, isSettingOn } from "./setting-lines.ts";

export interface TestStartOptions {
  readonly autoConf: string;
  readonly changes: SettingChanges;
  /** shared_memory_size and huge_pages of the running server; null if it does not respond. */
  readonly running: { readonly memoryMb: number | null; readonly hugePages: string } | null;
  /** Also checks unchanged settings against Outlast's minimums. */
  readonly allMinimums?: boolean;
}

const PROGRAM_MS = 30_000;
const TLS_FILES = [
  "ssl_cert_file",
  "ssl_key_file",
  "ssl_ca_file",
  "ssl_crl_file",
  "ssl_crl_dir",
  "ssl_dh_params_file",
];
const PLAIN_MESSAGES = { log_destination: "stderr", lc_messages: "C", log_line_prefix: "" };

/** PostgreSQL starts with less, but then the agents and standbys cannot connect, or Outlast's slots do not fit. */
const minimums = (sites: number): Readonly<Record<string, number>> => ({
  max_connections: 25,
  max_wal_senders: sites + 2,
  max_replication_slots: 10,
});

/**
 * Extracts the log messages, without references to the trial's postgresql.auto.conf, which is gone when the user reads
 * them.
 */
export const testStartLogMessages = (stderr: string): string =>
  stderr
    .replaceAll(
      /^.*configuration file ".*" contains errors$| in file ".*\/trial\/postgresql\.auto\.conf" line \d+$/gm,
      "",
    )
    .split("\n")
    .flatMap((line) => /\b(?:LOG|WARNING|ERROR|FATAL|DETAIL|HINT): +(.*)/.exec(line)?.[1] ?? [])
    .join("; ") || stderr.trim();

/** PostgreSQL's message about a library does not say which setting names it. */
const withSettingName = (message: string): string =>
  /^could not (?:access file|load library)/.test(message)
    ? `"shared_preload_libraries": ${message}`
    : message;

/** Enough of a data directory for postgres to read its configuration and allocate memory. It cannot recover or serve from it. */
export async function createScratchData(
  scratch: string,
  data: string,
  owner: FileOwner | null,
): Promise<void> {
  for (const directory of ["", "global", "pg_notify", "pg_dynshmem"])
    await makeOwnedDirectory(owner, join(scratch, directory));
  for (const name of ["PG_VERSION", "global/pg_control"])
    await writeFileAtomic(join(scratch, name), await readFile(join(data, name)));
}

/** Trials share their scratch directory. */
const oneAtATime = serialQueue();

/** Returns the values that unset settings fall back to. Throws OutlastError if a program cannot be run. */
export const testStart: typeof runTestStart = (...args) => oneAtATime(() => runTestStart(...args));

async function runTestStart(
  installed: EngineInstallation,
  member: MemberSpec,
  { autoConf, changes, running, allMinimums = false }: TestStartOptions,
  signal: AbortSignal,
): Promise<Outcome<SettingChanges>> {
  const { data } = postgresqlLayout(member.memberDirectory);
  const ownedDirectory = engineOwnedDirectory(member.memberDirectory);
  const scratch = join(ownedDirectory, "trial");
  const asServer = (argv: readonly string[]) =>
    runCommand(asUnprivilegedUser(argv, ownedDirectory), {
      signal,
      timeoutMs: PROGRAM_MS,
      env: { LC_ALL: "C" },
    });
  /** Relative paths are resolved against the real data directory. */
  const tlsFiles: Record<string, string> = {};
  const postgres = (mode: readonly string[], extraSettings: Readonly<Record<string, string>> = {}) => {
    const [program = "", ...rest] = postgresArguments(installed, member, {
      data_directory: scratch,
      ...tlsFiles,
      ...extraSettings,
    });
    return asServer([program, ...mode, ...rest.map((word) => (word === data ? scratch : word))]);
  };
  const valueOf = async (name: string): Promise<string | null> => {
    const { code, stdout } = await postgres(["-C", name]);
    return code === 0 ? stdout.replace(/\n$/, "") : null;
  };
  const listOf = async (name: string): Promise<string[]> =>
    [...((await valueOf(name)) ?? "").matchAll(/"([^"]*)"|[^,\s][^,]*/g)].map(
      ([match, quoted]) => quoted ?? match.trim(),
    );

  async function memoryProblem(memoryMb: number): Promise<string | null> {
    const hugePages = await valueOf("huge_pages");
    if (memoryMb === running?.memoryMb && hugePages === running.hugePages) return null;
    const machineMb = Math.floor(usableMemoryBytes() / 2 ** 20);
    if (memoryMb > machineMb)
      return `the server would need ${memoryMb} MB of shared memory, and this machine has ${machineMb} MB`;
    // The running server holds the huge pages that its next start will reuse.
    const reused = running?.hugePages === "on" ? { huge_pages: "try" } : {};
    const { code, stderr } = await postgres(["--check"], { ...PLAIN_MESSAGES, ...reused });
    return code === 0 ? null : testStartLogMessages(stderr);
  }

  /** A library that is loaded for each session does not stop the start, but would make every connection fail. */
  async function sessionLibraryProblem(): Promise<string | null> {
    const local = (await listOf("local_preload_libraries")).map(localPreloadPath);
    const libraries = [...(await listOf("session_preload_libraries")), ...local];
    if (libraries.length === 0) return null;
    const all = [...(await listOf("shared_preload_libraries")), ...libraries];
    const preloaded = { shared_preload_libraries: all.map((name) => `"${name}"`).join(",") };
    const { code, stderr } = await postgres(["-C", "shared_memory_size"], {
      ...PLAIN_MESSAGES,
      ...preloaded,
    });
    return code === 0 ? null : `every new session would fail: ${testStartLogMessages(stderr)}`;
  }

  async function pathProblem(): Promise<string | null> {
    const requiredPaths: (readonly [name: string, path: string | null, test: string])[] = [];
    for (const path of await listOf("unix_socket_directories"))
      if (!path.startsWith("@")) requiredPaths.push(["unix_socket_directories", path, '[ -w "$1" ]']);
    if (isSettingOn((await valueOf("logging_collector")) ?? undefined)) {
      const canCreate = '[ -w "$1" ] || { [ ! -e "$1" ] && [ -w "$(dirname "$1")" ]; }';
      requiredPaths.push(["log_directory", await valueOf("log_directory"), canCreate]);
    }
    for (const [name, path, test] of requiredPaths)
      if (path && (await asServer(["sh", "-c", test, "sh", resolve(data, path)])).code !== 0)
        return `"${name}" names ${resolve(data, path)}, which is missing or not accessible to the server`;
    return null;
  }

  async function minimumProblem(): Promise<string | null> {
    for (const [name, minimum] of Object.entries(minimums(member.members.length)))
      if ((allMinimums || name in changes) && Number(await valueOf(name)) < minimum)
        return `Outlast needs "${name}" to be at least ${minimum}`;
    return null;
  }

  await removeTree(scratch);
  try {
    await createScratchData(scratch, data, await foreignOwner(ownedDirectory));
    await writeFileAtomic(join(scratch, AUTO_CONF), autoConf);
    const fallbacks: Record<string, string | null> = {};
    for (const [name, value] of Object.entries(changes))
      if (value === null) fallbacks[name] = await valueOf(name);
    for (const name of isSettingOn((await valueOf("ssl")) ?? undefined) ? TLS_FILES : []) {
      const path = await valueOf(name);
      if (path) tlsFiles[name] = resolve(data, path);
    }
    const sizeResult = await postgres(["-C", "shared_memory_size"], PLAIN_MESSAGES);
    const problem =
      sizeResult.code === 0
        ? ((await minimumProblem()) ??
          (await memoryProblem(Number(sizeResult.stdout))) ??
          (await sessionLibraryProblem()) ??
          (await pathProblem()))
        : withSettingName(testStartLogMessages(sizeResult.stderr)) ||
          `postgres exited with ${sizeResult.code ?? sizeResult.signal}`;
    if (problem !== null)
      return definiteFailure(
        "CONFIGURATION_REJECTED",
        problem.replaceAll(scratch, data),
        describeMemberData(member),
        "correct the setting",
      );
    return done(fallbacks);
  } finally {
    await removeTree(scratch);
  }
}
