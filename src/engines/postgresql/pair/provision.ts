// Provides a PostgreSQL that can distinguish local changes from replicated ones: 18 or 17. The order is: installed or cached, the
// distribution's packages if they have the series, then the sources of ../provision/newer-series.ts, and finally 17 from the distribution.
import { join } from "node:path";
import type { Outcome } from "../../../core/outcome.ts";
import { isFatalInstallFailure } from "../../../platform/provisioning/sources.ts";
import type { EngineInstallation } from "../../contracts/engine.ts";
import { installNewerSeries, NEWER_CACHE, type NewerSeries } from "../provision/newer-series.ts";
import { isInDistribution, type ProvisionOptions, provisionPostgresql } from "../provision/provision.ts";

const SERIES = ["18", "17"] as const satisfies readonly NewerSeries[];

export async function provisionPair(
  version: string | null,
  signal: AbortSignal,
  options: ProvisionOptions,
): Promise<Outcome<EngineInstallation>> {
  for (const each of version === null ? SERIES : [version]) {
    const installed = await provisionPostgresql(each, signal, { ...options, allowsDownload: false });
    if (installed.kind === "done") return installed;
  }
  const fromDistribution = () => provisionPostgresql(version ?? "17", signal, options);
  const series = SERIES.find((each) => version === null || version.split(".")[0] === each);
  if (series === undefined || options.allowsDownload === false) return await fromDistribution();

  const { progress } = options;
  const cacheDirectory = join(options.cacheDirectory, NEWER_CACHE);
  const fromNewerCache = () =>
    provisionPostgresql(version ?? series, signal, {
      cacheDirectory,
      progress,
      findProgram: async () => null,
      installed: () => [],
      allowsDownload: false,
    });
  const cached = await fromNewerCache();
  if (cached.kind === "done") return cached;
  if (await isInDistribution(series)) {
    const packaged = await provisionPostgresql(version ?? series, signal, options);
    if (packaged.kind === "done" || isFatalInstallFailure(packaged.failure)) return packaged;
  }
  const fetched = await installNewerSeries(series, cacheDirectory, { signal, progress });
  if (fetched.kind === "done") {
    const provided = await fromNewerCache();
    if (provided.kind === "done") return provided;
    progress(
      `cannot use PostgreSQL ${fetched.value.version} (${fetched.value.source}): ${provided.failure.what}`,
    );
  } else if (fetched.kind !== "unavailable") return fetched;
  return await fromDistribution();
}
