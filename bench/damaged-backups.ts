// Rehearses backups with seeded damage (test/verify/rehearsal/damage/generator.ts), with the source database as the oracle.
//   npm run -s bench -- damaged-backups [--cases 500] [--first-seed 0] [--jobs 2]
// To repeat one case and see its output: --cases 1 --first-seed SEED
import { parseArgs } from "node:util";
import {
  type CaseResult,
  createDamageGenerator,
  describeCase,
} from "../test/verify/rehearsal/damage/generator.ts";
import { noneBar, report, reported } from "./report.ts";

const { values } = parseArgs({
  options: {
    cases: { type: "string", default: "500" },
    "first-seed": { type: "string", default: "0" },
    jobs: { type: "string", default: "2" },
  },
});

function count(name: keyof typeof values): number {
  if (!/^\d+$/.test(values[name]))
    throw new RangeError(`--${name} must be a whole number, not "${values[name]}"`);
  return Number(values[name]);
}

const seeds = Array.from({ length: count("cases") }, (_, at) => count("first-seed") + at).values();
const results: CaseResult[] = [];
{
  await using generator = await createDamageGenerator();
  await Promise.all(
    Array.from({ length: count("jobs") }, async () => {
      for (const seed of seeds) {
        const { output, ...result } = await generator.run(seed);
        results.push(result);
        process.stderr.write(
          `${describeCase(result)}\n${result.violation === null && count("cases") > 1 ? "" : output}`,
        );
      }
    }),
  );
}

const intact = results.filter(({ damage }) => damage.kind === "none");
const concealed = results.filter(({ isConcealed }) => isConcealed);
const damaged = results.filter(({ damage, isConcealed }) => damage.kind !== "none" && !isConcealed);
const exitedWith = (code: number) => damaged.filter(({ exitCode }) => exitCode === code).length;
const violationsBar = (name: string, cases: readonly CaseResult[]) => {
  const violations = cases.filter(({ violation }) => violation !== null).map(describeCase);
  return noneBar(name, [violations.length], violations);
};
await report(
  "damaged-backups",
  [
    reported("intact backups", intact.length, ""),
    violationsBar("intact backups that did not pass", intact),
    reported(
      "interrupted dumps that are valid dumps of less data",
      concealed.length,
      "",
      concealed.map(describeCase),
    ),
    reported("damaged backups", damaged.length, ""),
    reported("damaged backups that failed", exitedWith(1), ""),
    reported("damaged backups with an unknown result", exitedWith(5), ""),
    reported("damaged backups that passed", exitedWith(0), ""),
    violationsBar("damaged backups that passed with other data, or were blamed on the host", damaged),
  ],
  {
    firstSeed: count("first-seed"),
    formats: new Set(results.map(({ engine, format }) => engine + format)).size,
  },
);
