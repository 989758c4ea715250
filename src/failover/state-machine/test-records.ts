// Builds the records that the unit tests of src/failover start from.
import type { LeaseRecord } from "../../core/failover/epoch-records.ts";
import { BASE_LEASE_TIMINGS } from "../../core/failover/lease-timings.ts";
import type { ReplicationView } from "../../engines/contracts/engine.ts";
import type { ClusterView } from "./cluster-view.ts";

export const TWO_SITES_MANUAL = {
  timings: BASE_LEASE_TIMINGS,
  candidateSites: ["paris", "london"],
  acknowledgements: 0,
  whenReplicaLost: "block",
  trigger: "human",
} as const;

export const testLease = (overrides: Partial<LeaseRecord>): LeaseRecord => ({
  epoch: 1,
  holder: "paris",
  nonce: 0,
  ticketMs: 400,
  fenceMs: 600,
  marginMs: 50,
  syncAgeMs: null,
  releasedTo: null,
  ...overrides,
});

export const testClusterView = (revision: number, overrides: Partial<ClusterView> = {}): ClusterView => ({
  storeId: "s",
  revision,
  lease: null,
  epoch: null,
  opened: null,
  control: null,
  seals: {},
  ...overrides,
});

/** A primary without standbys, whose log ends at `flushed`. */
export const testReplication = (flushed: number, overrides: Partial<ReplicationView>): ReplicationView => ({
  system: "7",
  timeline: 1,
  ancestors: [],
  epochs: [],
  inRecovery: false,
  replaying: false,
  flushed,
  replayed: flushed,
  source: null,
  acknowledgement: null,
  standbys: [],
  ...overrides,
});
