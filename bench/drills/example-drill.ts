// Runs a drill of an example with this clone or an earlier release, and measures what it costs. The costs
// are those of the whole machine, which must be otherwise idle.
import { readFileSync } from "node:fs";
import { mkdtemp, mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { DrillResultList, DrillStatus } from "../../src/core/results/drill-result.ts";
import { formatPlan } from "../../src/plan/format.ts";
import { loadPlan } from "../../src/plan/load.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import { runCommand } from "../../src/platform/runtime/process.ts";
import { commandOfBuild, earlierRelease } from "../../test/released/earlier-release.ts";
import { progress } from "../../test/support/provisioning.ts";
import { withShortestTolerance } from "../../test/support/shortest-tolerance.ts";
import { machineCpuMs } from "../machine/busy.ts";

export interface ExampleDrill {
  readonly exitCode: number | null;
  readonly status: DrillStatus;
  readonly cpuMs: number;
  readonly peakMemoryBytes: number;
  /** From the start of the command. Null if no fault was injected. */
  readonly untilFaultMs: number | null;
}

const DRILL_MAX_MS = 600_000;
const MEMORY_SAMPLE_MS = 250;

/** The memory of processes and of in-memory disks, without the page cache. */
function usedMemoryBytes(): number {
  const sizes = readFileSync("/proc/meminfo", "utf8").matchAll(/^(?:AnonPages|Shmem): +(\d+) kB$/gm);
  return [...sizes].reduce((sum, [, kibibytes]) => sum + Number(kibibytes) * 1024, 0);
}

/** `build` is the directory of a release, which runs its own copy of the example, or null for this clone. */
export async function runExampleDrill(
  build: string | null,
  example: string,
  options: readonly string[] = [],
  { scenario = "lose-site", plan = join(build ?? ".", "examples", `${example}.yaml`) } = {},
): Promise<ExampleDrill> {
  const evidence = await mkdtemp(join(tmpdir(), "outlast-evidence-"));
  const args = ["drill", "run", scenario, "-f", plan, ...options, "--evidence", evidence, "-o", "json"];
  const start = { wall: clock.wall(), cpuMs: machineCpuMs(), memoryBytes: usedMemoryBytes() };
  let peakBytes = start.memoryBytes;
  const sampling = setInterval(() => (peakBytes = Math.max(peakBytes, usedMemoryBytes())), MEMORY_SAMPLE_MS);
  const { code, stdout, stderr } = await runCommand(commandOfBuild(build, ...args), {
    timeoutMs: DRILL_MAX_MS,
    outputMaxBytes: 64 * 1024 * 1024,
  }).finally(() => clearInterval(sampling));
  const cpuMs = machineCpuMs() - start.cpuMs;
  const [result] = stdout === "" ? [] : (JSON.parse(stdout) as DrillResultList).items;
  if (result === undefined) throw new Error(`the drill exited with ${code}; see ${evidence}: ${stderr}`);
  if (code === 0) await removeTree(evidence);
  else progress(`the drill exited with ${code}; its evidence is kept in ${evidence}`);
  const { status } = result;
  const fault = status.events.find(({ event }) => event === "fault-applied");
  return {
    exitCode: code,
    status,
    cpuMs,
    peakMemoryBytes: peakBytes - start.memoryBytes,
    untilFaultMs: fault === undefined ? null : Date.parse(fault.wall) - Date.parse(start.wall),
  };
}

export interface AlternatingDrills {
  /** The commit of the earlier release. */
  readonly release: string;
  readonly runs: number;
  readonly example: string;
  readonly options?: readonly string[];
  /** Whether this clone uses TLS and passwords, which the release's labs cannot. */
  readonly isSecure: boolean;
  /** The progress line of a finished run. */
  readonly describe: (run: ExampleDrill) => string;
}

/** Runs the release and this clone in turn, so that a change in the machine's speed affects both. */
export async function alternateDrills({
  release,
  runs,
  example,
  options,
  isSecure,
  describe,
}: AlternatingDrills) {
  const built = await earlierRelease(release);
  // The release's default tolerance is the shortest.
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-plan-"));
  const plan = join(directory.path, "plan.yaml");
  const shortest = withShortestTolerance(await loadPlan(`examples/${example}.yaml`));
  const mode = isSecure ? "required" : "none";
  const workload = { ...shortest.workload, ledgerPassword: mode } as const;
  await writeFile(plan, formatPlan({ ...shortest, workload, certificates: mode }));
  async function drill(build: string | null): Promise<ExampleDrill> {
    const run = await runExampleDrill(build, example, options, build === null ? { plan } : {});
    progress(`${build === null ? "now" : release}: ${describe(run)}`);
    return run;
  }
  const [before, now]: [ExampleDrill[], ExampleDrill[]] = [[], []];
  for (let run = 0; run < runs; run += 1) {
    before.push(await drill(built));
    now.push(await drill(null));
  }
  return { before, now };
}
