// Opens a watch: its target, its stored state and its records. Also removes what it has left.
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import type { ProofRecord, RecordsLocation } from "../../core/api/proof-record.ts";
import { definiteError, orThrow, OutlastError, usageError } from "../../core/outcome.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { parseApplication } from "../../plan/application/parse.ts";
import { readApplicationFile } from "../../plan/application/read-file.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { stateDirectory } from "../../platform/runtime/directories.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { tryFileLock } from "../../platform/runtime/files/file-lock.ts";
import {
  makeDirectory,
  OWNER_ONLY,
  readText,
  removeTree,
  writeFileAtomic,
} from "../../platform/runtime/files/files.ts";
import { serialQueue } from "../../platform/runtime/serial-queue.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { digestOf } from "../../storage/proof/encoding.ts";
import { STORE_TIMEOUT_MS } from "../../storage/proof/record.ts";
import { readProofs, writeProof } from "../../storage/proof/store.ts";
import { silentWatchers } from "../../storage/proof/watch-problems.ts";
import { openTarget } from "../sessions/open-targets.ts";
import { dayRecord, incidentRecord, type WatchSubject } from "./records.ts";
import { removeRuns, REQUEST_MS } from "./runs.ts";
import { resolutionMs, type WatchState, watchStateSchema } from "./state.ts";
import { createWatcher, runName } from "./watcher.ts";

export interface WatchRequest extends Omit<WatchSubject, "runBy"> {
  readonly url: string;
  readonly applicationFile: string | undefined;
  readonly location: RecordsLocation;
  readonly log: (line: string) => void;
}

const stateError = (what: string, file: string): OutlastError =>
  definiteError(
    "WATCH_STATE_FAILED",
    3,
    what,
    file,
    "check the file and its disk, or set OUTLAST_STATE; moving the file away forgets an outage that has not been recorded",
  );

async function openSession(request: WatchRequest, stack: AsyncDisposableStack) {
  const { name, url, location } = request;
  const applicationText = await readApplicationFile(request.applicationFile);
  const application = applicationText === null ? null : parseApplication(applicationText, "--application");
  if (application?.remove === null)
    throw usageError(
      "a watcher must be able to remove its rows",
      "--application",
      "add a 'remove' request to the application file",
    );
  const directory = join(stateDirectory(), "watches", name);
  const file = join(directory, "state.json");
  const failed = (cause: unknown): never => {
    throw stateError(`the watcher's state cannot be read or stored: ${errorMessage(cause)}`, file);
  };
  await makeDirectory(directory, 0o700).catch(failed);
  if (stack.use(await tryFileLock(directory, "r")) === null)
    throw definiteError(
      "WATCH_RUNNING",
      4,
      `another process watches ${name} on this host`,
      directory,
      "stop it first; a second watch needs another --name",
    );
  const text = await readText(file).catch(failed);
  const stored = text === null ? null : watchStateSchema.safeParse(parseJsonOrNull(text)).data;
  if (stored === undefined) throw stateError("the watcher's state is damaged, or from a later release", file);
  const inTurn = serialQueue();
  return {
    directory,
    stored,
    /** The runs are found even if the state is lost, and those of a watcher with another state directory are left alone. */
    prefix: stored?.prefix ?? `w${digestOf([hostname(), directory]).slice(-6)}`,
    subject: { ...request, runBy: { host: hostname(), user: userInfo().username } },
    async openRun(run: string) {
      const target = await openTarget(url, run, application);
      if (stored === null || stored.target === target.displayUrl) return target;
      await target[Symbol.asyncDispose]();
      throw usageError(
        `${name} is a watch of ${stored.target}`,
        target.displayUrl,
        "specify that URL, or choose another --name",
      );
    },
    saveState: (state: WatchState) =>
      inTurn(() => writeFileAtomic(file, JSON.stringify(state), OWNER_ONLY)).catch(failed),
    storeRecords: (records: readonly ProofRecord[]) =>
      withTimeout(STORE_TIMEOUT_MS, null, async (signal) => {
        for (const record of records) await writeProof(location, record, signal);
      }),
  };
}

/** A first start needs a target and a records location that work. A later one does not, because it may fall into an outage. */
export async function openWatch(request: WatchRequest, stack: AsyncDisposableStack, signal: AbortSignal) {
  const { stored, prefix, subject, openRun, saveState, storeRecords } = await openSession(request, stack);
  const { log, deadlineMs, objectives } = request;
  const settings = { deadlineMs, objectives };
  const startMs = Date.parse(clock.wall());
  const run = { name: runName(prefix, startMs), startMs, acknowledged: [] };
  await using target = await openRun(run.name);
  async function begin(): Promise<WatchState> {
    await withTimeout(STORE_TIMEOUT_MS, signal, (bounded) =>
      readProofs(request.location, bounded, request.name),
    );
    const { product, writesTo, readOnly, durability } = orThrow(
      await withTimeout(REQUEST_MS, signal, (bounded) => target.inspect(bounded)),
    );
    if (readOnly !== null)
      throw definiteError(
        "READ_ONLY",
        3,
        `the target is read-only: ${readOnly}`,
        target.displayUrl,
        "specify the primary, or list all database hosts so that they are tried in turn",
      );
    log(
      `${product}: writes to ${writesTo}, which it replaces every few hours${durability === undefined ? "" : `; durability: ${durability}`}`,
    );
    orThrow(await removeRuns(target, { prefix }, signal));
    orThrow(await withTimeout(3 * REQUEST_MS, signal, (bounded) => target.prepare(bounded)));
    const empty = {
      lastSecond: 0,
      probedMs: null,
      days: [],
      outage: null,
      uncheckedGapMs: null,
      incidents: [],
      events: [],
    };
    const state = {
      format: "outlast-watch=1",
      prefix,
      target: target.displayUrl,
      product,
      settings,
      runs: [run],
      ...empty,
    } as const;
    await saveState(state);
    return state;
  }
  const state = stored === null ? await begin() : { ...stored, settings };
  log(
    `watching ${target.displayUrl} with one write a second; outages are measured to ${resolutionMs(deadlineMs) / 1_000} s`,
  );
  return createWatcher({ ...subject, state, openRun, saveState, storeRecords, clock });
}

/** Removes the watch's data from the target, records that it has ended, and forgets it. Watchers of the name that have gone silent end too. */
export async function cleanWatch(request: WatchRequest, signal: AbortSignal): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const { directory, stored, prefix, subject, openRun, storeRecords } = await openSession(request, stack);
  await using target = await openRun(runName(prefix, 0));
  const { records } = await withTimeout(STORE_TIMEOUT_MS, signal, (bounded) =>
    readProofs(request.location, bounded, request.name),
  );
  await storeRecords(
    silentWatchers(records, Date.parse(clock.wall())).map((day) => ({
      ...day,
      observed: { ...day.observed, isLast: true },
    })),
  );
  if (stored !== null) {
    const { incidents, outage, days } = stored;
    const watched = { ...subject, ...stored.settings };
    const open = outage === null ? [] : [incidentRecord(watched, stored, outage, false)];
    await storeRecords([...incidents, ...open, ...days.map((day) => dayRecord(watched, stored, day, true))]);
    // The state goes first: a watcher that found it without its runs would report their writes as lost.
    await removeTree(directory);
  }
  const removed = orThrow(await removeRuns(target, { prefix, known: stored?.runs ?? [] }, signal));
  request.log(
    removed.length === 0
      ? `the target has no data of ${request.name} from this host`
      : `removed the data of ${request.name} from ${target.displayUrl}`,
  );
}
