// Analyses the bank workload of a sharded product: whether money was conserved, and what each shard served.
import { loadHistory } from "../../checkers/history/read.ts";
import { checkBankLedger, lostLedgerWrites } from "../../checkers/workloads/bank-ledger.ts";
import { checkBank } from "../../checkers/workloads/bank.ts";
import type { ClientImpact } from "../../core/results/client-impact.ts";
import type { ObjectiveResult } from "../../core/results/drill-result.ts";
import {
  BALANCES_PROFILE,
  BANK_RULES,
  type BankAvailability,
  OPENING_BALANCE,
  shardProfile,
  type ShardResults,
  TRANSFER_PROFILE,
} from "../../core/results/shards.ts";
import type { Verdict } from "../../core/results/verdict.ts";
import { formatDuration } from "../../core/text/quantities.ts";
import type { BankCriteria } from "../sites/contract.ts";
import { outageSpans } from "./clients/outages.ts";
import type { ClientRequests } from "./clients/requests.ts";
import { worstCaseOutageNs } from "./clients/worst-case.ts";

interface BankFindings {
  readonly verdicts: readonly Verdict[];
  /** When each lost write was acknowledged; null if the ledger was not read back. */
  readonly lostWriteAcksNs: readonly number[] | null;
}

export async function bankFindings(historyPath: string, { accounts }: BankCriteria): Promise<BankFindings> {
  const { operations } = await loadHistory(historyPath);
  const openingBalances = Object.fromEntries(accounts.map((name) => [name, OPENING_BALANCE]));
  const rules = { total: accounts.length * OPENING_BALANCE, ...BANK_RULES };
  return {
    verdicts: [checkBank(operations, rules), checkBankLedger(operations, openingBalances)],
    lostWriteAcksNs:
      lostLedgerWrites(operations)?.map(({ invoked, completed = invoked }) => completed) ?? null,
  };
}

export interface ShardInput {
  readonly bank: BankCriteria;
  /** Of the regions that count for the RTO. */
  readonly requests: readonly Pick<ClientRequests, "profile" | "at" | "ok">[];
  readonly clients: readonly Pick<ClientImpact, "profile" | "outages">[];
  /** The times of the fault and of its heal, in ns. */
  readonly fromNs: number;
  readonly toNs: number;
}

function availabilityOf({ requests, clients, fromNs, toNs }: ShardInput, profile: string): BankAvailability {
  const outcomes = requests
    .filter((client) => client.profile === profile)
    .flatMap(({ at, ok }) =>
      [...ok].filter((_, index) => (at[index] ?? 0) >= fromNs && (at[index] ?? 0) < toNs),
    );
  const outages = clients
    .filter((client) => client.profile === profile)
    .flatMap((client) => client.outages)
    .filter(({ fromAtMs, toAtMs }) => fromAtMs * 1e6 < toNs && (toAtMs === null || toAtMs * 1e6 > fromNs));
  return {
    requests: outcomes.length,
    succeeded: outcomes.filter((ok) => ok === 1).length,
    outageMs: outages.some(({ toAtMs }) => toAtMs === null)
      ? null
      : Math.max(0, ...outages.map(({ lengthMs }) => lengthMs)),
  };
}

/** Pure. */
export const shardResults = (input: ShardInput): ShardResults => ({
  byShard: input.bank.shards.map((name) => ({ name, ...availabilityOf(input, shardProfile(name)) })),
  failedShard: input.bank.failedShard,
  transactions: availabilityOf(input, TRANSFER_PROFILE),
  snapshotReads: availabilityOf(input, BALANCES_PROFILE),
});

/** Returns why a shard that was not stopped may have been down for longer than its measured outage and the deadline. Pure. */
export function doubtAboutShards(
  { bank: { shards, failedShard }, fromNs, toNs }: Pick<ShardInput, "bank" | "fromNs" | "toNs">,
  requests: readonly ClientRequests[],
  deadlineMs: number,
): string | null {
  if (failedShard === null) return null;
  for (const client of requests) {
    const name = shards.find((shard) => shardProfile(shard) === client.profile);
    if (name === undefined || name === failedShard) continue;
    const outages = outageSpans(client, [{ at: fromNs }]).filter(
      (outage) => outage.fromNs < toNs && outage.toNs > fromNs,
    );
    const worstMs = worstCaseOutageNs(client, outages, fromNs, toNs) / 1e6;
    if (worstMs > deadlineMs)
      return `counting requests that waited, the shard ${name} was without service for up to ${formatDuration(worstMs)}, which exceeds the clients' deadline; check whether it depends on ${failedShard}`;
  }
  return null;
}

/**
 * If one shard was stopped, only its keys may fail. The others may fail a request, but may have no outage longer than the
 * clients' deadline. Nothing is proven if the stopped shard went on serving, or another had no requests. Pure.
 */
export function shardObjectives(
  { byShard, failedShard }: ShardResults,
  deadlineMs: number,
  marginOfErrorMs = 0,
  doubt: string | null = null,
): ObjectiveResult[] {
  if (failedShard === null) return [];
  const otherShards = byShard.filter(({ name }) => name !== failedShard);
  const worstMs = Math.max(0, ...otherShards.map(({ outageMs }) => outageMs ?? Number.POSITIVE_INFINITY));
  const isConclusive =
    doubt === null &&
    byShard.every(({ name, requests, succeeded }) =>
      name === failedShard ? succeeded < requests / 2 : requests > 0,
    );
  return [
    {
      name: "outage of the other shards",
      unit: "ms",
      asked: deadlineMs,
      measured: Number.isFinite(worstMs) ? worstMs : null,
      met:
        worstMs > deadlineMs ? false : isConclusive && worstMs + marginOfErrorMs <= deadlineMs ? true : null,
    },
  ];
}
