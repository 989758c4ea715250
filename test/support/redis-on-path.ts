// Puts Redis on PATH for examples/any-program.yaml, whose user cannot enter root's cache.
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { orThrow } from "../../src/core/outcome.ts";
import { provideSystemTools, toolDirectories } from "../../src/platform/provisioning/system-tools.ts";

/** The copy is removed when this process exits. */
export async function putRedisOnPath(signal: AbortSignal): Promise<void> {
  const cache = mkdtempSync("/var/tmp/outlast-redis-");
  process.once("exit", () => rmSync(cache, { recursive: true, force: true }));
  chmodSync(cache, 0o755);
  const redis = orThrow(await provideSystemTools(["redis-server", "redis-cli"], cache, signal));
  process.env["PATH"] = [...toolDirectories(redis), process.env["PATH"] ?? ""].join(":");
}
