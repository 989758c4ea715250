// The servers of an engine that distributions package: those on this host, the distribution's, and those of one further source.
import { OutlastError } from "../../../core/outcome.ts";
import { isFatalInstallFailure } from "../../../platform/provisioning/sources.ts";
import type { CopyInstallation } from "../../backup/rehearsal-contract.ts";
import {
  distributionSeries,
  type EngineBinaries,
  type ProvisionOptions,
  provisionBinaries,
} from "../provision-binaries.ts";
import { compareSeries, type ServerSource } from "./provision.ts";

/** Returns null if it lacks the series, or may not download it. */
export type SeriesSource = (
  series: string,
  signal: AbortSignal,
  options: ProvisionOptions,
) => Promise<CopyInstallation | null>;

export const packagedServers = (binaries: EngineBinaries, otherSource: SeriesSource): ServerSource => ({
  title: binaries.title,
  seriesOf: binaries.seriesOf,
  async substitutes(wanted, allowsDownload) {
    // Without a version, the host's own server is a better guess than one that was fetched for another backup.
    if (wanted === null && !allowsDownload) return [null];
    const later =
      wanted === null
        ? binaries.series
        : binaries.series.filter((series) => compareSeries(series, wanted) > 0).toReversed();
    const packaged = allowsDownload ? await distributionSeries(binaries) : null;
    return later.toSorted((a, b) => Number(b === packaged) - Number(a === packaged));
  },
  async provide({ series }, signal, options) {
    if (series !== null && !binaries.series.includes(series))
      return `Outlast can run only ${binaries.series.toReversed().join(", ")}`;
    // A repository of the project's own has packages with the series in their names.
    const mayBePackaged =
      series !== null &&
      ([null, series].includes(await distributionSeries(binaries)) ||
        binaries.packages(series).some((name) => name.includes(series)));
    const allowsDownload = options.allowsDownload !== false && mayBePackaged;
    const lookup = { ...options, prefersHost: true, allowsDownload };
    const provided = await provisionBinaries(binaries, series, signal, lookup);
    if (provided.kind === "done") return provided.value;
    if (isFatalInstallFailure(provided.failure)) throw new OutlastError(provided.failure);
    const other = series === null ? null : await otherSource(series, signal, options);
    return other ?? provided.failure.what.replace(/^.*? is not available; /, "");
  },
  remedy(wanted) {
    const { title, series } = binaries;
    const nearest = wanted === null ? series[0] : series.findLast((each) => compareSeries(each, wanted) >= 0);
    return nearest === undefined
      ? "use a release of Outlast that supports that version; a dump can also be loaded into another series with dump.version"
      : `install ${title} ${nearest} with its client tools (from the project's own repository if the distribution lacks it), or put them on PATH; with micromamba installed, Outlast fetches the versions that conda-forge has`;
  },
});
