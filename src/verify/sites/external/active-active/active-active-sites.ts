// Measures a user-managed active/active database, given one URL for each site (docs/how-to/active-active.md#measure-your-own-database).
//
//   inspect ─► open the accounts, check replication ─► clients and polls at every site ─► the user's fault and heal
//           ─► wait for the sites to settle ─► read back every site ─► delete the run's rows
import { dirname } from "node:path";
import { type HistoryWriter, openHistoryWriter } from "../../../../checkers/history/write.ts";
import type { Operation } from "../../../../core/history.ts";
import { definiteError, orThrow } from "../../../../core/outcome.ts";
import { reportedElsewhere } from "../../../../core/reported-elsewhere.ts";
import type { TargetFacts } from "../../../../engines/contracts/target.ts";
import { throwIfInterrupted } from "../../../../platform/runtime/interrupted.ts";
import { waitUntil } from "../../../../platform/runtime/poll.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import type { DrillSites, OpenDrillSites } from "../../contract.ts";
import { measurementFinisher } from "../finish-measurement.ts";
import { markerRecorder } from "../record-markers.ts";
import { requirePoolsForObjective } from "../start-clients.ts";
import { openSiteAccounts, pollSiteAccounts, recordFinalReads, type SitesReadBack } from "./accounts.ts";
import { catchUp, readSites } from "./catch-up.ts";
import { type ActiveActiveMeasurement, activeActiveCriteria, emptiesAccount } from "./measurement.ts";
import { removeRunFromSites } from "./remove-run.ts";
import { runSiteClients } from "./site-clients.ts";
import { accountKeysOf, recorderFor, type SiteRun } from "./site-run.ts";
import { pinToOwnServers, type Site, SITE_REQUEST_MS } from "./site.ts";

const SERVED_WITHIN_MS = 10_000;
const SERVED_POLL_MS = 50;

interface RunningSites {
  readonly history: HistoryWriter;
  readonly siteRun: SiteRun;
  /** Settles when all clients have stopped. */
  readonly clients: Promise<void>;
  readonly polls: Promise<void>;
}

/** Writes nothing. Throws if the site cannot be measured, or if its server is that of an earlier site. */
async function inspectSite({ name, target }: Site, signal: AbortSignal): Promise<TargetFacts> {
  const opened = await withTimeout(SITE_REQUEST_MS, signal, (bounded) => target.connect(bounded));
  throwIfInterrupted(signal);
  orThrow(opened).end();
  const inspected = await withTimeout(SITE_REQUEST_MS, signal, (bounded) => target.inspect(bounded));
  throwIfInterrupted(signal);
  const facts = orThrow(inspected);
  if (facts.readOnly === null) return facts;
  throw definiteError(
    "READ_ONLY",
    3,
    `site ${name} is read-only: ${facts.readOnly}`,
    target.displayUrl,
    "give a server that accepts writes; to measure a primary and its standby, use a URL and --replica",
  );
}

/** Stops all tasks as soon as one ends, and rejects only after all have ended, so that none outlives the history. */
async function runTogether(tasks: readonly Promise<void>[], controller: AbortController): Promise<void> {
  const results = await Promise.allSettled(tasks.map((task) => task.finally(() => controller.abort())));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

export const activeActiveSites =
  (measurement: ActiveActiveMeasurement): OpenDrillSites =>
  (originNs) =>
    sitesOf(measurement, originNs);

function sitesOf(measurement: ActiveActiveMeasurement, originNs: bigint): DrillSites {
  const { settings, exercise, clock, signal, onProgress, announce } = measurement;
  const { run, clients: kinds, ratePerSecond, deadlineMs, seed } = settings;
  const { accounts, settleMs } = settings.activeActive;
  const load = { ratePerSecond, deadlineMs, profiles: kinds };
  const nowNs = () => Number(clock.nowNs() - originNs);
  const report = (phase: string) => onProgress({ kind: "phase", phase });
  const [stopClients, stopPolls] = [new AbortController(), new AbortController()];
  const clientsSignal = AbortSignal.any([signal, stopClients.signal]);
  const cleanUp = new AsyncDisposableStack();
  const servedSites = new Set<string | undefined>();
  const lastErrors = new Map<string | undefined, string>();
  let sharedServer: string | null = null;
  let product = "";
  let running: RunningSites | null = null;
  let readBack: SitesReadBack = { failures: [], unreadSites: [] };
  let isHealed = false;
  let ranOutBeforeHeal = false;

  const sites = pinToOwnServers(measurement.sites, ({ what }) => {
    sharedServer ??= what;
  });
  const [firstSite] = sites;
  if (firstSite === undefined) throw new RangeError("a measurement without sites");
  const { name, planText, environment, saveLogs, observe, criteria } = measurementFinisher(
    { ...measurement, target: firstSite.target, replicas: [] },
    () => product,
  );

  function followClient(operation: Operation): void {
    observe(operation);
    const { site, op, outcome, error, errorMessage } = operation;
    if (error !== undefined) lastErrors.set(site, [error, errorMessage ?? []].flat().join(" "));
    if (op === "append" && outcome === "ok") servedSites.add(site);
    if (!emptiesAccount(operation) || clientsSignal.aborted) return;
    // Further load would only read, and a fault would then seem to overwrite nothing.
    ranOutBeforeHeal = !isHealed;
    report("an account's balance has run out, which ends the run");
    stopClients.abort();
  }

  async function waitUntilServed({ clients }: RunningSites): Promise<void> {
    await waitUntil(() => servedSites.size >= sites.length, {
      clock,
      intervalMs: SERVED_POLL_MS,
      timeoutMs: SERVED_WITHIN_MS + deadlineMs,
      signal: clientsSignal,
    });
    throwIfInterrupted(signal);
    const unserved = sites.find((site) => !servedSites.has(site.name));
    if (unserved === undefined) return;
    stopClients.abort();
    await clients;
    throw definiteError(
      "NO_CLIENT_SUCCESS",
      3,
      `site ${unserved.name} acknowledged no client's write before the fault; the last error was ${lastErrors.get(unserved.name) ?? "none"}`,
      unserved.target.displayUrl,
      "check that the site is serving requests; if it is only slow, increase --deadline",
    );
  }

  async function removeRows(): Promise<void> {
    report("removing the test data");
    for (const { what, where } of await removeRunFromSites(sites, run, clock))
      report(
        `NOT REMOVED: run ${run} at ${where} (${what}); remove its rows later with 'outlast measure clean' and the same --site options`,
      );
  }

  function requireRunning(): RunningSites {
    if (running === null) throw new RangeError("no clients were started");
    return running;
  }

  return {
    name,
    planText,
    environment,
    saveLogs,
    async waitUntilReady() {
      requirePoolsForObjective(settings, firstSite.target);
      const inspected: (Site & TargetFacts)[] = [];
      for (const site of sites) inspected.push({ ...site, ...(await inspectSite(site, signal)) });
      const distinct = (field: "product" | "durability") =>
        [...new Set(inspected.flatMap((site) => site[field] ?? []))].join(" / ");
      product = distinct("product");
      const durability = distinct("durability");
      await announce([
        ...inspected.map(
          (site) => `${site.name}: ${site.target.displayUrl}: ${site.product}; writes to ${site.writesTo}`,
        ),
        `durability: ${durability}`,
        `the sites will make conflicting updates to ${accounts} test rows; all test rows are deleted at the end`,
        `${ratePerSecond * kinds.length} operations/s at most at each site`,
      ]);
      throwIfInterrupted(signal);
      return { scenario: "measure", site: null, load, seed, durability };
    },

    async startClients({ historyPath, logsDirectory }) {
      const history = await openHistoryWriter(historyPath, {
        history: "outlast/v1",
        origin: new Date(Date.parse(clock.wall()) - nowNs() / 1e6).toISOString(),
        uncertaintyNs: 0,
        meta: { monotonicOriginNs: originNs.toString(), seed, ...load },
      });
      cleanUp.defer(removeRows);
      cleanUp.use(history);
      const record = recorderFor((operation) => history.append(operation));
      const siteRun = { sites, run, accountKeys: accountKeysOf(run, accounts), record, nowNs, clock };
      await openSiteAccounts(siteRun, firstSite, settleMs, signal);
      const onOperation = (operation: Operation) => {
        history.append(operation);
        followClient(operation);
      };
      // A purchase after the heal would make an account equal again, even if replication never resolves its conflict.
      const mayPurchase = () => !isHealed;
      const clients = runTogether(
        sites.map((site, siteIndex) =>
          runSiteClients(
            measurement,
            { site, siteIndex, originNs, logsDirectory, mayPurchase, onOperation },
            clientsSignal,
          ),
        ),
        stopClients,
      );
      const pollsSignal = AbortSignal.any([signal, stopPolls.signal]);
      const polls = runTogether([pollSiteAccounts(siteRun, deadlineMs, pollsSignal)], stopClients);
      // Their errors are thrown by `runFault` and `readBack`.
      const stopped = Promise.all([clients, polls].map((task) => task.catch(reportedElsewhere)));
      cleanUp.defer(async () => {
        stopClients.abort();
        stopPolls.abort();
        await stopped;
      });
      running = { history, siteRun, clients, polls };
      await waitUntilServed(running);
    },

    predict: () => null,

    async runFault({ historyPath }) {
      const { history, clients } = requireRunning();
      report(exercise.instructions);
      const recordMarker = markerRecorder(history, originNs, onProgress);
      await exercise.run(
        (marker) => {
          isHealed = marker.kind === "heal";
          recordMarker(marker);
        },
        dirname(historyPath),
        clientsSignal,
      );
      stopClients.abort();
      await clients;
      throwIfInterrupted(signal);
      return { redundancyRestoredAtMs: null };
    },

    async readBack() {
      const { history, siteRun, polls } = requireRunning();
      report(`waiting up to ${settleMs / 1_000} s for the sites to converge`);
      // The polls time the convergence, so they continue meanwhile. The final reads must come after the last poll.
      await catchUp(siteRun, "end", settleMs, signal);
      stopPolls.abort();
      await polls;
      readBack = recordFinalReads(siteRun, await readSites(siteRun, "end", signal), settleMs);
      await history.close();
      return { failures: [] }; // They are among the reasons why the run is inconclusive.
    },

    criteria: () =>
      activeActiveCriteria(
        { ...criteria(), failedCommands: exercise.failedCommands?.() ?? [] },
        sites.map((site) => site.name),
        { readBack, sharedServer, ranOutBeforeHeal },
      ),

    [Symbol.asyncDispose]: () => cleanUp.disposeAsync(),
  };
}
