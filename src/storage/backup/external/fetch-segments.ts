// The part of fetching WAL segments that is the same for every tool.
import { chown, rename } from "node:fs/promises";
import { join } from "node:path";
import { foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import type { ArchivedSegment } from "./contract.ts";

const CONCURRENCY = 4;

/** No fetch is still running when this throws, so the caller may remove the directory. */
export async function fetchEachSegment(
  segments: readonly ArchivedSegment[],
  fetchOne: (segment: ArchivedSegment) => Promise<void>,
): Promise<void> {
  for (let index = 0; index < segments.length; index += CONCURRENCY) {
    const fetches = segments.slice(index, index + CONCURRENCY).map((segment) => fetchOne(segment));
    for (const result of await Promise.allSettled(fetches))
      if (result.status === "rejected") throw result.reason;
  }
}

/** Gives a complete and checked file the directory's owner and its PostgreSQL name. */
export async function placeSegment(file: string, directory: string, name: string): Promise<void> {
  const owner = await foreignOwner(directory);
  if (owner !== null) await chown(file, owner.uid, owner.gid);
  await rename(file, join(directory, name));
}
