// Reads the file that describes a spool, so that its WAL or binlog can be archived without the server.
import { join } from "node:path";
import * as z from "zod";
import { readText } from "../../platform/runtime/files/files.ts";

export const spoolDescriptionFile = (directory: string): string => join(directory, "spool.json");

/** Returns null if the directory has no description. */
export async function readSpoolDescription<T extends object>(
  directory: string,
  schema: z.ZodType<T>,
): Promise<T | "unreadable" | null> {
  const text = await readText(spoolDescriptionFile(directory));
  try {
    return text === null ? null : schema.parse(JSON.parse(text));
  } catch (cause) {
    if (cause instanceof SyntaxError || cause instanceof z.ZodError) return "unreadable";
    throw cause;
  }
}
