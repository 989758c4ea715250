// Compares the CPU time of an idle site's agent and store with an earlier release, in alternating runs, and with Patroni.
//
//   npm run -s bench -- idle-site [--release fd6f9ec4] [--seconds 20] [--runs 5]
import { parseArgs } from "node:util";
import { earlierRelease, THIRD_RELEASE } from "../test/released/earlier-release.ts";
import { runRig } from "../test/support/rig/run-rig.ts";
import type { BuildFigures } from "./against-release/rig.ts";
import { idlePatroniShares } from "./patroni/idle.ts";
import { medianOfAll, ratioBar, report, reported } from "./report.ts";

const RATIO_MAX = 0.5;
const RUN_MAX_MS = 600_000;
const NO_FAILOVERS = "0";
const { values } = parseArgs({
  options: {
    release: { type: "string", default: THIRD_RELEASE },
    seconds: { type: "string", default: "20" },
    runs: { type: "string", default: "5" },
  },
});

/** The mean of the sites, in percent of one core. `build` is empty for this clone. */
async function idleShare(build: string): Promise<number> {
  const [figures] = await runRig<BuildFigures>(
    "bench/against-release/rig.ts",
    [build, values.seconds, NO_FAILOVERS],
    RUN_MAX_MS,
  );
  if (figures === undefined) throw new Error("the rig printed no figures");
  const { idlePrimary, idleStandbys, idleStores } = figures;
  const total = [...idleStandbys, ...idleStores].reduce((sum, share) => sum + share, idlePrimary);
  return Number((total / idleStores.length).toFixed(2));
}

const patroni = await idlePatroniShares(Number(values.runs), Number(values.seconds));
const built = await earlierRelease(values.release);
const [before, now]: [number[], number[]] = [[], []];
while (now.length < Number(values.runs)) {
  before.push(await idleShare(built));
  now.push(await idleShare(""));
}
await report("idle-site", [
  reported(`agent and store, of one core, ${values.release}`, medianOfAll(before), "%", before),
  reported("agent and store, of one core, now", medianOfAll(now), "%", now),
  ratioBar("ratio", now, before, RATIO_MAX),
  reported("Patroni and etcd, of one core", medianOfAll(patroni), "%", patroni),
]);
