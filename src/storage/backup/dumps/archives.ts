// Extracts tar and zip archives with the usual programs, and refuses one that reaches outside its directory.
import { readlink } from "node:fs/promises";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import { type DumpFile, pipedInto, unreadableDumpError } from "../../../engines/backup/dump-file.ts";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { walkDirectoryTree } from "../../../engines/files/backup/walk.ts";
import { diskSpace } from "../../../platform/runtime/files/disk-space.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import type { DumpContext } from "./contract.ts";
import { failureReason, noSpaceError, provideTool, runTool, TRANSFER_WITHIN_MS } from "./tools.ts";

export const LEAVES_DIRECTORY = /^\/|(?:^|\/)\.\.(?:\/|$)/;
/** Both programs create links last, so that no member is written through one. Archives that were joined are read to the end. */
const TAR = [
  "--extract",
  "--file=-",
  "--ignore-zeros",
  "--no-same-owner",
  "--no-same-permissions",
  "--verbose",
  "--block-number",
];
const LISTING = { outputMaxBytes: 256 * 2 ** 20 };
/** unzip's exit codes for a member that it cannot decrypt or decompress. */
const UNZIP_UNSUPPORTED = [5, 81, 82];
/** unzip exits with 1 after any warning. Others, such as that about the first of two joined archives, mean that it has skipped data. */
const BACKSLASH_WARNING = /^warning: .* appears to use backslashes as path separators$/;

export const outsidePathError = (name: string, path: string): OutlastError =>
  definiteError(
    "DUMP_UNREADABLE",
    1,
    `${name} contains a path outside its directory, or a special file: ${path.replaceAll(/\p{Cc}/gu, "").slice(0, 200)}`,
    name,
    "find out who wrote it; if you trust it, unpack it yourself, and write future archives with relative paths",
  );

async function checkExtracted(name: string, directory: string, { signal }: DumpContext): Promise<void> {
  await runCommandOk(["chmod", "-R", "u+rwX", "--", directory], { signal, timeoutMs: TRANSFER_WITHIN_MS });
  for await (const { name: member, path, stats } of walkDirectoryTree(directory))
    if (!stats.isFile() && !(stats.isSymbolicLink() && !LEAVES_DIRECTORY.test(await readlink(path))))
      throw outsidePathError(name, member);
}

export async function extractTar(
  name: string,
  file: DumpFile,
  directory: string,
  context: DumpContext,
): Promise<void> {
  const tar = [await provideTool("tar", context), ...TAR, `--directory=${directory}`];
  const result = await runTool(pipedInto(file, tar), context, LISTING);
  const outside = /Removing leading `(.*)' from|^tar: (.*): Member name contains/m.exec(result.stderr);
  if (outside !== null) throw outsidePathError(name, outside[1] ?? outside[2] ?? "");
  if (result.code !== 0)
    throw unreadableDumpError(name, `${name} cannot be unpacked: ${failureReason(result)}`);
  // tar reports no error if an archive is cut between two members.
  if (!/\*\* Block of NULs \*\*\n.*\*\* End of File \*\*\n$/.test(result.stdout.slice(-200)))
    throw unreadableDumpError(name, `${name} is truncated: it lacks the end marker of a tar archive`);
  await checkExtracted(name, directory, context);
}

export async function extractZip(
  name: string,
  path: string,
  directory: string,
  context: DumpContext,
): Promise<void> {
  const unzip = await provideTool("unzip", context);
  // unzip takes wildcards in the archive's name, and options from these variables.
  const archive = path.replaceAll(/[*?[\\]/g, "\\$&");
  const options = { ...LISTING, env: { UNZIP: "", UNZIPOPT: "", ZIPINFO: "", ZIPINFOOPT: "" } };
  const { stdout: listing } = await runTool([unzip, "-Z", "-2t", archive], context, options);
  const outside = listing.split("\n").find((member) => LEAVES_DIRECTORY.test(member.replaceAll("\\", "/")));
  if (outside !== undefined) throw outsidePathError(name, outside);
  const bytes = Number(/ (\d+) bytes uncompressed.*\n$/.exec(listing.slice(-200))?.[1] ?? 0);
  if (bytes > (await diskSpace(directory)).freeBytes) throw noSpaceError(context);
  const result = await runTool([unzip, "-q", "-o", "-P", "", archive, "-d", directory], context, options);
  if (UNZIP_UNSUPPORTED.includes(result.code ?? 0) || /incorrect password/.test(result.stderr))
    throw hostCannotTestError(
      `${name} is encrypted, or uses a compression method that unzip lacks`,
      name,
      "unpack it in a fetch command",
    );
  const isHarmless = result.code === 1 && BACKSLASH_WARNING.test(`${result.stderr}${result.stdout}`.trim());
  if (result.code !== 0 && !isHarmless) {
    const stderr = `${result.stderr}${result.stdout}`
      .replace(/^\s*\[.*\]\n/, "")
      .replaceAll(`${directory}/`, "");
    throw unreadableDumpError(name, `${name} cannot be unpacked: ${failureReason({ ...result, stderr })}`);
  }
  await checkExtracted(name, directory, context);
}
