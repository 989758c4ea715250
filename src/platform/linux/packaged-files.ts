// Finds out whether the distribution's package manager would install a file again, with the same contents.
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { ifMissingOrForbidden } from "../runtime/files/expected-errors.ts";
import { fileCtimeMs, listDirectory, readText } from "../runtime/files/files.ts";
import { forEachConcurrently } from "../runtime/for-each-concurrently.ts";
import { runCommandOk } from "../runtime/process.ts";

const DPKG_INFO = "/var/lib/dpkg/info";
const DPKG_DIVERSIONS = "/var/lib/dpkg/diversions";
const RPM_WITHIN_MS = 120_000;
const RPM_OUTPUT_MAX_BYTES = 256 * 1024 * 1024;
const RPM_FORMAT = "[%{FILEFLAGS:fflags} %{FILESTATES} %{=INSTALLTIME} %{FILEDIGESTS} %{FILENAMES}\n]";
/** The flag "c" marks configuration, and "g" a file that the package owns without providing it. The state 0 means installed. */
const RPM_FILE = /^([^g\s]*) 0 (\d+) ([\da-f]+) (\/.*)$/gm;
const DIGEST_BY_LENGTH: Readonly<Record<number, string>> = { 32: "md5", 40: "sha1", 128: "sha512" };

interface PackagedFile {
  readonly path: string;
  readonly digest: string;
  /** A file that has not changed after this time has the package's contents. It is 0 for configuration, whose edits outlast an upgrade. */
  readonly installedMs: number;
}

/** By path. Several packages can list the same one. */
export type PackagedFiles = ReadonlyMap<string, readonly PackagedFile[]>;

/** The lists are described in deb-md5sums(5). A diversion moves the file of every package but its own (dpkg-divert(1)). */
async function dpkgFiles(lists: readonly string[]): Promise<PackagedFile[]> {
  const triples = ((await readText(DPKG_DIVERSIONS)) ?? "").matchAll(/(.*)\n(.*)\n(.*)\n/g);
  const diversions = new Map([...triples].map(([, from, to = "", owner]) => [from, { to, owner }]));
  const files: PackagedFile[] = [];
  await forEachConcurrently(lists, async (list) => {
    const packageName = list.replace(/(?::.*)?\.md5sums$/, "");
    const installedMs = (await fileCtimeMs(join(DPKG_INFO, list))) ?? 0;
    const text = (await readText(join(DPKG_INFO, list))) ?? "";
    const configuration = (await readText(join(DPKG_INFO, list.replace(/md5sums$/, "conffiles"))))?.split(
      "\n",
    );
    for (const [, digest = "", name = ""] of text.matchAll(/^([\da-f]{32}) +(?:\.?\/)?(.+)$/gm)) {
      const diversion = diversions.get(`/${name}`);
      const path = diversion === undefined || diversion.owner === packageName ? `/${name}` : diversion.to;
      files.push({ path, digest, installedMs: configuration?.includes(`/${name}`) ? 0 : installedMs });
    }
  });
  return files;
}

async function rpmFiles(signal: AbortSignal): Promise<PackagedFile[]> {
  const { stdout } = await runCommandOk(["rpm", "--query", "--all", "--queryformat", RPM_FORMAT], {
    signal,
    timeoutMs: RPM_WITHIN_MS,
    outputMaxBytes: RPM_OUTPUT_MAX_BYTES,
  });
  return Array.from(stdout.matchAll(RPM_FILE), ([, flags = "", seconds, digest = "", path = ""]) => ({
    path,
    digest,
    installedMs: flags.includes("c") ? 0 : Number(seconds) * 1_000,
  }));
}

/** Returns the regular files below /usr. Throws if neither dpkg nor rpm has any. */
export async function readPackagedFiles(signal: AbortSignal): Promise<PackagedFiles> {
  const lists = (await listDirectory(DPKG_INFO)).filter((name) => name.endsWith(".md5sums"));
  const files = await (lists.length > 0 ? dpkgFiles(lists) : rpmFiles(signal));
  if (files.length === 0) throw new RangeError("neither dpkg nor rpm lists an installed package");
  // Packages still list paths such as /lib, which is a link into /usr.
  return Map.groupBy(
    files.filter(({ path }) => /^\/(?:usr|s?bin|lib\w*)\//.test(path)),
    ({ path }) => (path.startsWith("/usr/") ? path : `/usr${path}`),
  );
}

/** Reads the file only if it has changed since its installation. */
export async function isAsPackaged(packaged: PackagedFiles, path: string, ctimeMs: number): Promise<boolean> {
  for (const { digest, installedMs } of packaged.get(path) ?? []) {
    if (ctimeMs <= installedMs) return true;
    const hash = createHash(DIGEST_BY_LENGTH[digest.length] ?? "sha256");
    const isRead = await pipeline(createReadStream(path), hash).then(() => true, ifMissingOrForbidden(false));
    if (isRead && hash.digest("hex") === digest) return true;
  }
  return false;
}
