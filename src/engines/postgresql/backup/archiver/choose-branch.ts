// Decides which known branch a server is on, and where archiving resumes on it. Pure.
//
// A timeline history does not identify WAL: two promotions can create the same timeline at the same LSN, and a server
// whose disk was rolled back diverges without a new timeline. Such timelines are called twins, and tags distinguish
// them.
import { createHash } from "node:crypto";
import type { BackupRecord, TimelineHistory } from "../../../../core/backup.ts";
import { formatBranch, lastTimeline, branchesSharedUntil } from "../../../backup/timeline-branch.ts";
import { timestampToMicros } from "../../../backup/timestamp.ts";
import { walMarkStart, rangeOfWalMark, type WalRange } from "../wal/mark.ts";

export interface ServerTimelineHistory {
  /** The timeline history, without tags. */
  readonly history: TimelineHistory;
  /** The end of the server's WAL. */
  readonly position: number;
  readonly isPrimary: boolean;
  readonly startedAt: string;
  readonly segmentBytes: number;
  /** How many timelines at the start of the history a restore has labelled with their tags. */
  readonly restoredTimelines: number;
}

/** A base backup or an archive batch of the server's cluster. */
export type BranchRecord = BackupRecord & { readonly branch: TimelineHistory };

/** Records of earlier releases name only a timeline number. They are taken to lie on the server's timeline of that number. */
export function branchRecordsOf(
  records: readonly BackupRecord[],
  cluster: string,
  history: TimelineHistory,
): BranchRecord[] {
  return records.flatMap((record) => {
    if (record.cluster !== cluster || record.kind === "proof") return [];
    const branch =
      record.branch ?? history.slice(0, history.findIndex(({ timeline }) => timeline === record.line) + 1);
    return branch.length === 0 ? [] : [{ ...record, branch }];
  });
}

export const branchBatchesOf = (records: readonly BranchRecord[], branch: TimelineHistory): BranchRecord[] =>
  records.filter((each) => each.kind === "log" && formatBranch(each.branch) === formatBranch(branch));

/** How many timelines at the start of both have the same number and fork point. */
function commonHistory(branch: TimelineHistory, history: TimelineHistory): number {
  const firstDifference = branch.findIndex(
    ({ timeline, from }, index) => timeline !== history[index]?.timeline || from !== history[index]?.from,
  );
  return firstDifference === -1 ? branch.length : firstDifference;
}

export interface BranchProbe extends WalRange {
  readonly branch: TimelineHistory;
  /** The mark that the range has on that branch, or the archive batch from which to compute it. */
  readonly expected: string | BranchRecord;
}

/** A record's own mark if the server's history contains it; else, for a batch that continues past the next fork, the WAL before that fork. */
function probeOf(
  { history, position, segmentBytes }: ServerTimelineHistory,
  record: BranchRecord,
): BranchProbe | null {
  const { kind, branch, mark = null } = record;
  const range = rangeOfWalMark(mark ?? "");
  if (mark === null || range === null || commonHistory(branch, history) < branch.length) return null;
  const fork = history[branch.length]?.from;
  if (range.to <= (fork ?? position)) return { ...range, branch, expected: mark };
  if (fork === undefined || kind !== "log") return null;
  const from = Math.max(record.from, walMarkStart(branch, fork, segmentBytes));
  return from < fork ? { from, to: fork, branch, expected: record } : null;
}

/** For each known branch that could be the server's or one of its ancestors, the last range that both have. */
export function branchProbes(server: ServerTimelineHistory, records: readonly BranchRecord[]): BranchProbe[] {
  const { history, restoredTimelines } = server;
  const probes = new Map<string, BranchProbe>();
  for (const probe of records.flatMap((record) => probeOf(server, record) ?? [])) {
    const name = formatBranch(probe.branch);
    if (probe.to > (probes.get(name)?.to ?? 0)) probes.set(name, probe);
  }
  const hasRival = (branch: TimelineHistory) =>
    records.some(
      (other) =>
        commonHistory(other.branch, branch) === branch.length &&
        formatBranch(other.branch.slice(0, branch.length)) !== formatBranch(branch),
    );
  // A restore changes CREATE TABLESPACE records, and leaves no label if it followed only the first timeline. Those ancestors are
  // compared only if there is a choice. Any other may be the twin of a timeline that was never archived.
  const isUnconfirmed = ({ length }: TimelineHistory) =>
    length > Math.max(1, restoredTimelines) &&
    !records.some(({ branch }) => commonHistory(branch, history) > length);
  return [...probes.values()].filter(
    ({ branch }) => branch.length === history.length || hasRival(branch) || isUnconfirmed(branch),
  );
}

/** A probe whose range the server still had. */
export interface ComparedProbe extends BranchProbe {
  readonly matches: boolean;
}

const highest = (values: readonly number[]): number => values.reduce((a, b) => Math.max(a, b), 0);

/** The server's history with the tags of the known branch it is on, or with a new tag where it has left them all. */
export function chooseBranch(
  server: ServerTimelineHistory,
  records: readonly BranchRecord[],
  compared: readonly ComparedProbe[],
): TimelineHistory {
  let branch: TimelineHistory = [];
  for (const [index, timeline] of server.history.entries()) {
    const ancestors = formatBranch(branch);
    const candidates = records.filter(
      (each) =>
        commonHistory(each.branch, server.history) > index &&
        formatBranch(each.branch.slice(0, index)) === ancestors,
    );
    branch = [...branch, { ...timeline, tag: chooseTag(server, index, candidates, compared) }];
  }
  return branch;
}

function chooseTag(
  { history, position, isPrimary, startedAt }: ServerTimelineHistory,
  index: number,
  candidates: readonly BranchRecord[],
  compared: readonly ComparedProbe[],
): string {
  const byTag = Map.groupBy(candidates, ({ branch }) => branch[index]?.tag ?? "");
  const isLast = index === history.length - 1;
  if (byTag.size === 0) return "";
  const [best, second] = [...byTag]
    .flatMap(([tag, records]) => {
      const name = formatBranch(records[0]?.branch.slice(0, index + 1) ?? []);
      const result = compared.find(({ branch }) => formatBranch(branch) === name);
      const archivedEnd = highest(records.map(({ branch, to }) => branch[index + 1]?.from ?? to));
      if (result?.matches === false || (isLast && isPrimary && position < archivedEnd)) return [];
      return {
        tag,
        depth: highest(records.map(({ branch }) => commonHistory(branch, history))),
        matchedTo: result?.to ?? 0,
        archivedUs: highest(records.map((record) => timestampToMicros(record.at))),
      };
    })
    .toSorted((a, b) => b.depth - a.depth || b.matchedTo - a.matchedTo || b.archivedUs - a.archivedUs);
  // It is unknown from which of several twins the server descends. A guess could make a restore replay the wrong one's
  // WAL.
  const isGuess = !isLast && second !== undefined && best?.depth === index + 1 && best.matchedTo === 0;
  if (best !== undefined && !isGuess) return best.tag;
  // The archiver and a base backup derive the same tag independently. A VM snapshot with memory repeats the start time,
  // hence the loop.
  let tag = startedAt;
  do tag = createHash("sha256").update(tag).digest("hex").slice(0, 8);
  while (byTag.has(tag));
  return tag;
}

/** The end of the WAL of `branch` that is archived, else the start of its oldest base backup; null if it has neither. */
export function archiveResumePoint(branch: TimelineHistory, records: readonly BranchRecord[]): number | null {
  const ends = records.flatMap(({ kind, from, to, branch: other }) => {
    const end = Math.min(to, branchesSharedUntil(other, branch));
    return kind === "log" && end > Math.max(from, lastTimeline(other).from) ? [end] : [];
  });
  const starts = records.flatMap(({ kind, from, to, branch: other }) =>
    kind === "whole" && to <= branchesSharedUntil(other, branch) ? [from] : [],
  );
  if (ends.length > 0) return highest(ends);
  return starts.length > 0 ? starts.reduce((a, b) => Math.min(a, b)) : null;
}
