// Opens the place in which a source's backups land, and tells it from a repository.
import { stat } from "node:fs/promises";
import { isExternalLocation } from "../../../core/backup.ts";
import { definiteError } from "../../../core/outcome.ts";
import { ifMissing } from "../../../platform/runtime/files/expected-errors.ts";
import type { DumpContext, DumpPlace, DumpSource } from "./contract.ts";
import { readStandardInput, runFetchCommand } from "./fetch-command.ts";
import { localStore } from "./local-store.ts";
import { STANDARD_INPUT } from "./location.ts";
import { namePattern, splitPattern } from "./pattern.ts";
import { openBucketPlace } from "./s3-store.ts";
import { openSftpPlace } from "./sftp-store.ts";

const RESTIC_KEY = /(?:^|\/)keys\/[0-9a-f]{64}$/;

async function openLocalPlace(path: string, context: DumpContext): Promise<DumpPlace> {
  const exists = (await stat(path).catch(ifMissing(null))) !== null;
  const { directory, pattern } = splitPattern(path, exists);
  if (exists || pattern.hasWildcards) return { store: localStore(directory, context), pattern };
  throw definiteError(
    "REPOSITORY_MISSING",
    3,
    "there is no repository or dump at this path",
    path,
    "check the path, and the job that takes the backups",
  );
}

/** Runs the fetch command, or reads standard input. Returns null if the location is a repository of restic, pgBackRest or Barman. */
export async function openDumpPlace(
  { repository: { storage }, fetch }: DumpSource,
  context: DumpContext,
): Promise<DumpPlace | null> {
  if (fetch !== undefined) return await runFetchCommand(fetch, context);
  if (isExternalLocation(storage)) return null;
  if (storage.kind === "folder" && storage.path === STANDARD_INPUT) return await readStandardInput(context);
  const place = await (storage.kind === "folder"
    ? openLocalPlace(storage.path, context)
    : storage.kind === "s3"
      ? openBucketPlace(storage, context)
      : openSftpPlace(storage.address, context));
  const { text, hasWildcards } = place.pattern;
  if (hasWildcards) return place;
  const keys = await place.store.list(namePattern(text === "" ? "keys" : `${text}/keys`, false));
  return keys.some(({ name }) => RESTIC_KEY.test(name)) ? null : place;
}
