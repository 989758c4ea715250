// Runs the watcher on virtual time, against a database in memory that knows the truth.
import type { ProofRecord } from "../../../src/core/api/proof-record.ts";
import { done, type Outcome } from "../../../src/core/outcome.ts";
import type { MeasurementTarget } from "../../../src/engines/contracts/engine.ts";
import { definiteFailure } from "../../../src/engines/shared/failures.ts";
import { withClock } from "../../../src/platform/runtime/clock.ts";
import { decodeProof, encodeProof } from "../../../src/storage/proof/encoding.ts";
import { type WatchState, watchStateSchema } from "../../../src/verify/watch/state.ts";
import { createWatcher } from "../../../src/verify/watch/watcher.ts";
import { clockOn, startVirtualTime } from "../../support/virtual-time.ts";

export const START_MS = Date.parse("2027-01-01T23:00:00Z");

const settings = {
  objectives: { recoveryTimeMs: 30_000, loss: { unit: "writes", most: 0 } },
  deadlineMs: 1_000,
} as const;

export function simulateWatch() {
  const clock = clockOn(startVirtualTime(), START_MS);
  const database = {
    isUp: true,
    mayRemove: true,
    mayRead: true,
    runs: new Map([["wfirst", [] as string[]]]),
  };
  const records = new Map<string, ProofRecord>();
  const refused = definiteFailure("NO_CONNECTION", "refused", "db", "look");
  const whenUp = async <T>(action: () => Outcome<T>) => (database.isUp ? action() : refused);
  const rowsOf = <T>(run: string, use: (rows: string[]) => T) =>
    whenUp(() => {
      const rows = database.runs.get(run);
      return rows === undefined ? refused : done(use(rows));
    });
  const openRun = async (run: string): Promise<MeasurementTarget> => ({
    displayUrl: "db",
    supportsRegisters: false,
    inspect: async () => refused,
    prepare: () => whenUp(() => done(void database.runs.set(run, []))),
    connect: () =>
      whenUp(() =>
        done({
          send: (request) => rowsOf(run, (rows) => "id" in request && rows.push(request.id) > 0),
          isClosed: () => false,
          end() {},
        }),
      ),
    list: async () =>
      database.mayRead ? await rowsOf(run, (rows) => ({ ids: [...rows], next: null })) : refused,
    listRuns: () => whenUp(() => done([...database.runs.keys()])),
    remove: (name) => whenUp(() => (database.mayRemove ? done(void database.runs.delete(name)) : refused)),
    [Symbol.asyncDispose]: async () => undefined,
  });
  const empty = {
    lastSecond: 0,
    probedMs: null,
    days: [],
    outage: null,
    uncheckedGapMs: null,
    incidents: [],
    events: [],
  };
  let saved: WatchState = {
    format: "outlast-watch=1",
    prefix: "w",
    target: "db",
    product: "memory",
    settings,
    runs: [{ name: "wfirst", startMs: START_MS, acknowledged: [] }],
    ...empty,
  };
  return {
    clock,
    database,
    saved: () => saved,
    forgetRecords: () => records.clear(),
    records: (type: ProofRecord["type"]) => [...records.values()].filter((record) => record.type === type),
    /** Removes the latest rows, as an asynchronous failover does. */
    lose: (count: number) => [...database.runs.values()].at(-1)?.splice(-count).length ?? 0,
    /** Runs a watcher during the scenario, and then kills it: what it does while it stops has no effect. */
    watchDuring: (scenario: (watcher: ReturnType<typeof createWatcher>) => Promise<unknown>) =>
      withClock(clock, async () => {
        const kill = new AbortController();
        const watcher = createWatcher({
          name: "shop",
          ...settings,
          runBy: { host: "here", user: "watcher" },
          state: watchStateSchema.parse(JSON.parse(JSON.stringify(saved))),
          openRun,
          clock,
          log: () => undefined,
          saveState: async (state) => void (saved = kill.signal.aborted ? saved : state),
          async storeRecords(stored) {
            if (!kill.signal.aborted)
              for (const record of stored)
                records.set(record.id, decodeProof(encodeProof(record)) as ProofRecord);
          },
        });
        await Promise.all([watcher.run(kill.signal), scenario(watcher).finally(() => kill.abort())]);
      }),
  };
}
