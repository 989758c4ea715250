// Remembers on this host the parts from which each Barman Cloud backup was restored, because Barman records no list of them.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import {
  listDirectory,
  makeDirectory,
  readText,
  writeFileAtomic,
} from "../../../platform/runtime/files/files.ts";
import type { BarmanBackup, PartSizes } from "./inventory.ts";

const SUFFIX = ".parts.json";
const FILES_MAX = 200;
const partSizes = z.record(z.string(), z.number());

/** Oldest first: a backup's id is its time. */
const filesIn = async (directory: string): Promise<string[]> =>
  (await listDirectory(directory)).filter((name) => name.endsWith(SUFFIX)).toSorted();

/** By the id of the backup. A damaged file counts as absent. */
export async function readRestoredParts(directory: string): Promise<Map<string, PartSizes>> {
  const restored = new Map<string, PartSizes>();
  for (const name of await filesIn(directory)) {
    const parts = partSizes.safeParse(parseJsonOrNull((await readText(join(directory, name))) ?? "")).data;
    if (parts !== undefined) restored.set(name.slice(0, -SUFFIX.length), parts);
  }
  return restored;
}

export async function saveRestoredParts(directory: string, { label, parts }: BarmanBackup): Promise<void> {
  await writeFileAtomic(join(await makeDirectory(directory), `${label}${SUFFIX}`), JSON.stringify(parts));
  for (const name of (await filesIn(directory)).slice(0, -FILES_MAX))
    await rm(join(directory, name), { force: true });
}
