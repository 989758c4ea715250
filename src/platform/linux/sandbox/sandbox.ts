// Runs a command in a sandbox: it has no route out, sees only the allowed paths of the host, and inherits no environment variable.
// All of its processes end when it is disposed of, or when this process dies.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { definiteError, orThrow, type OutlastError } from "../../../core/outcome.ts";
import type { ProvisioningContext } from "../../provisioning/sources.ts";
import { provideSystemTools } from "../../provisioning/system-tools.ts";
import { makeDirectory, writeFileAtomic } from "../../runtime/files/files.ts";
import { throwIfInterrupted } from "../../runtime/interrupted.ts";
import { runCommand, signalProcess, startProcess } from "../../runtime/process.ts";
import { requireUserNamespaces } from "../user-namespaces.ts";
import {
  enterScript,
  INFO_FD,
  newNetworkCommand,
  SANDBOX_TOOLS,
  sandboxCommand,
  type SandboxIdentity,
  type SandboxRoot,
  type SandboxTools,
  setupScript,
  supervisorProbeCommand,
  supervisorSetupScript,
} from "./command.ts";
import {
  planSandboxMounts,
  readMountPoints,
  type SandboxMount,
  type SandboxPaths,
  systemPaths,
} from "./host-paths.ts";

export interface SandboxSpec extends SandboxIdentity, SandboxPaths {
  /** A private directory of the host, for the sandbox's scripts and mount points. */
  readonly directory: string;
  /** Added to the loopback interface. */
  readonly addresses: readonly string[];
  /** Runs its arguments, with all capabilities, in another sandbox's network. If absent, this one has only a loopback interface. */
  readonly joinNetworkCommand?: readonly string[] | undefined;
}

export interface Sandbox extends AsyncDisposable {
  readonly stdin: Writable;
  readonly stdout: Readable;
  /** The path of a script that runs its arguments, or a shell, in the sandbox. */
  readonly enterCommand: string;
  /** Kills the sandbox, and returns the end of its error output once no process is left. */
  stop(): Promise<string>;
}

const STDERR_MAX = 2_000;
const PROBE_WITHIN_MS = 20_000;

/** Throws NAMESPACES_FORBIDDEN or TOOLS_MISSING. */
export async function provideSandboxTools(
  cacheDirectory: string,
  { signal, progress }: ProvisioningContext,
): Promise<SandboxTools> {
  await requireUserNamespaces(cacheDirectory, signal, progress);
  return orThrow(await provideSystemTools(SANDBOX_TOOLS, cacheDirectory, signal, progress))
    .paths as SandboxTools;
}

/** Throws NAMESPACES_FORBIDDEN. The restriction applies to root too, and no sysctl lifts it. Call it before long downloads. */
export async function requireSupervisorSandbox(tools: SandboxTools, signal: AbortSignal): Promise<void> {
  const { code, stderr } = await runCommand(supervisorProbeCommand(tools), {
    signal,
    timeoutMs: PROBE_WITHIN_MS,
  });
  throwIfInterrupted(signal);
  if (code === 0) return;
  throw definiteError(
    "NAMESPACES_FORBIDDEN",
    3,
    `a child of bwrap cannot mount a file system, as under the AppArmor profile bwrap-userns-restrict of Ubuntu 25.04 and later (${stderr.trim().split("\n")[0]})`,
    tools.bwrap,
    "unload the profile until the next boot with 'sudo apparmor_parser -R /etc/apparmor.d/bwrap-userns-restrict', or drill on another host; 'outlast rehearse' does not need this",
  );
}

export const isolationError = (stderr: string): OutlastError =>
  definiteError(
    "ISOLATION_FAILED",
    4,
    `the isolated environment could not be created: ${stderr.trim().replaceAll(/\s+/g, " ")}`,
    "unshare, mount and bwrap",
    "use Linux 5.11 or later, and allow only paths that this user can read without root's privileges; nothing was restored or started",
  );

async function writeWhiteoutLists(
  { directory, absentFiles = [] }: SandboxPaths & Pick<SandboxSpec, "directory">,
  mounts: readonly SandboxMount[],
): Promise<SandboxRoot["whiteoutLists"]> {
  // Latin-1 keeps every byte of a name.
  const files = absentFiles.map((bytes) => bytes.toString("latin1"));
  const lists = new Map<string, string>();
  for (const { path } of mounts.filter(({ kind }) => kind === "overlay")) {
    const prefix = Buffer.from(`${path}/`).toString("latin1");
    const names = files
      .filter((file) => file.startsWith(prefix))
      .map((file) => `${file.slice(prefix.length)}\0`);
    if (names.length === 0) continue;
    const list = join(directory, `whiteouts-${lists.size}`);
    await writeFile(list, names.join(""), "latin1");
    lists.set(path, list);
  }
  return lists;
}

/** Writes the script that builds the root, and returns its path. */
async function writeSetupScript(
  spec: SandboxPaths & Pick<SandboxSpec, "directory">,
  scriptOf: (root: SandboxRoot) => string,
): Promise<string> {
  const allowed = [...(await systemPaths()), ...spec.allowed];
  const mounts = await planSandboxMounts({ ...spec, allowed }, await readMountPoints());
  const scratchDirectory = await makeDirectory(join(spec.directory, "overlays"));
  const scriptFile = join(spec.directory, "setup");
  const whiteoutLists = await writeWhiteoutLists(spec, mounts);
  await writeFileAtomic(scriptFile, scriptOf({ mounts, scratchDirectory, whiteoutLists }));
  return scriptFile;
}

/** Returns the command line of a sandbox in which `argv` keeps its capabilities. `argv` is the child of the command's only child. */
export async function supervisorSandboxCommand(
  spec: SandboxPaths & Pick<SandboxSpec, "directory" | "env">,
  tools: SandboxTools,
  argv: readonly string[],
): Promise<string[]> {
  const script = await writeSetupScript(spec, (root) =>
    supervisorSetupScript({ ...spec, ...root }, tools, argv),
  );
  return sandboxCommand(tools, newNetworkCommand(tools), script);
}

/** Throws ISOLATION_FAILED if the namespaces cannot be created. If a later mount fails, the command's output ends at once. */
export async function startSandbox(
  spec: SandboxSpec,
  tools: SandboxTools,
  argv: readonly string[],
): Promise<Sandbox> {
  const scriptFile = await writeSetupScript(spec, (root) => setupScript({ ...spec, ...root }, tools, argv));
  const networkCommand = spec.joinNetworkCommand ?? newNetworkCommand(tools);
  // It is detached, so that Ctrl-C reaches only this process, which then waits for the sandbox to end.
  const outer = await startProcess(sandboxCommand(tools, networkCommand, scriptFile), {
    stdio: ["pipe", "pipe", "pipe", "pipe"],
    detached: true,
  });
  const [stdin, stdout, stderrStream] = outer.process.stdio as unknown as [Writable, Readable, Readable];
  let stderr = "";
  stderrStream.on("data", (chunk: Buffer) => (stderr = (stderr + chunk.toString()).slice(-STDERR_MAX)));
  stdin.on("error", () => undefined); // the caller sees the end of the output
  const initPid = Number(
    /"child-pid": (\d+)/.exec(await text(outer.process.stdio[INFO_FD] as Readable))?.[1] ?? 0,
  );

  // The kernel lets PID 1 finish exiting only after all other processes, and bwrap exits after PID 1.
  async function stop(): Promise<string> {
    if (initPid > 0 && outer.process.exitCode === null && outer.process.signalCode === null)
      signalProcess(initPid, "SIGKILL");
    await outer.ended();
    return stderr;
  }
  if (initPid === 0) throw isolationError(await stop());
  const enterCommand = join(spec.directory, "enter");
  await writeFileAtomic(enterCommand, enterScript(tools, spec, { outer: outer.pid, init: initPid }), 0o700);
  return { stdin, stdout, enterCommand, stop, [Symbol.asyncDispose]: async () => void (await stop()) };
}
