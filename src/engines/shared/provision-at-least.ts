// Provides a server for a backup: the series that made it if this host has it or can fetch it, and otherwise the oldest later one.
import { OutlastError } from "../../core/outcome.ts";
import { isFatalInstallFailure } from "../../platform/provisioning/sources.ts";
import {
  type CopyInstallation,
  hostCannotTestError,
  type RehearsalDriver,
} from "../backup/rehearsal-contract.ts";
import {
  distributionSeries,
  type EngineBinaries,
  installedVersions,
  type ProvisionOptions,
  provisionBinaries,
} from "./provision-binaries.ts";

/** A source besides the host and its distribution. Returns null if it lacks the series, or may not download it. */
export type SeriesSource = (
  series: string,
  signal: AbortSignal,
  options: ProvisionOptions,
) => Promise<CopyInstallation | null>;

const compareSeries = (a: string, b: string): number => a.localeCompare(b, "en", { numeric: true });

/** The result throws HOST_CANNOT_TEST if no source has a suitable series. */
export const provisionAtLeast =
  (binaries: EngineBinaries, otherSource: SeriesSource = async () => null): RehearsalDriver["provision"] =>
  async ({ version, orLater }, signal, options) => {
    const packaged = await distributionSeries(binaries);
    const reasons: string[] = [];
    async function provide(series: string, allowsDownload: boolean): Promise<CopyInstallation | null> {
      // A repository of the project's own has packages with the series in their names.
      const mayBePackaged =
        packaged === null ||
        packaged === series ||
        binaries.packages(series).some((name) => name.includes(series));
      const lookup = { ...options, prefersHost: true, allowsDownload: allowsDownload && mayBePackaged };
      const provided = await provisionBinaries(binaries, series, signal, lookup);
      if (provided.kind === "done") return provided.value;
      if (isFatalInstallFailure(provided.failure)) throw new OutlastError(provided.failure);
      if (allowsDownload) reasons.push(provided.failure.what);
      // Without a version, the host's own server is a better guess than one that was fetched for another backup.
      if (version === null && !allowsDownload) return null;
      return await otherSource(series, signal, { ...options, allowsDownload });
    }

    const wanted = version === null ? null : binaries.seriesOf(version);
    const exact = binaries.series.filter((series) => series === wanted);
    const later =
      wanted === null
        ? binaries.series
        : binaries.series.filter((series) => orLater && compareSeries(series, wanted) > 0).toReversed();
    for (const group of [exact, later]) {
      const fetched =
        options.allowsDownload === false
          ? []
          : group.toSorted((a, b) => Number(b === packaged) - Number(a === packaged));
      for (const [candidates, allowsDownload] of [
        [group, false],
        [fetched, true],
      ] as const)
        for (const series of candidates) {
          const installation = await provide(series, allowsDownload);
          if (installation !== null) return installation;
        }
    }
    const [nearest] = [...exact, ...later];
    const { title } = binaries;
    if (nearest === undefined)
      throw hostCannotTestError(
        `the backup needs ${title} ${wanted}, and Outlast can run only ${binaries.series.toReversed().join(", ")}`,
        title,
        "use a release of Outlast that supports that version; a dump can also be loaded into another series with dump.version",
      );
    throw hostCannotTestError(
      reasons[0] ??
        `${title} ${nearest} is not available; installed: ${(await installedVersions(binaries, signal, options)).join(", ") || "none"}`,
      "PATH, installed versions, cache, package sources",
      `install ${title} ${nearest} with its client tools (from the project's own repository if the distribution lacks it), or put them on PATH; with micromamba installed, Outlast fetches the versions that conda-forge has`,
    );
  };
