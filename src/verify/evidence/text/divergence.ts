// Describes the divergence between sites, in the same sentences for the terminal and the HTML report. Pure.
import type { Divergence } from "../../../core/results/divergence.ts";
import { capitalise } from "./headline.ts";
import { formatCount, formatShortDuration } from "../../../core/text/quantities.ts";

const NAMED_MAX = 10;

function listAccounts(accounts: readonly string[]): string {
  const number = (account: string) => Number(/\d+$/.exec(account)?.[0] ?? 0);
  const shown = accounts.toSorted((a, b) => number(a) - number(b)).slice(0, NAMED_MAX);
  const omittedCount = accounts.length - shown.length;
  return `${shown.join(", ")}${omittedCount === 0 ? "" : ` and ${formatCount(omittedCount)} more`}`;
}

/** An account's value, such as "995 x17", consists of the balance and its writer. */
const balance = (value: string | null): string => value?.split(" ")[0] ?? "missing";

function describeDivergedAccounts(divergence: Divergence, healAtMs: number | null): string {
  const { sites, apartAtMs, agreedAtMs, differed, accounts, different, unread } = divergence;
  const siteList = `${sites.slice(0, -1).map(capitalise).join(", ")} and ${capitalise(sites.at(-1) ?? "")}`;
  if (apartAtMs === null && healAtMs === null)
    return `It is unknown how far ${siteList} diverged, because no heal was marked.`;
  if (apartAtMs === null && different.length === 0) return `No divergence was observed between ${siteList}.`;
  const accountsPhrase = `on ${formatCount(differed.length)} of ${formatCount(accounts)} accounts`;
  if (unread !== undefined)
    return `${siteList} diverged ${accountsPhrase}; it is unknown whether they converged.`;
  return agreedAtMs === null || apartAtMs === null
    ? `${siteList} diverged ${accountsPhrase} and did not converge.`
    : `${siteList} diverged for ${formatShortDuration(agreedAtMs - apartAtMs)} ${accountsPhrase}.`;
}

/** Concurrent purchases from one balance leave equal balances, so only their writers differ. */
function describeDifferentAccount(
  { account, holds }: Divergence["different"][number],
  sites: readonly string[],
): string {
  const balanceAt = (site: string) => balance(holds[site] ?? null);
  const perSite = sites.map((site) => `${site} ${balanceAt(site)}`);
  const hasEqualBalances = new Set(sites.map(balanceAt)).size === 1;
  return `${account} (${perSite.join(", ")}${hasEqualBalances ? ", from different purchases" : ""})`;
}

function describeConvergence(
  { agreedAtMs, different, sites }: Divergence,
  healAtMs: number | null,
): string[] {
  if (different.length > 0) {
    const rows = different.slice(0, NAMED_MAX).map((each) => describeDifferentAccount(each, sites));
    const omittedCount = different.length - rows.length;
    return [
      `At the end of the run, ${formatCount(different.length)} ${different.length === 1 ? "account is" : "accounts are"} still different: ${rows.join("; ")}${omittedCount === 0 ? "" : `; and ${formatCount(omittedCount)} more`}.`,
    ];
  }
  if (agreedAtMs === null || healAtMs === null) return [];
  return [
    `They converged ${formatShortDuration(Math.max(0, agreedAtMs - healAtMs))} after the fault was healed.`,
  ];
}

function describeOverwritten(divergence: Divergence): string {
  const { overwritten, overwrittenByBalances, acknowledged, missingAt, different, unread } = divergence;
  if (different.length > 0) {
    const missingPerSite = Object.entries(missingAt).map(
      ([site, missing]) =>
        `${missing === null ? "an unknown number" : formatCount(missing)} at ${capitalise(site)}`,
    );
    return `Of ${formatCount(acknowledged)} acknowledged purchases, the final state lacks ${missingPerSite.join(" and ")}.`;
  }
  const whyUnknown =
    unread === undefined
      ? "a site holds a value that no client of this drill wrote"
      : `${unread.map(capitalise).join(" and ")} could not be read back`;
  return overwritten === null
    ? `It is unknown how many of ${formatCount(acknowledged)} acknowledged purchases were overwritten: ${whyUnknown}.`
    : `${formatCount(overwritten)} of ${formatCount(acknowledged)} acknowledged purchases were overwritten${describeBalanceCheck(overwritten, overwrittenByBalances)}.`;
}

/** Describes the cross-check against the account balances. */
function describeBalanceCheck(overwritten: number, range: Divergence["overwrittenByBalances"]): string {
  if (range == null) return "";
  const { least: minimum, most: maximum } = range;
  if (overwritten >= minimum && overwritten <= maximum)
    return minimum === maximum
      ? "; the account balances confirm this"
      : "; the account balances are consistent with this";
  const counted =
    minimum === maximum ? formatCount(minimum) : `${formatCount(minimum)} to ${formatCount(maximum)}`;
  return `, but the account balances indicate ${counted}: the counts conflict, so do not rely on either, and keep the evidence directory`;
}

/** Reports which sites accepted writes during the fault. */
function describeWritesDuringFault({ meanwhile }: Divergence): string[] {
  if (meanwhile === undefined) return [];
  const perSite = Object.entries(meanwhile).map(
    ([site, purchases]) => `${purchases === 0 ? "none" : formatCount(purchases)} at ${capitalise(site)}`,
  );
  return [`Purchases acknowledged during the fault: ${perSite.join(", ")}.`];
}

/** "75 kB" */
export const formatBacklogBytes = (bytes: number): string =>
  bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;

function describeBacklog({ backlog }: Divergence): string[] {
  if (backlog === undefined) return [];
  const { from, site, ageMs } = backlog.most;
  const operatorNotices = backlog.asksPerson.map((notice) => `${capitalise(notice)}.`);
  if (ageMs === null) return ["The replication backlog is unknown.", ...operatorNotices];
  const peakBytes = Math.max(0, ...backlog.over.map(({ bytes }) => bytes ?? 0));
  return [
    ...operatorNotices,
    `Replication lag from ${capitalise(from)} to ${capitalise(site)} peaked at ${formatShortDuration(ageMs)}; the backlog of all sites together peaked at ${formatBacklogBytes(peakBytes)}.`,
  ];
}

const describeDoubleSpends = ({ spentTwice }: Divergence): string =>
  spentTwice.length === 0
    ? "No account was double-spent."
    : `${formatCount(spentTwice.length)} ${spentTwice.length === 1 ? "account was" : "accounts were"} double-spent: ${listAccounts(spentTwice)}.`;

export function describeDivergence(divergence: Divergence, healAtMs: number | null): readonly string[] {
  const { olderWon } = divergence;
  return [
    ...describeWritesDuringFault(divergence),
    describeDivergedAccounts(divergence, healAtMs),
    ...describeConvergence(divergence, healAtMs),
    describeOverwritten(divergence),
    describeDoubleSpends(divergence),
    ...describeBacklog(divergence),
    ...(olderWon === null
      ? []
      : [
          `The clock of ${capitalise(olderWon.site)} is ahead by more than ${formatShortDuration(olderWon.aheadMs)}: on ${formatCount(olderWon.accounts.length)} ${olderWon.accounts.length === 1 ? "account" : "accounts"} an older purchase overwrote a newer one.`,
        ]),
  ];
}
