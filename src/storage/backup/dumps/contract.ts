// What the stages that find, fetch and unpack another program's backup share.
import type { RepositorySpec } from "../../../core/backup.ts";
import type { BackupContext } from "../../../engines/backup/contract.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { BackupItem, StoredEntry } from "./items.ts";
import type { NamePattern } from "./pattern.ts";

export interface DumpSource {
  /** The password is that of a restic repository, or GPG's passphrase. With `fetch`, the location only names the command. */
  readonly repository: RepositorySpec;
  /** Selects the snapshots of a restic repository by tag, host or file name. */
  readonly workload: string | null;
  /** The workload is only the name of a rehearsal file's entry. If it selects no snapshot, all are considered. */
  readonly isWorkloadImplied?: boolean | undefined;
  /** A shell command, and the directory in which it runs. */
  readonly fetch?: { readonly command: string; readonly directory: string } | undefined;
  /** An age identity, a GPG secret key or a GPG passphrase. */
  readonly keyFile?: string | undefined;
  /** The path or pattern of the dumps in a restic snapshot. */
  readonly snapshotPath?: string | undefined;
}

export interface DumpContext extends Omit<BackupContext, "repository"> {
  readonly clock: Clock;
  /** Private, and removed by the caller. Nothing is written anywhere else. */
  readonly workDirectory: string;
}

/** A directory, here or elsewhere, in which backups land. */
export interface DumpStore {
  /** Whether a file can be seen while it is being written. */
  readonly showsUnfinishedFiles: boolean;
  /** Includes at least everything that the pattern matches or enters. */
  list(pattern: NamePattern): Promise<StoredEntry[]>;
  /** Returns a local directory that has the items' entries under their names. It may use `directory`, which is empty. */
  fetch(items: readonly BackupItem[], directory: string): Promise<string>;
}

export interface DumpPlace {
  readonly store: DumpStore;
  readonly pattern: NamePattern;
}
