// Implements --notify for `outlast backup run` and `outlast backup now`; docs/how-to/notify.md.
import { basename, resolve } from "node:path";
import type { NotifyTiming } from "../../../core/notify/changes.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { isHealthy, type Problem, problemFromFailure } from "../../../core/problem.ts";
import { CONTINUOUS, keepNotifying, type Notifier, ONCE } from "../../../platform/notify/notifier.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { backupProblems, backupStatusReader } from "../../../storage/backup/output/plan-backup-status.ts";
import { INSPECTION_MS, selectedBackupsQuery } from "../../../storage/backup/output/repository-status.ts";
import type { BackupSelection, ScheduleOverrides } from "../../../storage/backup/selection.ts";
import { notifierOf } from "../../options/notify.ts";
import { type RepositoryOptions, selectBackups } from "../../options/repository.ts";

const POLL_MS = 20_000;
const LIMITS = { catalogueMs: 60_000, inspectionMs: INSPECTION_MS };

type Options = RepositoryOptions & ScheduleOverrides & { readonly notify: string };

/** It depends only on the options, so that a plan that cannot be read is told too. */
const open = (
  { notify, file, repository, workload }: Options,
  command: string,
  timing: NotifyTiming,
): Promise<Notifier> =>
  notifierOf(notify, {
    name: `backups of ${workload ?? (file === undefined ? "all databases" : basename(file))}`,
    of: JSON.stringify([
      command,
      file && resolve(file),
      repository?.includes(":") === false ? resolve(repository) : repository,
    ]),
    timing,
  });

const observationOf = (problems: readonly Problem[]) => ({
  problems,
  events: [],
  cost:
    isHealthy(problems) === true ? "the backups are current" : "a restore may lose more data than planned",
});

const NEVER = new AbortController().signal;

/** Throws `cause`. An interruption is no news. */
async function tellFailure(notifier: Notifier, cause: unknown): Promise<never> {
  if (cause instanceof OutlastError && cause.failure.code !== "INTERRUPTED")
    await notifier.step(
      { ...observationOf([problemFromFailure("failing", cause.failure)]), keepsReported: true },
      NEVER,
    );
  throw cause;
}

/** Tells whether `work` has failed, or has succeeded again. */
export async function notifyingOutcome(
  options: Options,
  work: (selection: BackupSelection) => Promise<void>,
): Promise<void> {
  const notifier = await open(options, "now", ONCE);
  await selectBackups(options)
    .then(work)
    .catch((cause: unknown) => tellFailure(notifier, cause));
  await notifier.step(observationOf([]), NEVER);
}

/** Tells the problems of `outlast backup status` while `work` runs, and the error with which it ends. */
export async function whileNotifying(
  options: Options,
  work: (selection: BackupSelection) => Promise<void>,
): Promise<void> {
  const notifier = await open(options, "run", CONTINUOUS);
  async function run(selection: BackupSelection): Promise<void> {
    const ended = new AbortController();
    const read = backupStatusReader(
      selection.repository,
      selectedBackupsQuery(selection, options),
      LIMITS,
      clock,
      ended.signal,
    );
    async function observe() {
      const status = await read();
      return { ...observationOf(backupProblems(status)), keepsReported: "unknown" in status };
    }
    const notifying = keepNotifying(notifier, observe, { intervalMs: POLL_MS, clock }, ended.signal);
    try {
      await work(selection);
    } finally {
      ended.abort();
      await notifying;
    }
  }
  // The next start finds this problem among those that were told, and tells its end.
  await selectBackups(options)
    .then(run)
    .catch(
      async (cause: unknown) =>
        await tellFailure(await open(options, "run", { ...CONTINUOUS, settleMs: 0 }), cause),
    );
}
