// Checks that an archive is whole. pg_restore takes the end of a file for the end of a table's rows, and ignores whatever follows an archive.
import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import { runCommand } from "../../../../platform/runtime/process.ts";
import { pipedInto, SCAN_WITHIN_MS, unreadableDumpError } from "../../../backup/dump-file.ts";
import { type DumpPart, hostCannotTestError } from "../../../backup/rehearsal-contract.ts";

const PROGRAM_MISSING = 127;
/**
 * Prints what is wrong with the directory $0. pg_dump ends a table's file with the end of COPY or of an INSERT, and two empty lines.
 * A large object's file has no such end, but is listed in a .toc file. pg_restore itself reports a missing file.
 */
const CHECK_DIRECTORY = String.raw`cd "$0" || exit
PATH=$PATH:$1
for suffix in gz lz4 zst; do
  case $suffix in gz) program=gzip ;; zst) program=zstd ;; *) program=lz4 ;; esac
  [ -n "$(find . -name "*.dat.$suffix" -print -quit)" ] || continue
  command -v "$program" >/dev/null || { echo "$program"; exit ${PROGRAM_MISSING}; }
  [ $program = lz4 ] && several=-m || several=
  [ -z "$(find . -name "blob_*.dat.$suffix" -empty)" ] && find . -name "blob_*.dat.$suffix" -exec $program -qt $several {} + ||
    { echo "the file of a large object is truncated or damaged"; exit 1; }
done
for file in [0-9]*.dat*; do
  [ -e "$file" ] || continue
  case $file in
    *.gz) read='gzip -dc' ;; *.lz4) read='lz4 -dc' ;; *.zst) read='zstd -dc' ;; *.dat) read='tail -c 5' ;; *) continue ;;
  esac
  case $({ $read <"$file" || echo damaged; } | tail -c 5 | tr '\nN' 'N_') in
    '\.NNN' | *';NNN' | NN) ;;
    *) echo "the data file $file is truncated or damaged"; exit 1 ;;
  esac
done
[ "$(find . -name 'blob_*.dat*' | wc -l)" -le "$(find . -name 'blobs*.toc' -exec cat {} + | wc -l)" ] ||
  { echo "the list of large objects is truncated"; exit 1; }`;
/** Each prints how many further archives follow the first. A custom archive ends with a zero, and the next begins with the magic. */
const COUNT_FOLLOWING = {
  archive: String.raw`grep -acP '\x00{5}PGDMP\x01'; true`,
  tar: String.raw`{ tar --list --ignore-zeros --file=- || echo failed >&2; } | tail -n +2 | grep -cx toc.dat; true`,
};

/** The directory of `pgRestore` may have decompressors that the host lacks. Throws DUMP_UNREADABLE or HOST_CANNOT_TEST. */
export async function verifyArchive(
  { file, header }: DumpPart,
  pgRestore: string,
  signal: AbortSignal,
): Promise<void> {
  const options = { signal, timeoutMs: SCAN_WITHIN_MS, env: { LC_ALL: "C" } };
  if ((await stat(file.path)).isDirectory()) {
    const { code, stdout, stderr } = await runCommand(
      ["sh", "-c", CHECK_DIRECTORY, file.path, dirname(pgRestore)],
      options,
    );
    const reason = stdout.trim() || stderr.trim();
    if (code === PROGRAM_MISSING)
      throw hostCannotTestError(
        `the dump's files cannot be verified without ${reason}`,
        file.path,
        `install ${reason}`,
      );
    if (code !== 0) throw unreadableDumpError(file.path, reason);
    return;
  }
  const count = COUNT_FOLLOWING[header.format === "tar" ? "tar" : "archive"];
  const { stdout, stderr } = await runCommand(pipedInto(file, ["sh", "-c", count]), options);
  if (stderr.trim() !== "")
    throw unreadableDumpError(
      file.path,
      `the archive is truncated or damaged: ${stderr.trim().split("\n")[0]}`,
    );
  if (Number(stdout) > 0)
    throw unreadableDumpError(
      file.path,
      "the file has several archives, and pg_restore reads only the first: write each to a file of its own",
    );
}
