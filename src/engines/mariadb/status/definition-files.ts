// Protects the definition files that MariaDB writes without syncing them: TABLE.par, which lists a table's partitions
// (ha_partition::create_handler_file), and db.opt, which holds a database's default collation. A power loss before the
// kernel's write-back leaves them empty. The table then cannot be opened, and the database silently gets the server's
// collation. Each new file is therefore synced as soon as it is seen, and an empty one is reported.
import { constants, open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { impairmentProblem, type Problem, warning } from "../../../core/problem.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileCtimeMs, listDirectory } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { mariadbLayout } from "../layout.ts";
import { listSomeNames } from "./unclonable-tables.ts";

export interface DefinitionFileWatcher extends AsyncDisposable {
  /** Returns the result of the last scan, and starts another in the background if one is due. */
  problems(isPrimary: boolean): readonly Problem[];
}

const POLL_MS = 500;
/** The pause after a scan, as a multiple of the time that it took to list the files. */
const PAUSE_FACTOR = 20;
const POLL_MAX_MS = 5_000;
/** Names that begin with "#sql" belong to a running ALTER TABLE. */
const DEFINITION_FILE = /^(?:db\.opt|[^#].*\.par)$/;
/** Neither kind of file begins with so many zero bytes. */
const HEAD_BYTES = 4;

async function listDefinitionFiles(datadir: string): Promise<Map<string, number | null>> {
  const files = new Map<string, number | null>();
  for (const database of await readdir(datadir, { withFileTypes: true }))
    for (const name of database.isDirectory() ? await listDirectory(join(datadir, database.name)) : [])
      if (DEFINITION_FILE.test(name))
        files.set(join(database.name, name), await fileCtimeMs(join(datadir, database.name, name)));
  return files;
}

async function syncDefinitionFile(path: string): Promise<"synced" | "empty" | "removed"> {
  try {
    await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const { buffer } = await file.read(Buffer.alloc(HEAD_BYTES));
    if (buffer.every((byte) => byte === 0)) return "empty";
    await file.sync();
    return "synced";
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return "removed";
    throw cause;
  }
}

export function watchDefinitionFiles(
  member: Pick<MemberSpec, "name" | "memberDirectory">,
  clock: Clock,
): DefinitionFileWatcher {
  const { datadir } = mariadbLayout(member.memberDirectory);
  /** The ctime at which each file was synced. */
  let syncedCtimes = new Map<string, number | null>();
  let emptyFiles = new Set<string>();
  let damaged: readonly string[] = [];
  let failure: string | null = null;
  let nextScanMs = Number.NEGATIVE_INFINITY;
  let scanning: Promise<void> | null = null;

  async function scan(): Promise<void> {
    const startedMs = clock.nowMs();
    nextScanMs = startedMs + POLL_MS;
    const files = await listDefinitionFiles(datadir);
    nextScanMs = Math.max(
      nextScanMs,
      startedMs + Math.min(POLL_MAX_MS, (clock.nowMs() - startedMs) * PAUSE_FACTOR),
    );
    const emptyNow = new Set<string>();
    for (const [name, ctimeMs] of files) {
      const state =
        syncedCtimes.get(name) === ctimeMs ? "synced" : await syncDefinitionFile(join(datadir, name));
      if (state !== "synced") files.delete(name);
      if (state === "empty") emptyNow.add(name);
    }
    // A file is also empty for a moment while the server writes it.
    damaged = [...emptyNow].filter((name) => emptyFiles.has(name)).toSorted();
    [syncedCtimes, emptyFiles, failure] = [files, emptyNow, null];
  }

  const damageProblem = (isPrimary: boolean) =>
    impairmentProblem(
      "DATABASE_UNUSABLE",
      `a power loss has emptied files in the data directory that define a table's partitions or a database's collation: ${listSomeNames(damaged)}`,
      `${isPrimary ? "run 'outlast switchover', and then reinitialise this site" : `run 'outlast reinitialise ${member.name} --reason TEXT'`}; if every site is affected, see docs/reference/engine-limits.md#mariadb-replication`,
    );
  const scanProblem = (cause: string) =>
    warning(
      "CHECK_FAILED",
      `cannot sync the definitions of tables and databases: ${cause}`,
      "check the disk",
    );

  return {
    problems(isPrimary) {
      if (scanning === null && clock.nowMs() >= nextScanMs)
        scanning = scan()
          .catch((cause: Error) => void (failure = cause.message))
          .finally(() => void (scanning = null));
      return [
        ...(damaged.length === 0 ? [] : [damageProblem(isPrimary)]),
        ...(failure === null ? [] : [scanProblem(failure)]),
      ];
    },
    [Symbol.asyncDispose]: async () => void (await scanning),
  };
}
