// Feeds a stored archive to the program that extracts it, and decompresses it on the way.
import { asUnprivilegedUser } from "../../platform/linux/unprivileged-user.ts";
import { WIDEN_PIPES } from "../../platform/runtime/pipeline/pipe.ts";
import { findExecutable } from "../../platform/runtime/process.ts";
import type { RestoreTask } from "./contract.ts";
import { decompressPieces, ZSTD_SUFFIX } from "./compression/zstd-pieces.ts";

/**
 * Widening the pipes before and after zstd saves a fifth of the time. Between two pipes, I/O threads only slow zstd down; before 1.5.3 it
 * lacks that option. A shell reports only the last program of a pipeline, so zstd's status is passed separately. tar exits at the
 * end-of-archive marker: cat reads the padding after it, or zstd could die of SIGPIPE.
 */
const AFTER_ZSTD = `alone=--no-asyncio && { zstd "$alone" --version >/dev/null 2>&1 || alone=--stdout; } &&
  code=$({ { perl -e '${WIDEN_PIPES}' 0 1 2>/dev/null; zstd --decompress --stdout --quiet "$alone"; echo $? >&3; } | { "$@" >&2 && cat >/dev/null; }; } 3>&1) &&
  if [ "$code" != 0 ]; then echo "zstd exited with status $code while decompressing the backup" >&2; exit 1; fi`;

/** `extract` runs as the owner of the task's directory. */
export async function unpackArchive(
  { repository, directory, signal }: Pick<RestoreTask, "repository" | "directory" | "signal">,
  { snapshot, file }: { readonly snapshot: string; readonly file: string },
  extract: { readonly argv: readonly string[]; readonly name: string },
): Promise<void> {
  const isCompressed = file.endsWith(ZSTD_SUFFIX);
  const usesProgram = isCompressed && (await findExecutable("zstd")) !== null; // It is three times as fast.
  const { argv, name } = usesProgram
    ? { argv: ["sh", "-c", AFTER_ZSTD, "sh", ...extract.argv], name: `zstd | ${extract.name}` }
    : extract;
  await repository.stream(
    snapshot,
    `/${file}`,
    { argv: asUnprivilegedUser(argv, directory), name },
    isCompressed && !usesProgram ? { signal, transform: decompressPieces } : { signal, isDirect: true },
  );
}
