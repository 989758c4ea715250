// Reaches a repository's files without restic, for what its commands cannot do.
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RepositoryLocation } from "../../../core/backup.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { fileSize, listDirectory, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { type Environment, openBucket } from "../s3/bucket.ts";
import { READER_GRACE_MS, RESTIC_LONG_TIMEOUT_MS, type ResticCalls } from "./restic-calls.ts";
import { parseSftpAddress, quoteSftpPath } from "./sftp-address.ts";

/** A line of sftp's `ls -ln`: mode, links, owner, group, size, time and path. */
const SFTP_ENTRY = /^-\S+ +\S+ +\S+ +\S+ +(\d+) .* (\S+)$/gm;
/** The directories of a new repository admit only its owner. */
const FILE_MODE = 0o440;
const LISTED_MAX_BYTES = 256 * 2 ** 20;

/** Paths are relative to the repository. The caller's signal carries the time limit. */
export interface RepositoryFiles {
  /** The size of each file in these directories, by path. It is null if the file was deleted while it was listed. */
  sizes(directories: readonly string[], signal: AbortSignal): Promise<Map<string, number | null>>;
  /** The file appears whole. */
  add(path: string, text: string, signal: AbortSignal): Promise<void>;
}

const directoryFiles = (root: string): RepositoryFiles => ({
  async sizes(directories) {
    const sizes = new Map<string, number | null>();
    // restic reports a directory that cannot be read.
    for (const directory of directories)
      for (const name of await listDirectory(join(root, directory)).catch(ifMissingOrForbidden([])))
        sizes.set(`${directory}/${name}`, await fileSize(join(root, directory, name)));
    return sizes;
  },
  add: (path, text) => writeFileAtomic(join(root, path), text, FILE_MODE),
});

function sftpFiles(address: string, { fail }: ResticCalls): RepositoryFiles {
  async function run(commands: readonly string[], signal: AbortSignal): Promise<string> {
    const server = parseSftpAddress(address);
    if (server === null) throw fail(`${address} is not an SFTP address`);
    const { user, host, port, path } = server;
    const target = [
      ...(port === undefined ? [] : ["-P", port]),
      "--",
      `${user === undefined ? "" : `${user}@`}[${host}]`,
    ];
    // Like restic, sftp is to use the ssh on PATH, and may ask for a password. -b sets BatchMode, but ssh takes the first value.
    const argv = ["sftp", "-S", "ssh", "-oBatchMode=no", "-b", "-", ...target];
    const { code, stdout, stderr } = await runCommand(argv, {
      signal,
      timeoutMs: RESTIC_LONG_TIMEOUT_MS,
      input: `${[`cd ${quoteSftpPath(path || ".")}`, ...commands].join("\n")}\n`,
      outputMaxBytes: LISTED_MAX_BYTES,
      graceMs: READER_GRACE_MS,
    });
    if (code !== 0) throw fail(stderr);
    return stdout;
  }
  return {
    async sizes(directories, signal) {
      const listed = await run(
        directories.map((name) => `ls -lnf ${name}`),
        signal,
      );
      return new Map([...listed.matchAll(SFTP_ENTRY)].map(([, bytes, file = ""]) => [file, Number(bytes)]));
    },
    async add(path, text, signal) {
      await using staging = await mkdtempDisposable(join(tmpdir(), "outlast-"));
      const file = join(staging.path, "file");
      await writeFileAtomic(file, text, FILE_MODE);
      await run([`put -p -f ${quoteSftpPath(file)} ${path}-tmp`, `rename ${path}-tmp ${path}`], signal);
    },
  };
}

export function repositoryFiles(
  location: RepositoryLocation,
  env: Environment,
  calls: ResticCalls,
): RepositoryFiles {
  if (location.kind === "sftp") return sftpFiles(location.address, calls);
  if (location.kind !== "s3") return directoryFiles(calls.where);
  return {
    async sizes(directories, signal) {
      const bucket = await openBucket(location, env);
      const listings = await Promise.all(directories.map((name) => bucket.objects(`${name}/`, signal)));
      return new Map(listings.flat().map(({ key, bytes }) => [key.slice(bucket.prefix.length), bytes]));
    },
    add: async (path, text, signal) => await (await openBucket(location, env)).writeText(path, text, signal),
  };
}
