// Lists the files that the distribution's package manager has installed.
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { ifMissing } from "../runtime/files/expected-errors.ts";
import { readText } from "../runtime/files/files.ts";
import { runCommandOk } from "../runtime/process.ts";

const DPKG_LISTS = "/var/lib/dpkg/info";
const DPKG_DIVERSIONS = "/var/lib/dpkg/diversions";
const RPM_WITHIN_MS = 120_000;
const RPM_OUTPUT_MAX_BYTES = 256 * 1024 * 1024;
/** The flag "c" marks configuration, and "g" a file that the package owns without providing it. */
const RPM_FILE = /^[^cg ]* (\/.*)$/gm;

async function listedPaths(signal: AbortSignal): Promise<string[]> {
  const lists = (await readdir(DPKG_LISTS).catch(ifMissing([]))).filter((name) => name.endsWith(".list"));
  if (lists.length === 0) {
    const query = ["rpm", "--query", "--all", "--queryformat", "[%{FILEFLAGS:fflags} %{FILENAMES}\n]"];
    const { stdout } = await runCommandOk(query, {
      signal,
      timeoutMs: RPM_WITHIN_MS,
      outputMaxBytes: RPM_OUTPUT_MAX_BYTES,
    });
    return [...stdout.matchAll(RPM_FILE)].map(([, path = ""]) => path);
  }
  const texts: string[] = [];
  for (const file of [DPKG_DIVERSIONS, ...lists.map((name) => join(DPKG_LISTS, name))])
    texts.push((await readText(file)) ?? "");
  return texts.flatMap((text) => text.split("\n"));
}

/** Returns the paths below /usr, directories included. Throws if neither dpkg nor rpm has any. */
export async function readPackagedFiles(signal: AbortSignal): Promise<ReadonlySet<string>> {
  // Packages still list paths such as /lib, which is a link into /usr.
  const paths = (await listedPaths(signal))
    .map((path) => path.replace(/^\/(?=(?:s?bin|lib\w*)\/)/, "/usr/"))
    .filter((path) => path.startsWith("/usr/"));
  if (paths.length === 0) throw new RangeError("neither dpkg nor rpm lists an installed package");
  return new Set(paths);
}
