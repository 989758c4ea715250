// Decides which known branch a server is on, and where archiving resumes on it. Pure.
//
// A timeline history does not identify WAL: two promotions can give the same timeline at the same LSN, and a server whose disk was rolled
// back diverges without a new timeline. Tags tell such timelines apart.
import { createHash } from "node:crypto";
import type { BackupRecord, Branch } from "../../domain/backup.ts";
import { branchText, lastTimeline, sharedUntil } from "../branch.ts";
import { microsOf } from "../instant.ts";
import { rangeOfMark, type WalRange } from "./mark.ts";

export interface ServerHistory {
  /** Without tags. */
  readonly history: Branch;
  /** The end of the server's WAL. */
  readonly position: number;
  readonly isPrimary: boolean;
  readonly startedAt: string;
}

/** A base backup or an archive batch of the server's cluster. */
export type Known = BackupRecord & { readonly branch: Branch };

/** Records of earlier releases name only a timeline number. They are taken to lie on the server's timeline of that number. */
export function knownOf(records: readonly BackupRecord[], cluster: string, history: Branch): Known[] {
  return records.flatMap((record) => {
    if (record.cluster !== cluster || record.kind === "proof") return [];
    const branch =
      record.branch ?? history.slice(0, history.findIndex(({ timeline }) => timeline === record.line) + 1);
    return branch.length === 0 ? [] : [{ ...record, branch }];
  });
}

/** How many timelines at the start of both have the same number and fork point. */
function commonHistory(branch: Branch, history: Branch): number {
  const differs = branch.findIndex(
    ({ timeline, from }, at) => timeline !== history[at]?.timeline || from !== history[at]?.from,
  );
  return differs === -1 ? branch.length : differs;
}

export interface Probe extends WalRange {
  readonly branch: Branch;
  readonly mark: string;
}

/** For each known branch that could be the server's or one of its ancestors, the last mark that the server's WAL reaches. */
export function probesFor({ history, position }: ServerHistory, known: readonly Known[]): Probe[] {
  const probes = new Map<string, Probe>();
  for (const { branch, mark = null } of known) {
    const range = mark === null ? null : rangeOfMark(mark);
    if (mark === null || range === null || commonHistory(branch, history) < branch.length) continue;
    if (range.to > (history[branch.length]?.from ?? position)) continue;
    const name = branchText(branch);
    if (range.to > (probes.get(name)?.to ?? 0)) probes.set(name, { ...range, branch, mark });
  }
  const all = [...probes.values()];
  const hasRival = ({ branch }: Probe) =>
    known.some(
      (other) =>
        commonHistory(other.branch, branch) === branch.length &&
        branchText(other.branch.slice(0, branch.length)) !== branchText(branch),
    );
  return all.filter((probe) => probe.branch.length === history.length || hasRival(probe));
}

/** A probe whose range the server still had. */
export interface Compared extends Probe {
  readonly matches: boolean;
}

const highest = (values: readonly number[]): number => values.reduce((a, b) => Math.max(a, b), 0);

/** The server's history with the tags of the known branch it is on, or with a new tag where it has left them all. */
export function chooseBranch(
  server: ServerHistory,
  known: readonly Known[],
  compared: readonly Compared[],
): Branch {
  let branch: Branch = [];
  for (const [at, timeline] of server.history.entries()) {
    const ancestors = branchText(branch);
    const candidates = known.filter(
      (each) =>
        commonHistory(each.branch, server.history) > at && branchText(each.branch.slice(0, at)) === ancestors,
    );
    branch = [...branch, { ...timeline, tag: chooseTag(server, at, candidates, compared) }];
  }
  return branch;
}

function chooseTag(
  { history, position, isPrimary, startedAt }: ServerHistory,
  at: number,
  candidates: readonly Known[],
  compared: readonly Compared[],
): string {
  const byTag = Map.groupBy(candidates, ({ branch }) => branch[at]?.tag ?? "");
  const isLast = at === history.length - 1;
  // A restore changes CREATE TABLESPACE records, so the WAL of an ancestor is compared only if there is a choice.
  if (byTag.size === 0 || (byTag.size === 1 && !isLast)) return [...byTag.keys()][0] ?? "";
  const [best] = [...byTag]
    .flatMap(([tag, records]) => {
      const name = branchText(records[0]?.branch.slice(0, at + 1) ?? []);
      const result = compared.find(({ branch }) => branchText(branch) === name);
      const archivedEnd = highest(records.map(({ branch, to }) => branch[at + 1]?.from ?? to));
      if (result?.matches === false || (isLast && isPrimary && position < archivedEnd)) return [];
      return {
        tag,
        depth: highest(records.map(({ branch }) => commonHistory(branch, history))),
        matchedTo: result?.to ?? 0,
        archivedUs: highest(records.map((record) => microsOf(record.at))),
      };
    })
    .toSorted((a, b) => b.depth - a.depth || b.matchedTo - a.matchedTo || b.archivedUs - a.archivedUs);
  if (best !== undefined) return best.tag;
  // The archiver and a base backup arrive at the same tag independently. A snapshot with memory repeats the start time.
  let tag = startedAt;
  do tag = createHash("sha256").update(tag).digest("hex").slice(0, 8);
  while (byTag.has(tag));
  return tag;
}

/** The end of the WAL of `branch` that is archived, else the start of its oldest base backup; null if it has neither. */
export function resumePoint(branch: Branch, known: readonly Known[]): number | null {
  const ends = known.flatMap(({ kind, from, to, branch: other }) => {
    const end = Math.min(to, sharedUntil(other, branch));
    return kind === "log" && end > Math.max(from, lastTimeline(other).from) ? [end] : [];
  });
  const starts = known.flatMap(({ kind, from, to, branch: other }) =>
    kind === "whole" && to <= sharedUntil(other, branch) ? [from] : [],
  );
  if (ends.length > 0) return highest(ends);
  return starts.length > 0 ? starts.reduce((a, b) => Math.min(a, b)) : null;
}
