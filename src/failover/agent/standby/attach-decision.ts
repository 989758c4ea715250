// Decides how a member attaches to a primary, what follows a refusal, and what the history records (attach.ts). Pure.
import type {
  ActionProof,
  RecoverableReplicationError,
  ReplicationView,
} from "../../../engines/contracts/engine.ts";
import type { RejoinRecord } from "../../state-machine/workflows/history-records.ts";
import type { MemberRefusal } from "../member/requests.ts";
import type { StrandedStandby } from "./rejoin.ts";

/** Compares the fork points too, because two promotions can choose the same timeline number. */
const onOneTimeline = (a: ReplicationView, b: ReplicationView): boolean =>
  a.timeline === b.timeline &&
  a.ancestors.length === b.ancestors.length &&
  a.ancestors.every(
    ({ timeline, until }, index) =>
      timeline === b.ancestors[index]?.timeline && until === b.ancestors[index]?.until,
  );

export type AttachMethod =
  /** The local log is a prefix of the source's. */
  | { readonly kind: "follow" }
  /** The local log has diverged. The divergent writes are saved, and the data is rewound to the fork. */
  | { readonly kind: "rewind" }
  | { readonly kind: "seed"; readonly reason: string }
  | { readonly kind: "wait"; readonly reason: string }
  | { readonly kind: "refuse"; readonly reason: string };

/**
 * Decides how a member attaches to a source. `local` must be observed first, with its whole log replayed, and is null if
 * the member has no data. `address` is the source's address as standbys know it.
 */
export function chooseAttachMethod(
  local: ReplicationView | null,
  source: ReplicationView,
  epoch: number,
  address: string,
): AttachMethod {
  const isSourcePromoted = !source.inRecovery && source.epochs.at(-1)?.epoch === epoch;
  const notYet = {
    kind: "wait",
    reason: `the primary of epoch ${epoch} has not been promoted yet`,
  } as const;
  if (local === null) return isSourcePromoted ? { kind: "seed", reason: "this site has no data" } : notYet;
  if (local.system !== source.system)
    return {
      kind: "refuse",
      reason: `this site's data has system identifier ${local.system}, but the primary's has ${source.system}`,
    };
  const lastEpoch = local.epochs.at(-1)?.epoch ?? 0;
  const sourceEpochs = [0, ...source.epochs.map((sourceEpoch) => sourceEpoch.epoch)];
  const index = sourceEpochs.indexOf(lastEpoch);
  if (index >= 0 && local.diverged !== true) {
    // A streaming standby switches timelines by itself, and receives some of the new one before the row that records
    // its epoch.
    if (local.inRecovery && local.source === address && onOneTimeline(local, source))
      return { kind: "follow" };
    const branchEnd = source.epochs[index]?.begins ?? source.flushed;
    // A partial record at the end is not part of the log, because no promotion would keep it.
    const localEnd = local.inRecovery ? Math.min(local.replayed, local.flushed) : local.flushed;
    if (localEnd <= branchEnd) return { kind: "follow" };
  }
  if (!isSourcePromoted) return notYet;
  const timelines = [...source.ancestors.map(({ timeline }) => timeline), source.timeline];
  // Two promotions from one ancestor chose the same timeline number, so PostgreSQL would confuse the two logs.
  // That may also have been an earlier promotion in this log.
  const foreignTimelines = local.epochs
    .filter((each) => !sourceEpochs.includes(each.epoch))
    .map((each) => each.timeline);
  const clash =
    index < 0
      ? [local.timeline, ...foreignTimelines.slice(0, -1)].find((each) => timelines.includes(each))
      : undefined;
  if (clash !== undefined)
    return {
      kind: "seed",
      reason: `this site's timeline ${clash} has a different history from the primary's timeline with that number`,
    };
  return { kind: "rewind" };
}

/** Returns what must happen before `method`. A rewind and a reseed stop the member anyway, so they need no demotion. */
export function stepBeforeAttaching(
  local: Pick<ReplicationView, "inRecovery" | "diverged"> | null,
  method: AttachMethod["kind"],
): "demote" | "note-divergence" | null {
  if (local === null || method === "refuse") return null;
  if (method === "follow" || method === "wait") return local.inRecovery ? null : "demote";
  return local.diverged === true ? "note-divergence" : null;
}

export type StepAfterRefusal =
  | { readonly kind: "wait" }
  | { readonly kind: "rewind" }
  | { readonly kind: "recover"; readonly stranded: StrandedStandby };

/** Decides what a member does if it cannot stream although its log looked like a prefix. `source` is observed afterwards. */
export function stepAfterRefusedStream(
  { refused, what }: MemberRefusal<RecoverableReplicationError>,
  source: Pick<ReplicationView, "epochs">,
  epoch: number,
): StepAfterRefusal {
  if (source.epochs.at(-1)?.epoch !== epoch) return { kind: "wait" };
  return refused === "WAL_REMOVED"
    ? { kind: "recover", stranded: { kind: "behind", cause: what } }
    : { kind: "rewind" };
}

export interface Attachment
  extends Pick<
    ActionProof,
    "what" | "copiedBytes" | "divergentTransactionCount" | "divergentTransactionCountMin"
  > {
  /** What was done, which may be more than was planned. */
  readonly how: "follow" | "rewind" | "seed";
}

/** If `mayHaveLostWrites`, the log that was compared may lack some, so finding no divergent transaction proves nothing. */
export function divergenceOf(
  { divergentTransactionCount: count = null, divergentTransactionCountMin: countMin = 0 }: Attachment,
  mayHaveLostWrites: boolean,
): Pick<RejoinRecord, "divergent" | "divergentMin"> {
  return {
    divergent: count === 0 && mayHaveLostWrites ? null : count,
    ...(countMin > 0 && { divergentMin: countMin }),
  };
}
