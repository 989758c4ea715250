// Observes a healthy workload while other work loads the machine, which should cause no failover. Real agents,
// synchronous PostgreSQL, front-ends and clients (50 writes/s each, direct and through the ledger) run in network
// namespaces.
//
//   npm run -s bench -- steady [--seconds 600] [--kinds nothing,busy,fsync,links] [--resume FILE]
//
// `links` runs in a lab with 5 % packet loss and 5 ms of jitter. `busy+links` runs both at once, each with its own
// workload, which is harder. `--resume`: kinds in FILE are not run again, and each finished kind is appended.
import { parseArgs } from "node:util";
import { BASE_LEASE_TIMINGS } from "../src/core/failover/lease-timings.ts";
import { loadPlan } from "../src/plan/load.ts";
import { runRig } from "../test/support/rig/run-rig.ts";
import type { ContentionLine } from "../test/failover/rigs/contention-rig.ts";
import { steadyOverRoughLinks } from "./recovery/rough-links.ts";
import { PLAN_FILE, recoveryTools } from "./recovery/workload.ts";
import { commit, jsonLinesOf, keepForResume, noneBar, report, reported, timeBar } from "./report.ts";

const START_MAX_MS = 400_000;
const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "600" },
    kinds: { type: "string", default: "nothing,busy,fsync,links" },
    resume: { type: "string" },
  },
});
const LINKS = "links";
const limitMs = START_MAX_MS + (Number(values.seconds) + 120) * 1_000;
async function steadyUnder(kind: string): Promise<readonly ContentionLine[]> {
  if (kind !== LINKS)
    return await runRig<ContentionLine>(
      "test/failover/rigs/contention-rig.ts",
      [values.seconds, kind],
      limitMs,
    );
  const plan = await loadPlan(PLAN_FILE);
  const { signal } = new AbortController();
  const tools = await recoveryTools(signal);
  return [await steadyOverRoughLinks({ plan, tools, seed: 1, signal }, Number(values.seconds))];
}
const lines = await jsonLinesOf<ContentionLine & { readonly commit: string }>(values.resume);
const known = new Set(lines.map(({ kind }) => kind));
async function measureKind(kind: string): Promise<void> {
  if (known.has(kind)) return;
  for (const measured of await steadyUnder(kind)) {
    const line = { ...measured, commit: commit() };
    process.stderr.write(`${JSON.stringify(line)}\n`); // print now, in case a later kind fails
    lines.push(line);
    await keepForResume(values.resume, line);
  }
}
for (const atOnce of values.kinds.split(",")) await Promise.all(atOnce.split("+").map(measureKind));

await report(
  "steady",
  lines.flatMap((line) => [
    noneBar(`${line.kind}, ${line.seconds} s: failovers`, [line.failovers], [line]),
    noneBar(`${line.kind}, ${line.seconds} s: fences closed`, [line.fencesClosed], []),
    // Beyond this lease age, the kernel closes the fence.
    timeBar(
      `${line.kind}: the oldest lease that the primary's agent told of`,
      [line.oldestLeaseMs],
      line.oldestLeaseMs,
      BASE_LEASE_TIMINGS.fenceMs,
    ),
    reported(`${line.kind}: elections of the store's leader`, line.elections, ""),
  ]),
  { kinds: values.kinds },
);
