// Runs Barman Cloud's own commands for one server on S3. None of those used here writes to the repository.
import { dirname, join } from "node:path";
import type { ExternalLocation } from "../../../core/backup.ts";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import { withParentDeathSignal } from "../../../platform/linux/parent-death-signal.ts";
import { findExecutable, runCommand } from "../../../platform/runtime/process.ts";

export type BarmanLocation = Extract<ExternalLocation, { readonly kind: "barman" }>;

export interface BarmanServer {
  readonly name: string;
  readonly location: string;
  /** Returns the standard output. `operands` follow the URL and the server's name. Throws BARMAN_FAILED or TOOL_TOO_OLD. */
  run(
    command: Command,
    options: readonly string[],
    operands: readonly string[],
    signal: AbortSignal,
  ): Promise<string>;
}

const TIMEOUT_MS = { "backup-list": 1_800_000, "wal-restore": 1_800_000, restore: 7 * 86_400_000 } as const;
type Command = keyof typeof TIMEOUT_MS;
const OUTPUT_MAX_BYTES = 256 * 2 ** 20;

/** The compression methods are separate extras. */
export const INSTALL_BARMAN = "pip install --upgrade 'barman[cloud,snappy,zstandard,lz4]'";
/** Barman cannot load a backup.info with a field that it does not know. Before 3.15, it omits that backup and exits with 0. */
const UNKNOWN_FIELD = /(?:WARNING|ERROR): (.*(?:BackupInfo' object has no attribute|Unsupported field).*)/i;
const UNREADABLE_BACKUP = /WARNING: (Unable to open backup\.info.{0,300})/g;

export const barmanFailure = (location: string, what: string): OutlastError =>
  definiteError(
    "BARMAN_FAILED",
    1,
    what,
    location,
    "check that barman-cloud-backup-list succeeds for this user, with the same credentials",
  );

/** Throws TOOLS_MISSING. */
export async function findBarmanServer(
  { address, credentialsFile }: BarmanLocation,
  progress: (line: string) => void,
): Promise<BarmanServer> {
  const location = `barman:${address}`;
  const program = await findExecutable("barman-cloud-restore");
  if (program === null)
    throw definiteError(
      "TOOLS_MISSING",
      3,
      "barman-cloud-restore is not on PATH",
      location,
      `install a Barman that is at least as new as the one that takes the backups: ${INSTALL_BARMAN}`,
    );
  const { origin, pathname } = new URL(address);
  const path = pathname.split("/").slice(1).map(decodeURIComponent);
  const name = path.pop() ?? "";
  return {
    name,
    location,
    async run(command, options, operands, signal) {
      const argv = [
        join(dirname(program), `barman-cloud-${command}`),
        `--endpoint-url=${origin}`,
        ...options,
      ];
      const { code, stdout, stderr } = await runCommand(
        withParentDeathSignal([...argv, "--", `s3://${path.join("/")}`, name, ...operands], "KILL"),
        {
          signal,
          env: credentialsFile === null ? {} : { AWS_SHARED_CREDENTIALS_FILE: credentialsFile },
          timeoutMs: TIMEOUT_MS[command],
          outputMaxBytes: OUTPUT_MAX_BYTES,
        },
      );
      const unknownField = UNKNOWN_FIELD.exec(stderr)?.[1];
      if (unknownField !== undefined)
        throw definiteError(
          "TOOL_TOO_OLD",
          3,
          `this Barman is older than the one that wrote the backups, and cannot read them: ${unknownField.slice(0, 300)}`,
          program,
          `keep the backups, and upgrade Barman on this host: ${INSTALL_BARMAN}`,
        );
      if (code === 0) {
        for (const [, line] of stderr.matchAll(UNREADABLE_BACKUP))
          progress(`warning: Barman reports: ${line}`);
        return stdout;
      }
      const message =
        stderr
          .trim()
          .split("\n")
          .at(-1)
          ?.replace(/^.*?\bERROR: /, "") ?? "";
      throw barmanFailure(
        location,
        `barman-cloud-${command} failed: ${message.slice(0, 800) || `exit code ${code}`}`,
      );
    },
  };
}
