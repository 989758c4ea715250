// Measures the loss of the primary's site when BIND is the authoritative server and the sites update it. DNS clients must
// be back within the write gap plus the TTL plus 1 s.
//
//   npm run -s bench -- dns-provider [--runs 5]
import { parseArgs } from "node:util";
import type { DrillStatus } from "../src/core/results/drill-result.ts";
import { whyImprecise } from "../src/verify/evidence/run-figures.ts";
import { worstOf } from "../src/verify/evidence/summary.ts";
import { drillHeadline } from "../src/verify/evidence/text/headline.ts";
import { drillInNewLab } from "../src/verify/sessions/lab-drill.ts";
import { loseSite } from "../src/verify/sites/lab/faults/lose-site.ts";
import { benchSession, drillRequest } from "./drills/session.ts";
import { medianOfAll, noneBar, report, timeBar } from "./report.ts";

const MARGIN_MS = 1_000;
const LOAD = { ratePerSecond: 30, profiles: ["kernel", "dns"] };
const PHASES_MS = { before: 6_000, hold: 8_000, after: 2_500 };

const { values } = parseArgs({ options: { runs: { type: "string", default: "5" } } });
const session = await benchSession("examples/dns-provider.yaml");
const runs: DrillStatus[] = [];
for (let index = 0; index < Number(values.runs); index += 1) {
  const request = drillRequest(loseSite, 1_000 + index, LOAD, PHASES_MS);
  const result = await drillInNewLab({ ...session, request });
  process.stderr.write(`${drillHeadline(result)}\n`);
  runs.push(result.status);
}

/** The gap of all clients together, because the gap of the worst client would include the DNS delay that is measured. */
const writeGaps = runs.map((status) =>
  whyImprecise(status) === null ? (status.writeGapMs?.allClients ?? null) : null,
);
const downtimes = runs.map((status) =>
  whyImprecise(status) === null
    ? worstOf(Object.values(status.recoveryTimeMs.byRegion).map((profiles) => profiles["dns"] ?? null))
    : null,
);
const delays = downtimes.map((downtime, index) => {
  const gap = writeGaps[index] ?? null;
  return downtime === null || gap === null ? null : downtime - gap;
});
const limitMs = session.plan.balancer.dnsTtlSeconds * 1_000 + MARGIN_MS;

await report("dns-provider", [
  noneBar(
    "lost acknowledged writes",
    runs.map((run) => run.lostAcknowledgedWrites),
  ),
  timeBar("write gap, median", writeGaps, medianOfAll(writeGaps), null),
  timeBar("DNS clients' recovery time, median", downtimes, medianOfAll(downtimes), null),
  timeBar("DNS clients' recovery time − write gap, worst", delays, worstOf(delays), limitMs),
]);
