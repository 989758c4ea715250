// Records the changes made to an adopted server in one file in the member's directory. The record is on disk before the
// first change, so that an interrupted adoption can resume and a release can undo everything.
import { lchown, stat } from "node:fs/promises";
import { dirname } from "node:path";
import * as z from "zod";
import { definiteError } from "../../../core/outcome.ts";
import { foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import { OWNER_ONLY, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { adoptionRecordFile } from "../layout.ts";
import { ifMissing } from "../../../platform/runtime/files/expected-errors.ts";

const storedRecord = z.object({
  /** The data directory, with symbolic links resolved. */
  place: z.string(),
  /** The original directory if the data was moved into a subdirectory (data-subdirectory.ts); otherwise null. */
  home: z.string().nullable().default(null),
  /** The original WAL directory if it was outside the data directory; otherwise null. */
  log: z.string().nullable().default(null),
  system: z.string(),
  /** The server's own configuration files, as it reported them. */
  settings: z.string(),
  access: z.string(),
  /** The original primary_conninfo; null if the server was a primary. */
  followed: z.string().nullable(),
  /** The original primary_slot_name; empty if there was none. */
  slot: z.string(),
  /** The standby still uses `followed` and `slot` (former-upstream.ts). */
  keepsUpstream: z.boolean().default(false),
  /** `slot` has yet to be dropped (former-slot.ts). */
  slotRemains: z.boolean().default(false),
  /** Lines that were removed from postgresql.auto.conf. */
  altered: z.array(z.string()),
  /** Debian's original start.conf; null if there was none. */
  startConf: z.object({ file: z.string(), text: z.string() }).nullable(),
  /**
   * Outlast has created its role and database, or is about to. Until then, objects with those names belong to the user.
   */
  entries: z.boolean(),
  /** Outlast bootstrapped or cloned the server, which is being converted to an ordinary one (bootstrapped-server.ts). */
  founded: z.boolean().default(false),
  /** The adoption is complete. */
  adopted: z.boolean(),
  /** The server's role after the release. It is set when a release begins. */
  leaving: z
    .discriminatedUnion("kind", [
      z.object({ kind: z.literal("primary") }),
      /** An empty `connection` means that the server's own settings apply. */
      z.object({ kind: z.literal("standby"), connection: z.string() }),
    ])
    .nullable()
    .default(null),
});
const record = storedRecord.transform(({ place: dataPath, founded: isBootstrapped, ...fields }) => ({
  dataPath,
  isBootstrapped,
  ...fields,
}));
const toStored = ({ dataPath, isBootstrapped, ...fields }: AdoptionRecord): z.input<typeof storedRecord> => ({
  place: dataPath,
  ...fields,
  founded: isBootstrapped,
});
export type AdoptionRecord = z.infer<typeof record>;

/** Returns null if this member's data was not adopted. */
export async function readAdoptionRecord(memberDirectory: string): Promise<AdoptionRecord | null> {
  const file = adoptionRecordFile(memberDirectory);
  const text = await readText(file);
  if (text === null) return null;
  const adopted = record.parse(JSON.parse(text));
  if (process.getuid?.() === 0) await refuseForeign(adopted, file);
  return adopted;
}

const START_CONF = /^\/etc\/postgresql\/[\w.]+\/[\w.-]+\/start\.conf$/;

/**
 * Root modifies the paths in the record, which a service user may have written. Such a record may name only that user's
 * own files and Debian's start.conf.
 */
async function refuseForeign({ dataPath, home, startConf }: AdoptionRecord, file: string): Promise<void> {
  const { uid } = await stat(file);
  if (uid === 0) return;
  const owners = await Promise.all(
    [dataPath, home ?? dataPath].map((path) => stat(path).catch(ifMissing(null))),
  );
  const isOwn = owners.every((stats) => stats === null || stats.uid === uid);
  if (isOwn && (startConf === null || START_CONF.test(startConf.file))) return;
  throw definiteError(
    "RECORD_FOREIGN",
    4,
    `the adoption record is owned by user ${uid} but lists files that this user does not own`,
    file,
    "find out who modified the record; Outlast does not act on it",
  );
}

/**
 * For the agent, which needs only `keepsUpstream` and `slotRemains`. An earlier release set neither, and may have left the
 * record readable by root alone.
 */
export const readRecordIfPermitted = (memberDirectory: string): Promise<AdoptionRecord | null> =>
  readAdoptionRecord(memberDirectory).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === "EACCES") return null;
    throw cause;
  });

export const keepsFormerUpstream = async (memberDirectory: string): Promise<boolean> =>
  (await readRecordIfPermitted(memberDirectory))?.keepsUpstream === true;

/** The file is private to the agent's user, because `followed` may contain a password. */
export async function writeAdoptionRecord(memberDirectory: string, adopted: AdoptionRecord): Promise<void> {
  const file = adoptionRecordFile(memberDirectory);
  await writeFileAtomic(file, `${JSON.stringify(toStored(adopted), null, 2)}\n`, OWNER_ONLY);
  const [agentOwner, engineOwner] = await Promise.all([
    foreignOwner(dirname(memberDirectory)),
    foreignOwner(adopted.dataPath),
  ]);
  if (agentOwner !== null && agentOwner.uid === engineOwner?.uid)
    await lchown(file, agentOwner.uid, agentOwner.gid);
}

export async function changeAdoptionRecord(
  memberDirectory: string,
  change: Partial<AdoptionRecord>,
): Promise<void> {
  const adopted = await readAdoptionRecord(memberDirectory);
  if (adopted !== null) await writeAdoptionRecord(memberDirectory, { ...adopted, ...change });
}
