// Compares the CPU time of an idle site's agent and store with that of Patroni and its etcd.
//
//   npm run -s bench -- idle-site [--seconds 20] [--runs 5]
import { parseArgs } from "node:util";
import { runRig } from "../test/support/rig/run-rig.ts";
import { idlePatroniShares } from "./patroni/idle.ts";
import { medianOfAll, report, reported } from "./report.ts";

const RUN_MAX_MS = 600_000;
const { values } = parseArgs({
  options: { seconds: { type: "string", default: "20" }, runs: { type: "string", default: "5" } },
});

const patroni = await idlePatroniShares(Number(values.runs), Number(values.seconds));
const outlast: number[] = [];
while (outlast.length < Number(values.runs)) {
  const [figures] = await runRig<{ share: number }>("bench/idle-site/rig.ts", [values.seconds], RUN_MAX_MS);
  if (figures === undefined) throw new Error("the rig printed no figures");
  outlast.push(figures.share);
}
await report("idle-site", [
  reported("agent and store, of one core", medianOfAll(outlast), "%", outlast),
  reported("Patroni and etcd, of one core", medianOfAll(patroni), "%", patroni),
]);
