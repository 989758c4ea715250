// Provides Debian packages without root. They are downloaded with apt, which verifies signatures and checksums, and
// unpacked into a private directory together with the libraries that this host lacks. Nothing is installed, and no
// service is started.
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { done, OutlastError, type Outcome } from "../../core/outcome.ts";
import { makeDirectory, removeTree } from "../runtime/files/files.ts";
import { fileFailure } from "./atomic-install.ts";
import { findExecutable, runCommand, runCommandOk } from "../runtime/process.ts";
import { ifMissing } from "../runtime/files/expected-errors.ts";

export interface UnpackedPackages {
  /** The version of each unpacked package, by name. */
  readonly versions: Readonly<Record<string, string>>;
}

/** Selects the packages of a dependency closure that contain shared libraries rather than data or scripts. */
export const isSharedLibrary = (name: string): boolean =>
  (name.startsWith("lib") || /^\S+-libs$/.test(name)) &&
  !/(-perl|-common|-stdlib|-minimal|-modules|-bin|-dev|-data)$|^libc6$|^libpam|^libperl/.test(name);

/** Returns the directories below `root` that hold shared libraries, for LD_LIBRARY_PATH. */
export async function libraryDirectories(root: string): Promise<string[]> {
  const directories: string[] = [];
  for (const base of ["usr/lib", "lib"]) {
    const entries = await readdir(join(root, base), { withFileTypes: true }).catch(ifMissing([]));
    for (const entry of entries)
      if (entry.isDirectory() && entry.name.includes("-linux-gnu"))
        directories.push(join(root, base, entry.name));
  }
  return directories;
}

const SIMULATE_INSTALL = ["--simulate", "--no-install-recommends", "install"];
const LIST_CLOSURE = [
  "depends",
  "--recurse",
  ...["recommends", "suggests", "conflicts", "breaks", "replaces", "enhances"].map((kind) => `--no-${kind}`),
];

/**
 * Reads the output of a simulated installation. Of the packages that apt would upgrade, only shared libraries are
 * included, because a second copy of a program such as Python would not work outside its own prefix.
 */
export const packagesToInstall = (simulation: string): string[] =>
  [...simulation.matchAll(/^Inst (\S+) (\[)?/gm)].flatMap(([, name = "", upgrade]) =>
    upgrade === undefined || isSharedLibrary(name) ? [name] : [],
  );

/** Programs that newer releases have moved out of a package, into a dependency of their own. */
const SPLIT_FROM: Readonly<Record<string, string>> = { promtool: "prometheus" };

/**
 * Reads the output of `apt-cache depends`, and returns the dependencies that hold the packages' own programs. A
 * metapackage such as "postgresql" has them in the distribution's version, such as "postgresql-17".
 */
export const programPackages = (packages: readonly string[], dependencies: string): string[] =>
  [...dependencies.matchAll(/^ +Depends: (\S+)$/gm)].flatMap(([, name = ""]) =>
    packages.includes(SPLIT_FROM[name] ?? /^(.+)-\d+$/.exec(name)?.[1] ?? "") ? [name] : [],
  );

async function missingLibraries(
  closure: string,
  isSelfContained: boolean,
  signal: AbortSignal,
): Promise<string[]> {
  const libraries = closure.split("\n").filter(isSharedLibrary);
  const installed = isSelfContained ? new Set<string>() : await installedPackages(libraries, signal);
  return libraries.filter((name) => !installed.has(name));
}

/** Fills `root` with the packages' files. `scratchDirectory` is a scratch directory, which is removed afterwards. */
export async function unpackDebianPackages(
  packages: readonly string[],
  root: string,
  scratchDirectory: string,
  signal: AbortSignal,
  find: (name: string) => Promise<string | null> = findExecutable,
  /** Library packages to leave out. */
  excluded: RegExp | null = null,
  /** Makes `root` self-contained like a container image, by including libraries that this host already has. */
  isSelfContained = false,
  /** Unpacks every dependency that this host lacks, and not only the shared libraries. */
  withDependencies = false,
  /** A line of sources.list, to be used instead of this host's sources and installed packages. */
  source: string | null = null,
): Promise<Outcome<UnpackedPackages>> {
  const missing: string[] = [];
  for (const program of ["apt-get", "apt-cache", "dpkg", "dpkg-query"])
    if ((await find(program)) === null) missing.push(program);
  if (missing.length > 0)
    return {
      kind: "failed",
      failure: {
        code: "NO_PACKAGE_SOURCE",
        definite: true,
        what: `cannot download ${packages.join(", ")}: ${missing.join(", ")} not found`,
        where: "Debian package provider",
        next: `install these packages with the system's package manager: ${packages.join(" ")}`,
      },
    };
  const options = [
    `Dir::State=${scratchDirectory}/state`,
    `Dir::State::lists=${scratchDirectory}/state/lists`,
    `Dir::Cache=${scratchDirectory}/cache`,
    ...(source === null
      ? ["Dir::State::status=/var/lib/dpkg/status"]
      : [
          "Dir::State::status=/dev/null",
          `Dir::Etc::sourcelist=${scratchDirectory}/sources.list`,
          "Dir::Etc::sourceparts=-",
        ]),
    "APT::Sandbox::User=root", // no other user can write there; applies only when run as root
    "Acquire::Retries=2",
    "Acquire::Languages=none",
  ].flatMap((option) => ["-o", option]);
  const env = { DEBIAN_FRONTEND: "noninteractive", LC_ALL: "C" };
  try {
    for (const directory of ["state/lists/partial", "cache/archives/partial", "deb"])
      await makeDirectory(join(scratchDirectory, directory));
    if (source !== null) await writeFile(join(scratchDirectory, "sources.list"), `${source}\n`);
    await runCommandOk(["apt-get", ...options, "-q", "update"], { signal, env, timeoutMs: 120_000 });
    const query = async (program: string, args: readonly string[]) =>
      (await runCommandOk([program, ...options, ...args, ...packages], { signal, env })).stdout;
    const dependencies = withDependencies
      ? packagesToInstall(await query("apt-get", SIMULATE_INSTALL))
      : await missingLibraries(await query("apt-cache", LIST_CLOSURE), isSelfContained, signal);
    const programs = programPackages(packages, await query("apt-cache", ["depends"]));
    const toDownload = [
      ...new Set([...packages, ...programs, ...dependencies.filter((name) => excluded?.test(name) !== true)]),
    ];
    const download = ["apt-get", ...options, "-q", "download", ...toDownload];
    await runCommandOk(download, { signal, env, cwd: join(scratchDirectory, "deb"), timeoutMs: 300_000 });
    const versions: Record<string, string> = {};
    for (const file of (await readdir(join(scratchDirectory, "deb"))).sort()) {
      if (!file.endsWith(".deb")) continue;
      await runCommandOk(["dpkg", "-x", join(scratchDirectory, "deb", file), root], {
        signal,
        timeoutMs: 120_000,
      });
      const [name = file, version = ""] = file.split("_");
      versions[name] = decodeURIComponent(version);
    }
    return done({ versions });
  } catch (cause) {
    const failure = cause instanceof OutlastError ? cause.failure : fileFailure(cause, scratchDirectory);
    const fileError = fileFailure(cause, scratchDirectory);
    if (fileError.code === "DISK_FULL") return { kind: "failed", failure: fileError };
    return {
      kind: "failed",
      failure: {
        ...failure,
        code: failure.code === "INTERRUPTED" ? failure.code : "PACKAGES_NOT_FETCHED",
        next: `check the network connection and /etc/apt, or run 'apt-get install ${packages.join(" ")}'`,
      },
    };
  } finally {
    await removeTree(scratchDirectory);
  }
}

async function installedPackages(
  names: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  if (names.length === 0) return new Set();
  // dpkg-query exits with 1 if a package is unknown, which is not an error here.
  const result = await runCommand(["dpkg-query", "-W", "-f", "${db:Status-Status} ${Package}\\n", ...names], {
    signal,
  });
  const lines = result.stdout.split("\n").map((line) => line.split(" "));
  return new Set(
    lines.flatMap(([status, name]) => (status === "installed" && name !== undefined ? [name] : [])),
  );
}
