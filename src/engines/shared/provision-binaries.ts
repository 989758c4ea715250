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
import { findExecutable, runCommand, isExecutableFile } from "../../platform/runtime/process.ts";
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
  readonly further?: readonly string[];
  /** Extracts the version from the server's --version output. */
  readonly says: RegExp;
  /** Newest first. */
  readonly series: readonly string[];
  /** Unsupported series that distributions still ship. They are looked for only to name them in errors. */
  readonly olderSeries?: readonly string[];
  readonly seriesOf: (version: string) => string;
  readonly isVersion: RegExp;
  /** Returns why this version of a supported series is unusable, or null if it is usable. */
  readonly unfit?: (version: string) => string | null;
  /** Returns the candidate installations, each as a list of directories in search order. */
  readonly installed: (series: string) => readonly (readonly string[])[];
  /** Returns the directories of the tools, given the directory in which the server was found on PATH. */
  readonly around: (folder: string) => readonly string[];
  readonly packages: (series: string) => readonly string[];
  /** The packages to recommend on an RPM system. */
  readonly rpmPackages: (series: string) => string;
  /** Libraries that are not worth downloading. */
  readonly without: RegExp | null;
  /** The directories of the binaries, relative to the root of the unpacked packages. */
  readonly unpacked: (series: string) => readonly string[];
  /** The series that each distribution packages, by a key such as "debian 12". */
  readonly distributions: Readonly<Record<string, string>>;
  /** Added to a program's arguments when it runs from an unpacked root. */
  readonly added?: (name: string, root: string) => readonly string[];
}

export interface ProvisionOptions {
  readonly cacheFolder: string;
  /** Receives one line of progress for the user. */
  readonly progress: (line: string) => void;
  /** Looks up a program on PATH. */
  readonly find?: (name: string) => Promise<string | null>;
  /** For tests: the directories of installed versions. */
  readonly installed?: (series: string) => readonly string[];
  /** If false, nothing is downloaded. */
  readonly packages?: boolean;
}

const SOURCE = "Debian packages";
const SEARCHED = `cache, installed versions, PATH, ${SOURCE}`;

export async function provisionBinaries(
  of: EngineBinaries,
  version: string | null,
  signal: AbortSignal,
  options: ProvisionOptions,
): Promise<Outcome<EngineInstallation>> {
  if (version !== null && !(of.isVersion.test(version) && of.series.includes(of.seriesOf(version)))) {
    const known = [...of.series].reverse().join(", ");
    const what = `${of.title} ${version} is not available: "${version}" is not a supported version (supported: ${known})`;
    return definiteFailure("ENGINE_VERSION_UNKNOWN", what, SEARCHED, "use a supported version");
  }
  const tried: string[] = [];
  for (const wanted of version === null ? of.series : [version]) {
    const here = await findInstalled(of, wanted, signal, options, tried);
    if (here !== null) return done(here);
  }
  const fetched = options.packages === false ? null : await fromPackages(of, version, signal, options, tried);
  return (
    fetched ?? (await provisionFailure(of, version, tried, await installedVersions(of, signal, options)))
  );
}

const matchesVersion = (of: EngineBinaries, version: string, wanted: string): boolean =>
  version === wanted || (wanted === of.seriesOf(wanted) && of.seriesOf(version) === wanted);
const cacheDirectoryOf = (of: EngineBinaries, cacheFolder: string, wanted: string) =>
  join(cacheFolder, "engines", `${of.engine}-${wanted}`);

/** The installations to inspect for these series, each as a list of directories. */
async function candidateInstallations(
  of: EngineBinaries,
  series: readonly string[],
  { find = findExecutable, installed }: Pick<ProvisionOptions, "find" | "installed">,
): Promise<(readonly string[])[]> {
  const candidates = series.flatMap((each) => installed?.(each).map((at) => [at]) ?? of.installed(each));
  const onPath = await find(of.programs[0]);
  if (onPath !== null) candidates.push(of.around(dirname(await realpath(onPath))));
  return candidates.filter(([first], at) => candidates.findIndex((other) => other[0] === first) === at);
}

async function findInstalled(
  of: EngineBinaries,
  wanted: string,
  signal: AbortSignal,
  options: ProvisionOptions,
  tried: string[],
): Promise<EngineInstallation | null> {
  const folder = cacheDirectoryOf(of, options.cacheFolder, wanted);
  const cached = await readInstallStamp(folder);
  if (cached !== null) {
    const found = cachedInstallation(of, { ...(JSON.parse(cached) as CachedSoftware), folder }, "cache");
    const unfit = of.unfit?.(found.version) ?? null;
    if (unfit === null) return found;
    tried.push(`cache: ${unfit}`);
    await removeTree(folder); // cached by an earlier release; a newer version may be available
  }
  for (const directories of await candidateInstallations(of, [of.seriesOf(wanted)], options)) {
    const at = directories[0] ?? "";
    const found = await inspectDirectories(of, directories, signal);
    if (found === null) continue;
    if ("missing" in found) tried.push(`${at} lacks ${found.missing.join(", ")}`);
    else if (!matchesVersion(of, found.version, wanted)) tried.push(`${at} has version ${found.version}`);
    else if (of.unfit?.(found.version)) tried.push(`${at}: ${of.unfit(found.version) ?? ""}`);
    else return { engine: of.engine, ...found, source: `installed in ${at}` };
  }
  return null;
}

/** Returns null if the distribution has no complete packages, with the reasons added to `tried`. */
async function fromPackages(
  of: EngineBinaries,
  version: string | null,
  signal: AbortSignal,
  { cacheFolder, progress }: ProvisionOptions,
  tried: string[],
): Promise<Outcome<EngineInstallation> | null> {
  const wanted = version ?? (await distributionSeries(of));
  if (wanted === null) {
    tried.push(`${SOURCE}: no ${of.title} version is known for this distribution`);
    return null;
  }
  const source = {
    name: SOURCE,
    folder: cacheDirectoryOf(of, cacheFolder, wanted),
    install: (staging: StagedInstall) => stagePackages(of, wanted, staging),
  };
  const installed = await installFromSources(`${of.title} ${wanted}`, [source], { signal, progress });
  if (installed.kind === "done") return done(cachedInstallation(of, installed.value));
  if (installed.kind !== "unavailable") return installed;
  tried.push(...installed.reasons);
  return null;
}

/** Returns the series that this machine's distribution packages, or null if it is unknown. */
export async function distributionSeries(of: EngineBinaries): Promise<string | null> {
  const { id, version } = await readDistribution();
  return of.distributions[`${id} ${version}`] ?? null;
}

interface FoundBinaries {
  readonly version: string;
  readonly programs: Readonly<Record<string, string>>;
}

/** Returns the binaries in these directories, or the missing ones if some are absent, or null if there is no server. */
async function inspectDirectories(
  of: EngineBinaries,
  folders: readonly string[],
  signal: AbortSignal,
  libraries: readonly string[] = [],
): Promise<FoundBinaries | { readonly missing: readonly string[] } | null> {
  const programs: Record<string, string> = {};
  const missing: string[] = [];
  for (const name of of.programs) {
    const at = await firstDirectoryWith(folders, name);
    if (at === null) missing.push(name);
    else programs[name] = at;
  }
  for (const name of of.further ?? []) {
    const at = await firstDirectoryWith(folders, name);
    if (at !== null) programs[name] = at;
  }
  const server = programs[of.programs[0]];
  if (server === undefined) return null;
  if (missing.length > 0) return { missing };
  const version = await versionOf(of, server, signal, libraries);
  return version === null ? { missing: [`a working ${of.programs[0]}`] } : { version, programs };
}

async function firstDirectoryWith(folders: readonly string[], name: string): Promise<string | null> {
  for (const folder of folders) if (await isExecutableFile(join(folder, name))) return join(folder, name);
  return null;
}

/** Runs --version in the same way as the program will run later. Returns null if it does not start, or hangs. */
async function versionOf(
  of: EngineBinaries,
  program: string,
  signal: AbortSignal,
  libraries: readonly string[],
): Promise<string | null> {
  const env = libraries.length === 0 ? {} : { LD_LIBRARY_PATH: libraries.join(":") };
  const ask = (argv: readonly string[]) =>
    runCommand(argv, { signal, env, timeoutMs: 10_000 }).catch((cause: unknown) => {
      if (cause instanceof OutlastError && cause.failure.code !== "INTERRUPTED") return null;
      throw cause;
    });
  const argv = [program, "--version"];
  const wrapped = await ask(asUnprivilegedUser(argv));
  // Root installs and adopts on hosts that forbid user namespaces, where the server later runs as an ordinary user.
  const asked = wrapped?.stderr.startsWith("unshare:") === true ? await ask(argv) : wrapped;
  return of.says.exec(asked?.stdout ?? "")?.[1] ?? null;
}

/** Unpacks the packages, checks that they have every program in the wanted version, and writes wrappers. Returns the version. */
async function stagePackages(of: EngineBinaries, wanted: string, staging: StagedInstall): Promise<string> {
  const series = of.seriesOf(wanted);
  const { root, libraries } = await stageDebianPackages(of.packages(series), staging, {
    without: of.without,
  });
  const folders = of.unpacked(series).map((folder) => join(root, folder));
  const found = await inspectDirectories(of, folders, staging.signal, libraries);
  if (found === null || "missing" in found)
    throw unusableSoftware(`the packages lack ${found?.missing.join(", ") ?? of.programs[0]}`, root);
  if (!matchesVersion(of, found.version, wanted))
    throw unusableSoftware(`the packages have version ${found.version}`, root);
  const unfit = of.unfit?.(found.version) ?? null;
  if (unfit !== null) throw unusableSoftware(unfit, root);
  for (const [name, program] of Object.entries(found.programs)) {
    const extraArguments = of.added?.(name, join(staging.final, "root")) ?? [];
    await writeWrapperScript({ name, program, libraries, extraArguments }, staging);
  }
  return found.version;
}

function cachedInstallation(
  of: EngineBinaries,
  { folder, version, source }: CachedSoftware,
  via?: string,
): EngineInstallation {
  return {
    engine: of.engine,
    version,
    programs: Object.fromEntries(
      [...of.programs, ...(of.further ?? [])].map((name) => [name, join(folder, "bin", name)]),
    ),
    source: via === undefined ? source : `${via} (${source})`,
  };
}

/** Returns the version of each complete installation on this machine, supported or not. */
export async function installedVersions(
  of: EngineBinaries,
  signal: AbortSignal,
  options: Pick<ProvisionOptions, "find" | "installed"> = {},
): Promise<string[]> {
  const versions = new Set<string>();
  for (const directories of await candidateInstallations(
    of,
    [...of.series, ...(of.olderSeries ?? [])],
    options,
  )) {
    const found = await inspectDirectories(of, directories, signal);
    if (found !== null && "version" in found) versions.add(found.version);
  }
  return [...versions];
}

/** Says which versions are installed, and how to get the wanted one or to use another. */
async function provisionFailure(
  of: EngineBinaries,
  version: string | null,
  tried: readonly string[],
  installed: readonly string[],
) {
  const distribution = await readDistribution();
  const packaged = await distributionSeries(of);
  const series = of.seriesOf(version ?? packaged ?? of.series[0] ?? "");
  const isUsable = (each: string) => of.series.includes(of.seriesOf(each)) && !of.unfit?.(each);
  const usable = installed.find(isUsable);
  const alternative = usable === undefined ? (packaged === series ? null : packaged) : of.seriesOf(usable);
  const supported = `supported: ${of.series.toReversed().join(", ")}`;
  const list = installed.map((each) =>
    of.series.includes(of.seriesOf(each)) ? each : `${each} (${supported})`,
  );
  const command = installCommand(distribution, {
    deb: of.packages(series)[0] ?? "",
    rpm: of.rpmPackages(series),
  });
  const install = `install ${of.title} ${version ?? series} with its client tools (${command}, from the project's own repository if the distribution lacks it), or put them on PATH`;
  return definiteFailure(
    "ENGINE_NOT_AVAILABLE",
    [
      `${of.title} ${version ?? ""} is not available`,
      `installed: ${list.join(", ") || "none"}`,
      ...new Set(tried),
    ]
      .join("; ")
      .replaceAll(/\s+/g, " "), // one line, whatever a program printed
    SEARCHED,
    alternative === null
      ? install
      : `for a new database, write 'version: "${alternative}"' in the plan's spec.workload; otherwise ${install}`,
  );
}
