// Which moments can be reached, and from what: the records of a repository as an answer to "can I get back, and to when?". Pure.
import type { BackupRecord } from "../domain/backup.ts";

/** A whole copy, and how far the logs that follow it without a gap lead. */
export interface Reach {
  readonly backup: BackupRecord;
  /** The last moment that can be restored from it. */
  readonly until: string;
  /** Of its last restore that was tried; null: nobody has tried. */
  readonly provenAt: string | null;
  readonly provenMs: number | null;
}

export interface Choice {
  readonly backup: BackupRecord;
  /** In the order in which they are replayed; none: the copy alone is what was asked for. */
  readonly logs: readonly BackupRecord[];
  /** Everything that was acknowledged until then comes back; null: up to the copy's own end. */
  readonly to: string | null;
}

export type Refused =
  | { readonly refused: "none" }
  | { readonly refused: "before"; readonly earliest: string }
  | { readonly refused: "after"; readonly latest: string }
  /** No backup leads to it, as a log between is missing. */
  | { readonly refused: "gap"; readonly before: string | null; readonly after: string | null }
  | { readonly refused: "name"; readonly names: readonly string[] };

const ms = (text: string): number => Date.parse(text);
/** Each moment is read once: to read them takes longer than to sort them. */
const newestFirst = (records: readonly BackupRecord[]): BackupRecord[] =>
  records
    .map((record) => ({ record, atMs: ms(record.at) }))
    .sort((a, b) => b.atMs - a.atMs)
    .map(({ record }) => record);

/** Logs that join into one: [from, to], known to hold everything until `at`. */
interface Run {
  readonly from: number;
  to: number;
  at: string;
  atMs: number;
}

function runsOf(logs: readonly BackupRecord[]): Map<string, Run[]> {
  const runs = new Map<string, Run[]>();
  for (const log of logs.toSorted((a, b) => a.from - b.from)) {
    const own = runs.get(log.cluster) ?? [];
    runs.set(log.cluster, own);
    const last = own.at(-1);
    const atMs = ms(log.at);
    if (last === undefined || log.from > last.to) own.push({ from: log.from, to: log.to, at: log.at, atMs });
    else if (log.to >= last.to) {
      last.to = log.to;
      if (atMs > last.atMs) [last.at, last.atMs] = [log.at, atMs];
    }
  }
  return runs;
}

/** The run that a backup's own end lies in. One that ends just there tells until when nothing was written. */
function runAfter(runs: readonly Run[], position: number): Run | null {
  let low = 0;
  let high = runs.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((runs[middle]?.from ?? 0) <= position) low = middle + 1;
    else high = middle;
  }
  const run = runs[low - 1];
  return run !== undefined && run.to >= position ? run : null;
}

/** Every whole copy with what it leads to, the newest first. */
export function reaches(records: readonly BackupRecord[]): Reach[] {
  const runs = runsOf(records.filter(({ kind }) => kind === "log"));
  const proofs = new Map<string, BackupRecord>();
  for (const proof of newestFirst(records.filter(({ kind }) => kind === "proof")))
    if (proof.of !== null && !proofs.has(proof.of)) proofs.set(proof.of, proof);
  const wholes = records.filter(({ kind }) => kind === "whole");
  const ids = new Set(wholes.map(({ id }) => id));
  return newestFirst(wholes)
    .filter(({ on = null }) => on === null || ids.has(on))
    .map((backup) => {
      const run = runAfter(runs.get(backup.cluster) ?? [], backup.to);
      const proof = proofs.get(backup.id);
      return {
        backup,
        until: run !== null && run.atMs > ms(backup.at) ? run.at : backup.at,
        provenAt: proof?.at ?? null,
        provenMs: proof?.tookMs ?? null,
      };
    });
}

/** A log outlives its last use by so long: a restore may have been told of it when nothing stood in for it yet. */
export const LOG_SPARED_MS = 3_600_000;

/** The fewest logs that lead from the copy's end to that moment. */
export function logsTo(records: readonly BackupRecord[], backup: BackupRecord, to: string): BackupRecord[] {
  const logs = records
    .filter(({ kind, cluster }) => kind === "log" && cluster === backup.cluster)
    .toSorted((a, b) => a.from - b.from);
  const chosen: BackupRecord[] = [];
  // The copy may begin before it ends: what was written meanwhile is replayed from its own files.
  let position = backup.to;
  let next = 0;
  while (true) {
    let best: BackupRecord | null = null;
    for (; next < logs.length; next += 1) {
      const log = logs[next];
      if (log === undefined || log.from > position) break;
      if (log.to > position && (best === null || log.to > best.to)) best = log;
    }
    if (best === null) return chosen;
    chosen.push(best);
    position = best.to;
    if (ms(best.at) >= ms(to)) return chosen;
  }
}

/** All that a copy leads to. */
export function wholeReach(records: readonly BackupRecord[], { backup, until }: Reach): Choice {
  const logs = logsTo(records, backup, until);
  return { backup, logs, to: logs.length === 0 ? null : until };
}

export type Wanted =
  | { readonly kind: "latest" }
  | { readonly kind: "moment"; readonly at: string }
  /** A name that a person gave, or the id of a backup. */
  | { readonly kind: "named"; readonly name: string };

/** The newest copy that leads there: the least is left to replay. */
export function choose(records: readonly BackupRecord[], wanted: Wanted): Choice | Refused {
  const all = reaches(records);
  const [newest] = all;
  if (newest === undefined) return { refused: "none" };
  if (wanted.kind === "named") {
    const found = all.find(({ backup }) => backup.name === wanted.name || backup.id === wanted.name);
    return found === undefined
      ? { refused: "name", names: all.flatMap(({ backup }) => backup.name ?? []) }
      : { backup: found.backup, logs: [], to: null };
  }
  if (wanted.kind === "latest")
    return wholeReach(
      records,
      all.reduce((best, each) => (ms(each.until) > ms(best.until) ? each : best)),
    );
  const at = ms(wanted.at);
  const exact = all.find(({ backup }) => ms(backup.at) === at);
  if (exact !== undefined) return { backup: exact.backup, logs: [], to: null };
  const begun = all.filter(({ backup }) => ms(backup.since) <= at);
  if (begun.length === 0) return { refused: "before", earliest: all.at(-1)?.backup.at ?? newest.backup.at };
  const leading = begun.find(({ until }) => ms(until) >= at);
  if (leading !== undefined) return wholeReach(records, { ...leading, until: wanted.at });
  const before = begun.map(({ until }) => until).reduce((a, b) => (ms(a) >= ms(b) ? a : b));
  const after = all.findLast(({ backup }) => ms(backup.at) > at)?.backup.at ?? null;
  return after === null ? { refused: "after", latest: before } : { refused: "gap", before, after };
}

/** What neither rule keeps: whole copies, and logs that lead from none that stays. The newest copy always stays. */
export function outdated(
  records: readonly BackupRecord[],
  keep: { readonly last: number; readonly days: number },
  nowMs: number,
): BackupRecord[] {
  const wholes = newestFirst(records.filter(({ kind }) => kind === "whole"));
  const stays = new Set(
    wholes.filter(
      ({ at }, place) => place < Math.max(1, keep.last) || nowMs - ms(at) <= keep.days * 86_400_000,
    ),
  );
  const oldest = new Map<string, number>();
  for (const { cluster, from } of stays)
    oldest.set(cluster, Math.min(from, oldest.get(cluster) ?? Number.POSITIVE_INFINITY));
  const standsOn = new Set([...stays].map(({ on = null }) => on));
  for (const whole of wholes) if (standsOn.has(whole.id)) stays.add(whole); // it needs no log: it is there for the others
  const ids = new Set([...stays].map(({ id }) => id));
  const others = replaced(records.filter(({ kind }) => kind === "log"));
  // The next trial is compared with the last one, and that with the one before it, also when their copies are gone.
  const counted = new Set(newestFirst(records.filter(({ rows = null }) => rows !== null)).slice(0, 2));
  return records.filter((record) => {
    if (counted.has(record)) return false;
    if (record.kind === "whole") return !stays.has(record);
    if (record.kind === "proof") return record.of === null || !ids.has(record.of);
    const needed = oldest.get(record.cluster);
    return needed === undefined || record.to <= needed || others.has(record);
  });
}

/**
 * Logs that others stand in for. `within`: a later batch holds everything of it. `between`: its neighbours overlap, so the way leads through
 * them; without that, a database that writes more in a day than a batch holds would leave a batch for each minute of it.
 */
export function replaced(logs: readonly BackupRecord[]): Set<BackupRecord> {
  const gone = new Set<BackupRecord>();
  for (const own of Map.groupBy(logs, ({ cluster }) => cluster).values()) {
    for (const log of within(own)) gone.add(log);
    const left = own.filter((log) => !gone.has(log));
    for (const line of Map.groupBy(left, (log) => log.line).values())
      for (const log of between(line)) gone.add(log);
  }
  return gone;
}

/** Whatever could hold another one comes before it. */
const widestFirst = (a: BackupRecord, b: BackupRecord): number =>
  a.from - b.from || b.to - a.to || (a.id === b.id ? 0 : a.id > b.id ? -1 : 1);

export function within(logs: readonly BackupRecord[]): BackupRecord[] {
  const found: BackupRecord[] = [];
  /** How far those lead that came before, by line: there are as many as there were takeovers. */
  const furthest = new Map<number, number>();
  /** Of the same span and id: a record that was written twice. Neither stands in for the other, as both go by that id. */
  let twins: BackupRecord[] = [];
  for (const log of logs.toSorted(widestFirst)) {
    if (twins[0] !== undefined && widestFirst(twins[0], log) !== 0) {
      for (const { line, to } of twins) furthest.set(line, Math.max(to, furthest.get(line) ?? to));
      twins = [];
    }
    twins.push(log);
    for (const [line, to] of furthest)
      if (line >= log.line && to >= log.to) {
        found.push(log);
        break;
      }
  }
  return found;
}

/** Of one line, none within another: each begins and ends later than the one before it. */
function between(logs: readonly BackupRecord[]): BackupRecord[] {
  const found: BackupRecord[] = [];
  const sorted = logs.toSorted(widestFirst);
  let before = sorted[0];
  for (let at = 1; at < sorted.length - 1; at += 1) {
    const [log, after] = [sorted[at], sorted[at + 1]];
    if (before === undefined || log === undefined || after === undefined) break;
    if (after.from <= before.to && log.id !== before.id && log.id !== after.id) found.push(log);
    else before = log;
  }
  return found;
}
