// Checks, before `outlast install` changes anything, that the agent will find or can download the plan's database version.
import { mkdtemp } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Plan } from "../../core/plan/plan.ts";
import { versionForData } from "../../engines/shared/data-version.ts";
import { engineFacts } from "../../engines/table.ts";
import { removeTree } from "../../platform/runtime/files/files.ts";
import { findExecutable } from "../../platform/runtime/process.ts";
import { requireProvisioned } from "../../strategies/shared/start-failover-agent.ts";
import { createEngine } from "../../strategies/wiring/engine-drivers.ts";

export interface AgentSurroundings {
  readonly dataFolder: string;
  readonly cacheFolder: string;
  /** The directories on the agent's PATH. */
  readonly path: readonly string[];
  readonly progress: (line: string) => void;
}

/** Throws ENGINE_NOT_AVAILABLE or DATA_OF_OTHER_VERSION (exit 3). */
export async function checkEngineAvailable(
  { workload }: Pick<Plan, "workload">,
  { dataFolder, cacheFolder, path, progress }: AgentSurroundings,
  signal: AbortSignal,
): Promise<void> {
  if (engineFacts(workload.engine).isPackaged !== true) return;
  const options = { progress, find: (name: string) => findExecutable(name, path) };
  const engine = await createEngine(workload.engine, { ...options, cacheFolder, packages: false });
  const version = requireProvisioned(
    await versionForData(engine, join(dataFolder, "member"), workload.version),
  );
  if ((await engine.provision(version, signal)).kind === "done") return;
  // The agent's cache belongs to its user, who may not exist yet. The trial download therefore goes beside it.
  const scratch = await mkdtemp(join(dirname(cacheFolder), "outlast-trial-"));
  try {
    const downloading = await createEngine(workload.engine, { ...options, cacheFolder: scratch });
    requireProvisioned(await downloading.provision(version, signal));
  } finally {
    await removeTree(scratch);
  }
}
