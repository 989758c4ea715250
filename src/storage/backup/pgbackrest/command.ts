// Runs pgbackrest for one stanza, with the user's own configuration and PGBACKREST_* variables. No command here writes to a repository.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { definiteError, type OutlastError, orThrow } from "../../../core/outcome.ts";
import { compareVersions } from "../../../core/text/version-number.ts";
import { readToolVersion } from "../../../platform/linux/tool-versions.ts";
import { withParentDeathSignal } from "../../../platform/linux/parent-death-signal.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { provideSystemTools } from "../../../platform/provisioning/system-tools.ts";

export interface PgbackrestStanza {
  readonly program: string;
  /** The program's version; null if it reports none. */
  readonly version: string | null;
  readonly stanza: string;
  /** Caches the decompression tools. */
  readonly cacheDirectory: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly progress: (line: string) => void;
}

type ReadingCommand = "info" | "repo-ls" | "repo-get" | "restore" | "verify";

const TIMEOUT_MS = {
  info: 300_000,
  "repo-ls": 1_800_000,
  "repo-get": 1_800_000,
  restore: 7 * 86_400_000,
  verify: 7 * 86_400_000,
} as const satisfies Record<ReadingCommand, number>;
/** Enough for a listing of about two million WAL segments. */
const OUTPUT_MAX_BYTES = 400 * 2 ** 20;
/** Standard output carries the result only, and the log files of production stay as they are. */
const LOGGING = ["--log-level-console=off", "--log-level-stderr=warn", "--log-level-file=off"];
const INTO_FILE = `file=$1 && shift && umask 077 && exec "$@" >"$file"`;

/** Turns off the refusals of newer releases. Older ones reject these options. */
function versionOptions(version: string | null, command: ReadingCommand): string[] {
  const isAtLeast = (minimum: string) => version !== null && compareVersions(version, minimum) >= 0;
  return [
    // The refusal keeps root's files out of a repository, to which nothing is written here.
    ...(isAtLeast("2.59") ? ["--allow-root"] : []),
    // A backup with corrupt pages is chosen only as a last resort, and its restore reports BACKUP_UNTRUSTED.
    ...(isAtLeast("2.60") && command === "restore" ? ["--no-checksum-page-error"] : []),
  ];
}

export const pgbackrestFailure = (
  stanza: string,
  code: ErrorCode,
  what: string,
  next: string,
): OutlastError => definiteError(code, 1, what, `pgbackrest:${stanza}`, next);

/** Returns the standard output, unless it goes to the file `into`. Throws PGBACKREST_FAILED. */
export async function runPgbackrest(
  { program, version, stanza, env }: PgbackrestStanza,
  [command, ...options]: readonly [ReadingCommand, ...string[]],
  { signal, into }: { readonly signal: AbortSignal; readonly into?: string },
): Promise<string> {
  const argv = [
    program,
    `--stanza=${stanza}`,
    ...LOGGING,
    ...versionOptions(version, command),
    command,
    ...options,
  ];
  const { code, stdout, stderr } = await runCommand(
    withParentDeathSignal(into === undefined ? argv : ["sh", "-c", INTO_FILE, "sh", into, ...argv]),
    {
      signal,
      env: Object.fromEntries(Object.entries(env).flatMap(([name, value]) => (value ? [[name, value]] : []))),
      timeoutMs: TIMEOUT_MS[command],
      outputMaxBytes: OUTPUT_MAX_BYTES,
      graceMs: 10_000,
    },
  );
  if (code === 0) return stdout;
  const message = stderr
    .slice(Math.max(0, stderr.indexOf("ERROR:")))
    .replaceAll(/\s+/g, " ")
    .trim();
  throw pgbackrestFailure(
    stanza,
    "PGBACKREST_FAILED",
    `pgbackrest ${command} failed: ${message.slice(0, 800) || `exit code ${code}`}`,
    `check that 'pgbackrest --stanza=${stanza} ${command === "restore" ? "verify" : "info"}' succeeds for this user, with the same PGBACKREST_* variables`,
  );
}

// Finds the pgbackrest binary: on PATH, else unpacked from Debian's package into the cache.

interface PgbackrestProvisioning {
  readonly cacheDirectory: string;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

/** Throws TOOLS_MISSING. */
export async function providePgbackrest(
  options: PgbackrestProvisioning,
): Promise<Pick<PgbackrestStanza, "program" | "version">> {
  const { cacheDirectory, signal, progress } = options;
  const { paths } = orThrow(await provideSystemTools(["pgbackrest"], cacheDirectory, signal, progress));
  const reading = await readToolVersion("pgbackrest", { signal, paths });
  return {
    program: paths["pgbackrest"] ?? "pgbackrest",
    version: reading.kind === "found" ? reading.version : null,
  };
}
