// Decides on a forced recovery, which rebuilds the consensus store after a majority of three or more sites is lost. The loss
// has no upper bound, so the operator accepts it first, and the new store already holds the failover. Pure.
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { ForcedRecovery, StoreRebuildRequest } from "../../../core/api/agent-workflows.ts";
import { firstEpochOfGeneration } from "../../../core/failover/epoch-generations.ts";
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { LOG_POSITIONS_KEY, parseLogPositions } from "../lease/log-publisher.ts";
import type { FailoverPlan } from "../loop/options.ts";
import { describeLastContact, newerEpochRefusal, type RebuildDecision, STORE_DOWN_MS } from "./decision.ts";
import { identityFromRecovery, storeRelation } from "./generations.ts";
import { forcedRecoveryEntries, type SeedEntry, synchronousSetIn } from "./seed.ts";

type RecoveryStatus = NonNullable<AgentStatus["recovery"]>;

/** What a site's agent reports about its data and its store. */
export interface SiteFacts
  extends Pick<RecoveryStatus, "role" | "logEpoch" | "position" | "fenceOpenFor" | "copy"> {
  readonly site: string;
  readonly hasData: boolean;
  readonly store: Pick<RecoveryStatus["store"], "data" | "readAgeMs" | "forcedRecovery">;
}

export interface ForcedRecoveryInputs {
  readonly own: SiteFacts;
  /** "silent" sites accept no connection. "unreadable" ones do, but their agent gives no status. */
  readonly others: ReadonlyMap<string, SiteFacts | "silent" | "unreadable">;
  readonly lost: readonly string[];
  /** One of the lost sites was last seen in another forced recovery. The operator is choosing between the two. */
  readonly hasRival: boolean;
  /** Why this site cannot be promoted, with the remedy, or null if it can. */
  readonly promotionObstacle: string | null;
  /** The site needs no data of its own, because it restores a backup. */
  readonly restoresBackup: boolean;
}

export interface MajorityFacts
  extends Pick<ForcedRecoveryInputs, "others" | "hasRival" | "promotionObstacle"> {
  readonly plan: Pick<FailoverPlan, "self" | "voters" | "hasStandbys" | "timings">;
  readonly status: AgentStatus;
  /** Empty if the site has no usable copy of the old store. */
  readonly copiedEntries: readonly SeedEntry[];
  readonly at: string;
}

export const siteFactsOf = ({ site, member, recovery }: AgentStatus): SiteFacts | "unreadable" =>
  recovery === undefined ? "unreadable" : { ...recovery, site, hasData: member.data !== "empty" };

function lastContactIn(entries: readonly SeedEntry[]): LastContact {
  const synchronousSet = synchronousSetIn(entries);
  const published = parseLogPositions(entries.find(({ key }) => key === LOG_POSITIONS_KEY)?.value);
  const isCurrent = published !== null && published.epoch === synchronousSet?.epoch;
  return { synchronousSet, primaryPosition: isCurrent ? (published.samples.at(-1)?.position ?? null) : null };
}

/** `begun` is the recovery that this agent has accepted and not yet restarted for. */
export function decideForcedRecovery(
  { by, reason, workload, ...request }: StoreRebuildRequest,
  facts: MajorityFacts,
  begun: ForcedRecovery | null,
): RebuildDecision {
  const { plan, status, copiedEntries, at } = facts;
  const { site } = status;
  const outdated = newerEpochRefusal(request.lastEpoch, status);
  if (outdated !== null) return outdated;
  const own = siteFactsOf(status);
  if (own === "unreadable") throw new RangeError("a failover agent reported no recovery status");
  const lastContact = lastContactIn(copiedEntries);
  const lost = [...new Set([request.lost].flat())];
  const restoresBackup = !plan.hasStandbys && lastContact.synchronousSet?.primary !== site;
  const inputs = { ...facts, own, lost, restoresBackup };
  const earlier = begun ?? (isAlreadyForced(inputs) ? own.store.forcedRecovery : null);
  if (earlier != null) {
    const what = `${earlier.by} has already forced this recovery, at ${earlier.at}`;
    return { response: { generation: earlier.generation, what } };
  }
  const refusal = forcedRecoveryRefusal(inputs);
  if (refusal !== null) return { refused: refusal };

  const generation = identityFromRecovery(own.store.forcedRecovery).generation + 1;
  const possibleLoss = describePossibleLoss(inputs, lastContact);
  if (workload === undefined) return { response: { generation, what: possibleLoss } };
  const recovery = { generation, site, lost, by, reason, at, possibleLoss };
  const entries = forcedRecoveryEntries({
    ...plan,
    recovery,
    copiedEntries,
    firstEpoch: firstEpochOfGeneration(generation, plan.voters.indexOf(plan.self)),
    logEpoch: restoresBackup ? null : (logEndOf(own)?.epoch ?? null),
  });
  return {
    response: { generation, what: `rebuilding the consensus store as generation ${generation}` },
    rebuild: { replacement: { kind: "found", generation, entries, recovery }, warning: possibleLoss },
  };
}

const readsStore = ({ store }: SiteFacts): boolean =>
  store.readAgeMs !== null && store.readAgeMs < STORE_DOWN_MS;

const relationTo = (own: SiteFacts, other: SiteFacts) =>
  storeRelation(
    identityFromRecovery(own.store.forcedRecovery),
    identityFromRecovery(other.store.forcedRecovery),
  );

/** Whether this site has already been recovered without these sites, so that only the result remains to be awaited. */
export function isAlreadyForced({ own, others, lost, hasRival }: ForcedRecoveryInputs): boolean {
  const { site, lost: recordedLost = [] } = own.store.forcedRecovery ?? {};
  return (
    !hasRival &&
    site === own.site &&
    readsStore(own) &&
    lost.toSorted().join() === recordedLost.toSorted().join() &&
    lost.every((name) => others.get(name) === "silent")
  );
}

/** Returns null if the recovery may be forced. */
export function forcedRecoveryRefusal(inputs: ForcedRecoveryInputs): string | null {
  const { own, others } = inputs;
  const responding = [...others.values()].filter((facts) => typeof facts !== "string");
  // Whatever a rival has is given up.
  const rivals = responding.filter((other) => relationTo(own, other) === "conflicting");
  const survivors = responding.filter((other) => !rivals.includes(other));
  return (
    declarationRefusal(inputs, rivals) ??
    (inputs.hasRival || rivals.length > 0 ? null : storeRefusal(own, survivors, others.size + 1)) ??
    dataRefusal(inputs, survivors)
  );
}

function declarationRefusal(
  { own, others, lost }: ForcedRecoveryInputs,
  rivals: readonly SiteFacts[],
): string | null {
  if (lost.includes(own.site)) return `${own.site} is the site to recover, so it cannot be lost`;
  const unknownSite = lost.find((name) => !others.has(name));
  if (unknownSite !== undefined) return `there is no site ${unknownSite}`;
  for (const [name, facts] of others) {
    if (facts === "unreadable")
      return `${name} accepts connections, but its agent does not report its status: start or stop that agent`;
    const isDeclaredLost = lost.includes(name);
    if (facts === "silent") {
      if (!isDeclaredLost) return `${name} does not answer: start its agent, or add it to --lost`;
    } else if (rivals.includes(facts)) {
      if (!isDeclaredLost)
        return `${name} belongs to another forced recovery: add it to --lost to give that one up`;
    } else if (isDeclaredLost && facts.store.data !== "empty")
      return `${name} is not lost: its agent answers. Remove it from --lost`;
  }
  return null;
}

function storeRefusal(own: SiteFacts, survivors: readonly SiteFacts[], siteCount: number): string | null {
  const newer = survivors.find((other) => relationTo(own, other) === "newer");
  if (newer !== undefined)
    return `a recovery has already been forced at ${newer.store.forcedRecovery?.site}, and ${own.site} is about to join it`;
  const sites = [own, ...survivors];
  const inQuorum = sites.find((site) => readsStore(site));
  if (inQuorum !== undefined)
    return `the consensus store has a quorum, which ${inQuorum.site} can reach: run the command without --lost`;
  const serving = survivors.find(({ fenceOpenFor }) => fenceOpenFor !== null);
  if (serving !== undefined)
    return `${serving.site} is still serving as the primary: use --to ${serving.site}`;
  // A rebuilt store may have fewer members than the plan has sites, so only the first one can be counted.
  const members = sites.filter(({ store }) => store.data !== "empty");
  return own.store.forcedRecovery === undefined && 2 * members.length > siteCount
    ? `${members.map(({ site }) => site).join(", ")} are a majority and can restore the quorum themselves: see 'outlast status' for what keeps them from it`
    : null;
}

function dataRefusal(
  { own, promotionObstacle, restoresBackup }: ForcedRecoveryInputs,
  survivors: readonly SiteFacts[],
): string | null {
  const ownLog = logEndOf(own);
  if (!restoresBackup) {
    if (own.copy != null)
      return `${own.site} has only an incomplete clone: choose another site, or restore a backup`;
    if (!own.hasData)
      return `${own.site} has no data, or only an incomplete clone: choose another site, or restore a backup`;
    if (ownLog === null)
      return `the database of ${own.site} is not running or is still replaying its log: run the command again when 'outlast status' shows it as a standby`;
  }
  if (promotionObstacle !== null) return `${own.site} cannot be promoted: ${promotionObstacle}`;
  for (const other of survivors.filter(({ hasData }) => hasData)) {
    const otherLog = logEndOf(other);
    const giveUp = `stop its agent and add it to --lost to give its data up`;
    if (otherLog === null)
      return `${other.site} may have more data than ${own.site}, but its database is not running or is still replaying: wait for it, or ${giveUp}`;
    if (ownLog === null || (otherLog.epoch - ownLog.epoch || otherLog.position - ownLog.position) > 0)
      return `${other.site} has more data than ${own.site} (${describeLogEnd(otherLog)}, against ${describeLogEnd(ownLog)}): use --to ${other.site}, or ${giveUp}`;
  }
  return null;
}

interface LogEnd {
  readonly epoch: number;
  readonly position: number;
}

/** Returns null unless the log's end is final, or moves only because the site itself writes. */
const logEndOf = ({ role, logEpoch: epoch, position }: SiteFacts): LogEnd | null =>
  role === "down" || epoch === null || position === null ? null : { epoch, position };

const describeLogEnd = (logEnd: LogEnd | null): string =>
  logEnd === null ? "none" : `log position ${logEnd.position} of epoch ${logEnd.epoch}`;

interface LastContact {
  /** The synchronous set as this site last saw it, or null if it kept no copy of the store. */
  readonly synchronousSet: SynchronousSet | null;
  /** The primary's last published log position, or null if it is unknown. */
  readonly primaryPosition: number | null;
}

/** The loss has no upper bound, because the lost sites may have gone on without this one. */
export function describePossibleLoss(
  { own, lost, restoresBackup }: ForcedRecoveryInputs,
  { synchronousSet, primaryPosition }: LastContact,
): string {
  const { site, store } = own;
  const ownLog = logEndOf(own);
  const start = restoresBackup
    ? `${site} will continue from its replica or the newest backup`
    : `${site} will continue from ${describeLogEnd(ownLog)}`;
  const sinceContact = `${site} lost contact ${describeLastContact(store.readAgeMs)}, and any write that ${lost.join(" or ")} has acknowledged since then is lost`;
  if (synchronousSet === null)
    return `${start}; ${sinceContact}; earlier writes may be missing too; the history and the record of 'outlast config set' are lost, because ${site} has no copy of the consensus store`;
  const { primary, standbys, acknowledgements, bypassed, unprotected, epoch } = synchronousSet;
  const gap = ownLog?.epoch === epoch && primaryPosition !== null ? primaryPosition - ownLog.position : 0;
  const hadEveryCommit =
    standbys.includes(site) &&
    acknowledgements >= standbys.length &&
    bypassed !== true &&
    unprotected === undefined;
  const beforeContact =
    gap > 0
      ? `${primary} was already ahead by at least ${gap} (bytes of WAL; transactions for MariaDB)`
      : primary === site
        ? `until then ${site} was the primary`
        : hadEveryCommit
          ? `at that time every commit waited for ${site}`
          : `earlier writes may be missing too, because commits did not have to wait for ${site}`;
  return `${start}; ${sinceContact}; ${beforeContact}`;
}
