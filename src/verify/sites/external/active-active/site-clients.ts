// Runs the clients of one site. They appear in the history as a region with the site's name.
import { join } from "node:path";
import type { OutlastEvent } from "../../../../core/event.ts";
import type { Operation } from "../../../../core/history.ts";
import { openLineWriter } from "../../../../platform/runtime/files/line-files.ts";
import { startLog } from "../../../../platform/runtime/log.ts";
import { runLoad } from "../../../load/run-load.ts";
import { measurementSchedule } from "../measurement.ts";
import { longestRunMs, startMeasurementClients } from "../start-clients.ts";
import type { ActiveActiveMeasurement } from "./measurement.ts";
import type { Site } from "./site.ts";

export interface SiteClientsOptions {
  readonly site: Site;
  readonly siteIndex: number;
  readonly originNs: bigint;
  readonly logsDirectory: string;
  readonly mayPurchase: () => boolean;
  readonly onOperation: (operation: Operation) => void;
}

/** Runs until the signal, or until the sites together have reached the row limit. */
export async function runSiteClients(
  { settings, sites, clock, onProgress }: ActiveActiveMeasurement,
  { site, siteIndex, originNs, logsDirectory, mayPurchase, onOperation }: SiteClientsOptions,
  signal: AbortSignal,
): Promise<void> {
  const { clients: kinds, ratePerSecond, deadlineMs, activeActive } = settings;
  await using stack = new AsyncDisposableStack();
  const log = await openLineWriter(join(logsDirectory, `${site.name}-clients.jsonl`));
  stack.defer(() => log.close());
  const { profiles } = stack.use(startMeasurementClients(kinds, site.target, clock));
  // Each site's clients count their processes from 0, but all write to one history.
  const unique = (id: number) => id * sites.length + siteIndex;
  const append = ({ process, session = process, ...operation }: Operation) =>
    onOperation({ process: unique(process), session: unique(session), site: site.name, ...operation });
  await runLoad(
    {
      settings: {
        ...measurementSchedule({ ...settings, location: site.name }, false),
        accounts: activeActive.accounts,
      },
      profiles,
      mayPurchase,
      deadlineMs,
      originNs,
      maxDurationMs: longestRunMs(site.target, ratePerSecond * sites.length, kinds),
      history: { append },
      clock,
      log: startLog("load", site.name, clock, (line) => {
        const event = JSON.parse(line) as OutlastEvent;
        if (event.event !== "load-progress") log.write(line.trimEnd());
        onProgress({ kind: "event", event });
      }),
    },
    signal,
  );
}
