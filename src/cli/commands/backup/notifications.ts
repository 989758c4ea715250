// Implements --notify for `outlast backup run` and `outlast backup now`; docs/how-to/notify.md.
import { formatRepositoryLocation } from "../../../core/backup.ts";
import type { NotifyTiming } from "../../../core/notify/changes.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { isHealthy, type Problem, problemFromFailure } from "../../../core/problem.ts";
import { CONTINUOUS, keepNotifying, type Notifier, ONCE } from "../../../platform/notify/notifier.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { backupProblems, backupStatusReader } from "../../../storage/backup/output/plan-backup-status.ts";
import { INSPECTION_MS, selectedBackupsQuery } from "../../../storage/backup/output/repository-status.ts";
import type { BackupSelection, ScheduleOverrides } from "../../../storage/backup/selection.ts";
import { notifierOf } from "../../options/notify.ts";

const POLL_MS = 20_000;
const LIMITS = { catalogueMs: 60_000, inspectionMs: INSPECTION_MS };

const open = (
  file: string,
  command: "run" | "now",
  { workload, repository }: BackupSelection,
  timing: NotifyTiming,
): Promise<Notifier> =>
  notifierOf(file, {
    name: `backups of ${workload ?? "all databases"}`,
    of: `${formatRepositoryLocation(repository.storage)} ${command}`,
    timing,
  });

const observationOf = (problems: readonly Problem[]) => ({
  problems,
  events: [],
  cost:
    isHealthy(problems) === true ? "the backups are current" : "a restore may lose more data than planned",
});

/** Tells whether `work` has failed, or has succeeded again. An interruption is no news. */
export async function notifyingOutcome(
  file: string,
  selection: BackupSelection,
  work: () => Promise<void>,
): Promise<void> {
  const notifier = await open(file, "now", selection, ONCE);
  const { signal } = new AbortController();
  await work().catch(async (cause: unknown) => {
    if (cause instanceof OutlastError && cause.failure.code !== "INTERRUPTED")
      await notifier.step(observationOf([problemFromFailure("failing", cause.failure)]), signal);
    throw cause;
  });
  await notifier.step(observationOf([]), signal);
}

/** Tells the problems of `outlast backup status` while `work` runs, and the error with which it ends. */
export async function whileNotifying(
  file: string,
  selection: BackupSelection,
  overrides: ScheduleOverrides,
  work: () => Promise<void>,
): Promise<void> {
  const notifier = await open(file, "run", selection, CONTINUOUS);
  const ended = new AbortController();
  const read = backupStatusReader(
    selection.repository,
    selectedBackupsQuery(selection, overrides),
    LIMITS,
    clock,
    ended.signal,
  );
  async function observe() {
    const status = await read();
    return { ...observationOf(backupProblems(status)), keepsReported: "unknown" in status };
  }
  const notifying = keepNotifying(notifier, observe, { intervalMs: POLL_MS, clock }, ended.signal);
  const [worked] = await Promise.allSettled([work().finally(() => ended.abort())]);
  await notifying;
  if (worked.status === "fulfilled") return;
  const { reason: cause } = worked as { readonly reason: unknown };
  if (cause instanceof OutlastError && cause.failure.code !== "INTERRUPTED") {
    const stopped = observationOf([problemFromFailure("failing", cause.failure)]);
    // The next start finds the problem among those that were told, and tells its end.
    await (await open(file, "run", selection, { ...CONTINUOUS, settleMs: 0 })).step(
      { ...stopped, keepsReported: true },
      new AbortController().signal,
    );
  }
  throw cause;
}
