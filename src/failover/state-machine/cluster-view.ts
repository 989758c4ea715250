// Defines a snapshot of one workload's keys in the store, at one revision. Values are JSON. The agent validates them on
// reading, and discards a view that it cannot parse.
import type {
  ControlRecord,
  EpochRecord,
  FlushCountersRecord,
  LeaseRecord,
  SynchronousSet,
  SealRecord,
} from "../../core/failover/epoch-records.ts";
import type { WorkflowRecord } from "./workflows/advance.ts";

export interface Versioned<T> {
  readonly value: T;
  /** The revision at which the key was last written. */
  readonly revision: number;
}

export type VersionedWorkflow = Versioned<WorkflowRecord>;

export interface ClusterView {
  readonly storeId: string;
  readonly revision: number;
  /** The store's generation, if an operator can rebuild it. Absent means the first. */
  readonly storeGeneration?: number;
  readonly lease: Versioned<LeaseRecord> | null;
  readonly epoch: Versioned<EpochRecord> | null;
  readonly opened: Versioned<SynchronousSet> | null;
  readonly control: Versioned<ControlRecord> | null;
  /** The running workflow. Absent if there is none, or if a later version wrote it. Safety does not depend on it. */
  readonly runningWorkflow?: VersionedWorkflow;
  /** Absent until a primary of a release that publishes it has served. */
  readonly flushCounters?: FlushCountersRecord;
  readonly seals: Readonly<Record<string, Versioned<SealRecord>>>;
}

export type StateKey = "lease" | "epoch" | "opened" | "control" | `seal/${string}`;

export interface StateWrites {
  readonly lease?: LeaseRecord;
  readonly epoch?: EpochRecord;
  readonly opened?: SynchronousSet;
  readonly seal?: SealRecord;
}

/** The purpose of a failover swap. safety-rules.ts defines the keys that each purpose compares. */
export type SwapPurpose =
  | "start-failover"
  | "restart-failover"
  | "seal"
  | "name-primary"
  | "open"
  | "release";

export interface FailoverSwap {
  readonly nonce: number;
  readonly purpose: SwapPurpose;
  readonly compare: readonly { readonly key: StateKey; readonly revision: number }[];
  readonly write: StateWrites;
}

export const keyRevision = (view: ClusterView, key: StateKey): number => {
  if (key === "lease" || key === "epoch" || key === "opened" || key === "control")
    return view[key]?.revision ?? 0;
  return view.seals[key.slice("seal/".length)]?.revision ?? 0;
};

/** Seals of the current epoch only. */
export const currentSeals = (view: ClusterView): SealRecord[] =>
  Object.values(view.seals)
    .map(({ value }) => value)
    .filter((seal) => seal.epoch === view.epoch?.value.epoch);
