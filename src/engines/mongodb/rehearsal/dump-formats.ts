// Recognises mongodump's archive and directory, and checks that a directory has all its files. mongorestore checks an archive itself.
//
//   DATABASE/NAME.metadata.json   a collection's options and indexes; all of these are written first
//   DATABASE/NAME.bson            its documents; a view has none, and a time series may have system.buckets.NAME.bson instead
//   prelude.json                  the versions; written last, and into DATABASE/ by `mongodump --db`
//
// With --gzip, each name ends with .gz.
import { readdir, readFile, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { unreadableDumpError } from "../../backup/dump-file.ts";
import type { DumpHeader } from "../../backup/rehearsal-contract.ts";

const ARCHIVE_MAGIC = "6de29981";
const METADATA = /\.metadata\.json(\.gz)?$/;
const DOCUMENTS = /\.bson(\.gz)?$/;
const PRELUDE = /(?:^|\/)prelude\.json(?:\.gz)?$/;
/** These have no metadata. A collection may be named oplog too. */
const SPECIAL_DOCUMENTS = /^(?:oplog|.*\$admin\.system\.\w+)\.bson(?:\.gz)?$/;
/** A copy that does not preserve times may write the prelude first. It may take this long, and longer for its size. */
const COPY_MIN_MS = 10 * 60_000;
const COPY_MAX_MS = 12 * 3_600_000;
const COPY_BYTES_PER_MS = 1_000;

/** Pure. */
export function recogniseMongodbArchive(head: Buffer): DumpHeader | null {
  if (head.toString("hex", 0, 4) !== ARCHIVE_MAGIC) return null;
  const version = /server_version.{5}(\d+\.\d+)/s.exec(head.toString("latin1", 0, 256))?.[1] ?? null;
  return { format: "archive", version, database: null };
}

/** The files of the directory and of its subdirectories, as relative paths. */
async function listFiles(path: string, depth = 2): Promise<string[]> {
  const files: string[] = [];
  for (const entry of await readdir(path, { withFileTypes: true }))
    if (!entry.isDirectory()) files.push(entry.name);
    else if (depth > 1) {
      const names = await listFiles(join(path, entry.name), depth - 1).catch(
        (cause: NodeJS.ErrnoException) => {
          if (entry.name === "lost+found") return [];
          throw cause;
        },
      );
      files.push(...names.map((name) => join(entry.name, name)));
    }
  return files;
}

async function readJson(path: string): Promise<Readonly<Record<string, unknown>>> {
  const bytes = await readFile(path);
  try {
    return Object(JSON.parse((path.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString()));
  } catch (cause) {
    const reason = cause instanceof SyntaxError ? "it is not JSON" : errorMessage(cause);
    throw unreadableDumpError(path, `${basename(path)} is damaged: ${reason}`);
  }
}

/** `database` is set if the directory is that of one database. */
export async function recogniseMongodbDirectory(path: string): Promise<DumpHeader | null> {
  const files = await listFiles(path);
  const metadata = files.filter((file) => METADATA.test(file));
  if (metadata.length === 0 || !files.some((file) => DOCUMENTS.test(file))) return null;
  const prelude = files.find((file) => PRELUDE.test(file));
  const stated = prelude === undefined ? "" : (await readJson(join(path, prelude)))["ServerVersion"];
  return {
    format: "archive",
    version: /^\d+\.\d+/.exec(String(stated))?.[0] ?? null,
    database: metadata.some((file) => file.includes("/")) ? null : basename(path),
  };
}

export interface DumpDirectory {
  readonly isCompressed: boolean;
  readonly hasOplog: boolean;
  /** If false, mongodump either did not finish or is too old to say so. */
  readonly isFinished: boolean;
}

/** mongodump overwrites the files of a directory that is used again, so a prelude covers only the files that are not clearly newer. */
async function hasCurrentPrelude(path: string, files: readonly string[]): Promise<boolean> {
  const statAll = (pattern: RegExp) =>
    Promise.all(
      files
        .filter((file) => pattern.test(file))
        .map(async (file) => {
          const { size, mtimeMs } = await stat(join(path, file));
          return { directory: dirname(file), size, mtimeMs };
        }),
    );
  const [preludes, documents] = [await statAll(PRELUDE), await statAll(DOCUMENTS)];
  const bytes = documents.reduce((sum, { size }) => sum + size, 0);
  const copyMs = Math.min(COPY_MAX_MS, COPY_MIN_MS + bytes / COPY_BYTES_PER_MS);
  return documents.every((file) =>
    preludes.some(
      ({ directory, mtimeMs }) =>
        [".", file.directory].includes(directory) && file.mtimeMs <= mtimeMs + copyMs,
    ),
  );
}

/** mongorestore accepts a collection that lacks either of its files. Throws DUMP_UNREADABLE. */
export async function inspectDumpDirectory(path: string): Promise<DumpDirectory> {
  const files = await listFiles(path);
  const metadata = files.filter((file) => METADATA.test(file));
  const suffix = metadata.some((file) => file.endsWith(".gz")) ? ".gz" : "";
  const unclaimed = new Set(files.filter((file) => DOCUMENTS.test(file)));
  const incomplete = (file: string) => unreadableDumpError(path, `the dump is incomplete: it lacks ${file}`);
  for (const file of metadata) {
    const { options } = await readJson(join(path, file));
    const documents = file.replace(METADATA, `.bson${suffix}`);
    const buckets = join(dirname(documents), `system.buckets.${basename(documents)}`);
    const isView = "viewOn" in Object(options) && !("timeseries" in Object(options));
    if (!unclaimed.delete(documents) && !unclaimed.delete(buckets) && !isView) throw incomplete(documents);
  }
  for (const file of unclaimed)
    if (!SPECIAL_DOCUMENTS.test(file)) throw incomplete(file.replace(DOCUMENTS, `.metadata.json${suffix}`));
  return {
    isCompressed: suffix !== "",
    hasOplog: unclaimed.has("oplog.bson") || unclaimed.has("oplog.bson.gz"),
    isFinished: await hasCurrentPrelude(path, files),
  };
}
