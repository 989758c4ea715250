// Keeps the records that their location did not accept on this host, until a later run delivers them. Otherwise an older record that
// passed would hide a failure.
import { chmod, readdir, stat, unlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import {
  type DamagedRecord,
  describeTest,
  type ProofRecord,
  type Proofs,
  type RecordsLocation,
  withoutEndedPlaceholders,
} from "../../core/api/proof-record.ts";
import { formatRepositoryLocation } from "../../core/backup.ts";
import { OutlastError } from "../../core/outcome.ts";
import { stateDirectory } from "../../platform/runtime/directories.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { ifMissingOrForbidden, ifNotWritable } from "../../platform/runtime/files/expected-errors.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { decodeProof, digestOf, encodeProof } from "./encoding.ts";
import { READABLE, readProofs, writeProof } from "./store.ts";

/** Has a directory for each user whose service runs tests. Every user can read them, so that an exporter sees the records. */
export const SPOOL_DIRECTORY = "/var/spool/outlast";
export const spoolDirectory = (user: string): string => join(SPOOL_DIRECTORY, user);

export interface UnsentRecord {
  readonly path: string;
  readonly record: ProofRecord;
}

/** `unsent` are on this host and missing from the location. */
export interface KnownProofs extends Proofs {
  readonly unsent?: readonly UnsentRecord[];
}

const privateDirectory = (): string => join(stateDirectory(), "unsent-proofs");
const namesIn = (directory: string): Promise<string[]> => readdir(directory).catch(ifMissingOrForbidden([]));
const spoolDirectories = async (): Promise<string[]> => (await namesIn(SPOOL_DIRECTORY)).map(spoolDirectory);

/** Two files with the same name can have different locations. */
const prefixOf = (spelling: string): string => `${digestOf(spelling).slice(-16)}-`;

const canonicalSpelling = (location: RecordsLocation): string =>
  location.kind === "folder"
    ? resolve(location.path)
    : formatRepositoryLocation(location).replace(/\/+$/, "");

async function ownDirectory(): Promise<string> {
  for (const directory of await spoolDirectories())
    if ((await stat(directory)).uid === process.getuid?.()) return directory;
  return await makeDirectory(privateDirectory());
}

/** Returns the directory that has the records now. */
async function keep(location: RecordsLocation, records: readonly ProofRecord[]): Promise<string> {
  const directory = await ownDirectory();
  for (const record of records) {
    const path = join(directory, `${prefixOf(canonicalSpelling(location))}${record.id}.json`);
    await writeFileAtomic(path, encodeProof(record));
    await chmod(path, READABLE);
  }
  return directory;
}

async function readUnsent(location: RecordsLocation, name: string | null) {
  const unsent: UnsentRecord[] = [];
  const damaged: DamagedRecord[] = [];
  // Earlier releases used the location as it was written.
  const prefixes = [canonicalSpelling(location), formatRepositoryLocation(location)].map(prefixOf);
  for (const directory of [...(await spoolDirectories()), privateDirectory()])
    for (const file of (await namesIn(directory))
      .filter((each) => prefixes.some((prefix) => each.startsWith(prefix)))
      .sort()) {
      const path = join(directory, file);
      // A file that has vanished was delivered meanwhile.
      const record = await readText(path).then(
        (text) => (text === null ? null : decodeProof(text)),
        errorMessage,
      );
      if (typeof record === "string") damaged.push({ file: path, reason: record });
      else if (record?.kind === "ProofRecord" && (name === null || record.scope.name === name))
        unsent.push({ path, record });
    }
  return { unsent, damaged };
}

/** Adds the results that only this host has to the error of a location that cannot be read. */
function withWaitingResults(cause: unknown, records: readonly ProofRecord[]): unknown {
  if (!(cause instanceof OutlastError) || records.length === 0) return cause;
  const results = new Set(
    records.map((each) => `${describeTest(each)}: ${each.placeholder ? "no result" : each.result.outcome}`),
  );
  const what = `${cause.failure.what}; records that are only on this host: ${[...results].join(", ")}`;
  return new OutlastError({ ...cause.failure, what });
}

/** Like `readProofs`, with what this host has not delivered yet. */
export async function readKnownProofs(
  location: RecordsLocation,
  signal: AbortSignal,
  name: string | null,
): Promise<Required<KnownProofs>> {
  // In this order, a record that is being delivered is found in at least one of the two.
  const local = await readUnsent(location, name);
  const kept = local.unsent.map(({ record }) => record);
  const proofs = await readProofs(location, signal, name).catch((cause: unknown) => {
    throw withWaitingResults(cause, withoutEndedPlaceholders(kept));
  });
  const storedIds = new Set(proofs.records.map(({ id }) => id));
  const placeholders = kept.filter(({ id, placeholder }) => placeholder && !storedIds.has(id));
  return {
    ...proofs,
    records: withoutEndedPlaceholders([...proofs.records, ...placeholders], kept).sort(
      (a, b) => Date.parse(a.start) - Date.parse(b.start),
    ),
    damaged: [...proofs.damaged, ...local.damaged],
    unsent: local.unsent.filter(({ record }) => !storedIds.has(record.id) && !record.placeholder),
  };
}

/** Stores `records`, and then the unsent ones of `name`. Throws RECORD_NOT_STORED after it has kept those that were not stored. */
export async function deliverRecords(
  { location, name }: { readonly location: RecordsLocation; readonly name: string },
  records: readonly ProofRecord[],
  signal: AbortSignal,
): Promise<void> {
  for (const [index, record] of records.entries())
    await writeProof(location, record, signal).catch(async (cause: unknown) => {
      if (!(cause instanceof OutlastError)) throw cause;
      const fate = await keep(location, records.slice(index)).then(
        (directory) => `it is kept in ${directory}, and the next run delivers it`,
        (reason: unknown) => `it is lost, because this host cannot keep it either: ${errorMessage(reason)}`,
      );
      throw new OutlastError({ ...cause.failure, what: `${cause.failure.what}; ${fate}` });
    });
  for (const { path, record } of (await readUnsent(location, name)).unsent) {
    await writeProof(location, record, signal);
    await unlink(path).catch(ifNotWritable(undefined));
  }
}
