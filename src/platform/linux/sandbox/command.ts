// Builds the commands that create a sandbox and enter it. Pure.
//
//   env -i ─► unshare (user, network, mount): loopback and overlays ─► bwrap (user, mount, PID, IPC, UTS): the root ─► sh as PID 1 ─► command
import { join } from "node:path";
import { shellQuote } from "../../../core/text/shell-quote.ts";
import { underInitProcess } from "../init-process.ts";
import type { SandboxMount } from "./host-paths.ts";

export const SANDBOX_TOOLS = ["unshare", "nsenter", "ip", "bwrap"] as const;
export type SandboxTools = Readonly<Record<(typeof SANDBOX_TOOLS)[number], string>>;

export interface SandboxIdentity {
  readonly hostname: string;
  /** Must not be 0, because database servers refuse to run as root. */
  readonly uid: number;
  /** The whole environment. Other users of the host can see it in the list of processes. */
  readonly env: Readonly<Record<string, string>>;
}

export interface SandboxRoot {
  /** An empty directory, on which the overlays are assembled. */
  readonly scratchDirectory: string;
  readonly mounts: readonly SandboxMount[];
  /** By the path of an overlay: a file with the relative paths that it must not show, each ended by a null byte. */
  readonly whiteoutLists: ReadonlyMap<string, string>;
}

export interface SandboxLayout extends SandboxIdentity, SandboxRoot {
  /** Added to the loopback interface. */
  readonly addresses: readonly string[];
}

/** bwrap writes the host's process ID of PID 1 to this descriptor. */
export const INFO_FD = 3;
/** With 127.0.0.1 alone, glibc takes IPv4 for unconfigured, and a lookup with AI_ADDRCONFIG fails. */
const SECOND_ADDRESS = "127.0.0.2";
/** tmpfs counts each whiteout as an inode, and by default has few on a small machine. */
const SCRATCH_INODES = 4_000_000;
const SETUP_PATH = "/usr/sbin:/usr/bin:/sbin:/bin";

/**
 * In the upper layer, a character device 0:0 hides the file below it (Linux, filesystems/overlayfs.rst). One device can have many links.
 * Its directories belong to this user and decide the permissions, so they are writable only if the host's are.
 */
const LINK_WHITEOUTS = `const bytes = (path) => Buffer.from(path, "latin1");
const modeOf = (path) => { try { fs.accessSync(bytes(path), fs.constants.W_OK); return 0o755; } catch { return 0o555; } };
const made = new Set();
for (const file of fs.readFileSync(0, "latin1").split("\\0").slice(0, -1)) {
  for (const { index } of file.matchAll("/")) {
    const parent = file.slice(0, index);
    if (!made.has(parent)) fs.mkdirSync(bytes("upper/" + parent), modeOf("lower/" + parent));
    made.add(parent);
  }
  fs.linkSync("whiteout", bytes("upper/" + file));
}`;

/** The lower layer is bound to a numbered directory first, because a path in an overlay's options cannot contain every character. */
const MOUNT_OVERLAY = `overlay() {
  mkdir "$1" "$1/lower" "$1/upper" "$1/work" "$1/merged"
  mount --bind "$2" "$1/lower"
  [ -z "$3" ] || (cd "$1" && mknod whiteout c 0 0 && ${shellQuote(process.execPath)} -e ${shellQuote(LINK_WHITEOUTS)} <"$3")
  mount -t overlay -o "userxattr,lowerdir=$1/lower,upperdir=$1/upper,workdir=$1/work" overlay "$1/merged" ||
    { echo "$2 cannot be the lower layer of an overlay" >&2; exit 1; }
}`;

const commandLine = (argv: readonly string[]): string => argv.map(shellQuote).join(" ");
const assignments = (env: SandboxIdentity["env"]): string[] =>
  Object.entries(env).map(([name, value]) => `${name}=${value}`);

function mountOptions(mount: SandboxMount, overlayDirectory: string): string[] {
  switch (mount.kind) {
    case "overlay":
      return ["--bind", join(overlayDirectory, "merged"), mount.path];
    case "file":
      return ["--ro-bind", mount.path, mount.path];
    case "directory":
      return ["--dir", mount.path];
    case "link":
      return ["--symlink", mount.target, mount.path];
    case "hidden-file":
      return ["--ro-bind", "/dev/null", mount.path];
    case "hidden-directory":
      return ["--tmpfs", mount.path];
    case "shared":
      return ["--bind", mount.source, mount.path];
    default:
      return mount satisfies never;
  }
}

/** The lines that mount the overlays, and then run a command as PID 1's child in the new root. */
function rootScript(
  { scratchDirectory, mounts, whiteoutLists }: SandboxRoot,
  bwrap: readonly string[],
  env: SandboxIdentity["env"],
  argv: readonly string[],
): string[] {
  const command = [
    bwrap,
    ["--unshare-pid", "--unshare-ipc", "--unshare-uts", "--unshare-cgroup-try"],
    ["--as-pid-1", "--die-with-parent", "--new-session"],
    ["--proc", "/proc", "--dev", "/dev", "--dir", "/tmp", "--dir", "/var/tmp", "--dir", "/run"],
    ["--symlink", "../run", "/var/run", "--chdir", "/"],
    ...mounts.map((mount, index) => mountOptions(mount, join(scratchDirectory, String(index)))),
    ["--", "/usr/bin/env", "-i", ...assignments(env), ...argv],
  ].flat();
  return [
    MOUNT_OVERLAY,
    commandLine(["mount", "-t", "tmpfs", "-o", `nr_inodes=${SCRATCH_INODES}`, "tmpfs", scratchDirectory]),
    commandLine(["cd", scratchDirectory]),
    ...mounts.flatMap(({ kind, path }, index) =>
      kind === "overlay"
        ? [commandLine(["overlay", String(index), path, whiteoutLists.get(path) ?? ""])]
        : [],
    ),
    `exec ${commandLine(command)}\n`,
  ];
}

/** The script that `sandboxCommand` runs. It is a file, because it can be longer than one argument may be. */
export function setupScript(layout: SandboxLayout, tools: SandboxTools, argv: readonly string[]): string {
  const { addresses, hostname, uid, env } = layout;
  const bwrap = [
    [tools.bwrap, "--unshare-user", "--uid", String(uid), "--gid", String(uid), "--cap-drop", "ALL"],
    ["--hostname", hostname, "--info-fd", String(INFO_FD)],
  ].flat();
  return [
    "set -e",
    commandLine([tools.ip, "link", "set", "lo", "up"]),
    ...[SECOND_ADDRESS, ...addresses].map((address) =>
      commandLine([tools.ip, "address", "replace", address, "dev", "lo"]),
    ),
    "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start",
    ...rootScript(layout, bwrap, env, underInitProcess(argv)),
  ].join("\n");
}

/** bwrap makes /proc/sys read-only, where the settings of a new network are. */
const WITH_WRITABLE_PROC = ["sh", "-c", 'mount -t proc proc /proc && exec "$@"', "sh"];

/**
 * Like `setupScript`, for a command that creates networks and mounts of its own, and so keeps its capabilities. `ip -netns`
 * replaces /sys, and the kernel allows that only while another mount shows all of sysfs.
 */
export function supervisorSetupScript(
  layout: SandboxRoot & Pick<SandboxIdentity, "env">,
  tools: SandboxTools,
  argv: readonly string[],
): string {
  const bwrap = [tools.bwrap, "--cap-add", "ALL", "--ro-bind", "/sys", "/sys", "--ro-bind", "/sys", "/.sys"];
  const command = [...WITH_WRITABLE_PROC, ...underInitProcess(argv)];
  return ["set -e", ...rootScript(layout, bwrap, layout.env, command)].join("\n");
}

/** Exits with 0 if a child of bwrap keeps the capabilities that `supervisorSetupScript` needs. */
export const supervisorProbeCommand = (tools: SandboxTools): string[] =>
  [
    ["env", "-i", `PATH=${SETUP_PATH}`, ...newNetworkCommand(tools)],
    [tools.bwrap, "--cap-add", "ALL", "--bind", "/", "/", "--", "mount", "-t", "tmpfs", "tmpfs", "/run"],
  ].flat();

/** Creates the network namespace of a sandbox, and the user namespace that owns it. */
export const newNetworkCommand = ({ unshare }: SandboxTools): string[] => [
  unshare,
  "--user",
  "--map-root-user",
  "--net",
  "--",
];

/** `networkCommand` runs its arguments with all capabilities, in the sandbox's network namespace. */
export const sandboxCommand = (
  tools: SandboxTools,
  networkCommand: readonly string[],
  scriptFile: string,
): string[] => [
  "env",
  "-i",
  `PATH=${SETUP_PATH}`,
  ...networkCommand,
  tools.unshare,
  "--mount",
  "--",
  "sh",
  scriptFile,
];

/** A script that runs its arguments, or a shell, in the sandbox. Only the outer user namespace has the right to join the others. */
export function enterScript(
  tools: SandboxTools,
  { env }: SandboxIdentity,
  pids: { readonly outer: number; readonly init: number },
): string {
  const nsenter = (pid: number, ...namespaces: string[]) => [
    tools.nsenter,
    `--target=${pid}`,
    "--user",
    "--preserve-credentials",
    ...namespaces,
  ];
  const argv = [
    "env",
    "-i",
    ...assignments(env),
    ...nsenter(pids.outer, "--net"),
    ...nsenter(pids.init, "--mount", "--pid", "--ipc", "--uts", "--root", "--wd"),
  ];
  return `#!/bin/sh\n[ $# -gt 0 ] || set -- sh\nexec ${commandLine(argv)} env TERM="$TERM" "$@"\n`;
}
