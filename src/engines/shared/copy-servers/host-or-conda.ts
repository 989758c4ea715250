// The servers of an engine that is only rehearsed: the one on PATH, and conda-forge's, which are installed into the cache.
// A series is the first two numbers of a version, such as "8.4".
import { realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import { versionSeries } from "../../../core/text/version-number.ts";
import { OutlastError } from "../../../core/outcome.ts";
import {
  CONDA_FORGE,
  CONDA_PREFIX,
  condaForgeProblem,
  installCondaPackages,
} from "../../../platform/provisioning/conda-forge.ts";
import {
  type CachedSoftware,
  findCachedSoftware,
  installFromSources,
  type SoftwareSource,
  unusableSoftware,
} from "../../../platform/provisioning/sources.ts";
import { findExecutable, runCommand } from "../../../platform/runtime/process.ts";
import type { CopyInstallation } from "../../backup/rehearsal-contract.ts";
import type { ServerSource } from "./provision.ts";

export interface ProgramSet extends Pick<ServerSource, "title" | "prefersInstalled"> {
  /** The first is the server, which reports the version. */
  readonly programs: readonly [string, ...string[]];
  /** Extracts the version from the server's --version output. It must not match another product's server of the same name. */
  readonly versionOutputPattern: RegExp;
  /** Match specifications, such as "mongodb=8.0". For null, those of the newest version. */
  readonly condaPackages: (series: string | null) => readonly string[];
  /** The packages that a user would install, for the remedy. */
  readonly hostPackages: string;
}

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

export const hostOrCondaServers = (set: ProgramSet): ServerSource => ({
  title: set.title,
  seriesOf: versionSeries,
  prefersInstalled: set.prefersInstalled,
  substitutes: async () => [null],
  async provide({ series, suits }, signal, options) {
    const { cacheDirectory, progress, findProgram = findExecutable, allowsDownload } = options;
    // The version comes from a backup's header, and becomes part of a path.
    if (series !== null && !/^\d+(?:\.\d+)?$/.test(series)) return "that is not a version";
    const source: SoftwareSource = {
      name: CONDA_FORGE,
      directory: join(cacheDirectory, "engines", `conda-${set.programs[0]}-${series ?? "newest"}`),
      skipReason: () => condaForgeProblem(findProgram),
      async install(staging) {
        const specs = set.condaPackages(series);
        const bin = await installCondaPackages({ specs, withDependencies: true }, staging);
        const installed = await versionOf(set, join(bin, set.programs[0]), signal);
        if (installed === null) throw unusableSoftware(`${set.programs[0]} does not start`, bin);
        return installed;
      },
    };
    const onHost = await findOnHost(set, findProgram, signal);
    const reason = `PATH: ${typeof onHost === "string" ? onHost : `the version is ${onHost.version}`}`;
    if (allowsDownload === false) {
      const cached = await findCachedSoftware([source]);
      const installed = [
        typeof onHost === "string" ? [] : onHost,
        cached ? condaInstallation(set, cached) : [],
      ];
      return installed.flat().find(({ version }) => suits(versionSeries(version))) ?? reason;
    }
    const title = `${set.title} ${series ?? ""}`.trim();
    const installed = await installFromSources(title, [source], { signal, progress });
    if (installed.kind === "unavailable") return [reason, ...installed.reasons].join("; ");
    if (installed.kind !== "done") throw new OutlastError(installed.failure);
    return condaInstallation(set, installed.value);
  },
  remedy: () =>
    `install ${set.hostPackages}, and put ${set.programs.join(" and ")} on PATH; or install micromamba, with which Outlast fetches the versions that conda-forge has`,
});
