// Runs a range of seeds, and prints one line of JSON for each: run-seeds.ts FIRST COUNT
import { usePlainAbortSignals } from "./fakes/abort.ts";
import { simulate } from "./simulate.ts";

export interface SeedSummary {
  readonly seed: number;
  readonly scenario: string;
  readonly violation: string | null;
  readonly simulatedMs: number;
  readonly acknowledgedCount: number;
  readonly epochCount: number;
}

const [first = 1, count = 1] = process.argv.slice(2).map(Number);
usePlainAbortSignals();
for (let seed = first; seed < first + count; seed += 1) {
  const { scenario, violation, simulatedMs, acknowledgedCount, epochCount } = await simulate(seed);
  const summary: SeedSummary = {
    seed,
    scenario: scenario.description,
    violation: violation === null ? null : `${violation.rule}: ${violation.detail}`,
    simulatedMs: Math.round(simulatedMs),
    acknowledgedCount,
    epochCount,
  };
  console.log(JSON.stringify(summary));
}
