// Provides the system tools that the lab and the data planes need. A tool that is not on PATH is unpacked from this
// machine's Debian repositories into the cache, without root. The returned paths are directly executable. Later calls
// need only a few file lookups and no network.
import { createHash } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { arch } from "node:os";
import { dirname, join } from "node:path";
import { done, type Failure, OutlastError, type Outcome } from "../../core/outcome.ts";
import { readText } from "../runtime/files/files.ts";
import { installAtomically, INSTALL_STAMP } from "./atomic-install.ts";
import { findExecutable, runCommand, isExecutableFile } from "../runtime/process.ts";
import { writeWrapperScript } from "./debian-source.ts";
import { isFatalInstallFailure } from "./sources.ts";
import { libraryDirectories, unpackDebianPackages } from "./debian-packages.ts";

interface ToolSource {
  /** The Debian package. Other distributions' names are close enough for a hint. */
  readonly package: string;
  /** Arguments with which a working tool exits with 0. */
  readonly probe: readonly string[];
  /** Maps a setting for `-o NAME=PATH` to a helper program, which some versions start from a fixed path. */
  readonly helpers?: Readonly<Record<string, string>>;
}

const SYSTEM_TOOLS = {
  ip: { package: "iproute2", probe: ["-V"] },
  ss: { package: "iproute2", probe: ["-V"] },
  bridge: { package: "iproute2", probe: ["-V"] },
  tc: { package: "iproute2", probe: ["-V"] },
  ping: { package: "iputils-ping", probe: ["-V"] },
  nft: { package: "nftables", probe: ["--version"] },
  ethtool: { package: "ethtool", probe: ["--version"] },
  conntrack: { package: "conntrack", probe: ["--version"] },
  wg: { package: "wireguard-tools", probe: ["--version"] },
  "wireguard-go": { package: "wireguard-go", probe: ["--version"] },
  unbound: { package: "unbound", probe: ["-V"] },
  nsenter: { package: "util-linux", probe: ["--version"] },
  unshare: { package: "util-linux", probe: ["--version"] },
  bwrap: { package: "bubblewrap", probe: ["--version"] },
  prometheus: { package: "prometheus", probe: ["--version"] },
  promtool: { package: "prometheus", probe: ["--version"] },
  "prometheus-alertmanager": { package: "prometheus-alertmanager", probe: ["--version"] },
  dnsperf: { package: "dnsperf", probe: ["-h"] },
  named: { package: "bind9", probe: ["-v"] },
  knotd: { package: "knot", probe: ["--version"] },
  dig: { package: "bind9-dnsutils", probe: ["-v"] },
  // It has no version flag. A missing configuration directory means the defaults, which are valid.
  gdnsd: { package: "gdnsd", probe: ["-c", "/nonexistent", "checkconf"] },
  sshd: {
    package: "openssh-server",
    probe: ["-V"],
    helpers: { SshdSessionPath: "usr/lib/openssh/sshd-session", SshdAuthPath: "usr/lib/openssh/sshd-auth" },
  },
  pgbouncer: { package: "pgbouncer", probe: ["--version"] },
  haproxy: { package: "haproxy", probe: ["-v"] },
  restic: { package: "restic", probe: ["version"] },
  pgbackrest: { package: "pgbackrest", probe: ["version"] },
  "mariadb-backup": { package: "mariadb-backup", probe: ["--no-defaults", "--version"] },
  mbstream: { package: "mariadb-backup", probe: ["--help"] },
  gzip: { package: "gzip", probe: ["--version"] },
  bzip2: { package: "bzip2", probe: ["--help"] },
  lz4: { package: "lz4", probe: ["--version"] },
  zstd: { package: "zstd", probe: ["--version"] },
  xz: { package: "xz-utils", probe: ["--version"] },
  tar: { package: "tar", probe: ["--version"] },
  unzip: { package: "unzip", probe: ["-v"] },
  age: { package: "age", probe: ["--version"] },
  "age-keygen": { package: "age", probe: ["--version"] },
  getfattr: { package: "attr", probe: ["--version"] },
  setfattr: { package: "attr", probe: ["--version"] },
  setfacl: { package: "acl", probe: ["--version"] },
  nbdfuse: { package: "libnbd-bin", probe: ["--version"] },
  btrfs: { package: "btrfs-progs", probe: ["--version"] },
  "mkfs.btrfs": { package: "btrfs-progs", probe: ["--version"] },
  "redis-server": { package: "redis-server", probe: ["--version"] },
  "redis-cli": { package: "redis-tools", probe: ["--version"] },
  drbdadm: { package: "drbd-utils", probe: ["--version"] },
  "qemu-nbd": { package: "qemu-utils", probe: ["--version"] },
} as const satisfies Record<string, ToolSource>;

/** The directories of executables below an unpacked root. */
const BIN_DIRECTORIES = ["usr/sbin", "sbin", "usr/bin", "bin"];

export type SystemToolName = keyof typeof SYSTEM_TOOLS;

/** Tools for monitoring, benchmarks, tests and optional features, which a lab does not need. */
const NON_LAB_TOOLS: readonly SystemToolName[] = [
  "bwrap",
  "prometheus",
  "promtool",
  "prometheus-alertmanager",
  "dnsperf",
  "named",
  "knotd",
  "dig",
  "gdnsd",
  "sshd",
  "pgbouncer",
  "haproxy",
  "restic",
  "pgbackrest",
  "mariadb-backup",
  "mbstream",
  "gzip",
  "bzip2",
  "lz4",
  "zstd",
  "xz",
  "tar",
  "unzip",
  "age",
  "age-keygen",
  "nbdfuse",
  "btrfs",
  "mkfs.btrfs",
  "redis-server",
  "redis-cli",
  "drbdadm",
  "qemu-nbd",
  "wg",
  "wireguard-go",
];
export const LAB_TOOLS: readonly SystemToolName[] = (Object.keys(SYSTEM_TOOLS) as SystemToolName[]).filter(
  (name) => !NON_LAB_TOOLS.includes(name),
);

export interface SystemTools {
  /** The absolute path of each requested tool. It may be a wrapper that sets the library path. */
  readonly paths: Readonly<Record<string, string>>;
  /** "PATH" or "Debian package NAME VERSION", for the evidence. */
  readonly sources: Readonly<Record<string, string>>;
}

/** The directories of these tools, for use in PATH. */
export const toolDirectories = ({ paths }: Pick<SystemTools, "paths">): string[] => [
  ...new Set(Object.values(paths).map((path) => dirname(path))),
];

const sourceOf = (name: SystemToolName): ToolSource => SYSTEM_TOOLS[name];

export async function provideSystemTools(
  names: readonly SystemToolName[],
  cacheDirectory: string,
  signal: AbortSignal,
  progress: (line: string) => void = () => undefined,
  find: (name: string) => Promise<string | null> = findExecutable,
): Promise<Outcome<SystemTools>> {
  const paths: Record<string, string> = {};
  const sources: Record<string, string> = {};
  const missing: SystemToolName[] = [];
  for (const name of new Set(names)) {
    const path = await find(name);
    if (path === null) missing.push(name);
    else {
      paths[name] = path;
      sources[name] = "PATH";
    }
  }
  if (missing.length === 0) return done({ paths, sources });

  const packages = [...new Set(missing.map((name) => sourceOf(name).package))].sort();
  const directory = join(cacheDirectory, "tools", await cacheKey(packages));
  const installed = await installAtomically({
    directory,
    signal,
    progress,
    build: (stagingDirectory) => {
      progress(`downloading ${missing.join(", ")} as Debian packages and unpacking them into the cache ...`);
      return build(stagingDirectory, directory, packages, signal, find);
    },
  });
  if (installed.kind !== "done")
    return { kind: "failed", failure: missingTools(missing, packages, installed.failure) };
  const { versions } = JSON.parse(installed.value) as { versions: Record<string, string> };
  for (const name of missing) {
    paths[name] = join(directory, "bin", name);
    const source = sourceOf(name).package;
    sources[name] = `Debian package ${source} ${versions[source] ?? ""}`.trim();
  }
  return done({ paths, sources });
}

/** Finds a tool on PATH, or where `provideSystemTools([name])` has unpacked it. Downloads nothing. */
export const findSystemTool = async (name: SystemToolName, cacheDirectory: string): Promise<string | null> =>
  (await findExecutable(name)) ??
  (await findExecutable(name, [
    join(cacheDirectory, "tools", await cacheKey([sourceOf(name).package]), "bin"),
  ]));

async function build(
  stagingDirectory: string,
  directory: string,
  packages: readonly string[],
  signal: AbortSignal,
  find: (name: string) => Promise<string | null>,
): Promise<Outcome> {
  const root = join(stagingDirectory, "root");
  await mkdir(root);
  const unpacked = await unpackDebianPackages(packages, root, join(stagingDirectory, "fetch"), signal, find);
  if (unpacked.kind !== "done") return unpacked;
  const libraries = await libraryDirectories(root);
  for (const [name, source] of Object.entries(SYSTEM_TOOLS) as [SystemToolName, ToolSource][]) {
    if (!packages.includes(source.package)) continue;
    const program = await firstExecutable(
      BIN_DIRECTORIES.map((binDirectory) => join(root, binDirectory, name)),
    );
    if (program === null) return broken(name, `it is not in the package ${source.package}`);
    const probeResult = await runCommand([program, ...source.probe], {
      signal,
      timeoutMs: 10_000,
      env: { LD_LIBRARY_PATH: libraries.join(":") },
    });
    if (probeResult.code !== 0)
      return broken(name, probeResult.stderr.trim() || `exit code ${probeResult.code}`);
    const extraArguments: string[] = [];
    for (const [setting, path] of Object.entries(source.helpers ?? {}))
      if ((await firstExecutable([join(root, path)])) !== null)
        extraArguments.push("-o", `${setting}=${join(directory, "root", path)}`);
    await writeWrapperScript(
      { name, program, libraries, extraArguments },
      { stagingDirectory, finalDirectory: directory },
    );
  }
  const stamp = { packages, versions: unpacked.value.versions };
  await writeFile(join(stagingDirectory, INSTALL_STAMP), `${JSON.stringify(stamp, null, 2)}\n`);
  return done(undefined);
}

/** The cache key. Unpacked packages are specific to a distribution release and an architecture. */
async function cacheKey(packages: readonly string[]): Promise<string> {
  const release = (await readText("/etc/os-release")) ?? "";
  const field = (name: string) => new RegExp(`^${name}="?([^"\\n]*)`, "m").exec(release)?.[1] ?? "unknown";
  const label = `${field("ID")}-${field("VERSION_ID")}-${arch()}`.replaceAll(/[^A-Za-z0-9.-]/g, "_");
  return `${label}-${createHash("sha256").update(packages.join(" ")).digest("hex").slice(0, 8)}`;
}

async function firstExecutable(paths: readonly string[]): Promise<string | null> {
  for (const path of paths) {
    if (await isExecutableFile(path)) return path;
  }
  return null;
}

const broken = (name: string, reason: string): Outcome => ({
  kind: "failed",
  failure: {
    code: "TOOL_DOES_NOT_START",
    definite: true,
    what: `${name} does not start: ${reason}`,
    where: "Debian package provider",
    next: `install ${name} with the system's package manager`,
  },
});

function missingTools(
  missing: readonly SystemToolName[],
  packages: readonly string[],
  cause: Failure,
): Failure {
  if (isFatalInstallFailure(cause)) return cause;
  const names = packages.join(" ");
  return {
    code: "TOOLS_MISSING",
    definite: true,
    what: `${missing.join(", ")} ${missing.length === 1 ? "is" : "are"} missing: ${cause.what}`,
    where: cause.where,
    next: `install the packages, for example with 'apt-get install ${names}' or 'dnf install ${names.replace("conntrack", "conntrack-tools").replace("iproute2", "iproute")}'`,
    cause: new OutlastError(cause),
  };
}
