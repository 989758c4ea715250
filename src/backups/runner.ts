// Who keeps a database's backups up to date: receives its log, where it has one, takes whole copies when they are due, and drops what nobody
// wants any more. Everything that it has to remember is in the repository, so that another runner goes on where this one ended.
import type { BackupRecord } from "../domain/backup.ts";
import { join } from "node:path";
import { OutlastError } from "../domain/outcome.ts";
import type { TargetUrl } from "../engines/target-url.ts";
import type { Clock } from "../runtime/clock.ts";
import { makeFolder, removeTree } from "../runtime/files.ts";
import { newBackupId } from "./backup-id.ts";
import type { AnyDriver, Surroundings } from "./contract.ts";
import { choose } from "./catalogue.ts";
import { missingRows } from "./doubts.ts";
import { due, neededFrom, type Rules } from "./due.ts";
import { withPartialCatalogue } from "./partial-catalogue.ts";
import { prove } from "./prove.ts";
import { beginTurn, type Turn } from "./turn.ts";

export interface RunnerTask extends Surroundings {
  readonly driver: AnyDriver;
  readonly url: TargetUrl;
  readonly workload: string;
  readonly rules: Rules;
  /** For the log that is not shipped yet. */
  readonly folder: string;
  readonly clock: Clock;
}

/** After a failure, and while another runner is at work. */
const AGAIN_MS = 10_000;
/** After a copy or a trial that failed: each is much work for the database. */
const WORK_AGAIN_MS = 300_000;

/** Runs until the signal. A failure is told and tried again: the age of the last backup says how things stand. */
export async function runBackups(given: RunnerTask): Promise<void> {
  const task = { ...given, repository: withPartialCatalogue(given.repository, given.progress) };
  const { driver, clock, signal, progress } = task;
  let told = "";
  const tellOnce = (line: string) => {
    if (line !== told) progress(line);
    told = line;
  };
  while (!signal.aborted) {
    try {
      const turn = await beginTurn(driver, task, task.rules.recoveryPointMs);
      if (turn === "taken") tellOnce("another runner is at work; this one takes its place when it ends");
      else {
        tellOnce(turn.doing);
        await using held = turn;
        try {
          await keepUp({ ...task, signal: AbortSignal.any([signal, held.lost]) }, held);
        } finally {
          if (!signal.aborted) held.lost.throwIfAborted(); // what that interrupted is told as that
        }
      }
    } catch (cause) {
      if (signal.aborted) return;
      if (!(cause instanceof OutlastError)) throw cause;
      tellOnce(wordsOf(cause));
    }
    await clock.sleep(AGAIN_MS, signal);
  }
}

/** An error that is none of ours is a fault of this program: it ends it. */
function wordsOf(cause: unknown): string {
  if (!(cause instanceof OutlastError)) throw cause;
  const { code, what, where, next } = cause.failure;
  return `${code} ${what} (${where}); ${next}`;
}

/** Until the log breaks off, or the turn is lost. Copies take long, and the log goes on meanwhile. */
async function keepUp(task: RunnerTask, turn: Turn): Promise<void> {
  const { repository, workload, rules, clock, signal, progress } = task;
  const { cluster } = turn;
  const records = await repository.records(workload, signal);
  /** One at a time: each needs the machine. The log goes on whatever comes of it. */
  const work: { now: Promise<void> | null } = { now: null };
  let notBeforeMs = 0;
  let retentionNotBeforeMs = 0;
  const begin = (doing: Promise<BackupRecord>) => {
    work.now = doing
      .then(
        (record) => void records.push(record),
        (cause: unknown) => {
          if (signal.aborted) return;
          progress(wordsOf(cause));
          notBeforeMs = clock.nowMs() + WORK_AGAIN_MS;
        },
      )
      .finally(() => {
        work.now = null;
      });
  };
  try {
    while (!signal.aborted) {
      const beganMs = clock.nowMs();
      const shipped = await turn.ship(newBackupId(clock.wall()), neededFrom(records, cluster));
      if (shipped === "broken-off") {
        progress("the log of this server does not follow what was received before: a new copy is taken");
        return;
      }
      if (shipped !== null) records.push(shipped);
      const next = due(records, cluster, rules, Date.parse(clock.wall()));
      const isFree = work.now === null && clock.nowMs() >= notBeforeMs;
      if (isFree && next.copy !== null) {
        progress(`taking a copy: ${next.copy}`);
        begin(takeCopy(task, next.inNoHurry));
      } else if (isFree && next.prove) begin(proveNewest(task, records));
      else if (isFree && next.drop.length > 0 && clock.nowMs() >= retentionNotBeforeMs)
        await applyRetention(task, records, cluster).catch((cause: unknown) => {
          if (!signal.aborted) progress(wordsOf(cause));
          retentionNotBeforeMs = clock.nowMs() + WORK_AGAIN_MS;
        });
      const leftMs = turn.everyMs - (clock.nowMs() - beganMs);
      await clock.sleep(Math.max(0, leftMs), signal);
    }
  } finally {
    await work.now;
  }
}

async function takeCopy(task: RunnerTask, inNoHurry: boolean): Promise<BackupRecord> {
  const { driver, clock, progress } = task;
  const id = newBackupId(clock.wall());
  const record = await driver.take({ ...task, id, name: null, inNoHurry });
  progress(`${id} is kept: ${(record.bytes / 1e6).toFixed(0)} MB in ${(record.tookMs / 1_000).toFixed(1)} s`);
  return record;
}

async function proveNewest(task: RunnerTask, records: readonly BackupRecord[]): Promise<BackupRecord> {
  const { progress, rules, folder } = task;
  const choice = choose(records, { kind: "latest" });
  if ("refused" in choice) throw new RangeError("no backup to restore on trial");
  progress(`restoring ${choice.backup.id} on trial`);
  const trial = join(folder, "trial");
  await removeTree(trial);
  await makeFolder(trial, 0o700);
  const proof = await prove({ ...task, choice, folder: trial, queries: rules.proof?.queries ?? [] });
  const rows = proof.rows == null ? "" : `, with ${proof.rows} rows`;
  progress(`${choice.backup.id} is proven: restored in ${(proof.tookMs / 1_000).toFixed(1)} s${rows}`);
  for (const { code, what, next } of missingRows([...records, proof])) progress(`${code} ${what}; ${next}`);
  return proof;
}

/** `records` may have been read while part of the catalogue was unreadable, so the decision is made again from a complete one. */
async function applyRetention(task: RunnerTask, records: BackupRecord[], cluster: string): Promise<void> {
  const { repository, workload, rules, clock, signal } = task;
  const complete = await repository.records(workload, signal, (problem) => {
    throw new OutlastError({ ...problem, what: `nothing was deleted, because ${problem.what}` });
  });
  const { drop } = due(complete, cluster, rules, Date.parse(clock.wall()));
  const gone = new Set(drop.map(({ id }) => id));
  if (gone.size > 0)
    await repository.drop(
      [...gone],
      drop.some(({ kind }) => kind === "whole"),
      signal,
    );
  records.length = 0;
  for (const record of complete) if (!gone.has(record.id)) records.push(record);
}
