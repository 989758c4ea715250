// Performs the read-back for applications that Outlast has no driver for. Each value that clients may have written is
// read with the plan's command, at the clients' address. Failed reads are retried until none has succeeded for a while.
import type { Plan } from "../../../core/plan/plan.ts";
import { fillPlaceholders, type ProgramSpec } from "../../../core/plan/program.ts";
import { readHistory } from "../../../checkers/history/read.ts";
import type { HistoryWriter } from "../../../checkers/history/write.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { runClientCommand } from "../profiles/command.ts";
import type { LedgerReadBack } from "./ledger.ts";

export interface ReadBackByCommandOptions {
  readonly plan: Plan;
  /** The name of the plan's Kubernetes Service, which replaces the virtual IP. */
  readonly service?: string | undefined;
  /** CLOCK_MONOTONIC at time 0 of the history. */
  readonly originNs: bigint;
  /** All ids that may have been written. */
  readonly ids: readonly string[];
  readonly history: Pick<HistoryWriter, "append">;
  readonly withinMs: number;
  readonly clock: Clock;
}

const CONCURRENCY = 4;
const REQUEST_MS = 2_000;
const PAUSE_MS = 100;

export async function appendedValuesIn(histories: readonly string[]): Promise<string[]> {
  const ids: string[] = [];
  for (const source of histories)
    for await (const { operations } of readHistory(source))
      for (const { op, input, outcome } of operations)
        if (op === "append" && outcome !== "fail") ids.push(String(input)); // a failed append was never sent
  return ids;
}

/** Returns the ids that are present, or the reason why that cannot be determined. */
async function readPresentIds(
  { plan, service, ids, withinMs, clock }: ReadBackByCommandOptions,
  { clients, port }: ProgramSpec,
  signal: AbortSignal,
): Promise<readonly string[] | string> {
  if (clients === undefined)
    return "the plan defines no read and write commands (spec.workload.program.clients), so data loss cannot be measured";
  const address = service ?? plan.balancer.virtualAddress;
  let endMs = clock.nowMs() + withinMs;
  const remainingIds = [...ids];
  const presentIds = new Set<string>();
  let unansweredCount = 0;
  const read = async () => {
    for (let key = remainingIds.pop(); key !== undefined; key = remainingIds.pop()) {
      const command = fillPlaceholders(clients.read, { address, port, key });
      let output: string | null = null;
      while (output === null && !signal.aborted && clock.nowMs() < endMs) {
        output = await withTimeout(REQUEST_MS, signal, (timeoutSignal) =>
          runClientCommand(command, timeoutSignal),
        );
        if (output === null) await clock.sleep(PAUSE_MS, signal);
      }
      if (output === null) unansweredCount += 1;
      else endMs = clock.nowMs() + withinMs;
      if (output === key) presentIds.add(key);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, read));
  return unansweredCount === 0
    ? ids.filter((id) => presentIds.has(id))
    : `${unansweredCount} of ${ids.length} reads received no response: ${clients.read.join(" ")}`;
}

export async function readBackByCommand(
  options: ReadBackByCommandOptions,
  signal: AbortSignal,
): Promise<LedgerReadBack> {
  const { plan, originNs, history, clock } = options;
  const { program } = plan.workload;
  if (program === undefined) throw new RangeError("a plan without a program");
  const nowNs = () => Number(clock.nowNs() - originNs);
  const invoked = nowNs();
  const idsOrReason = await readPresentIds(options, program, signal);
  const read = { process: 0, profile: "read-back", op: "read", key: "journal", invoked } as const;
  const complete = typeof idsOrReason !== "string";
  history.append(
    complete
      ? { ...read, outcome: "ok", completed: nowNs(), output: idsOrReason }
      : { ...read, outcome: "unknown", error: "READ_BACK_INCOMPLETE" },
  );
  return {
    load: "read-back",
    complete,
    missing: complete ? [] : [`journal: ${idsOrReason}`],
    journal: complete ? idsOrReason.length : null,
    replicas: {},
    registers: 0,
  };
}
