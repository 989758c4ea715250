// Measures what a workload costs while nothing fails: write latency, throughput and traffic between its sites.
import { clientRoundTripMs, type Plan, siteOf } from "../../../core/plan/plan.ts";
import type { SteadyState } from "../../../core/results/drill-result.ts";
import type { LinkFidelity } from "../../lab/link.ts";
import { type WriteBenchmark, writeBenchmarkLongestMs } from "../../load/write-benchmark.ts";
import type { DrillProcess } from "./drill-process.ts";
import type { AnyLabContext, BenchmarkRequest, LabDrillRequest } from "./request.ts";

const STARTED_WITHIN_MS = 30_000;

/** Runs the benchmark from the client region of `site`. Returns null if the request has no benchmark. */
export async function benchmarkWrites(
  { benchmark }: Pick<LabDrillRequest, "benchmark">,
  context: AnyLabContext,
  site: string,
  start: (region: string, benchmark: BenchmarkRequest) => Promise<DrillProcess>,
): Promise<Omit<SteadyState, "wideArea"> | null> {
  if (benchmark === undefined) return null;
  const { plan } = context;
  context.onProgress({ kind: "phase", phase: "measuring write throughput and latency" });
  const siteRegion = siteOf(plan, site).region;
  const region =
    (plan.regions.find(({ name }) => name === siteRegion) ?? plan.regions[0])?.name ?? siteRegion;
  const clients = await start(region, benchmark);
  const withinMs = STARTED_WITHIN_MS + writeBenchmarkLongestMs(benchmark.phaseMs);
  const { latency, schedulingDelayMs, throughput } = await clients.summary<WriteBenchmark>(
    "benchmark",
    withinMs,
  );
  return { clientRoundTripMs: clientRoundTripMs(plan, region, site), latency, schedulingDelayMs, throughput };
}

/** Excludes the traffic of clients and health checks, which runs between a gateway and a site. Pure. */
export function bytesBetweenSites(
  { sites }: Pick<Plan, "sites">,
  { traffic }: Pick<LinkFidelity, "traffic">,
): number | null {
  if (traffic === undefined) return null;
  const isSite = (host: string) => sites.some(({ name }) => name === host);
  return traffic.reduce((sum, { from, to, bytes }) => sum + (isSite(from) && isSite(to) ? bytes : 0), 0);
}

export async function countWideAreaTraffic(
  durationMs: number,
  { lab, plan, clock, signal }: AnyLabContext,
): Promise<SteadyState["wideArea"]> {
  const count = async () => bytesBetweenSites(plan, await lab.call("fidelity", { reset: false }));
  const before = await count();
  const startMs = clock.nowMs();
  await clock.sleep(durationMs, signal);
  const after = await count();
  if (before === null || after === null) return null;
  return { bytes: after - before, durationMs: Math.round(clock.nowMs() - startMs) };
}
