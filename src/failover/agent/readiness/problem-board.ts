// Collects the problems that the parts of an agent find on their site, for the agent's status. Each change is logged once.
import type { Problem } from "../../../core/problem.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { type PromotionLimit, promotionLimitOf } from "../../state-machine/promotable.ts";

export interface ProblemBoard {
  /** Replaces everything that `source` has reported before. An empty list clears it. */
  report(source: string, problems: readonly Problem[]): void;
  all(): readonly Problem[];
  /** Declares that `source` checks for impairments, so that the site is not taken to have none before its first report. */
  expect(source: string): void;
  /** How the current problems restrict a failover to this site, or null if they do not. */
  promotionLimit(): PromotionLimit | null;
}

export function newProblemBoard(log: Pick<Log, "info" | "warning">): ProblemBoard {
  const bySource = new Map<string, readonly Problem[]>();
  const expected: string[] = [];
  const all = () => [...bySource.values()].flat();
  const isNotIn = (problems: readonly Problem[]) => (problem: Problem) =>
    !problems.some(({ code, severity }) => code === problem.code && severity === problem.severity);
  return {
    report(source, reported) {
      // An unreachable peer is usually just down, which other log lines report.
      const isLocal = ({ peer }: Problem) => peer === undefined;
      const [previous, problems] = [(bySource.get(source) ?? []).filter(isLocal), reported.filter(isLocal)];
      bySource.set(source, reported);
      for (const { code, what, next } of problems.filter(isNotIn(previous)))
        log.warning(`problem ${code}: ${what}; ${next}`);
      for (const { code } of previous.filter(isNotIn(problems))) log.info(`problem ${code} is resolved`);
    },
    all,
    expect: (source) => void expected.push(source),
    promotionLimit: () =>
      promotionLimitOf(
        all(),
        expected.every((source) => bySource.has(source)),
      ),
  };
}
