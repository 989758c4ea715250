// Converts a server that Outlast bootstrapped or cloned into the form of an adopted one, so that both are released in
// the same way. Its data moves to a separate directory on the same file system, is given to PostgreSQL's user, and
// receives the user's settings and access rules. Each step is idempotent.
import { chown, open, realpath, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { listDirectory, makeDirectory, readText, fileSize } from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory, type FileOwner } from "../../../platform/runtime/files/file-owner.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { postgresqlLayout } from "../layout.ts";
import { configuredWalDirectory } from "../wal/wal-directory.ts";
import { linkDataDirectory } from "../data/data-location.ts";
import type { AdoptionRefusal } from "./decide-adoption.ts";
import { makeLinksAbsolute, moveLinkedDirectories, makeParentsTraversable } from "./linked-directories.ts";
import { moveServerConfig } from "./move-config.ts";
import { type AdoptionRecord, writeAdoptionRecord } from "./record.ts";
import { stopUnmanagedServer } from "./stop-server.ts";

export interface BootstrappedServer {
  readonly memberDirectory: string;
  /** The new data directory. */
  readonly dataPath: string;
  readonly owner: FileOwner;
  /** The site's address, at which clients have been connecting. */
  readonly address: string;
  readonly releasedRole: NonNullable<AdoptionRecord["leaving"]>;
}

const CHOWN_TIMEOUT_MS = 3_600_000;

/** Returns the adoption record that a release needs. Pure. */
export const adoptionRecordFor = ({
  dataPath,
  releasedRole,
}: Pick<BootstrappedServer, "dataPath" | "releasedRole">): AdoptionRecord => ({
  dataPath,
  home: null,
  log: null,
  system: "",
  settings: join(dataPath, "postgresql.conf"),
  access: join(dataPath, "pg_hba.conf"),
  followed: null,
  slot: "",
  keepsUpstream: false,
  slotRemains: false,
  altered: [],
  startConf: null,
  entries: true,
  isBootstrapped: true,
  adopted: true,
  leaving: releasedRole,
});

/** Checks the new data directory, without changing anything. */
export async function checkReleaseDirectory(
  memberDirectory: string,
  dataPath: string,
): Promise<AdoptionRefusal | null> {
  const refused = (code: ErrorCode, what: string, next: string) => ({
    code,
    definite: true as const,
    what,
    where: dataPath,
    next,
    exit: 4 as const,
  });
  if ((await listDirectory(dataPath)).length > 0)
    return refused(
      "FOLDER_TAKEN",
      "the target directory is not empty",
      "specify another directory with --to",
    );
  if ((await diskOf(dataPath)) === (await diskOf(postgresqlLayout(memberDirectory).data))) return null;
  return refused(
    "OTHER_DISK",
    "the target directory is on a different file system from the data, which is moved rather than copied",
    `use --to with a directory on the same file system as ${memberDirectory}`,
  );
}

/** rename(2) works neither across devices nor across two mounts of one device. */
async function diskOf(path: string): Promise<string> {
  if ((await fileSize(path)) === null) return await diskOf(dirname(path));
  await using directory = await open(path, "r");
  const mount = /^mnt_id:\s*(\d+)/m.exec((await readText(`/proc/self/fdinfo/${directory.fd}`)) ?? "")?.[1];
  return `${(await directory.stat()).dev} ${mount}`;
}

/** Returns a line for each change that the operator needs to know about. */
export async function moveBootstrappedServer(
  server: BootstrappedServer,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome<readonly string[]>> {
  const { memberDirectory, dataPath, owner } = server;
  const { data } = postgresqlLayout(memberDirectory);
  const stopped = await stopUnmanagedServer(memberDirectory, null, clock, signal);
  if (stopped.kind !== "done") return stopped;
  await writeAdoptionRecord(memberDirectory, adoptionRecordFor(server));
  if ((await fileSize(join(dataPath, "PG_VERSION"))) === null) {
    await makeLinksAbsolute(data);
    await makeDirectory(dirname(dataPath), 0o755);
    await rename(data, dataPath);
  }
  await linkDataDirectory(memberDirectory, dataPath);
  await chown(dataPath, owner.uid, owner.gid);
  const linkedDirectories = await moveLinkedDirectories(memberDirectory, dataPath);
  await makeParentsTraversable(linkedDirectories, dataPath);
  const notes = await moveServerConfig(server, owner);
  for (const directory of [
    dataPath,
    ...linkedDirectories,
    (await configuredWalDirectory(dataPath)) ?? [],
  ].flat()) {
    const chownResult = await runCommand(
      ["chown", "-R", "--no-dereference", `${owner.uid}:${owner.gid}`, await realpath(directory)],
      {
        signal,
        timeoutMs: CHOWN_TIMEOUT_MS,
      },
    );
    if (chownResult.code !== 0)
      return definiteFailure(
        "OWNER_NOT_CHANGED",
        chownResult.stderr.trim(),
        directory,
        "fix the cause, then run this command again",
      );
  }
  // From now on, PostgreSQL's tools run as that user.
  await chown(engineOwnedDirectory(memberDirectory), owner.uid, owner.gid);
  return done(notes);
}
