// Compares the downtime under Patroni and under Outlast when the primary's site fails. Both use the same PostgreSQL,
// sites 10 ms apart, clients and checker. Clients connect directly to the primary's site, and runs alternate.
// Outlast uses TLS between its sites, as it does by default, and Patroni does not.
//
//   npm run -s bench -- patroni [--ours 7] [--default 5] [--fastest 5] [--rate 50] [--links 10/280/280]
//
// With --links, the sites have these round trips instead, the figures have no targets, and the results file is named after them.
import { parseArgs } from "node:util";
import { loadPlan } from "../src/plan/load.ts";
import { onePeerRun, type PeerRun, providePeerPrograms } from "./patroni/one-run.ts";
import { PATRONI_VERSION } from "./patroni/provision.ts";
import { forLinks, PEERS } from "./patroni/settings.ts";
import { clientDeadlineMs, withLinks } from "./recovery/distances.ts";
import { oneRecoveryRun } from "./recovery/one-run.ts";
import { PLAN_FILE, recoveryTools } from "./recovery/workload.ts";
import { type Bar, medianOfAll, report, reported, timeBar } from "./report.ts";

const OUTLAST_NAME = "Outlast";
const { values } = parseArgs({
  args: process.argv.slice(2),
  options: {
    ours: { type: "string", default: "7" },
    default: { type: "string", default: "5" },
    fastest: { type: "string", default: "5" },
    rate: { type: "string", default: "50" },
    links: { type: "string" },
  },
});
const wanted: Readonly<Record<string, number>> = {
  [OUTLAST_NAME]: Number(values.ours),
  default: Number(values.default),
  fastest: Number(values.fastest),
};
const printLine = (line: string) => void process.stderr.write(`${line}\n`);
const signal = new AbortController().signal;

const { links } = values;
const plan = links === undefined ? await loadPlan(PLAN_FILE) : withLinks(await loadPlan(PLAN_FILE), links);
const deadlineMs = clientDeadlineMs(plan);
const peerSettings = PEERS.map((peer) => forLinks(peer, plan));
const securedPlan = {
  ...plan,
  certificates: "required",
  workload: { ...plan.workload, ledgerPassword: "required" },
} as const;
const tools = await recoveryTools(signal);
const programs = await providePeerPrograms(plan, signal);

const runs: PeerRun[] = [];
for (let round = 0; round < Math.max(...Object.values(wanted)); round += 1) {
  const load = { ratePerSecond: Number(values.rate), deadlineMs, seed: 5_000 + round };
  const outlastOptions = {
    plan: securedPlan,
    fault: "lose-site",
    condition: "usual",
    load,
    tools,
    signal,
  } as const;
  const starts: Readonly<Record<string, () => Promise<PeerRun>>> = {
    [OUTLAST_NAME]: async () => ({ settings: OUTLAST_NAME, ...(await oneRecoveryRun(outlastOptions)) }),
    ...Object.fromEntries(
      peerSettings.map((peer) => [peer.name, () => onePeerRun(plan, peer, programs, tools, load, signal)]),
    ),
  };
  for (const [name, start] of Object.entries(starts)) {
    if (round >= (wanted[name] ?? 0)) continue;
    const run = await start();
    printLine(`${name}, run ${round + 1}: ${JSON.stringify(run)}`);
    runs.push(run);
  }
}

/** Minimum ratios of Patroni's write gap to Outlast's. */
const TIMES_BARS: Readonly<Record<string, number>> = { default: 20, fastest: 15 };
/** If no write was acknowledged after the fault, the run's write gap is unknown. */
const allOf = (name: string) =>
  runs
    .filter(({ settings }) => settings === name)
    .map((run) => (run.firstAcknowledgedMs === null ? null : run.writeGapMs));
const outlastMedian = medianOfAll(allOf(OUTLAST_NAME));
const peers = PEERS.flatMap(({ name }): Bar[] => {
  const who = `Patroni ${PATRONI_VERSION}, ${name}: write gap`;
  const peerMedian = medianOfAll(allOf(name));
  const times =
    peerMedian === null || outlastMedian === null ? null : Math.round((peerMedian / outlastMedian) * 10) / 10;
  const limit = links === undefined ? TIMES_BARS[name] : undefined;
  const bar = limit === undefined ? null : `>= ${limit}`;
  const met = limit === undefined || times === null ? null : times >= limit;
  return [
    timeBar(`${who}, median`, allOf(name), peerMedian, null),
    { name: `${who}, against ours`, figure: times, unit: "x", bar, met, runs: [] },
  ];
});
const bars = [
  timeBar(`${OUTLAST_NAME}: write gap, median`, allOf(OUTLAST_NAME), outlastMedian, null),
  ...peers,
];
const lost = runs.map((run) => run.lost);
bars.push(
  reported(
    "acknowledged writes lost",
    lost.includes(null) ? null : lost.reduce((sum: number, each) => sum + (each ?? 0), 0),
    "",
    lost,
  ),
);
await report(links === undefined ? "patroni" : `patroni-${links.replaceAll("/", "-")}`, bars, {
  ratePerSecond: Number(values.rate),
  deadlineMs,
  settings: peerSettings,
  runs,
});
process.exit();
