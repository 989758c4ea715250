// Helpers shared by 'outlast adopt' and 'outlast release': the agent's directory, its lock, and refusals.
import type { FileHandle } from "node:fs/promises";
import { join, resolve } from "node:path";
import {
  definiteError,
  type ExitCode,
  type Failure,
  type Outcome,
  OutlastError,
} from "../../core/outcome.ts";
import { makeDirectory } from "../../platform/runtime/files/files.ts";
import { tryFileLock } from "../../platform/runtime/files/file-lock.ts";

/** Defaults to the directory that the installed services use. */
export const resolveAgentDirectory = (directory: string | undefined, workload: string): string =>
  resolve(directory ?? join("/var/lib/outlast/agent", workload));

type AdoptionRefusal = Failure & { readonly exit?: ExitCode };

/** Nothing was changed. The exit code is 4 unless `exit` is set. */
export const adoptionRefusalError = (failure: AdoptionRefusal): OutlastError =>
  new OutlastError(failure, failure.exit ?? 4);

export function throwIfRefused(failure: AdoptionRefusal | null): void {
  if (failure !== null) throw adoptionRefusalError(failure);
}

const EXIT_CODES: Readonly<Record<string, ExitCode>> = {
  INTERRUPTED: 130,
  NAME_TAKEN: 4,
  UNLOGGED_TABLE_HAS_ROWS: 4,
};

export function adoptionResultOrThrow<T>(outcome: Outcome<T>): T {
  if (outcome.kind === "done") return outcome.value;
  throw new OutlastError(outcome.failure, EXIT_CODES[outcome.failure.code] ?? 3);
}

/** The lock keeps an agent from starting until the handle is closed. Throws AGENT_RUNS (exit 4). */
export async function lockAgentDirectory(directory: string, site: string): Promise<FileHandle> {
  await makeDirectory(directory);
  const lock = await tryFileLock(join(directory, "lock"));
  if (lock !== null) return lock;
  throw definiteError(
    "AGENT_RUNS",
    4,
    `the agent of ${site}, or a process that it started, is still running`,
    directory,
    "stop its service with 'systemctl stop', or send SIGTERM to the process ('fuser' on the file 'lock' in this directory shows it)",
  );
}

/** How an adoption or a release reports to the user, and gets their consent. */
export interface AdoptionDialogue {
  readonly print: (line: string) => void;
  /** Throws unless the user agrees to the changes that were printed. */
  readonly confirm: () => Promise<void>;
}

export const ADOPTION_STATUS_TIMEOUT_MS = 1_500;
