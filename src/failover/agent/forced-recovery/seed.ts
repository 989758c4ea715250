// Builds the initial keys of the store that a forced recovery creates. They include the failover that promotes the survivor,
// so that the agent completes the recovery by itself, however often it is interrupted. Pure.
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import type { LeaseTimings, SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { newLease } from "../../../core/failover/lease-timings.ts";
import type { StateWrites } from "../../state-machine/cluster-view.ts";
import { type SeedEntry, seedEntriesFrom } from "../store/generations.ts";
import { serialiseStateWrites, STATE_PREFIX, STORE_FORMAT_ENTRY } from "../store/state-records.ts";
import { forcedRecoveryKey } from "./record.ts";

export interface ForcedRecoverySeed {
  readonly recovery: ForcedRecovery;
  /** Empty if the site has no copy of the old store. */
  readonly copiedEntries: readonly SeedEntry[];
  readonly lastSynchronousSet: SynchronousSet | null;
  readonly firstEpoch: number;
  /** The last epoch in the survivor's log, or null if it will restore a backup in an ordinary failover. */
  readonly logEpoch: number | null;
  /** The plan has standbys, which commits must not wait for until some have joined. */
  readonly hasStandbys: boolean;
  readonly timings: LeaseTimings;
}

function initialState(seed: ForcedRecoverySeed): StateWrites {
  const { recovery, lastSynchronousSet: lastSet, firstEpoch, logEpoch, timings } = seed;
  const { site, by, reason } = recovery;
  const branch = logEpoch ?? lastSet?.epoch ?? 0;
  const oldPrimary = lastSet?.epoch === branch ? lastSet.primary : (recovery.lost[0] ?? site);
  const opened: SynchronousSet = {
    epoch: branch,
    primary: oldPrimary,
    standbys: [],
    acknowledgements: 0,
    ...(seed.hasStandbys ? { degraded: true } : {}),
  };
  // No lease has to expire: this site's fence closes when its agent restarts, and no other survivor's is open.
  const common = { coordinator: site, after: null };
  return logEpoch === null
    ? {
        opened,
        epoch: { ...common, epoch: firstEpoch, phase: "opened", primary: oldPrimary, acceptedLoss: null },
        lease: newLease(firstEpoch, oldPrimary, timings),
      }
    : {
        opened,
        epoch: {
          ...common,
          epoch: firstEpoch,
          phase: "sealing",
          primary: null,
          acceptedLoss: { by, reason },
        },
        lease: newLease(firstEpoch, site, timings),
      };
}

export function forcedRecoveryEntries(seed: ForcedRecoverySeed): SeedEntry[] {
  const { recovery, copiedEntries } = seed;
  const keptEntries = seedEntriesFrom(
    {
      copiedEntries: copiedEntries.filter(({ key }) => !key.startsWith(`${STATE_PREFIX}seal/`)),
      logEpoch: 0,
      commitsWithoutStandby: false,
    },
    { ...recovery, lost: recovery.lost.join(", ") },
  );
  // A generation that this site has missed gets a key too, because agents of older generations are shut out by it (../store/access.ts).
  const recoveryEntries = Array.from({ length: recovery.generation - 1 }, (_, index) => ({
    key: forcedRecoveryKey(index + 2),
    value: JSON.stringify(index + 2 === recovery.generation ? recovery : null),
  }));
  const stateEntries = serialiseStateWrites(initialState(seed)).flatMap(({ key, value }) =>
    value === null ? [] : [{ key, value }],
  );
  const entries = [STORE_FORMAT_ENTRY, ...recoveryEntries, ...keptEntries, ...stateEntries];
  return [...new Map(entries.map((entry) => [entry.key, entry])).values()];
}
