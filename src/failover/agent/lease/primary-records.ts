// Writes the serving primary's changes to the synchronous set and to its epoch record, and tracks whether a view of the store
// shows the last of them.
import type { EpochRecord, SynchronousSet } from "../../../core/failover/epoch-records.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { currentHost } from "../../host.ts";
import {
  type ClusterView,
  keyRevision,
  type StateKey,
  type StateWrites,
} from "../../state-machine/cluster-view.ts";
import { type StoreClient, SWAP_OUTCOMES } from "../store/client.ts";
import { stateSwap } from "../store/state-records.ts";

export interface PrimaryRecordsOptions {
  readonly storeClient: StoreClient;
  readonly author: string;
  readonly log: Log;
}

export interface PrimaryRecords {
  /** Whether an update may be in flight, as after a timeout or from a previous agent process. */
  isUnsettled(): boolean;
  /** Sends an empty swap. Once that succeeds, an earlier update has been applied or never will be (store/settle.ts). */
  settle(): Promise<void>;
  /** Whether `view` is at least as new as the last swap. Steps are planned only from such a view. */
  isCurrent(view: ClusterView): boolean;
  /** Replaces the synchronous set that `view` shows. */
  storeSynchronousSet(view: ClusterView, next: SynchronousSet, description: string): Promise<void>;
  resetFalseAlarms(view: ClusterView, epochRecord: EpochRecord): Promise<void>;
}

export function primaryRecords(
  { storeClient, author, log }: PrimaryRecordsOptions,
  timeoutSignal: () => AbortSignal,
): PrimaryRecords {
  let isUnsettled = true;
  let settledRevision = 0;
  const send = (swap: Parameters<typeof stateSwap>[0]) =>
    storeClient.swap(author, currentHost().newId(), stateSwap(swap), timeoutSignal());

  async function update(view: ClusterView, comparedKeys: readonly StateKey[], write: StateWrites) {
    const compare = comparedKeys.map((key) => ({ key, revision: keyRevision(view, key) }));
    const outcome = await send({ compare, write });
    isUnsettled = outcome.kind === "unknown";
    if (outcome.kind === "swapped") settledRevision = outcome.revision;
    return outcome.kind;
  }

  return {
    isUnsettled: () => isUnsettled,
    async settle() {
      const outcome = await send({ compare: [], write: {} });
      if (outcome.kind !== "swapped") return;
      isUnsettled = false;
      settledRevision = outcome.revision;
    },
    isCurrent: ({ revision }) => revision >= settledRevision,
    async storeSynchronousSet(view, next, description) {
      const outcome = await update(view, ["epoch", "opened"], { opened: next });
      log.info(`${description}: ${SWAP_OUTCOMES[outcome]}`);
    },
    async resetFalseAlarms(view, { falseAlarms: _falseAlarms, ...epoch }) {
      await update(view, ["epoch"], { epoch });
    },
  };
}
