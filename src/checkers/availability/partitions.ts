// Tabulates the responses that clients received during network partitions. Each write has its own key, which clients at
// all sites read once or twice soon afterwards. A read is stale if it finds nothing under a key whose write was already
// acknowledged, whichever site served it. Pure.
//
//    partition ────────────────────────► end: healed
//     │ firstAfterMs, lastAfterMs, stale     │
//     └───────────────┤ served? ├── deadline ┘   later requests may succeed because of the heal
import type { SchedulingLateness } from "../../core/results/drill-result.ts";
import type { Operation } from "../../core/history.ts";
import {
  type AvailabilityClaim,
  type NetworkPartition,
  type PartitionFindings,
  type LevelClaims,
  type PartitionCell,
  type PartitionLatency,
  type PartitionRequestKind,
  type PartitionTable,
  type PartitionAvailability,
  consistencyLevelLabel,
  PARTITION_REQUEST_KINDS,
} from "../../core/results/partition-table.ts";
import { nearestRank } from "../sorted-lists.ts";

export interface TimedPartition extends NetworkPartition {
  /** In ns since time 0: from after the last link was cut until before the first was healed. */
  readonly from: number;
  readonly to: number;
}

export interface PartitionsInput {
  readonly operations: readonly Operation[];
  readonly partitions: readonly TimedPartition[];
  readonly levels: readonly LevelClaims[];
  /** The kinds of request that were sent. If absent, all were. */
  readonly kinds?: readonly PartitionRequestKind[];
  /** The sites that hold data. */
  readonly members: readonly string[];
  readonly siteCount: number;
  /** Whether the plan's failover rules leave the side with a primary that can commit, if `leader` was the primary. */
  readonly hasWritablePrimary: (side: readonly string[], leader: string) => boolean;
  readonly deadlineMs: number;
  /** The interval between a client's requests of the same kind. */
  readonly intervalMs: number;
  /** Latency is measured from this time (since time 0) until the first partition. */
  readonly baselineFrom: number;
}

/** Fewer requests from a client than this are not significant. */
const ATTEMPTS_MIN = 3;
/** The length of the final window that decides whether a side is served. */
export const finalWindowMs = ({ intervalMs }: Pick<PartitionsInput, "intervalMs">): number =>
  Math.max(3_000, (ATTEMPTS_MIN + 1) * intervalMs);
/** Below 1, so that a single late response on a busy machine does not count as unavailability. */
const SERVED_SHARE = 0.8;

/** In these operations, `region` is the client's location, `site` the server, and `profile` the consistency level. */
const requestKindOf = ({ op, from }: Pick<Operation, "op" | "from">): PartitionRequestKind =>
  op === "read" ? (from === undefined ? "read" : "read-here") : "write";

export function isAvailabilityClaimed(
  claim: AvailabilityClaim,
  side: readonly string[],
  input: Pick<PartitionsInput, "siteCount" | "members" | "hasWritablePrimary">,
  { leader }: NetworkPartition,
) {
  const { siteCount, members } = input;
  const isMajority = side.length * 2 > siteCount;
  const includesPrimary =
    claim.standby !== undefined &&
    leader !== null &&
    (side.includes(leader) ||
      input.hasWritablePrimary(side, leader) ||
      (claim.standby === "automatic" && isMajority));
  return (
    (!claim.majority || isMajority) &&
    side.filter((site) => members.includes(site)).length - Number(includesPrimary) >= claim.members &&
    (claim.primary !== true || leader === null || input.hasWritablePrimary(side, leader))
  );
}

/** When the write of each key was acknowledged. */
const acknowledgedAt = (operations: readonly Operation[]): ReadonlyMap<string, number> =>
  new Map(
    operations.flatMap(({ op, key, outcome, completed }) =>
      op === "write" && outcome === "ok" && key !== undefined && completed !== undefined
        ? [[key, completed] as const]
        : [],
    ),
  );

type IsStale = (operation: Operation) => boolean;

const staleReadDetector =
  (acknowledged: ReadonlyMap<string, number>): IsStale =>
  ({ op, outcome, output, key = "", invoked }) =>
    op === "read" &&
    outcome === "ok" &&
    output === null &&
    (acknowledged.get(key) ?? Number.POSITIVE_INFINITY) < invoked;

const succeeded = ({ outcome }: Operation): boolean => outcome === "ok";

/** Each client queries every site, and is served if any of them responds. */
function servedOf(clients: readonly string[], requests: readonly Operation[]): PartitionAvailability {
  const byClient = Map.groupBy(requests, ({ region }) => region);
  const shares = clients.map((client) => {
    const sites = [...Map.groupBy(byClient.get(client) ?? [], ({ site }) => site).values()].filter(
      (attempts) => attempts.length >= ATTEMPTS_MIN,
    );
    return sites.length === 0
      ? null
      : Math.max(...sites.map((attempts) => attempts.filter(succeeded).length / attempts.length));
  });
  if (shares.length === 0 || shares.includes(null)) return "untried";
  if (shares.every((share) => (share ?? 0) >= SERVED_SHARE)) return "yes";
  return shares.every((share) => share === 0) ? "no" : "unsteady";
}

function asClaimed({ claimed, served, stale }: Omit<PartitionCell, "asClaimed">): boolean | null {
  if (claimed.fresh && stale > 0) return false;
  if (served === "unsteady" || served === "untried") return null;
  return (served === "yes") === claimed.served;
}

/** `requests` holds the requests of this side's clients during the partition. */
function cellOf(
  { side, level, question: kind }: Pick<PartitionCell, "side" | "level" | "question">,
  claimed: PartitionCell["claimed"],
  requests: readonly Operation[],
  partition: TimedPartition,
  input: PartitionsInput,
  isStale: IsStale,
): PartitionCell {
  const { members, deadlineMs } = input;
  const windowStart = partition.to - (deadlineMs + finalWindowMs(input)) * 1e6;
  const successes = requests.filter(succeeded);
  const completed = successes.map((operation) => operation.completed ?? partition.to);
  const afterMs = (at: number) => (Number.isFinite(at) ? (at - partition.from) / 1e6 : null);
  const cell = {
    side,
    level,
    question: kind,
    claimed,
    served: servedOf(
      side.filter((site) => members.includes(site)),
      requests.filter(({ invoked }) => invoked >= windowStart),
    ),
    firstAfterMs: afterMs(Math.min(...completed)),
    lastAfterMs: afterMs(Math.max(...successes.map(({ invoked }) => invoked))),
    tries: requests.length,
    answered: successes.length,
    stale: requests.filter(isStale).length,
  };
  return { ...cell, asClaimed: asClaimed(cell) };
}

function findingsOf(partition: TimedPartition, input: PartitionsInput, isStale: IsStale): PartitionFindings {
  const duringPartition = input.operations.filter(
    ({ invoked }) => invoked >= partition.from && invoked < partition.to - input.deadlineMs * 1e6,
  );
  // A side with only witnesses has neither clients nor servers.
  const sides = partition.sides.filter((side) => side.some((site) => input.members.includes(site)));
  const byLevel = Map.groupBy(duringPartition, ({ profile }) => profile);
  const cells = sides.flatMap((side) =>
    input.levels.flatMap(({ name: level, claims }) =>
      (input.kinds ?? PARTITION_REQUEST_KINDS).map((kind) => {
        const claim = claims[kind];
        const { source, fresh = false } = claim;
        const claimed = { served: isAvailabilityClaimed(claim, side, input, partition), fresh, source };
        const requests = (byLevel.get(level) ?? []).filter(
          (operation) => side.includes(operation.region ?? "") && requestKindOf(operation) === kind,
        );
        return cellOf({ side, level, question: kind }, claimed, requests, partition, input, isStale);
      }),
    ),
  );
  const { sides: allSides, leader, from, to } = partition;
  return { sides: allSides, leader, fromAtMs: from / 1e6, toAtMs: to / 1e6, cells };
}

const percentile = (sorted: readonly number[], share: number): number | null =>
  sorted.length === 0 ? null : nearestRank(sorted, share);

/** The clients' scheduling delay, which indicates how much this machine adds to their latencies. */
export function schedulingDelayOf(operations: readonly Operation[]): SchedulingLateness | null {
  const delaysMs = operations
    .flatMap(({ scheduled, invoked }) => (scheduled === undefined ? [] : [(invoked - scheduled) / 1e6]))
    .sort((a, b) => a - b);
  const [p50, p99, p999, max] = [0.5, 0.99, 0.999, 1].map((share) => percentile(delaysMs, share));
  return p50 == null || p99 == null || p999 == null || max == null ? null : { p50, p99, p999, max };
}

/** The latency of each client's fastest site, as a well-routed client would see it. */
function latencyOf(input: PartitionsInput): PartitionLatency[] {
  const { operations, partitions, levels, members, baselineFrom, deadlineMs } = input;
  const until = Math.min(...partitions.map(({ from }) => from)) - deadlineMs * 1e6;
  const baseline = operations.filter(({ invoked }) => invoked >= baselineFrom && invoked < until);
  const groups = Map.groupBy(baseline, (operation) =>
    [operation.region, operation.profile, requestKindOf(operation)].join(" "),
  );
  return members.flatMap((site) =>
    levels.flatMap(({ name: level }) =>
      (input.kinds ?? PARTITION_REQUEST_KINDS).map((kind): PartitionLatency => {
        const requests = groups.get([site, level, kind].join(" ")) ?? [];
        const [best] = [...Map.groupBy(requests, (operation) => operation.site ?? "")]
          .filter(([, attempts]) => attempts.filter(succeeded).length >= attempts.length * SERVED_SHARE)
          .map(([by, attempts]) => {
            const times = attempts
              .filter(succeeded)
              .map(({ invoked, completed = invoked }) => (completed - invoked) / 1e6)
              .sort((a, b) => a - b);
            return {
              by,
              tries: attempts.length,
              p50Ms: percentile(times, 0.5),
              p99Ms: percentile(times, 0.99),
            };
          })
          .sort((a, b) => (a.p50Ms ?? 0) - (b.p50Ms ?? 0));
        return {
          site,
          level,
          question: kind,
          ...(best ?? { by: null, p50Ms: null, p99Ms: null, tries: requests.length }),
        };
      }),
    ),
  );
}

const REQUEST_VERBS: Readonly<Record<PartitionRequestKind, string>> = {
  write: "write",
  read: "read",
  "read-here": "read locally",
};

/** Describes a side: "frankfurt with london, partitioned from paris,". */
function describePartitionSide(side: readonly string[], { sides }: Pick<NetworkPartition, "sides">): string {
  const others = sides.filter((other) => other !== side).flat();
  return `${side.join(" with ")}, partitioned from ${others.join(" and ")},`;
}

const describeStaleReads = (count: number, source: string): string =>
  `${count} stale reads missed previously acknowledged writes; documented: no stale reads (${source})`;

function differencesOf(cell: PartitionCell, partition: NetworkPartition): string[] {
  const { side, question: kind, level, claimed, served, stale } = cell;
  const subject = `${describePartitionSide(side, partition)} at ${consistencyLevelLabel(level)}`;
  const isServed = served === "yes";
  return [
    ...(cell.asClaimed === false && isServed !== claimed.served
      ? [
          `${subject}: ${isServed ? "could" : "could not"} ${REQUEST_VERBS[kind]}; documented: it ${claimed.served ? "can" : "cannot"} (${claimed.source})`,
        ]
      : []),
    ...(claimed.fresh && stale > 0 ? [`${subject}: ${describeStaleReads(stale, claimed.source)}`] : []),
  ];
}

/** Reports stale reads outside the partitions, at levels that guarantee fresh reads. */
function staleOutsidePartitions(input: PartitionsInput, isStale: IsStale): string[] {
  const { operations, partitions, levels } = input;
  return levels.flatMap(({ name, claims }) =>
    PARTITION_REQUEST_KINDS.filter((kind) => claims[kind].fresh === true).flatMap((kind) => {
      const stale = operations.filter(
        (operation) =>
          operation.profile === name &&
          requestKindOf(operation) === kind &&
          isStale(operation) &&
          !partitions.some(({ from, to }) => operation.invoked >= from && operation.invoked < to),
      );
      return stale.length === 0
        ? []
        : [
            `without a partition, at ${consistencyLevelLabel(name)}: ${describeStaleReads(stale.length, claims[kind].source)}`,
          ];
    }),
  );
}

export function checkPartitions(input: PartitionsInput): Omit<PartitionTable, "leftOut"> {
  const isStale = staleReadDetector(acknowledgedAt(input.operations));
  const partitions = input.partitions.map((partition) => findingsOf(partition, input, isStale));
  return {
    everyMs: input.intervalMs,
    cuts: partitions,
    latency: latencyOf(input),
    differences: [
      ...partitions.flatMap((partition) => partition.cells.flatMap((cell) => differencesOf(cell, partition))),
      ...staleOutsidePartitions(input, isStale),
    ],
  };
}
