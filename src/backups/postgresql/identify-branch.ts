// Finds the branch that a server is on, by its timeline history and by comparing its WAL with the marks in the catalogue.
import type { BackupRecord, Branch } from "../../domain/backup.ts";
import { lastTimeline } from "../branch.ts";
import { chooseBranch, type Compared, type Known, knownOf, probesFor } from "./choose-branch.ts";
import { markOf } from "./mark.ts";
import { identifySystem, readWal, timelineHistory } from "./replication.ts";
import { askRow, type Source } from "./source.ts";

export interface Identified {
  readonly branch: Branch;
  /** The end of the server's WAL. */
  readonly position: number;
  readonly known: readonly Known[];
}

/** `records` must be read before the call: a primary is only behind the archive if it is behind what was archived earlier. */
export async function identifyBranch(
  source: Source,
  records: readonly BackupRecord[],
  signal: AbortSignal,
): Promise<Identified> {
  const { cluster, startedAt } = source.facts;
  const role = await askRow<{ isPrimary: boolean }>(source, 'select not pg_is_in_recovery() as "isPrimary"');
  const { timeline, position } = await identifySystem(source);
  const { history, restoredFrom } = await timelineHistory(source, timeline);
  const server = { ...role, history, position, startedAt };
  const known = knownOf(records, cluster, server.history);
  // A restore may end before every mark of the branch it follows, so marks alone cannot tell its ancestors from their twins.
  const ancestors = restoredFrom.slice(0, history.length - 1);
  const candidates = known.filter(({ branch }) =>
    ancestors.every(({ tag }, at) => tag === (branch[at]?.tag ?? tag)),
  );
  const compared: Compared[] = [];
  for (const probe of probesFor(server, candidates)) {
    const bytes = await readWal(source, lastTimeline(probe.branch).timeline, probe, signal);
    if (bytes !== null) compared.push({ ...probe, matches: markOf(bytes, probe.from) === probe.mark });
  }
  return { branch: chooseBranch(server, candidates, compared), position, known };
}
