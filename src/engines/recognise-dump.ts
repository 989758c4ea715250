// Finds the engine whose dump a file or directory is, by asking each rehearsal driver.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { fileSize } from "../platform/runtime/files/files.ts";
import { type DumpFile, readDumpHead } from "./backup/dump-file.ts";
import type { DumpHeader, RehearsalDriver } from "./backup/rehearsal-contract.ts";
import { REHEARSAL_ENGINES } from "./table.ts";

export interface RecognisedDump {
  readonly engine: string;
  readonly driver: RehearsalDriver;
  readonly header: DumpHeader;
}

/** Returns null if no driver recognises it. Throws DUMP_UNREADABLE for an empty or undecodable file. */
export async function recogniseDump(file: DumpFile, signal: AbortSignal): Promise<RecognisedDump | null> {
  // The head of pg_dump's directory is that of its table of contents.
  const hasHead = (await stat(file.path)).isFile() || (await fileSize(join(file.path, "toc.dat"))) !== null;
  const head = hasHead ? await readDumpHead(file, signal) : null;
  for (const { engine, load } of REHEARSAL_ENGINES) {
    const driver = await load();
    const header = head === null ? await driver.recogniseDirectory?.(file.path) : driver.recogniseDump(head);
    if (header !== null && header !== undefined) return { engine, driver, header };
  }
  return null;
}
