// Provides a database server and its tools, for engines that distributions package. The sources are the cache,
// installed versions, PATH, and the distribution's packages, unpacked without root. A version is a series ("15",
// "10.11"), an exact release ("15.18"), or null for the newest series on this machine, or else the distribution's. Only
// complete installations are used.
import { realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import { done, type Outcome, OutlastError } from "../../core/outcome.ts";
import type { EngineKind } from "../../core/plan/plan.ts";
import { installCommand, readDistribution } from "../../platform/linux/distribution.ts";
import { asUnprivilegedUser } from "../../platform/linux/unprivileged-user.ts";
import { stageDebianPackages, writeWrapperScript } from "../../platform/provisioning/debian-source.ts";
import {
  type CachedSoftware,
  installFromSources,
  type StagedInstall,
  unusableSoftware,
} from "../../platform/provisioning/sources.ts";
import { removeTree } from "../../platform/runtime/files/files.ts";
import { readInstallStamp } from "../../platform/provisioning/atomic-install.ts";
import {
  executableDirectories,
  findExecutable,
  runCommand,
  isExecutableFile,
} from "../../platform/runtime/process.ts";
import type { EngineInstallation } from "../contracts/engine.ts";
import { definiteFailure } from "./failures.ts";

/** Describes an engine's binaries. */
export interface EngineBinaries {
  readonly engine: EngineKind;
  /** The display name, such as "PostgreSQL". */
  readonly title: string;
  /** The required binaries. The first is the server, which reports the version. */
  readonly programs: readonly [string, ...string[]];
  /** Optional binaries, which are included if they exist. */
  readonly optionalPrograms?: readonly string[];
  /** Extracts the version from the server's --version output. */
  readonly versionOutputPattern: RegExp;
  /** Newest first. */
  readonly series: readonly string[];
  /** Unsupported series that distributions still ship. They are looked for only to name them in errors. */
  readonly olderSeries?: readonly string[];
  readonly seriesOf: (version: string) => string;
  readonly versionPattern: RegExp;
  /** Returns why this version of a supported series is unusable, or null if it is usable. */
  readonly unusableReason?: (version: string) => string | null;
  /** Returns the candidate installations, each as a list of directories in search order. */
  readonly installedDirectories: (series: string) => readonly (readonly string[])[];
  /** Returns the directories of the tools, given the directory in which the server was found on PATH. */
  readonly toolDirectories: (directory: string) => readonly string[];
  readonly packages: (series: string) => readonly string[];
  /** The packages to recommend on an RPM system. */
  readonly rpmPackages: (series: string) => string;
  /** Libraries that are not worth downloading. */
  readonly excludedLibraries: RegExp | null;
  /** The directories of the binaries, relative to the root of the unpacked packages. */
  readonly unpackedDirectories: (series: string) => readonly string[];
  /** The series that each distribution packages, by a key such as "debian 12". */
  readonly distributions: Readonly<Record<string, string>>;
  /** Added to a program's arguments when it runs from an unpacked root. */
  readonly extraArguments?: (name: string, root: string) => readonly string[];
}

export interface ProvisionOptions {
  readonly cacheDirectory: string;
  /** Receives one line of progress for the user. */
  readonly progress: (line: string) => void;
  /** Looks up a program on PATH. */
  readonly findProgram?: (name: string) => Promise<string | null>;
  /** For tests: the directories of installed versions. */
  readonly installed?: (series: string) => readonly string[];
  /** If false, nothing is downloaded. */
  readonly allowsDownload?: boolean;
  /** Tries PATH first and the cache last, because only the user's own installation can have further extensions. */
  readonly prefersHost?: boolean;
}

const SOURCE = "Debian packages";
const SEARCHED = `cache, installed versions, PATH, ${SOURCE}`;

export async function provisionBinaries(
  binaries: EngineBinaries,
  version: string | null,
  signal: AbortSignal,
  options: ProvisionOptions,
): Promise<Outcome<EngineInstallation>> {
  if (
    version !== null &&
    !(binaries.versionPattern.test(version) && binaries.series.includes(binaries.seriesOf(version)))
  ) {
    const supported = [...binaries.series].reverse().join(", ");
    const what = `${binaries.title} ${version} is not available: "${version}" is not a supported version (supported: ${supported})`;
    return definiteFailure("ENGINE_VERSION_UNKNOWN", what, SEARCHED, "use a supported version");
  }
  const rejections: string[] = [];
  // Without a version, a server that comes later on PATH must not displace the first.
  const lookup = version === null ? { findProgram: findExecutable, ...options } : options;
  for (const wantedVersion of version === null ? binaries.series : [version]) {
    const installation = await findInstalled(binaries, wantedVersion, signal, lookup, rejections);
    if (installation !== null) return done(installation);
  }
  const fetched =
    options.allowsDownload === false
      ? null
      : await fromPackages(binaries, version, signal, options, rejections);
  return (
    fetched ??
    (await provisionFailure(
      binaries,
      version,
      rejections,
      await installedVersions(binaries, signal, options),
    ))
  );
}

const matchesVersion = (binaries: EngineBinaries, version: string, wantedVersion: string): boolean =>
  version === wantedVersion ||
  (wantedVersion === binaries.seriesOf(wantedVersion) && binaries.seriesOf(version) === wantedVersion);
const cacheDirectoryOf = (binaries: EngineBinaries, cacheDirectory: string, wantedVersion: string) =>
  join(cacheDirectory, "engines", `${binaries.engine}-${wantedVersion}`);

/** The installations to inspect for these series, each as a list of directories. */
async function candidateInstallations(
  binaries: EngineBinaries,
  series: readonly string[],
  {
    findProgram,
    installed,
    prefersHost,
  }: Pick<ProvisionOptions, "findProgram" | "installed" | "prefersHost">,
): Promise<(readonly string[])[]> {
  const packaged = series.flatMap(
    (each) => installed?.(each).map((at) => [at]) ?? binaries.installedDirectories(each),
  );
  const [server] = binaries.programs;
  const lookups =
    findProgram === undefined
      ? executableDirectories().map((each) => findExecutable(server, [each]))
      : [findProgram(server)];
  const onPath: (readonly string[])[] = [];
  for (const path of await Promise.all(lookups))
    if (path !== null) onPath.push(binaries.toolDirectories(dirname(await realpath(path))));
  const candidates = prefersHost === true ? [...onPath, ...packaged] : [...packaged, ...onPath];
  return candidates.filter(([first], at) => candidates.findIndex((other) => other[0] === first) === at);
}

async function findInstalled(...args: Parameters<typeof findOnHost>): Promise<EngineInstallation | null> {
  const [binaries, wantedVersion, , options, rejections] = args;
  const inCache = () => findInCache(binaries, wantedVersion, options, rejections);
  return options.prefersHost === true
    ? ((await findOnHost(...args)) ?? (await inCache()))
    : ((await inCache()) ?? (await findOnHost(...args)));
}

async function findInCache(
  binaries: EngineBinaries,
  wantedVersion: string,
  options: ProvisionOptions,
  rejections: string[],
): Promise<EngineInstallation | null> {
  const directory = cacheDirectoryOf(binaries, options.cacheDirectory, wantedVersion);
  const cached = await readInstallStamp(directory);
  if (cached !== null) {
    const found = cachedInstallation(
      binaries,
      { ...(JSON.parse(cached) as CachedSoftware), directory },
      "cache",
    );
    const unusableReason = binaries.unusableReason?.(found.version) ?? null;
    if (unusableReason === null) return found;
    rejections.push(`cache: ${unusableReason}`);
    await removeTree(directory); // cached by an earlier release; a newer version may be available
  }
  return null;
}

async function findOnHost(
  binaries: EngineBinaries,
  wantedVersion: string,
  signal: AbortSignal,
  options: ProvisionOptions,
  rejections: string[],
): Promise<EngineInstallation | null> {
  for (const directories of await candidateInstallations(
    binaries,
    [binaries.seriesOf(wantedVersion)],
    options,
  )) {
    const directory = directories[0] ?? "";
    const found = await inspectDirectories(binaries, directories, signal);
    if (found === null) continue;
    if ("missing" in found) rejections.push(`${directory} lacks ${found.missing.join(", ")}`);
    else if (!matchesVersion(binaries, found.version, wantedVersion))
      rejections.push(`${directory} has version ${found.version}`);
    else if (binaries.unusableReason?.(found.version))
      rejections.push(`${directory}: ${binaries.unusableReason(found.version) ?? ""}`);
    else return { engine: binaries.engine, ...found, source: `installed in ${directory}` };
  }
  return null;
}

/** Returns null if the distribution has no complete packages, with the reasons added to `rejections`. */
async function fromPackages(
  binaries: EngineBinaries,
  version: string | null,
  signal: AbortSignal,
  { cacheDirectory, progress }: ProvisionOptions,
  rejections: string[],
): Promise<Outcome<EngineInstallation> | null> {
  const wantedVersion = version ?? (await distributionSeries(binaries));
  if (wantedVersion === null) {
    rejections.push(`${SOURCE}: no ${binaries.title} version is known for this distribution`);
    return null;
  }
  const source = {
    name: SOURCE,
    directory: cacheDirectoryOf(binaries, cacheDirectory, wantedVersion),
    install: (staging: StagedInstall) => stagePackages(binaries, wantedVersion, staging),
  };
  const installed = await installFromSources(`${binaries.title} ${wantedVersion}`, [source], {
    signal,
    progress,
  });
  if (installed.kind === "done") return done(cachedInstallation(binaries, installed.value));
  if (installed.kind !== "unavailable") return installed;
  rejections.push(...installed.reasons);
  return null;
}

/** Returns the series that this machine's distribution packages, or null if it is unknown. */
export async function distributionSeries(binaries: EngineBinaries): Promise<string | null> {
  const { id, version } = await readDistribution();
  return binaries.distributions[`${id} ${version}`] ?? null;
}

interface FoundBinaries {
  readonly version: string;
  readonly programs: Readonly<Record<string, string>>;
}

/** Returns the binaries in these directories, or the missing ones if some are absent, or null if there is no server. */
async function inspectDirectories(
  binaries: EngineBinaries,
  directories: readonly string[],
  signal: AbortSignal,
  libraries: readonly string[] = [],
): Promise<FoundBinaries | { readonly missing: readonly string[] } | null> {
  const programs: Record<string, string> = {};
  const missing: string[] = [];
  for (const name of binaries.programs) {
    const path = await firstDirectoryWith(directories, name);
    if (path === null) missing.push(name);
    else programs[name] = path;
  }
  for (const name of binaries.optionalPrograms ?? []) {
    const path = await firstDirectoryWith(directories, name);
    if (path !== null) programs[name] = path;
  }
  const server = programs[binaries.programs[0]];
  if (server === undefined) return null;
  if (missing.length > 0) return { missing };
  const version = await versionOf(binaries, server, signal, libraries);
  return version === null ? { missing: [`a working ${binaries.programs[0]}`] } : { version, programs };
}

async function firstDirectoryWith(directories: readonly string[], name: string): Promise<string | null> {
  for (const directory of directories)
    if (await isExecutableFile(join(directory, name))) return join(directory, name);
  return null;
}

/** Runs --version in the same way as the program will run later. Returns null if it does not start, or hangs. */
async function versionOf(
  binaries: EngineBinaries,
  program: string,
  signal: AbortSignal,
  libraries: readonly string[],
): Promise<string | null> {
  const env = libraries.length === 0 ? {} : { LD_LIBRARY_PATH: libraries.join(":") };
  const run = (argv: readonly string[]) =>
    runCommand(argv, { signal, env, timeoutMs: 10_000 }).catch((cause: unknown) => {
      if (cause instanceof OutlastError && cause.failure.code !== "INTERRUPTED") return null;
      throw cause;
    });
  const argv = [program, "--version"];
  const wrapped = await run(asUnprivilegedUser(argv));
  // Root installs and adopts on hosts that forbid user namespaces, where the server later runs as an ordinary user.
  const result = wrapped?.stderr.startsWith("unshare:") === true ? await run(argv) : wrapped;
  return binaries.versionOutputPattern.exec(result?.stdout ?? "")?.[1] ?? null;
}

/** Unpacks the packages, checks that they have every program in the wanted version, and writes wrappers. Returns the version. */
async function stagePackages(
  binaries: EngineBinaries,
  wantedVersion: string,
  staging: StagedInstall,
): Promise<string> {
  const series = binaries.seriesOf(wantedVersion);
  const { root, libraries } = await stageDebianPackages(binaries.packages(series), staging, {
    excludedLibraries: binaries.excludedLibraries,
  });
  const directories = binaries.unpackedDirectories(series).map((directory) => join(root, directory));
  const found = await inspectDirectories(binaries, directories, staging.signal, libraries);
  if (found === null || "missing" in found)
    throw unusableSoftware(`the packages lack ${found?.missing.join(", ") ?? binaries.programs[0]}`, root);
  if (!matchesVersion(binaries, found.version, wantedVersion))
    throw unusableSoftware(`the packages have version ${found.version}`, root);
  const unusableReason = binaries.unusableReason?.(found.version) ?? null;
  if (unusableReason !== null) throw unusableSoftware(unusableReason, root);
  for (const [name, program] of Object.entries(found.programs)) {
    const extraArguments = binaries.extraArguments?.(name, join(staging.finalDirectory, "root")) ?? [];
    await writeWrapperScript({ name, program, libraries, extraArguments }, staging);
  }
  return found.version;
}

function cachedInstallation(
  binaries: EngineBinaries,
  { directory, version, source }: CachedSoftware,
  via?: string,
): EngineInstallation {
  return {
    engine: binaries.engine,
    version,
    programs: Object.fromEntries(
      [...binaries.programs, ...(binaries.optionalPrograms ?? [])].map((name) => [
        name,
        join(directory, "bin", name),
      ]),
    ),
    source: via === undefined ? source : `${via} (${source})`,
  };
}

/** Returns the version of each complete installation on this machine, supported or not. */
export async function installedVersions(
  binaries: EngineBinaries,
  signal: AbortSignal,
  options: Pick<ProvisionOptions, "findProgram" | "installed"> = {},
): Promise<string[]> {
  const versions = new Set<string>();
  for (const directories of await candidateInstallations(
    binaries,
    [...binaries.series, ...(binaries.olderSeries ?? [])],
    options,
  )) {
    const found = await inspectDirectories(binaries, directories, signal);
    if (found !== null && "version" in found) versions.add(found.version);
  }
  return [...versions];
}

/** Says which versions are installed, and how to get the wanted one or to use another. */
async function provisionFailure(
  binaries: EngineBinaries,
  version: string | null,
  rejections: readonly string[],
  installed: readonly string[],
) {
  const distribution = await readDistribution();
  const packaged = await distributionSeries(binaries);
  const series = binaries.seriesOf(version ?? packaged ?? binaries.series[0] ?? "");
  const isUsable = (each: string) =>
    binaries.series.includes(binaries.seriesOf(each)) && !binaries.unusableReason?.(each);
  const usable = installed.find(isUsable);
  const alternative =
    usable === undefined ? (packaged === series ? null : packaged) : binaries.seriesOf(usable);
  const supported = `supported: ${binaries.series.toReversed().join(", ")}`;
  const list = installed.map((each) =>
    binaries.series.includes(binaries.seriesOf(each)) ? each : `${each} (${supported})`,
  );
  const command = installCommand(distribution, {
    deb: binaries.packages(series)[0] ?? "",
    rpm: binaries.rpmPackages(series),
  });
  const install = `install ${binaries.title} ${version ?? series} with its client tools (${command}, from the project's own repository if the distribution lacks it), or put them on PATH`;
  return definiteFailure(
    "ENGINE_NOT_AVAILABLE",
    [
      `${binaries.title} ${version ?? ""} is not available`,
      `installed: ${list.join(", ") || "none"}`,
      ...new Set(rejections),
    ]
      .join("; ")
      .replaceAll(/\s+/g, " "), // one line, whatever a program printed
    SEARCHED,
    alternative === null
      ? install
      : `for a new database, write 'version: "${alternative}"' in the plan's spec.workload; otherwise ${install}`,
  );
}
