// How far sites drifted apart, in plain words: one sentence each, the same in the terminal and on the page. Pure.
import type { Divergence } from "../domain/divergence.ts";
import { capital } from "./headline.ts";
import { count, shortDuration } from "./quantity.ts";

const NAMED_MAX = 10;

function named(accounts: readonly string[]): string {
  const number = (account: string) => Number(/\d+$/.exec(account)?.[0] ?? 0);
  const shown = accounts.toSorted((a, b) => number(a) - number(b)).slice(0, NAMED_MAX);
  const more = accounts.length - shown.length;
  return `${shown.join(", ")}${more === 0 ? "" : ` and ${count(more)} more`}`;
}

/** What a site holds is "995 x17": the balance, and who wrote it. */
const balance = (value: string | null): string => value?.split(" ")[0] ?? "nothing";

function apartWords(found: Divergence): string {
  const { sites, apartAtMs, agreedAtMs, differed, accounts, different } = found;
  const both = `${sites.slice(0, -1).map(capital).join(", ")} and ${capital(sites.at(-1) ?? "")}`;
  if (apartAtMs === null && different.length === 0) return `${both} were never seen to differ.`;
  const about = `about ${count(differed.length)} of ${count(accounts)} accounts`;
  return agreedAtMs === null || apartAtMs === null
    ? `${both} disagreed ${about}, and never agreed again.`
    : `${both} disagreed for ${shortDuration(agreedAtMs - apartAtMs)} ${about}.`;
}

function agreedWords({ agreedAtMs, different, sites }: Divergence, healAtMs: number | null): string[] {
  if (different.length > 0) {
    const rows = different
      .slice(0, NAMED_MAX)
      .map(
        ({ account, holds }) =>
          `${account} (${sites.map((site) => `${site} ${balance(holds[site] ?? null)}`).join(", ")})`,
      );
    const more = different.length - rows.length;
    return [
      `In the end ${count(different.length)} ${different.length === 1 ? "account is" : "accounts are"} still different: ${rows.join("; ")}${more === 0 ? "" : `; and ${count(more)} more`}.`,
    ];
  }
  if (agreedAtMs === null || healAtMs === null) return [];
  return [
    `They agreed again ${shortDuration(Math.max(0, agreedAtMs - healAtMs))} after they could reach each other.`,
  ];
}

function overwrittenWords(found: Divergence): string {
  const { overwritten, overwrittenByBalances, acknowledged, missingAt, different } = found;
  if (different.length > 0) {
    const words = Object.entries(missingAt).map(
      ([site, missing]) => `${missing === null ? "an unknown number" : count(missing)} at ${capital(site)}`,
    );
    return `Of ${count(acknowledged)} acknowledged purchases nothing is left of ${words.join(" and of ")}.`;
  }
  return overwritten === null
    ? `How many of ${count(acknowledged)} acknowledged purchases were overwritten is not known: a site holds what nobody here wrote.`
    : `${count(overwritten)} of ${count(acknowledged)} acknowledged purchases were overwritten${balancesWords(overwritten, overwrittenByBalances)}.`;
}

/** The second count, by what is missing from the balances. */
function balancesWords(overwritten: number, found: Divergence["overwrittenByBalances"]): string {
  if (found == null) return "";
  const { least, most } = found;
  if (overwritten >= least && overwritten <= most)
    return least === most ? "; the balances say the same" : "; the balances fit that";
  const counted = least === most ? count(least) : `${count(least)} to ${count(most)}`;
  return `, but by the balances it is ${counted}: one of the two counts is wrong, so trust neither and keep the evidence`;
}

/** Who could write while the fault lasted. */
function meanwhileWords({ meanwhile }: Divergence): string[] {
  if (meanwhile === undefined) return [];
  const told = Object.entries(meanwhile).map(
    ([site, bought]) => `${bought === 0 ? "none" : count(bought)} at ${capital(site)}`,
  );
  return [`Purchases acknowledged while the fault lasted: ${told.join(", ")}.`];
}

/** "75 kB" */
export const backlogBytes = (bytes: number): string =>
  bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;

function backlogWords({ backlog }: Divergence): string[] {
  if (backlog === undefined) return [];
  const { from, site, ageMs } = backlog.most;
  const asked = backlog.asksPerson.map((words) => `${capital(words)}.`);
  if (ageMs === null) return ["How much waited to be told to other sites is not known.", ...asked];
  const most = Math.max(0, ...backlog.over.map(({ bytes }) => bytes ?? 0));
  return [
    ...asked,
    `What ${capital(from)} had written waited for up to ${shortDuration(ageMs)} to be told to ${capital(site)}; ${backlogBytes(most)} waited at all sites together at most.`,
  ];
}

const twiceWords = ({ spentTwice }: Divergence): string =>
  spentTwice.length === 0
    ? "No account was spent twice."
    : `${count(spentTwice.length)} ${spentTwice.length === 1 ? "account was" : "accounts were"} spent twice: ${named(spentTwice)}.`;

export function divergenceWords(found: Divergence, healAtMs: number | null): readonly string[] {
  const { olderWon } = found;
  return [
    ...meanwhileWords(found),
    apartWords(found),
    ...agreedWords(found, healAtMs),
    overwrittenWords(found),
    twiceWords(found),
    ...backlogWords(found),
    ...(olderWon === null
      ? []
      : [
          `The clock of ${capital(olderWon.site)} is ahead by more than ${shortDuration(olderWon.aheadMs)}: on ${count(olderWon.accounts.length)} ${olderWon.accounts.length === 1 ? "account" : "accounts"} an older purchase won over a newer one.`,
        ]),
  ];
}
