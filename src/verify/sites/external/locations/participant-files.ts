// Stores the joined machines' state on the first machine, next to its own history. The directory holds everything known
// about them, so a killed measurement can be finished from it:
//
//    joined/PLACE.json    when the machine joined; its history is expected
//    joined/PLACE.jsonl   its complete, validated history
import { createWriteStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import * as z from "zod";
import { definiteError, type OutlastError } from "../../../../core/outcome.ts";
import { truncatePartialLine } from "../../../../platform/runtime/files/line-files.ts";
import {
  listDirectory,
  makeDirectory,
  readText,
  removeTree,
  writeFileAtomic,
} from "../../../../platform/runtime/files/files.ts";
import { newId } from "../../../../platform/runtime/random.ts";
import { HISTORY_BYTES_MAX, locationSchema } from "./messages.ts";
import { scanParticipantHistory } from "./scan-history.ts";

export interface JoinedLocation {
  readonly location: string;
  /** Its clients started after this time, on the first machine's time axis. */
  readonly joinedNs: number;
  /** Null if the history has not arrived. */
  readonly historyPath: string | null;
}

const joinedFile = z.object({ place: locationSchema, joinedNs: z.number().int() });

export const joinedDirectory = (historyPath: string): string => join(dirname(historyPath), "joined");

export async function recordJoined(directory: string, location: string, joinedNs: number): Promise<void> {
  await makeDirectory(directory);
  await writeFileAtomic(
    join(directory, `${location}.json`),
    `${JSON.stringify({ place: location, joinedNs })}\n`,
  );
}

/** Sorted by name. */
export async function joinedLocations(directory: string): Promise<readonly JoinedLocation[]> {
  const names = (await listDirectory(directory)).toSorted();
  const locations: JoinedLocation[] = [];
  for (const name of names.filter((one) => one.endsWith(".json") && !one.startsWith("."))) {
    const { place: location, joinedNs } = joinedFile.parse(
      JSON.parse((await readText(join(directory, name))) ?? ""),
    );
    const hasHistory = names.includes(`${location}.jsonl`);
    locations.push({
      location,
      joinedNs,
      historyPath: hasHistory ? join(directory, `${location}.jsonl`) : null,
    });
  }
  return locations;
}

export async function forgetLocations(directory: string, locations: readonly string[]): Promise<void> {
  for (const location of locations)
    for (const name of [`${location}.json`, `${location}.jsonl`])
      await rm(join(directory, name), { force: true });
  if ((await joinedLocations(directory)).length === 0) await removeTree(directory);
}

const historyRefused = (what: string, where: string): OutlastError =>
  definiteError(
    "HISTORY_REFUSED",
    2,
    what,
    where,
    "pass the history.jsonl whose path the joined machine printed for this measurement",
  );

/**
 * Receives a history as a stream, stores it atomically, and returns its location's name. If `place` is null, the name
 * in the file is used. Throws OutlastError (HISTORY_REFUSED, HISTORY_INVALID) unless it is the history of a machine
 * that joined this run.
 */
export async function receiveHistory(
  {
    directory,
    run,
    location,
  }: { readonly directory: string; readonly run: string; readonly location: string | null },
  source: NodeJS.ReadableStream,
  signal: AbortSignal,
): Promise<string> {
  await makeDirectory(directory);
  const partialPath = join(directory, `.${newId()}.part`);
  let bytes = 0;
  const sizeLimiter = new Transform({
    transform(chunk: Buffer, _encoding, next) {
      bytes += chunk.length;
      if (bytes > HISTORY_BYTES_MAX)
        next(historyRefused(`the history is larger than ${HISTORY_BYTES_MAX} bytes`, partialPath));
      else next(null, chunk);
    },
  });
  try {
    await pipeline(source, sizeLimiter, createWriteStream(partialPath, { flags: "wx", flush: true }), {
      signal,
    });
    await truncatePartialLine(partialPath);
    const scan = await scanParticipantHistory(partialPath);
    if (typeof scan === "string") throw historyRefused(scan, partialPath);
    if (scan.run !== run)
      throw historyRefused(`the history belongs to run ${scan.run}, not to run ${run}`, partialPath);
    if (location !== null && scan.location !== location)
      throw historyRefused(`the history is from ${scan.location}, not from ${location}`, partialPath);
    if (!(await joinedLocations(directory)).some((one) => one.location === scan.location))
      throw historyRefused(
        `no machine joined as ${scan.location}, or its history has already been merged`,
        partialPath,
      );
    signal.throwIfAborted();
    await rename(partialPath, join(directory, `${scan.location}.jsonl`));
    return scan.location;
  } finally {
    await rm(partialPath, { force: true });
  }
}
