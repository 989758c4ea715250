// Compares a commit of examples/two-regions.yaml, which must reach another region, with a local commit on the same sites.
//
//   npm run -s bench -- region-latency [--runs 3]
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { removeTree } from "../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../src/platform/runtime/process.ts";
import { BENCHMARK_DELAY_MAX_MS } from "../src/verify/compare/cells.ts";
import type { Comparison } from "../src/verify/compare/comparison.ts";
import { COMPARISON_FILES } from "../src/verify/compare/directory.ts";
import { type EvidenceEntry, listEvidence } from "../src/verify/evidence/load-evidence.ts";
import { progress } from "../test/support/provisioning.ts";
import { medianOfAll, ratioBar, report, reported } from "./report.ts";

const REGION_ROUND_TRIP_MS = 10;
const LATENCY_RATIO_MAX = 1.2;
/** The asynchronous variant's commit is a local one. */
const VARIANTS = ["transaction-synchronous", "transaction-asynchronous"];
const { values } = parseArgs({ options: { runs: { type: "string", default: "3" } } });

/**
 * The latency is measured before the drill's fault, with a check of its own for late timers. The comparison's cell would
 * also be inconclusive if the load generator is late during the failover, when five sites saturate two cores.
 */
function commitLatencyMs(drill: EvidenceEntry | undefined): number | null {
  if (drill?.kind !== "drill" || drill.result.status.steadyState === undefined) return null;
  const { latency, schedulingDelayMs, clientRoundTripMs } = drill.result.status.steadyState;
  progress(`  ${JSON.stringify({ ...latency, schedulingDelayMs, clientRoundTripMs })}`);
  if (latency.latencyMs === null || latency.failed > 0 || schedulingDelayMs > BENCHMARK_DELAY_MAX_MS)
    return null;
  return Number((latency.latencyMs.p50 - clientRoundTripMs).toFixed(2));
}

const directory = await mkdtemp(join(tmpdir(), "outlast-region-latency-"));
const options = ["--quick", "--runs", values.runs, "--only", VARIANTS.join(), "-o", "json"];
const { stdout, stderr } = await runCommand(
  outlastCommand("compare", "-f", "examples/two-regions.yaml", "--directory", directory, ...options),
  { timeoutMs: 3_600_000 },
);
if (stdout === "") throw new Error(`the comparison failed: ${stderr}`);
const { items } = JSON.parse(stdout) as Comparison;
const evidence = await listEvidence(join(directory, COMPARISON_FILES.evidence));
await removeTree(directory);

const [enforcedMs = [], localMs = []] = VARIANTS.map((name) => {
  const cell = items.find(({ variant }) => variant === name)?.cells.addedLatency;
  progress(`${name}: ${cell?.reason ?? cell?.status}`);
  return Array.from({ length: Number(values.runs) }, (_, run) =>
    commitLatencyMs(evidence.find(({ id }) => id === cell?.drills[run])),
  );
});
await report("region-latency", [
  reported("median commit latency", medianOfAll(enforcedMs), "ms", enforcedMs),
  reported("median latency of a local commit", medianOfAll(localMs), "ms", localMs),
  ratioBar(
    "commit latency to a round trip plus a local commit",
    enforcedMs,
    localMs.map((ms) => (ms === null ? null : REGION_ROUND_TRIP_MS + ms)),
    LATENCY_RATIO_MAX,
  ),
]);
