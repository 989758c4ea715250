// Provides the server for a backup's copy: the series that made the backup if this host has it or can fetch it, and otherwise a later one.
import {
  type CopyInstallation,
  hostCannotTestError,
  type RehearsalDriver,
} from "../../backup/rehearsal-contract.ts";
import type { ProvisionOptions } from "../provision-binaries.ts";

interface Attempt {
  /** Null stands for any. */
  readonly series: string | null;
  /** Whether a server of this series would do. */
  readonly suits: (found: string) => boolean;
}

/** Where an engine's servers come from. */
export interface ServerSource {
  /** The display name, such as "MongoDB". */
  readonly title: string;
  seriesOf(version: string): string;
  /** The series to try instead of `wanted`, the best first. Null stands for any, in the argument and in the result. */
  substitutes(wanted: string | null, allowsDownload: boolean): Promise<readonly (string | null)[]>;
  /** Any later series reads the engine's dumps alike, so one that is installed saves a download. */
  readonly prefersInstalled?: boolean | undefined;
  /** Returns the reason if the series is not available. */
  provide(
    attempt: Attempt,
    signal: AbortSignal,
    options: ProvisionOptions,
  ): Promise<CopyInstallation | string>;
  remedy(wanted: string | null): string;
}

export const compareSeries = (a: string, b: string): number => a.localeCompare(b, "en", { numeric: true });

/** The result throws HOST_CANNOT_TEST if the source has no suitable series. */
export const provisionCopyFrom =
  (source: ServerSource): RehearsalDriver["provision"] =>
  async ({ version, orLater }, signal, options) => {
    const wanted = version === null ? null : source.seriesOf(version);
    const downloads = options.allowsDownload === false ? [false] : [false, true];
    const attempts: [series: string | null, allowsDownload: boolean][] =
      wanted === null ? [] : downloads.map((each) => [wanted, each]);
    for (const allowsDownload of wanted === null || orLater ? downloads : [])
      for (const series of await source.substitutes(wanted, allowsDownload))
        attempts.push([series, allowsDownload]);
    if (source.prefersInstalled === true) attempts.sort(([, a], [, b]) => Number(a) - Number(b));

    const reasons = new Map<string | null, string>();
    for (const [series, allowsDownload] of attempts) {
      const suits = (found: string) =>
        series === null ? compareSeries(found, wanted ?? "") >= 0 : found === series;
      const found = await source.provide({ series, suits }, signal, { ...options, allowsDownload });
      if (typeof found === "string") reasons.set(series, found);
      else if (suits(source.seriesOf(found.version))) return found;
    }
    const title = wanted === null ? source.title : `${source.title} ${wanted}${orLater ? " or later" : ""}`;
    throw hostCannotTestError(
      `${title} is not available: ${reasons.get(wanted)}`,
      "PATH, installed versions, cache, package sources",
      source.remedy(wanted),
    );
  };
