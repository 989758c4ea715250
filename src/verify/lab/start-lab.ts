// Starts a lab by running the supervisor in new namespaces with `unshare`. Everything in the lab ends when it is
// disposed of or, unless it is detached, when this process dies.
import { createInterface } from "node:readline";
import { readFileSync } from "node:fs";
import { definiteError, externalCode, type Failure, OutlastError } from "../../core/outcome.ts";
import { underInitProcess } from "../../platform/linux/init-process.ts";
import { type ManagedProcess, outlastCommand, startProcess } from "../../platform/runtime/process.ts";
import type { DiskKind } from "./disks/disks.ts";
import { startDisks } from "./disks/connect-disks.ts";
import { connectLabSupervisor, type LabSupervisorClient } from "./supervisor-client.ts";
import { findLabs } from "./find-labs.ts";
import type { LinkDriverKind } from "./link.ts";
import type { LabConfig } from "./supervisor/supervisor.ts";
import type { LabSandbox } from "./lab-sandbox.ts";
import { supervisorSandboxCommand } from "../../platform/linux/sandbox/sandbox.ts";

export interface Lab extends LabSupervisorClient, AsyncDisposable {
  readonly name: string;
  /** The kind of disk that the sites use. */
  readonly disks: DiskKind;
  readonly links: LinkDriverKind;
}

export interface StartLabOptions {
  /** Whether the lab outlives this process, as with `outlast lab up`. */
  readonly detached: boolean;
  /** Added in front of PATH, for provisioned tools. */
  readonly toolDirectories: readonly string[];
  /** The caller's PATH. */
  readonly path: string;
  /** Environment variables for every process in the lab. */
  readonly environment?: Readonly<Record<string, string>>;
  /**
   * A cleanup command for resources that outlive the namespaces. It runs outside the lab, and its input closes when the
   * lab ends.
   */
  readonly cleanupCommand?: readonly string[];
  /** If absent, the lab sees this machine's files, and inherits the caller's environment. */
  readonly sandbox?: LabSandbox | undefined;
  readonly signal: AbortSignal;
}

const NAMESPACES = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
/** Omitted for a lab with machines (`LabMachine`), or whose sites mount disks. */
const USER_NAMESPACE = ["--user", "--map-root-user"];
/** Makes mounts propagate from the parent namespace into the lab, but not back. */
const RECEIVE_MOUNTS = ["--propagation", "slave"];
const DOWN_GRACE_MS = 3_000;

/**
 * Parses a standard error report (docs/reference/commands.md) from the supervisor, so that it can be passed on
 * unwrapped. Pure.
 */
export function parseErrorReport(stderr: string): Failure | null {
  const groups = /^outlast: (?<code>[A-Z_]+) (?<what>.*)\nat: (?<where>.*)\ndo: (?<next>.*)$/m.exec(
    stderr,
  )?.groups;
  if (groups === undefined) return null;
  const { code = "", what = "", where = "", next = "" } = groups;
  return { code: externalCode(code), definite: true, what, where, next };
}

export async function startLab(config: LabConfig, options: StartLabOptions): Promise<Lab> {
  if (findLabs().some((lab) => lab.name === config.name))
    throw definiteError(
      "LAB_EXISTS",
      2,
      `a lab named "${config.name}" is already running`,
      "this machine's process table",
      `choose another name with --lab NAME, or stop the running lab: outlast lab down --lab ${config.name}`,
    );
  // Every process inherits OUTLAST_LAB, so that its lab can be identified from outside.
  const path = [...options.toolDirectories, options.path].join(":");
  const env = { ...options.environment, PATH: path, OUTLAST_LAB: config.name };
  const disks =
    config.disks === "loop"
      ? await startDisks({ lab: config.name, bytesPerDisk: config.diskBytesPerHost, env })
      : null;
  const namespaces = ["unshare", ...(config.machines === undefined ? USER_NAMESPACE : []), ...NAMESPACES];
  const unshare =
    disks === null
      ? [...namespaces, "--"]
      : ["nsenter", `--target=${disks.pid}`, "--mount", "--", ...namespaces, ...RECEIVE_MOUNTS, "--"];
  const supervisorCommand = outlastCommand(
    "keeper",
    "--lab",
    config.name,
    ...(options.detached ? [] : ["--lifeline"]),
  );
  const cleaner =
    options.cleanupCommand === undefined ? null : await startCleaner(options.cleanupCommand, env);
  const { sandbox } = options;
  const command =
    sandbox === undefined
      ? [...unshare, ...underInitProcess(supervisorCommand)]
      : await supervisorSandboxCommand(
          { ...sandbox, env: { ...sandbox.env, ...env } },
          sandbox.tools,
          supervisorCommand,
        );
  const child = await startProcess(command, {
    stdio: ["pipe", "pipe", "pipe", ...(cleaner === null ? [] : [cleaner.input])],
    detached: true, // a separate session, so that Ctrl-C reaches only this process
    env,
  });
  cleaner?.input.destroy(); // not end(), which would also close the supervisor's copy
  let stderrTail = "";
  child.process.stderr?.on("data", (chunk: Buffer) => {
    stderrTail = (stderrTail + chunk.toString()).slice(-2_000);
  });
  const { stdin, stdout } = child.process;
  if (stdin === null || stdout === null) throw new Error("the lab supervisor has no pipes");
  stdin.on("error", () => undefined); // handled as the supervisor's exit
  stdin.write(`${JSON.stringify(config)}\n`);
  const killChild = () => child.process.kill("SIGKILL");
  options.signal.addEventListener("abort", killChild, { once: true });
  try {
    const readyLine = await firstLine(stdout, child.ended());
    if (readyLine === null || !readyLine.startsWith('{"ready"')) {
      await child.stop(0);
      await disks?.stop();
      await cleaner?.exited;
      throw new OutlastError(
        options.signal.aborted
          ? {
              code: "INTERRUPTED",
              definite: true,
              what: "interrupted while the lab was starting",
              where: `lab ${config.name}`,
              next: "the lab was cleaned up; run the command again to start it",
            }
          : (parseErrorReport(stderrTail) ?? {
              code: "LAB_NOT_STARTED",
              definite: true,
              what: `the lab failed to start: ${(readyLine ?? stderrTail).trim().slice(-1_000) || "no output from the lab supervisor"}`,
              where: `lab ${config.name}`,
              next: "run 'outlast check --preflight' to list missing prerequisites and how to fix them",
            }),
        options.signal.aborted ? 130 : 3,
      );
    }
  } finally {
    options.signal.removeEventListener("abort", killChild);
  }
  stdout.resume();
  const supervisorPid = childOf(childOf(child.pid));
  if (options.detached) {
    detach(child);
    if (disks !== null) detach(disks);
    cleaner?.process.unref();
  }
  const client = connectLabSupervisor(config.name, supervisorPid);
  return {
    ...client,
    name: config.name,
    disks: config.disks,
    links: config.links,
    async [Symbol.asyncDispose]() {
      // The processes of a detached lab would not keep this one alive until they have exited.
      for (const each of [child, disks, cleaner]) each?.process.ref();
      stdin.end(); // closing the lifeline stops the supervisor
      const timer = setTimeout(() => child.process.kill("SIGKILL"), DOWN_GRACE_MS);
      await child.exited;
      clearTimeout(timer);
      await disks?.exited; // the helper exits with the supervisor
      await cleaner?.exited;
    },
  };
}

/**
 * Starts the cleanup command. The supervisor inherits `input`, which therefore stays open for as long as the lab
 * exists.
 */
async function startCleaner(argv: readonly string[], env: Readonly<Record<string, string>>) {
  const cleaner = await startProcess(argv, { stdio: ["pipe", "ignore", "ignore"], detached: true, env });
  const { stdin } = cleaner.process;
  if (stdin === null) throw new Error("the lab's cleanup process has no standard input");
  return { ...cleaner, input: stdin };
}

/** Detaches from a child, so that this process can exit while the child keeps running. */
function detach({ process }: ManagedProcess): void {
  process.stdin?.end();
  process.stdout?.destroy();
  process.stderr?.destroy();
  process.unref();
}

function firstLine(stream: NodeJS.ReadableStream, exited: Promise<unknown>): Promise<string | null> {
  return new Promise((resolve) => {
    const lines = createInterface({ input: stream });
    lines.once("line", (line) => {
      resolve(line);
      lines.close();
    });
    void exited.then(() => resolve(null));
  });
}

/** Returns the first child of a process. */
function childOf(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ")[0]);
}
