// Runs the lose-site drill of an example with this clone or an earlier release, and measures what it costs. The costs
// are those of the whole machine, which must be otherwise idle.
import { readFileSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { DrillResultList, DrillStatus } from "../../src/core/results/drill-result.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import { runCommand } from "../../src/platform/runtime/process.ts";
import { commandOfBuild } from "../../test/released/earlier-release.ts";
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
): Promise<ExampleDrill> {
  const evidence = await mkdtemp(join(tmpdir(), "outlast-evidence-"));
  const plan = join(build ?? ".", "examples", `${example}.yaml`);
  const args = ["drill", "run", "lose-site", "-f", plan, ...options, "--evidence", evidence, "-o", "json"];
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
  await removeTree(evidence);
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
