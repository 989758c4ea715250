// `outlast status --records`: one overview of every name in a location of proof records; docs/how-to/overview.md.
import type { Proofs } from "../../../core/api/proof-record.ts";
import { formatRepositoryLocation } from "../../../core/backup.ts";
import { OutlastError } from "../../../core/outcome.ts";
import {
  isHealthy,
  type Problem,
  type ProblemJson,
  problemFromFailure,
  problemJson,
  problemLines,
  problemSamples,
  problemsExitCode,
  unverified,
  withJsonProblems,
  worstFirst,
} from "../../../core/problem.ts";
import { API_VERSION } from "../../../core/results/drill-result.ts";
import { formatStatus, type StatusOutput, watchStatus } from "../../../failover/client/status-view.ts";
import { PAGE_HEADERS } from "../../../failover/status/page/frame.ts";
import { CONTINUOUS, keepNotifying, ONCE } from "../../../platform/notify/notifier.ts";
import { type PageHandler, serveMetrics } from "../../../platform/protocols/metrics-server.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../../platform/runtime/directories.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { parseRecordsLocation } from "../../../storage/proof/location.ts";
import { readProofs } from "../../../storage/proof/store.ts";
import { historyPage, overviewPage } from "../../../verify/overview/page.ts";
import { lacksLatest, overviewReader } from "../../../verify/overview/read.ts";
import {
  describeStates,
  type OverviewRow,
  overviewProblems,
  overviewRows,
} from "../../../verify/overview/summary.ts";
import { overviewText } from "../../../verify/overview/text.ts";
import { notifierOf } from "../../options/notify.ts";

export interface RecordsStatusOptions {
  readonly records: string;
  readonly credentialsFile?: string;
  readonly notify?: string;
  readonly output: StatusOutput;
  readonly watch?: boolean;
  readonly listen?: string;
  readonly allowAnonymous?: boolean;
}

/** The first reading of a large location fetches every record. */
const READ_TIMEOUT_MS = 1_800_000;
const HISTORY_TIMEOUT_MS = 60_000;
const POLL_MS = 60_000;
const EMPTY = unverified(
  "PROOF_MISSING",
  "this location has no records or schedules",
  "check that it is mounted, and that it is the location in spec.proof.records and not a directory below it",
);

export async function showRecordsStatus(options: RecordsStatusOptions, signal: AbortSignal): Promise<void> {
  const { output, watch, listen, allowAnonymous } = options;
  const location = parseRecordsLocation(options.records, options.credentialsFile);
  const where = formatRepositoryLocation(location);
  const isLasting = watch === true || listen !== undefined;
  const notifier = await notifierOf(options.notify, {
    name: "overview",
    of: where,
    timing: isLasting ? CONTINUOUS : ONCE,
  });
  const readNames = overviewReader(location, defaultCacheDirectory());
  let current = { at: clock.wall(), rows: [] as readonly OverviewRow[], failure: null as Problem | null };
  let damagedNames: readonly string[] = [];

  /** After a failure, the earlier rows stay, so that their problems do not seem to have ended. */
  async function read(): Promise<void> {
    const at = clock.wall();
    try {
      const names = await withTimeout(READ_TIMEOUT_MS, signal, (bounded) =>
        readNames(Date.parse(at), bounded),
      );
      const rows = overviewRows(location, names, Date.parse(clock.wall()));
      damagedNames = [...names].flatMap(([name, proofs]) => (lacksLatest(proofs) ? name : []));
      current = { at, rows, failure: rows.length === 0 ? EMPTY : null };
    } catch (cause) {
      if (!(cause instanceof OutlastError)) throw cause;
      current = { ...current, failure: problemFromFailure("unknown", cause.failure) };
    }
  }
  const readingProblems = (): Problem[] =>
    current.failure !== null
      ? [current.failure]
      : isLasting && Date.parse(clock.wall()) - Date.parse(current.at) > 10 * POLL_MS
        ? [
            unverified(
              "CHECK_FAILED",
              `the records have not been read since ${current.at}`,
              "check that their location responds",
            ),
          ]
        : [];
  const ownProblems = (): Problem[] => [...readingProblems(), ...(notifier?.problems() ?? [])];
  const allProblems = (): Problem[] => [...ownProblems(), ...overviewProblems(current.rows)];
  const observation = () => ({
    problems: [...readingProblems(), ...overviewProblems(current.rows)],
    events: [],
    cost: describeStates(current.rows) || "nothing is known",
    keepsReported:
      current.failure !== null ||
      (({ place }: ProblemJson) => damagedNames.some((name) => place?.split(/[ :]/).includes(name) === true)),
  });
  function view() {
    const { rows } = current;
    const text = [
      ...(rows.length === 0 ? [] : [overviewText(rows)]),
      ...ownProblems().flatMap(problemLines),
    ].join("\n");
    const status = {
      healthy: isHealthy(allProblems()),
      problems: ownProblems().map(problemJson),
      items: rows.map(withJsonProblems),
    };
    return {
      text,
      changeKey: text,
      document: { apiVersion: API_VERSION, kind: "Overview", metadata: { location: where }, status },
    };
  }

  await read();
  if (!isLasting) {
    if (!signal.aborted) await notifier?.step(observation(), signal);
    printLine(formatStatus(view(), output, false));
    process.exitCode = signal.aborted ? 130 : problemsExitCode(allProblems());
    return;
  }

  /** The page asks again every few seconds, so a history is read once for each reading of the overview. */
  let history: { readonly row: OverviewRow; readonly proofs: Promise<Proofs> } | undefined;
  const page: PageHandler = async (query) => {
    const row = current.rows.find(({ name }) => name === query.get("name"));
    if (row === undefined)
      return {
        headers: PAGE_HEADERS,
        body: overviewPage({ ...current, location: where, problems: ownProblems() }),
      };
    if (history?.row !== row)
      history = {
        row,
        proofs: withTimeout(HISTORY_TIMEOUT_MS, signal, (bounded) => readProofs(location, bounded, row.name)),
      };
    const { records } = await history.proofs;
    return {
      headers: PAGE_HEADERS,
      body: historyPage(
        { ...row, problems: worstFirst([...row.problems, ...readingProblems()]) },
        current.at,
        records,
      ),
    };
  };
  const ended = new AbortController();
  const running = AbortSignal.any([signal, ended.signal]);
  async function poll(): Promise<void> {
    for (await clock.sleep(POLL_MS, running); !running.aborted; await clock.sleep(POLL_MS, running))
      await read();
  }
  const showing =
    listen === undefined
      ? watchStatus(async () => view(), output, signal)
      : serveMetrics("the records", listen, async () => problemSamples("proof", allProblems()), signal, {
          page,
          allowAnonymous,
        });
  await Promise.all([
    showing.finally(() => ended.abort()),
    poll(),
    notifier && keepNotifying(notifier, observation, { intervalMs: 5_000, clock }, running),
  ]);
}
