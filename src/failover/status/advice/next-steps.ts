// Lists the actions that an operator should take now, as commands where possible.
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { SiteResponse } from "../site-response.ts";

type Database = NonNullable<NonNullable<AgentStatus["recovery"]>["store"]["database"]>;

interface SiteDatabase {
  readonly site: string;
  /** The alarms of the etcd member, which is either the workload itself or the consensus store. */
  readonly alarms: readonly string[];
  readonly database: Database | undefined;
  readonly operatorAction: string | null;
}

/**
 * A fraction of the quota. Old revisions are compacted much earlier, so higher usage means live data or very fast
 * writes.
 */
const QUOTA_ALMOST_FULL = 0.8;

const FREE_SPACE_COMMAND = "'outlast store free-space'";

function etcdDatabaseOf({ site, status }: SiteResponse): SiteDatabase | null {
  if (status.kind !== "known") return null;
  const { member, recovery } = status.value;
  if (recovery !== undefined) {
    const { alarms = [], database, asksPerson: operatorAction = null } = recovery.store;
    return { site, alarms, database, operatorAction };
  }
  const { alarms = [], database } = member.observed.kind === "known" ? member.observed.value : {};
  return { site, alarms, database, operatorAction: member.asksPerson ?? null };
}

const percentOfQuota = ({ quotaBytes }: Database, bytes: number): string =>
  `${Math.floor((100 * bytes) / quotaBytes)} %`;

/** Certificates that expire within this time are reported. */
const EXPIRES_SOON_MS = 30 * 86_400_000;

/** `wall` is the current time (RFC 3339). */
function certificateAdvice(responses: readonly SiteResponse[], wall: string): string[] {
  const expiries = responses.flatMap(({ site, status }) =>
    status.kind === "known" && status.value.certificate !== undefined
      ? [{ site, atMs: Date.parse(status.value.certificate.endsAt) }]
      : [],
  );
  const earliest = expiries.toSorted((a, b) => a.atMs - b.atMs)[0];
  if (earliest === undefined || earliest.atMs - Date.parse(wall) >= EXPIRES_SOON_MS) return [];
  const day = new Date(earliest.atMs).toISOString().slice(0, 10);
  return [
    `run 'outlast certificates renew': the certificate of ${earliest.site} is the first to expire, on ${day}`,
  ];
}

/** An outage this long is not an election. */
const QUORUM_LOST_MS = 10_000;

function lostMajorityAdvice(responses: readonly SiteResponse[]): string[] {
  // A reinstalled site answers, but has no vote in the store.
  const hasStore = ({ status }: SiteResponse) =>
    status.kind === "known" && status.value.recovery?.store.data !== "empty";
  // If clients are served, the primary runs on every data site's grants, and an agent that has not answered is only slow.
  const isServing = responses.some(
    ({ report }) =>
      report.kind === "known" &&
      (report.value.ableToCommit || (report.value.ableToRead === true && report.value.isStale !== true)),
  );
  const lost = responses
    .filter((response) => !hasStore(response) && (response.status.kind === "known" || !isServing))
    .map(({ site }) => site);
  const survivors = responses
    .filter(hasStore)
    .flatMap(({ status }) => (status.kind === "known" ? (status.value.recovery ?? []) : []));
  const isQuorumLost =
    responses.length > 2 &&
    2 * lost.length >= responses.length &&
    survivors.some(({ role, store }) => role !== "witness" && store.id !== null) &&
    survivors.every(({ store }) => (store.readAgeMs ?? QUORUM_LOST_MS) >= QUORUM_LOST_MS);
  return isQuorumLost
    ? [
        `bring ${lost.join(" or ")} back to restore the quorum; if they are lost for good, 'outlast failover --lost ${lost.join(",")} --reason TEXT' shows what a forced recovery would lose`,
      ]
    : [];
}

export const nextSteps = (responses: readonly SiteResponse[], wall: string): string[] => [
  ...lostMajorityAdvice(responses),
  ...quotaAdvice(responses),
  ...certificateAdvice(responses, wall),
];

function quotaAdvice(responses: readonly SiteResponse[]): string[] {
  const databases = responses.map(etcdDatabaseOf).filter((each) => each !== null);
  // Several sites may request the same action.
  const operatorActions = [...new Set(databases.flatMap(({ operatorAction }) => operatorAction ?? []))];
  if (databases.some(({ alarms }) => alarms.includes("NOSPACE")))
    return [
      ...operatorActions,
      `run ${FREE_SPACE_COMMAND}: etcd has reached its space quota and rejects all writes (alarm NOSPACE)`,
    ];
  const worst = (sizeOf: (database: Database) => number) =>
    databases
      .flatMap(({ site, database }) => (database === undefined ? [] : [{ site, database }]))
      .filter(({ database }) => sizeOf(database) >= QUOTA_ALMOST_FULL * database.quotaBytes)
      .toSorted((a, b) => sizeOf(b.database) - sizeOf(a.database))[0];
  const fullestByLiveData = worst(({ inUseBytes }) => inUseBytes);
  if (fullestByLiveData !== undefined)
    return [
      ...operatorActions,
      `delete keys that are not needed, then run ${FREE_SPACE_COMMAND}: live data uses ${percentOfQuota(fullestByLiveData.database, fullestByLiveData.database.inUseBytes)} of the etcd space quota on ${fullestByLiveData.site}, and etcd rejects all writes at the quota`,
    ];
  const fullestByFileSize = worst(({ bytes }) => bytes);
  return fullestByFileSize === undefined
    ? operatorActions
    : [
        ...operatorActions,
        `run ${FREE_SPACE_COMMAND} when the load is low: the etcd database file on ${fullestByFileSize.site} has reached ${percentOfQuota(fullestByFileSize.database, fullestByFileSize.database.bytes)} of its quota, and defragmentation would reclaim the unused space`,
      ];
}
