// Everything below a folder, whatever its names are made of: bytes that are no UTF-8 are found again by the same bytes.
import type { Stats } from "node:fs";
import { lstat, readdir } from "node:fs/promises";

export interface Entry {
  /** From the folder on, for people and patterns. */
  readonly name: string;
  readonly stats: Stats;
}

const SLASH = Buffer.from("/");
const AT_ONCE = 64;

/** Files, links and the like; `withFolders`: each folder too, before what is in it. What vanishes meanwhile is left out. */
export async function* walk(
  folder: string | Buffer,
  { withFolders = false, prefix = "" } = {},
): AsyncGenerator<Entry> {
  const names = await orGone(readdir(folder, { encoding: "buffer" }));
  for (let at = 0; names !== null && at < names.length; at += AT_ONCE) {
    const some = names.slice(at, at + AT_ONCE).map(async (bytes) => {
      const path = Buffer.concat([Buffer.from(folder), SLASH, bytes]);
      return { path, name: prefix + bytes.toString(), stats: await orGone(lstat(path)) };
    });
    for (const { path, name, stats } of await Promise.all(some)) {
      if (stats === null) continue;
      if (withFolders || !stats.isDirectory()) yield { name, stats };
      if (stats.isDirectory()) yield* walk(path, { withFolders, prefix: `${name}/` });
    }
  }
}

async function orGone<T>(asked: Promise<T>): Promise<T | null> {
  try {
    return await asked;
  } catch (cause) {
    if (["ENOENT", "ENOTDIR"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}
