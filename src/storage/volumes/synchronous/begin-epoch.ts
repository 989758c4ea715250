// Decides whether a replica may become the primary, and starts its epoch. An inconsistent replica never may, and an
// empty one only as a new volume.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { type Outcome, done } from "../../../core/outcome.ts";
import { removeUndoLog, rollBackResync } from "./undo-log.ts";
import { newId } from "../../../platform/runtime/random.ts";
import { INITIAL_SYNC_POINT, type ReplicaHistory, type SyncReplicaMetadata } from "./metadata.ts";
import type { SyncReplicaFiles } from "./replica-files.ts";
import { definiteFailure } from "../../../engines/shared/failures.ts";

/** `isNew` initialises a new, empty volume on this replica. */
function checkSyncPromotion(metadata: SyncReplicaMetadata, epoch: number, isNew: boolean): Outcome {
  const refuse = (code: ErrorCode, what: string, next: string): Outcome =>
    definiteFailure(code, what, `volume ${metadata.name}`, next);
  if (epoch < metadata.epoch || (epoch === metadata.epoch && metadata.ledEpoch !== epoch))
    return refuse(
      "VOLUME_OLD_EPOCH",
      `this replica is a secondary of the primary in epoch ${metadata.epoch}`,
      "leave it as a secondary, or promote it with an epoch higher than any used before",
    );
  // Agents and scripts retry a promotion, which must not count as a decision to accept the loss.
  if (epoch === metadata.revertedEpoch)
    return refuse(
      "VOLUME_OLD_EPOCH",
      `this replica was demoted in epoch ${epoch}, because it has lost flushed writes that its peer has`,
      "promote the peer; to accept the loss, promote this replica with a higher epoch",
    );
  if (metadata.content === "between")
    return refuse(
      "VOLUME_BETWEEN",
      metadata.diskFailure === null
        ? "this replica is inconsistent: it lost its peer during its initial sync, or during a resync that cannot be rolled back"
        : `this replica may be inconsistent: its disk failed (${metadata.diskFailure}), and it has not been resynchronised since`,
      "bring the peer back, or restore a backup",
    );
  if (metadata.content === "empty" && !isNew)
    return refuse(
      "VOLUME_EMPTY",
      "this replica is empty",
      "wait for the initial sync from the peer; initialise a new volume only if no other replica has data",
    );
  if (metadata.content !== "empty" && isNew)
    return refuse(
      "VOLUME_NOT_EMPTY",
      "the volume is already initialised",
      "promote the replica without --new, which keeps its data",
    );
  return done(undefined);
}

/** The number of epochs remembered, which limits how many a replica can have missed. */
const EPOCHS_MAX = 200;

/** Idempotent for the same epoch. */
export function withEpoch({ volume, epochs, position }: ReplicaHistory, epoch: number): ReplicaHistory {
  const allEpochs = epochs.at(-1)?.epoch === epoch ? epochs : [...epochs, { epoch, begins: position }];
  return { volume: volume || newId(), epochs: allEpochs.slice(-EPOCHS_MAX), position };
}

/** Earlier releases could leave an undo log that begins in the middle of the initial sync. */
const wasNeverComplete = ({ points, ledEpoch, life: history }: SyncReplicaMetadata): boolean =>
  points[0] === INITIAL_SYNC_POINT && ledEpoch === 0 && history.volume === "";

/** Persists the epoch before the first write. A replica that was in a resync first rolls back to its previous state. */
export async function beginVolumeEpoch(
  files: SyncReplicaFiles,
  epoch: number,
  isNew: boolean,
): Promise<Outcome> {
  if (
    files.metadata().content === "between" &&
    !wasNeverComplete(files.metadata()) &&
    (await rollBackResync(files))
  ) {
    await files.updateMetadata({ content: "whole" });
    await removeUndoLog(files.directory);
  }
  const outcome = checkSyncPromotion(files.metadata(), epoch, isNew);
  // Keep only the latest sync point: a peer that shares only an older one lacks more than the bitmap will show.
  const points = files.metadata().points.slice(0, 1);
  const history = withEpoch(files.metadata().life, epoch);
  if (outcome.kind === "done")
    await files.updateMetadata({
      epoch,
      ledEpoch: epoch,
      content: "whole",
      points,
      life: history,
      diskFailure: null,
    });
  return outcome;
}
