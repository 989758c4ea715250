// Records the epochs that a WAL history contains, oldest first, in a comment on Outlast's own database. Database
// comments are in a shared catalog, so they can be read from any database within the querying transaction, and dropping
// a user database does not remove them. Each new primary writes the comment before it serves clients, so it is known
// wherever that WAL is. Two promotions from one ancestor can choose the same timeline ID, but never the same epoch.
//
//   epoch 7 timeline 4; cluster 7381…; Outlast's agent needs this; 1/1/0/1 7/4/83886080/4
//                                                                  └ epoch/timeline/begins/serves
//
// Data from the first release uses the table outlast.epochs in the database ledger, until a serving primary migrates it
// (src/engines/postgresql/replication/primary-maintenance.ts).
import type { ReplicationView } from "../../contracts/engine.ts";
import { OUTLAST_DATABASE } from "../layout.ts";

export type WalEpochs = ReplicationView["epochs"];

/**
 * A member that returns with an epoch older than all of these is rewound or reseeded, as if it had no common history.
 */
const EPOCHS_MAX = 200;

/**
 * SQL for the comment, usable in any database. It yields null if the database or the comment does not exist.
 * shobj_description() would be planned again at each call, which costs as much as a small write.
 */
export const EPOCH_COMMENT_SQL = `(SELECT description FROM pg_catalog.pg_shdescription WHERE classoid = 'pg_catalog.pg_database'::regclass
  AND objoid = (SELECT oid FROM pg_catalog.pg_database WHERE datname = '${OUTLAST_DATABASE}'))`;

/** SQL that tests whether the current database has the first release's epoch table. */
export const HAS_EPOCH_TABLE_SQL = "to_regclass('outlast.epochs') IS NOT NULL";
/** Reads that table in the format of the comment. */
export const EPOCH_TABLE_SQL = `SELECT string_agg(concat_ws('/', epoch, timeline, begins, serves), ' ' ORDER BY epoch) AS epoch_record
FROM outlast.epochs`;

/** Ignores the epochs of another cluster, which came with a restored dump and say nothing about this WAL. */
export function parseEpochs(comment: string | null, system: string): WalEpochs {
  const cluster = /; cluster (\d+);/.exec(comment ?? "")?.[1];
  if (comment === null || (cluster !== undefined && cluster !== system)) return [];
  return [...comment.matchAll(/(?<!\S)(\d+)\/(\d+)\/(\d+)\/(\d+)(?!\S)/g)]
    .map(([, epoch, timeline, begins, serves]) => ({
      epoch: Number(epoch),
      timeline: Number(timeline),
      begins: Number(begins),
      serves: Number(serves),
    }))
    .toSorted((a, b) => a.epoch - b.epoch);
}

/** The newest epoch also comes first, for queries that need only that (src/engines/postgresql/schema.ts). */
export function formatEpochs(epochs: WalEpochs, system: string): string {
  const recent = epochs.slice(-EPOCHS_MAX);
  const newest = recent.at(-1);
  if (newest === undefined) throw new RangeError("no epoch to record");
  const entries = recent.map(
    ({ epoch, timeline, begins, serves }) => `${epoch}/${timeline}/${begins}/${serves}`,
  );
  return `epoch ${newest.epoch} timeline ${newest.serves}; cluster ${system}; Outlast's agent needs this; ${entries.join(" ")}`;
}

/** Records that `timeline` now serves the epoch. An existing epoch keeps its starting point. */
export function withWalEpoch(epochs: WalEpochs, epoch: number, timeline: number, begins: number): WalEpochs {
  const existing = epochs.find((each) => each.epoch === epoch) ?? { epoch, timeline, begins };
  return [...epochs.filter((each) => each.epoch !== epoch), { ...existing, serves: timeline }].toSorted(
    (a, b) => a.epoch - b.epoch,
  );
}
