// Runs the same drills on sites with and without Kubernetes, and compares the downtime and the time until the workload
// is protected again. Requires root.
//
//   npm run -s bench -- cluster-drills [--runs 5] [--plans etcd,postgresql-synchronous]
//   npm run -s bench -- cluster-drills --east-west   (pod networking, backups and certificates; has a result file of its own)
import { parseArgs } from "node:util";
import type { DrillStatus } from "../src/core/results/drill-result.ts";
import { drillHeadline } from "../src/verify/evidence/text/headline.ts";
import { isolateSite } from "../src/verify/sites/lab/faults/partitions.ts";
import { deleteCluster } from "../src/verify/sites/lab/faults/clusters.ts";
import { loseSite, loseSiteWithDisks } from "../src/verify/sites/lab/faults/lose-site.ts";
import { measureFailovers } from "../test/verify/kubernetes/measured-failovers.ts";
import { withSharedLab } from "../test/verify/kubernetes/shared-lab.ts";
import { type Bar, medianOfAll, noneBar, ratioBar, report, timeBar } from "./report.ts";

const TIMES_MAX = 1.5;
const WITHIN_MS = 7_200_000;
const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "5" },
    plans: { type: "string", default: "etcd,postgresql-synchronous" },
    "east-west": { type: "boolean", default: false },
  },
});
const signal = AbortSignal.timeout(WITHIN_MS);
const progress = (line: string) => void process.stderr.write(`${line}\n`);

/** Without Kubernetes there is no cluster to delete, so the site is lost with all its disks instead. */
const FAULTS = [
  { name: "lost", fault: loseSite, without: loseSite },
  { name: "cut off", fault: isolateSite, without: isolateSite },
  { name: "deleted", fault: deleteCluster, without: loseSiteWithDisks },
] as const;

async function drilled(example: string, onClusters: boolean): Promise<DrillStatus[][]> {
  const all: DrillStatus[][] = FAULTS.map(() => []);
  const phasesMs = { before: 2_000, hold: 8_000, after: 2_000 };
  const lab = { example, onClusters, phasesMs, evidenceRoot: "evidence", signal, progress };
  await withSharedLab(lab, async (drill) => {
    for (let run = 0; run < Number(values.runs); run += 1)
      for (const [index, { fault, without }] of FAULTS.entries()) {
        const result = await drill(onClusters ? fault : without);
        progress(`${example}${onClusters ? " on clusters" : ""}: ${drillHeadline(result)}`);
        all[index]?.push(result.status);
      }
  });
  return all;
}

/** User databases have no sample application, so `outlast measure` is the client. */
async function measured(onClusters: boolean): Promise<DrillStatus[][]> {
  const round = FAULTS.map(({ fault, without }) => (onClusters ? fault : without));
  const faults = Array.from({ length: Number(values.runs) }, () => round).flat();
  const all = await measureFailovers({ onClusters, signal, progress }, faults);
  return FAULTS.map((_, index) => all.filter((_status, at) => at % FAULTS.length === index));
}

const failedMs = (runs: readonly DrillStatus[]) => runs.map(({ rtoMs = null }) => rtoMs);

const writeGapsMs = (runs: readonly DrillStatus[]) => runs.map(({ writeGapMs }) => writeGapMs?.worst ?? null);

const slowdownBar = (
  name: string,
  on: readonly (number | null)[],
  beside: readonly (number | null)[],
): Bar => ({
  ...ratioBar(`${name}, times as long as without Kubernetes, medians`, on, beside, TIMES_MAX),
  runs: [on, beside],
});

function barsOf(name: string, on: readonly DrillStatus[], beside: readonly DrillStatus[]): Bar[] {
  const gapsMs = writeGapsMs(on);
  const protectedMs = on.map(({ timeToFullRedundancyMs }) => timeToFullRedundancyMs);
  return [
    slowdownBar(`${name}: clients fail`, failedMs(on), failedMs(beside)),
    slowdownBar(`${name}: write gap`, gapsMs, writeGapsMs(beside)),
    timeBar(`${name}: clients fail, median`, failedMs(on), medianOfAll(failedMs(on)), null),
    timeBar(`${name}: write gap, median`, gapsMs, medianOfAll(gapsMs), null),
    // `outlast measure` sees only the application's side.
    ...(values["east-west"]
      ? []
      : [timeBar(`${name}: protected again, median`, protectedMs, medianOfAll(protectedMs), null)]),
    noneBar(
      `${name}: acknowledged writes lost`,
      on.map(({ lostAcknowledgedWrites }) => lostAcknowledgedWrites),
    ),
  ];
}

const bars: Bar[] = [];
for (const example of values["east-west"] ? ["east-west"] : values.plans.split(",")) {
  const run = (onClusters: boolean) =>
    values["east-west"] ? measured(onClusters) : drilled(example, onClusters);
  const on = await run(true);
  const beside = await run(false);
  for (const [index, { name }] of FAULTS.entries())
    bars.push(...barsOf(`${example}, cluster ${name}`, on[index] ?? [], beside[index] ?? []));
}
await report(values["east-west"] ? "cluster-drills-east-west" : "cluster-drills", bars, {
  runs: Number(values.runs),
});
process.exit();
