// Copies a workload's failovers and switchovers from its history, which is bounded and lives at its sites, to the proof records.
import type { AgentHistoryEntry } from "../../core/api/agent-workflows.ts";
import { historyKindLabel } from "../../core/api/history-labels.ts";
import { NO_LOSS_CHECK, type ProofOutcome, type ProofRecord } from "../../core/api/proof-record.ts";
import { hasUserDatabases, type Plan } from "../../core/plan/plan.ts";
import { maskPasswords } from "../../core/text/mask-passwords.ts";
import { proofRecord } from "../../storage/proof/record.ts";
import { proofId } from "../../storage/proof/schedules.ts";
import { hasUnknownLoss } from "../../storage/proof/failover-problems.ts";
import { readProofs, writeProof } from "../../storage/proof/store.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";
import { AUTOMATIC_REQUESTER, isHandover } from "../state-machine/workflows/steps.ts";
import { hasUncleanHandover, UNSAVED_STATE } from "../state-machine/workflows/unclean-handover.ts";

const FAILOVER_KINDS = new Set(["takeover", "failover", "switchover", "failback", "forced-recovery"]);
const OUTCOMES = {
  done: "completed",
  refused: "not-started",
  cancelled: "interrupted",
} as const satisfies Record<string, ProofOutcome>;
/** The history does not have the versions. The current ones are taken only for an entry that is younger than this. */
const RECENT_MS = 600_000;
const TEXT_MAX = 500;

type EndedFailover = AgentHistoryEntry & { readonly at: string; readonly outcome: keyof typeof OUTCOMES };

export const isEndedFailover = (entry: AgentHistoryEntry): entry is EndedFailover =>
  FAILOVER_KINDS.has(entry.kind) && entry.outcome !== "running" && entry.at !== null;

export interface FailoverCircumstances {
  readonly plan: Pick<Plan, "name" | "workload">;
  readonly configuration: string;
  readonly hasZeroRpo?: boolean | undefined;
  /** Null if unknown. */
  readonly engineVersion: string | null;
  readonly nowMs: number;
}

/** No client measures a real failover, so it has no RTO and no objectives. Pure. */
export function failoverRecord(
  entry: EndedFailover,
  { plan, configuration, hasZeroRpo = false, engineVersion, nowMs }: FailoverCircumstances,
): ProofRecord {
  const { at, kind, by, why, because, from, to, epoch, predictedLoss, reallyLost } = entry;
  const isRecent = nowMs - Date.parse(at) < RECENT_MS;
  // If sites fail during a switchover, its epoch opens like that of a failover.
  const isFailover = isHandover(kind)
    ? epoch !== null
    : ["failover", "takeover"].includes(kind) && entry.outcome === "done";
  const mayHaveLostWrites =
    isFailover && (predictedLoss === null ? by !== AUTOMATIC_REQUESTER : predictedLoss.ms !== 0);
  const isUnclean = isFailover && hasUncleanHandover(entry.steps);
  const messages = [
    `${[from, to].filter((site) => site !== null).join(" to ") || "requested"}, by ${by}${why === null ? "" : `: ${why}`}`,
    ...(because === null ? [] : [because]),
    ...(mayHaveLostWrites && predictedLoss !== null && predictedLoss.words !== why
      ? [predictedLoss.words]
      : []),
    ...(isUnclean ? [UNSAVED_STATE] : []),
  ];
  const record = proofRecord({
    type: "failover",
    scope: {
      name: plan.name,
      subject: historyKindLabel(entry),
      data: hasUserDatabases(plan) || plan.workload.program !== undefined ? "user" : "sample",
      environment: "production",
      site: from,
    },
    start: new Date(at).toISOString(),
    end: null,
    versions: {
      engines:
        isRecent && engineVersion !== null
          ? [{ source: plan.name, engine: plan.workload.engine, version: engineVersion }]
          : [],
      configuration: isRecent ? configuration : null,
    },
    result: {
      outcome: entry.failed === true ? "failed" : OUTCOMES[entry.outcome],
      lostWrites: reallyLost?.transactions ?? null,
      reasons: messages.map((message) => ({
        code: null,
        message: maskPasswords(message).slice(0, TEXT_MAX),
      })),
    },
    checks: [
      ...entry.steps.map(({ step }) => ({ name: step, passed: true })),
      ...(isUnclean || (hasZeroRpo && mayHaveLostWrites) ? [{ name: NO_LOSS_CHECK, passed: false }] : []),
    ],
    evidence: epoch === null ? null : `epoch ${epoch}`,
  });
  return { ...record, id: proofId(at, "failover", [kind, from]) };
}

/** The records to write. One is replaced only with what became known later: its epoch, or a possible or higher data loss. Pure. */
export function failoverUpdates(
  current: readonly ProofRecord[],
  stored: readonly ProofRecord[],
): ProofRecord[] {
  const storedById = new Map(stored.map((record) => [record.id, record]));
  const storedEpochs = new Set(
    stored.flatMap(({ type, evidence }) => (type === "failover" ? [evidence] : [])),
  );
  return current.flatMap((record) => {
    const earlier = storedById.get(record.id);
    // Once an operator's request has left the history, its epoch is listed as an automatic failover.
    if (earlier === undefined)
      return record.evidence !== null && storedEpochs.has(record.evidence) ? [] : [record];
    // A count is a lower bound, which a site that returns later can raise.
    const counts = [earlier, record].flatMap(({ result }) => result.lostWrites ?? []);
    const count = counts.length === 0 ? null : Math.max(...counts);
    // Earlier releases stored 0 after an accepted loss, which a rejoin cannot prove. A late rejoin can also put a 0 in doubt.
    const isInDoubt =
      record.result.lostWrites === null && record.checks.some(({ name }) => name === "rejoin");
    const lostWrites = count === 0 && (isInDoubt || hasUnknownLoss(record)) ? null : count;
    const evidence = earlier.evidence ?? record.evidence;
    const isNew = ({ name }: ProofRecord["checks"][number]) =>
      name === NO_LOSS_CHECK && !earlier.checks.some((check) => check.name === name);
    const checks = [...earlier.checks, ...record.checks.filter(isNew)];
    const isUnchanged =
      lostWrites === earlier.result.lostWrites &&
      evidence === earlier.evidence &&
      checks.length === earlier.checks.length;
    return isUnchanged ? [] : [{ ...earlier, evidence, checks, result: { ...earlier.result, lostWrites } }];
  });
}

/** Returns the number of records that were written. Throws RECORDS_UNREADABLE or RECORD_NOT_STORED. */
export async function storeFailovers(
  { location, name, configuration, hasZeroRpo }: ProofSubject,
  history: readonly AgentHistoryEntry[],
  circumstances: Omit<FailoverCircumstances, "configuration" | "hasZeroRpo">,
  signal: AbortSignal,
): Promise<number> {
  const updates = failoverUpdates(
    history
      .filter(isEndedFailover)
      .map((entry) => failoverRecord(entry, { ...circumstances, configuration, hasZeroRpo })),
    (await readProofs(location, signal, name)).records,
  );
  for (const record of updates) await writeProof(location, record, signal);
  return updates.length;
}
