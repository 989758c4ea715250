import assert from "node:assert/strict";
import { test } from "node:test";
import { OutlastError } from "../../core/outcome.ts";
import type { DatabaseSurvey } from "../../engines/contracts/survey.ts";
import { parseDistance } from "./distances.ts";
import {
  collectRequirements,
  type Interviewer,
  missingOptions,
  type RequirementOptions,
} from "./requirements.ts";

const DEFAULTS: RequirementOptions = { name: "shop", survive: "site", decisionTime: "10m" };
const COMPLETE: RequirementOptions = {
  ...DEFAULTS,
  sites: "a,b,c",
  distance: ["10ms"],
  engine: "postgresql",
  rto: "30s",
  rpo: "0",
};

function scripted(
  ...answers: string[]
): Interviewer & { readonly printed: string[]; readonly left: string[] } {
  const printed: string[] = [];
  return {
    printed,
    left: answers,
    prompt: async (question) => answers.shift() ?? assert.fail(`unexpected question: ${question}`),
    print: (line) => void printed.push(line),
  };
}

const isUsageError = (pattern: RegExp) => (error: unknown) =>
  error instanceof OutlastError && error.exitCode === 2 && pattern.test(error.failure.what);

test("answers give the same requirements as options, and empty answers take the defaults", async () => {
  const interviewer = scripted("a, b, c", "10ms", "10 ms", "10ms", "", "", "", "");
  assert.deepEqual(
    await collectRequirements(DEFAULTS, null, interviewer),
    await collectRequirements(COMPLETE, null, scripted()),
  );
  assert.deepEqual([interviewer.left, interviewer.printed], [[], []]);
});

test("only what the options leave open is asked for", async () => {
  const options = { ...COMPLETE, distance: ["b,a=7ms", "a,c=8ms"], dataSize: "1GB" };
  assert.deepEqual(missingOptions(options, false), ["--distance b,c=…"]);
  const { distances } = await collectRequirements(options, null, scripted("9ms"));
  assert.deepEqual(
    distances.map(({ roundTripMs }) => roundTripMs),
    [7, 8, 9],
  );
});

test("an invalid answer is explained and asked for again, five times at most", async () => {
  const options = { ...DEFAULTS, sites: "a,b,c", engine: "etcd", rto: "5s", rpo: "0", dataSize: "1GB" };
  const interviewer = scripted("10", "100km", "100km", "900km", "150km");
  await collectRequirements(options, null, interviewer);
  assert.match(interviewer.printed.join("\n"), /"10" is not a distance.*\n.*b and c cannot be 900km apart/);
  await assert.rejects(
    collectRequirements(options, null, scripted("", "", "", "", "")),
    isUsageError(/not a distance/),
  );
});

test("kilometres are converted by the stated rule", () => {
  assert.deepEqual(
    ["0km", "480km", "6000 km"].map((text) => parseDistance(text).roundTripMs),
    [1, 9, 91],
  );
});

test("impossible and malformed options are usage errors", async () => {
  const cases: readonly (readonly [Partial<RequirementOptions>, RegExp])[] = [
    [{ sites: "a" }, /at least 2 sites/],
    [{ sites: "a,b", witness: "b" }, /at least 2 sites with data/],
    [{ sites: "a,b,c,d,e,f,g,h,i,j" }, /at most 9/],
    [{ sites: "a,a,b" }, /listed twice/],
    [{ sites: "a,b:" }, /not a valid name/],
    [{ sites: "Paris,b" }, /not a valid name/],
    [{ witness: "d" }, /not one of the sites/],
    [{ name: "a\nb: c" }, /"a\\nb: c" is not a valid name/],
    [{ distance: ["0ms"] }, /not supported/],
    [{ distance: ["10s"] }, /not supported/],
    [{ distance: ["-5ms"] }, /not a distance/],
    [{ distance: ["25000km"] }, /no two places on Earth/],
    [{ distance: ["100km", "a,b=900km"] }, /a and b cannot be 900km apart/],
    [{ distance: ["a,a=1ms"] }, /not a pair of the sites/],
    [{ distance: ["1ms", "a,b=1ms", "b,a=2ms"] }, /given twice/],
    [{ engine: "postgresq" }, /postgresql/],
    [{ engine: "program" }, /not an engine/],
    [{ rto: "0" }, /above 0/],
    [{ rto: "30" }, /not a duration/],
    [{ rpo: "400d" }, /at most a year/],
    [{ dataSize: "lots" }, /not a data size/],
    [{ changeRate: "2MiB" }, /not a change rate/],
  ];
  for (const [change, pattern] of cases)
    await assert.rejects(
      collectRequirements({ ...COMPLETE, ...change }, null, scripted()),
      isUsageError(pattern),
      JSON.stringify(change),
    );
});

test("a survey supplies the engine, a supported version and rounded amounts, unless options do", async () => {
  const survey: DatabaseSurvey = {
    source: "postgres://db",
    product: "PostgreSQL 16.4",
    series: "16",
    role: "primary",
    dataBytes: 123.4 * 2 ** 30,
    sampledBytesPerSecond: 0,
    sampleMs: 1_000,
    averageBytesPerSecond: 1_500,
    replicas: [],
    missing: [],
  };
  const { engine: _engine, ...options } = COMPLETE;
  const read = async (more: Partial<RequirementOptions>, series = "16") => {
    const surveyed = { engine: "postgresql", survey: { ...survey, series } } as const;
    const found = await collectRequirements({ ...options, ...more }, surveyed, scripted());
    return [found.engine, found.version, found.dataBytes, found.changeBytesPerSecond];
  };
  assert.deepEqual(await read({}), ["postgresql", "16", 130 * 2 ** 30, 2_048]);
  assert.deepEqual(await read({ dataSize: "1GB" }, "12"), ["postgresql", null, 1e9, 2_048]);
});
