// Reads the versions of outside tools, and refuses those that src/core/outside-tools.ts does not accept.
import { release } from "node:os";
import { type Failure, OutlastError } from "../../core/outcome.ts";
import { OUTSIDE_TOOLS, type OutsideToolName, tooOldMessage } from "../../core/outside-tools.ts";
import { findExecutable, runCommand } from "../runtime/process.ts";
import { installCommand, type PackageNames, readDistribution } from "./distribution.ts";

interface VersionCommand {
  readonly argv: readonly [string, string];
  readonly pattern: RegExp;
  readonly packages: PackageNames;
}

const samePackage = (name: string): PackageNames => ({ deb: name, rpm: name });

const COMMANDS = {
  systemd: { argv: ["systemctl", "--version"], pattern: /^systemd (\d+)/, packages: samePackage("systemd") },
  nft: { argv: ["nft", "--version"], pattern: /^nftables v([\d.]*\d)/, packages: samePackage("nftables") },
  ip: {
    argv: ["ip", "-V"],
    pattern: /iproute2-v?(\d[\d.]*\d)/,
    packages: { deb: "iproute2", rpm: "iproute" },
  },
  conntrack: {
    argv: ["conntrack", "--version"],
    pattern: /^conntrack v([\d.]*\d)/,
    packages: { deb: "conntrack", rpm: "conntrack-tools" },
  },
  setpriv: {
    argv: ["setpriv", "--version"],
    pattern: /util-linux ([\d.]*\d)/,
    packages: samePackage("util-linux"),
  },
  wg: {
    argv: ["wg", "--version"],
    pattern: /^wireguard-tools v([\d.]*\d)/,
    packages: samePackage("wireguard-tools"),
  },
  restic: { argv: ["restic", "version"], pattern: /^restic ([\d.]*\d)/, packages: samePackage("restic") },
  pgbackrest: {
    argv: ["pgbackrest", "version"],
    pattern: /^pgBackRest ([\d.]*\d)/,
    packages: samePackage("pgbackrest"),
  },
} as const satisfies Partial<Record<OutsideToolName, VersionCommand>>;

/** The engines' versions are read by their drivers. */
export type HostToolName = keyof typeof COMMANDS | "kernel" | "glibc";
export const HOST_TOOLS = ["kernel", "glibc", ...Object.keys(COMMANDS)] as readonly HostToolName[];

export type ToolReading =
  | { readonly kind: "found"; readonly version: string; readonly where: string }
  | { readonly kind: "missing" }
  | { readonly kind: "unknown"; readonly reason: string; readonly where: string };

export interface ToolLookup {
  readonly signal: AbortSignal;
  /** The paths of tools that are already provided. Others are looked up with `findProgram`. */
  readonly paths?: Readonly<Record<string, string>>;
  readonly findProgram?: (name: string) => Promise<string | null>;
  readonly timeoutMs?: number;
}

const TIMEOUT_MS = 10_000;

function readingOf(output: string, pattern: RegExp, where: string): ToolReading {
  const version = pattern.exec(output)?.[1];
  if (version !== undefined) return { kind: "found", version, where };
  const [line = ""] = output.split("\n");
  return {
    kind: "unknown",
    reason: line === "" ? "it printed nothing" : `it printed "${line.slice(0, 120)}"`,
    where,
  };
}

export async function readToolVersion(name: HostToolName, lookup: ToolLookup): Promise<ToolReading> {
  if (name === "kernel") return readingOf(release(), /^(\d+\.\d+(?:\.\d+)?)/, "uname -r");
  if (name === "glibc") {
    const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
    const version = header.glibcVersionRuntime;
    return version === undefined ? { kind: "missing" } : { kind: "found", version, where: "the C library" };
  }
  const { signal, paths = {}, findProgram = findExecutable, timeoutMs = TIMEOUT_MS } = lookup;
  const [binary, argument] = COMMANDS[name].argv;
  const path = paths[binary] ?? (await findProgram(binary));
  if (path === null) return { kind: "missing" };
  const where = `${path} ${argument}`;
  try {
    const { stdout, stderr } = await runCommand([path, argument], { signal, timeoutMs });
    return readingOf(stdout.trim() || stderr.trim(), COMMANDS[name].pattern, where);
  } catch (cause) {
    if (!(cause instanceof OutlastError) || cause.failure.code === "INTERRUPTED") throw cause;
    return { kind: "unknown", reason: cause.failure.what, where };
  }
}

/** Returns null if the tool can be used. */
export async function toolFailure(name: HostToolName, reading: ToolReading): Promise<Failure | null> {
  const { title } = OUTSIDE_TOOLS[name];
  if (reading.kind === "found") {
    const what = tooOldMessage(name, reading.version);
    const next = `upgrade ${title}, or use a newer release of the distribution (docs/how-to/install.md#host-requirements)`;
    return what === null ? null : { code: "TOOL_TOO_OLD", definite: true, what, where: reading.where, next };
  }
  const install =
    name === "kernel" || name === "glibc"
      ? `use a distribution with ${title}`
      : `run ${installCommand(await readDistribution(), COMMANDS[name].packages)}`;
  if (reading.kind === "missing")
    return {
      code: "TOOLS_MISSING",
      definite: true,
      what: `${title} is not installed`,
      where: "PATH",
      next: install,
    };
  return {
    code: "TOOL_VERSION_UNKNOWN",
    definite: true,
    what: `cannot read the version of ${title}: ${reading.reason}`,
    where: reading.where,
    next: `check that this program belongs to ${title} and works; otherwise remove it from PATH and ${install}`,
  };
}

/** Returns one failure for each tool that cannot be used, in the order of `names`. */
export async function findToolFailures(
  names: readonly HostToolName[],
  lookup: ToolLookup,
): Promise<Failure[]> {
  const failures = await Promise.all(
    names.map(async (name) => toolFailure(name, await readToolVersion(name, lookup))),
  );
  return failures.filter((failure) => failure !== null);
}

/** Throws the first failure (exit 3). Its message includes the others, so that one run shows them all. */
export function throwToolFailures([first, ...others]: readonly Failure[]): void {
  if (first !== undefined)
    throw new OutlastError({ ...first, what: [first, ...others].map(({ what }) => what).join("; ") }, 3);
}
