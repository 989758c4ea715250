// Provides the server for a copy: production's version if any source has it, and client programs that can read the dump.
import { join } from "node:path";
import { OutlastError } from "../../../../core/outcome.ts";
import type { RehearsalDriver } from "../../../backup/rehearsal-contract.ts";
import { packagedServers, type SeriesSource } from "../../../shared/copy-servers/packaged.ts";
import { provisionCopyFrom } from "../../../shared/copy-servers/provision.ts";
import { provisionBinaries } from "../../../shared/provision-binaries.ts";
import { installNewerSeries, isNewerSeries, NEWER_CACHE } from "../../provision/newer-series.ts";
import { POSTGRESQL } from "../../provision/provision.ts";

/** A copy can run a series that no plan can name yet. */
const BINARIES = { ...POSTGRESQL, series: ["19", ...POSTGRESQL.series] };

const fromNewerCache: SeriesSource = async (series, signal, options) => {
  if (!isNewerSeries(series)) return null;
  const cacheDirectory = join(options.cacheDirectory, NEWER_CACHE);
  if (options.allowsDownload !== false) {
    const installed = await installNewerSeries(series, cacheDirectory, {
      signal,
      progress: options.progress,
    });
    if (installed.kind !== "done" && installed.kind !== "unavailable")
      throw new OutlastError(installed.failure);
  }
  const onlyCache = {
    cacheDirectory,
    findProgram: async () => null,
    installed: () => [],
    allowsDownload: false,
  };
  const cached = await provisionBinaries(BINARIES, series, signal, { ...options, ...onlyCache });
  return cached.kind === "done" ? cached.value : null;
};
const provisionSeries = provisionCopyFrom(packagedServers(BINARIES, fromNewerCache));

export const provisionCopyServer: RehearsalDriver["provision"] = async (wanted, signal, options) => {
  const server = await provisionSeries(wanted, signal, options);
  const { clientVersion = null } = wanted;
  if (!(Number(clientVersion) > Number.parseInt(server.version, 10))) return server;
  const client = await provisionSeries({ version: clientVersion, orLater: true }, signal, options);
  const { psql = "", pg_restore = "" } = client.programs;
  return { ...server, programs: { ...server.programs, psql, pg_restore } };
};
