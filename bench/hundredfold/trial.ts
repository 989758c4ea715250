// Gives each part of the benchmark a directory, a new repository, and a way to time commands.
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { outlastCommand, runCommandOk } from "../../src/platform/runtime/process.ts";
import { measure, type Measured } from "../backup-pgbackrest/measure.ts";
import { COMMAND_MAX_MS } from "../backup-pgbackrest/server.ts";

export interface Timing extends Measured {
  readonly name: string;
  readonly peerMs?: number;
}

export type Trial = Awaited<ReturnType<typeof openTrial>>;

export async function openTrial(root: string, scale: number, runCount: number, signal: AbortSignal) {
  const [repositoryDirectory, passwordFile] = [join(root, "repository"), join(root, "password")];
  await writeFile(passwordFile, randomBytes(30).toString("base64"), { mode: 0o600 });
  const env = {
    OUTLAST_REPOSITORY: repositoryDirectory,
    OUTLAST_REPOSITORY_PASSWORD_FILE: passwordFile,
    OUTLAST_STATE: join(root, "state"),
  };
  const run = (argv: readonly string[], more: Record<string, string> = {}) =>
    runCommandOk(argv, { signal, env: { ...env, ...more }, timeoutMs: COMMAND_MAX_MS });
  const outlast = (...args: string[]) => run(outlastCommand(...args));
  await outlast("backup", "init");
  /** Times `ours`, and before or after it `peer`. */
  async function time(
    name: string,
    turn: number,
    ours: () => Promise<unknown>,
    peer?: () => Promise<unknown>,
  ): Promise<Timing> {
    const afterSync = async (work: () => Promise<unknown>) => {
      await run(["sync", "--file-system", root]);
      return await measure(null, work);
    };
    if (peer === undefined) return { name, ...(await afterSync(ours)) };
    const before = turn % 2 === 1 ? await afterSync(peer) : null;
    return { name, ...(await afterSync(ours)), peerMs: (before ?? (await afterSync(peer))).ms };
  }
  const turns = Array.from({ length: runCount }, (_, turn) => turn);
  return { root, scale, turns, signal, repositoryDirectory, passwordFile, run, outlast, time };
}
