// Finds index and snapshot files that are shorter in the repository than in restic's cache. This host never reads such a
// file again, so its backups and restore tests succeed, while a restore on any other host fails.
import { join } from "node:path";
import * as z from "zod";
import type { RepositoryLocation } from "../../../core/backup.ts";
import type { Failure } from "../../../core/outcome.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { fileSize, listDirectory } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { type Environment, openBucket } from "../s3/bucket.ts";
import { READER_GRACE_MS, RESTIC_LONG_TIMEOUT_MS, type ResticCalls } from "./restic-calls.ts";
import { parseSftpAddress } from "./sftp-address.ts";

const DIRECTORIES = ["index", "snapshots"];
const METADATA_FILE = /^(index|snapshots)\/([0-9a-f]{64})$/;
/** A line of sftp's `ls -ln`: mode, links, owner, group, size, time and path. */
const SFTP_ENTRY = /^-\S+ +\S+ +\S+ +\S+ +(\d+) .* (\S+)$/gm;
const LISTED_MAX_BYTES = 256 * 2 ** 20;
const configSchema = z.object({ id: z.string().regex(/^[0-9a-f]+$/) });

/** By path in the repository. Null if a file was deleted while it was listed. */
type FileSizes = Map<string, number | null>;

async function listOverSftp(address: string, { fail }: ResticCalls, signal: AbortSignal): Promise<FileSizes> {
  const server = parseSftpAddress(address);
  if (server === null) throw fail(`${address} is not an SFTP address`);
  const { user, host, port, path } = server;
  const target = [
    ...(port === undefined ? [] : ["-P", port]),
    "--",
    `${user === undefined ? "" : `${user}@`}[${host}]`,
  ];
  const commands = [
    `cd "${(path || ".").replaceAll('"', '\\"')}"`,
    ...DIRECTORIES.map((name) => `ls -lnf ${name}`),
  ];
  // Like restic, sftp is to use the ssh on PATH, and may ask for a password. -b sets BatchMode, but ssh takes the first value.
  const argv = ["sftp", "-S", "ssh", "-oBatchMode=no", "-b", "-", ...target];
  const { code, stdout, stderr } = await runCommand(argv, {
    signal,
    timeoutMs: RESTIC_LONG_TIMEOUT_MS, // The caller's signal carries the time limit.
    input: `${commands.join("\n")}\n`,
    outputMaxBytes: LISTED_MAX_BYTES,
    graceMs: READER_GRACE_MS,
  });
  if (code !== 0) throw fail(stderr);
  return new Map([...stdout.matchAll(SFTP_ENTRY)].map(([, bytes, file = ""]) => [file, Number(bytes)]));
}

/** restic's own listing has no sizes. It does report a directory that cannot be read. */
async function listMetadata(
  location: RepositoryLocation,
  env: Environment,
  calls: ResticCalls,
  signal: AbortSignal,
): Promise<FileSizes> {
  if (location.kind === "sftp") return await listOverSftp(location.address, calls, signal);
  const sizes: FileSizes = new Map();
  const bucket = location.kind === "s3" ? await openBucket(location, env) : null;
  for (const directory of DIRECTORIES)
    if (bucket === null)
      for (const name of await listDirectory(join(calls.where, directory)).catch(ifMissingOrForbidden([])))
        sizes.set(`${directory}/${name}`, await fileSize(join(calls.where, directory, name)));
    else
      for (const { key, bytes } of await bucket.objects(`${directory}/`, signal))
        sizes.set(key.slice(bucket.prefix.length), bytes);
  return sizes;
}

export async function findTruncatedMetadata(
  location: RepositoryLocation,
  env: Environment,
  calls: ResticCalls,
  signal: AbortSignal,
): Promise<Failure | null> {
  const { stdout } = await calls.read(["cat", "config", "--quiet"], signal, { graceMs: READER_GRACE_MS });
  const cache = join(calls.cacheDirectory, configSchema.parse(JSON.parse(stdout)).id);
  for (const [path, bytes] of await listMetadata(location, env, calls, signal)) {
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
