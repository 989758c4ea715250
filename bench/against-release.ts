// Compares this clone with an earlier release: the CPU time of an idle agent, and the write gap of a switchover and of a
// failover. Each build runs synchronous PostgreSQL with user databases and one gateway, without link delay.
//
//   npm run -s bench -- against-release [--release fd6f9ec4] [--built DIRECTORY] [--seconds 40] [--runs 7]
//
// `--built` names a checkout of the release in which scripts/setup has run. Otherwise the release is built in the cache.
import { parseArgs } from "node:util";
import { earlierRelease } from "../test/released/earlier-release.ts";
import { runRig } from "../test/support/rig/run-rig.ts";
import type { BuildFigures } from "./against-release/rig.ts";
import { type Bar, medianOfAll, report, reported } from "./report.ts";

const IDLE_INCREASE_MAX = 0.5;
const GAP_RATIO_MAX = 1.1;
const BUILD_MAX_MS = 1_800_000;
const { values } = parseArgs({
  options: {
    release: { type: "string", default: "fd6f9ec4" },
    built: { type: "string" },
    seconds: { type: "string", default: "40" },
    runs: { type: "string", default: "7" },
  },
});

async function measure(build: string): Promise<BuildFigures> {
  const [figures] = await runRig<BuildFigures>(
    "bench/against-release/rig.ts",
    [build, values.seconds, values.runs],
    BUILD_MAX_MS,
  );
  if (figures === undefined) throw new Error("the rig printed no figures");
  return figures;
}

const before = await measure(values.built ?? (await earlierRelease(values.release)));
const now = await measure("");
const rounded = (value: number | null) => (value === null ? null : Number(value.toFixed(2)));

function compared(
  name: string,
  unit: string,
  runsOf: (figures: BuildFigures) => readonly number[],
  change: {
    readonly name: string;
    readonly unit: string;
    readonly max: number;
    readonly of: (from: number, to: number) => number;
  },
): Bar[] {
  const [from, to] = [medianOfAll(runsOf(before)), medianOfAll(runsOf(now))];
  const figure = from === null || to === null ? null : change.of(from, to);
  return [
    reported(`${name}, ${values.release}`, rounded(from), unit, runsOf(before)),
    reported(`${name}, now`, rounded(to), unit, runsOf(now)),
    {
      ...reported(`${name}, ${change.name}`, rounded(figure), change.unit),
      bar: `<= ${change.max}`,
      met: figure === null ? null : figure <= change.max,
    },
  ];
}

const increase = {
  name: "increase",
  unit: "%",
  max: IDLE_INCREASE_MAX,
  of: (from: number, to: number) => to - from,
};
const ratio = { name: "ratio", unit: "", max: GAP_RATIO_MAX, of: (from: number, to: number) => to / from };
await report("against-release", [
  ...compared("idle primary's agent, of one core", "%", ({ idlePrimary }) => [idlePrimary], increase),
  ...compared("idle standby's agent, of one core", "%", ({ idleStandbys }) => idleStandbys, increase),
  ...compared("median write gap of a switchover", "ms", ({ switchoverGapsMs }) => switchoverGapsMs, ratio),
  ...compared("median write gap of a failover", "ms", ({ failoverGapsMs }) => failoverGapsMs, ratio),
]);
