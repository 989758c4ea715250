// Provides a server and its tools for a rehearsal: those on PATH, or else conda-forge's, which are installed into the cache.
// A series is the first two numbers of a version, such as "8.4".
import { realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import { OutlastError } from "../../core/outcome.ts";
import {
  CONDA_FORGE,
  CONDA_PREFIX,
  condaForgeProblem,
  installCondaPackages,
} from "../../platform/provisioning/conda-forge.ts";
import {
  type CachedSoftware,
  findCachedSoftware,
  installFromSources,
  type SoftwareSource,
  unusableSoftware,
} from "../../platform/provisioning/sources.ts";
import { findExecutable, runCommand } from "../../platform/runtime/process.ts";
import {
  type CopyInstallation,
  hostCannotTestError,
  type RehearsalDriver,
} from "../backup/rehearsal-contract.ts";

export interface ProgramSet {
  /** The display name, such as "MongoDB". */
  readonly title: string;
  /** The first is the server, which reports the version. */
  readonly programs: readonly [string, ...string[]];
  /** Extracts the version from the server's --version output. It must not match another product's server of the same name. */
  readonly versionOutputPattern: RegExp;
  /** Match specifications, such as "mongodb=8.0". For null, those of the newest version. */
  readonly condaPackages: (series: string | null) => readonly string[];
  /** The packages that a user would install, for the remedy. */
  readonly hostPackages: string;
}

const seriesOf = (version: string): string => version.split(".").slice(0, 2).join(".");

async function versionOf(set: ProgramSet, server: string, signal: AbortSignal): Promise<string | null> {
  const { stdout } = await runCommand([server, "--version"], { signal });
  return set.versionOutputPattern.exec(stdout)?.[1] ?? null;
}

/** Returns the reason if the host has no complete installation. */
async function findOnHost(
  set: ProgramSet,
  find: (name: string) => Promise<string | null>,
  signal: AbortSignal,
): Promise<CopyInstallation | string> {
  const onPath = await find(set.programs[0]);
  if (onPath === null) return `there is no ${set.programs[0]}`;
  const version = await versionOf(set, onPath, signal);
  if (version === null) return `${onPath} does not report a version of ${set.title}`;
  const directory = dirname(await realpath(onPath));
  const programs: Record<string, string> = {};
  for (const name of set.programs) {
    const path = (await findExecutable(name, [directory, join(directory, "../bin")])) ?? (await find(name));
    if (path === null) return `there is no ${name}`;
    programs[name] = await realpath(path); // the isolated environment may lack the link
  }
  return { version, programs, source: `installed in ${directory}` };
}

const condaInstallation = (set: ProgramSet, { directory, version }: CachedSoftware): CopyInstallation => ({
  version,
  programs: Object.fromEntries(
    set.programs.map((name) => [name, join(directory, CONDA_PREFIX, "bin", name)]),
  ),
  source: CONDA_FORGE,
});

/** The result throws HOST_CANNOT_TEST if no source has a suitable version. */
export const provisionFromHostOrConda =
  (set: ProgramSet): RehearsalDriver["provision"] =>
  async ({ version, orLater }, signal, options) => {
    const { cacheDirectory, progress, findProgram = findExecutable, allowsDownload = true } = options;
    const wanted = version === null ? null : seriesOf(version);
    const isSuitable = (found: { readonly version: string }): boolean => {
      const order = seriesOf(found.version).localeCompare(wanted ?? "", "en", { numeric: true });
      return wanted === null || order === 0 || (orLater && order > 0);
    };
    const onHost = await findOnHost(set, findProgram, signal);
    if (typeof onHost !== "string" && isSuitable(onHost)) return onHost;
    const reasons = [`PATH: ${typeof onHost === "string" ? onHost : `the version is ${onHost.version}`}`];

    const sourceOf = (series: string | null): SoftwareSource => ({
      name: CONDA_FORGE,
      directory: join(cacheDirectory, "engines", `conda-${set.programs[0]}-${series ?? "newest"}`),
      skipReason: () => (allowsDownload ? condaForgeProblem(findProgram) : "downloads are disabled"),
      async install(staging) {
        const specs = set.condaPackages(series);
        const bin = await installCondaPackages({ specs, withDependencies: true }, staging);
        const installed = await versionOf(set, join(bin, set.programs[0]), signal);
        if (installed === null) throw unusableSoftware(`${set.programs[0]} does not start`, bin);
        return installed;
      },
    });
    // The version comes from a backup's header, and becomes part of a path.
    const exact = wanted !== null && /^\d+(?:\.\d+)?$/.test(wanted) ? [sourceOf(wanted)] : [];
    const newest = sourceOf(null);
    for (const source of [...exact, newest]) {
      const cached = await findCachedSoftware([source]);
      if (cached !== null && isSuitable(cached)) return condaInstallation(set, cached);
    }
    const title = wanted === null ? set.title : `${set.title} ${wanted}${orLater ? " or later" : ""}`;
    for (const source of wanted === null || orLater ? [...exact, newest] : exact) {
      const installed = await installFromSources(title, [source], { signal, progress });
      if (installed.kind === "unavailable") reasons.push(...installed.reasons);
      else if (installed.kind !== "done") throw new OutlastError(installed.failure);
      else if (isSuitable(installed.value)) return condaInstallation(set, installed.value);
      else reasons.push(`${CONDA_FORGE}: the newest version is ${installed.value.version}`);
    }
    throw hostCannotTestError(
      `${title} is not available: ${[...new Set(reasons)].join("; ")}`,
      `PATH, ${CONDA_FORGE}`,
      `install ${set.hostPackages}, and put ${set.programs.join(" and ")} on PATH; or install micromamba, with which Outlast fetches the versions that conda-forge has`,
    );
  };
