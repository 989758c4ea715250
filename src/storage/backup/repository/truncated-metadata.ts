// Finds index and snapshot files that are shorter in the repository than in restic's cache. This host never reads such a
// file again, so its backups and restore tests succeed, while a restore on any other host fails.
import { join } from "node:path";
import * as z from "zod";
import type { Failure } from "../../../core/outcome.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { fileSize } from "../../../platform/runtime/files/files.ts";
import type { RepositoryFiles } from "./repository-files.ts";
import { READER_GRACE_MS, type ResticCalls } from "./restic-calls.ts";

const DIRECTORIES = ["index", "snapshots"];
const METADATA_FILE = /^(index|snapshots)\/([0-9a-f]{64})$/;
const configSchema = z.object({ id: z.string().regex(/^[0-9a-f]+$/) });

export async function findTruncatedMetadata(
  files: RepositoryFiles,
  calls: ResticCalls,
  signal: AbortSignal,
): Promise<Failure | null> {
  const { stdout } = await calls.read(["cat", "config", "--quiet"], signal, { graceMs: READER_GRACE_MS });
  const cache = join(calls.cacheDirectory, configSchema.parse(JSON.parse(stdout)).id);
  for (const [path, bytes] of await files.sizes(DIRECTORIES, signal)) {
    signal.throwIfAborted();
    const [, directory = "", name] = METADATA_FILE.exec(path) ?? [];
    if (name === undefined || bytes === null) continue;
    const cached = join(cache, directory, name.slice(0, 2), name);
    const cachedBytes = (await fileSize(cached).catch(ifMissingOrForbidden(null))) ?? 0;
    if (bytes < cachedBytes)
      return {
        code: "REPOSITORY_DAMAGED",
        definite: true,
        what: `${path} is truncated to ${bytes} of ${cachedBytes} bytes, so a restore on another host can fail`,
        where: calls.where,
        next: `replace the file with this host's copy, ${cached}, then run 'outlast backup verify'`,
      };
  }
  return null;
}
