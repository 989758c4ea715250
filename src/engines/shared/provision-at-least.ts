// Provides a server that can load a dump: the oldest supported series that is not older than the dump's.
import { orThrow } from "../../core/outcome.ts";
import type { RehearsalDriver } from "../backup/rehearsal-contract.ts";
import { distributionSeries, type EngineBinaries, provisionBinaries } from "./provision-binaries.ts";

const isAtLeast = (series: string, wanted: string): boolean =>
  series.localeCompare(wanted, "en", { numeric: true }) >= 0;

export const provisionAtLeast =
  (binaries: EngineBinaries): RehearsalDriver["provision"] =>
  async ({ version, orLater }, signal, options) => {
    const wanted = version === null ? null : binaries.seriesOf(version);
    if (wanted === null || !orLater)
      return orThrow(await provisionBinaries(binaries, wanted, signal, options));
    const candidates = binaries.series.filter((series) => isAtLeast(series, wanted)).toReversed();
    for (const series of candidates) {
      const installed = await provisionBinaries(binaries, series, signal, {
        ...options,
        allowsDownload: false,
      });
      if (installed.kind === "done") return installed.value;
    }
    const packaged = await distributionSeries(binaries);
    const series = candidates.find((each) => each === packaged) ?? candidates[0] ?? wanted;
    return orThrow(await provisionBinaries(binaries, series, signal, options));
  };
