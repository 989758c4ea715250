// Converts `spec.strategy` between its written and its parsed form.
import type { LeaseTimings } from "../../core/failover/epoch-records.ts";
import { BASE_LEASE_TIMINGS } from "../../core/failover/lease-timings.ts";
import type { Strategy } from "../../core/plan/plan.ts";
import { formatDurationMs, formatSize, parseSize } from "../../core/text/units.ts";
import type { PlanDocument } from "./document.ts";
import { requireParsed, validatedDurationMs as ms } from "./validated.ts";

/** The default interval between volume snapshots. */
const DEFAULT_SNAPSHOT_INTERVAL = "10s";

type WrittenLease = Partial<
  Record<"ticket" | "fence" | "margin" | "renewal" | "silence", string | undefined>
>;

function toLease({ ticket, fence, margin, renewal, silence }: WrittenLease): LeaseTimings {
  const texts = {
    ticketMs: ticket,
    fenceMs: fence,
    marginMs: margin,
    renewalMs: renewal,
    silenceMs: silence,
  };
  const timings = Object.entries(texts).flatMap(([name, text]) =>
    text === undefined ? [] : [[name, ms(text)]],
  );
  return { ...BASE_LEASE_TIMINGS, ...(Object.fromEntries(timings) as Partial<LeaseTimings>) };
}

export function toStrategy({ strategy, sites }: PlanDocument["spec"]): Strategy {
  if (strategy.kind === "distributed") {
    const { conflicts, level, consistency, ...kind } = strategy;
    return consistency === "strong"
      ? { ...kind, consistency }
      : {
          ...kind,
          consistency,
          ...(conflicts === undefined ? {} : { conflicts }),
          ...(level === undefined ? {} : { level }),
        };
  }
  const promotable = sites.filter(
    ({ witness, promote, applyDelay }) => !witness && promote === undefined && applyDelay === undefined,
  );
  const common = {
    candidates: strategy.candidates ?? promotable.map(({ name }) => name),
    ...(strategy.lease === undefined ? {} : { lease: toLease(strategy.lease) }),
    ...(strategy.storeDisk === "own" ? { storeDisk: strategy.storeDisk } : {}),
    ...("tolerance" in strategy && strategy.tolerance !== undefined
      ? { toleranceMs: ms(strategy.tolerance) }
      : {}),
    ...("reseed" in strategy && strategy.reseed === "manual" ? { reseed: strategy.reseed } : {}),
  };
  if (strategy.kind === "backup-restore")
    return { kind: strategy.kind, acknowledgements: 0, trigger: "human", ...common };
  const { mode, trigger, whenReplicaLost, whenBehind } = strategy;
  const isSynchronous = mode === "synchronous";
  const replicated = {
    trigger,
    ...(whenReplicaLost === undefined ? {} : { whenReplicaLost }),
    ...(whenBehind === undefined ? {} : { whenBehind }),
    ...common,
  };
  switch (strategy.kind) {
    case "volume-replication": {
      const { kind, size, interval = DEFAULT_SNAPSHOT_INTERVAL } = strategy;
      const volume = {
        bytes: requireParsed(parseSize(size)),
        ...(isSynchronous ? {} : { everyMs: ms(interval) }),
      };
      return { kind, acknowledgements: isSynchronous ? 1 : 0, volume, ...replicated };
    }
    case "transaction-replication": {
      const { kind, acknowledgements = 1, acknowledgeFrom, readOnlyWithoutQuorum } = strategy;
      return {
        kind,
        acknowledgements: isSynchronous ? acknowledgements : 0,
        ...(acknowledgeFrom === "other-regions" ? { acknowledgeFrom } : {}),
        ...(readOnlyWithoutQuorum === undefined
          ? {}
          : { readOnlyWithoutQuorumMs: ms(readOnlyWithoutQuorum) }),
        ...replicated,
      };
    }
    default:
      return strategy satisfies never;
  }
}

/** Omits `silence` if a tolerance is set, because the two are mutually exclusive. */
const leaseText = (
  { ticketMs, fenceMs, marginMs, renewalMs, silenceMs }: LeaseTimings,
  toleranceMs?: number,
) => ({
  ticket: formatDurationMs(ticketMs),
  fence: formatDurationMs(fenceMs),
  margin: formatDurationMs(marginMs),
  renewal: formatDurationMs(renewalMs),
  ...(toleranceMs === undefined ? { silence: formatDurationMs(silenceMs) } : {}),
});

/** The type of `kind` keeps a strategy from compiling until the schema accepts it. */
interface StrategyDocument {
  readonly kind: PlanDocument["spec"]["strategy"]["kind"];
  readonly [key: string]: unknown;
}

export function strategyDocument(strategy: Strategy): StrategyDocument {
  if (strategy.kind === "distributed") return { ...strategy };
  const { kind, acknowledgements, candidates, trigger, whenReplicaLost, whenBehind } = strategy;
  const { acknowledgeFrom, lease, storeDisk, toleranceMs, reseed, readOnlyWithoutQuorumMs } = strategy;
  const common = {
    candidates,
    ...(lease === undefined ? {} : { lease: leaseText(lease, toleranceMs) }),
    ...(storeDisk === undefined ? {} : { storeDisk }),
    ...(toleranceMs === undefined ? {} : { tolerance: formatDurationMs(toleranceMs) }),
    ...(reseed === undefined ? {} : { reseed }),
  };
  const mode = acknowledgements === 0 ? "asynchronous" : "synchronous";
  const replicated = {
    trigger,
    ...(whenReplicaLost === undefined ? {} : { whenReplicaLost }),
    ...(whenBehind === undefined ? {} : { whenBehind }),
    ...common,
  };
  switch (strategy.kind) {
    case "backup-restore":
      return { kind, ...common };
    case "volume-replication": {
      const { bytes, everyMs } = strategy.volume;
      const interval = everyMs === undefined ? {} : { interval: formatDurationMs(everyMs) };
      return { kind, mode, size: formatSize(bytes), ...interval, ...replicated };
    }
    case "transaction-replication":
      return {
        kind,
        mode,
        ...(acknowledgements === 0 ? {} : { acknowledgements }),
        ...(acknowledgeFrom === undefined ? {} : { acknowledgeFrom }),
        ...(readOnlyWithoutQuorumMs === undefined
          ? {}
          : { readOnlyWithoutQuorum: formatDurationMs(readOnlyWithoutQuorumMs) }),
        ...replicated,
      };
    default:
      return strategy satisfies never;
  }
}
