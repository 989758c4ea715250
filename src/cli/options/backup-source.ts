// The argument and the options with which `rehearse` and `restore` take a backup that any program may have written.
import { resolve } from "node:path";
import { Argument, Option } from "commander";
import { definiteError, usageError } from "../../core/outcome.ts";
import {
  BACKUP_LOCATION_FORMS,
  fetchLocation,
  parseBackupLocation,
} from "../../storage/backup/dumps/location.ts";
import { rehearsalOfRepository } from "../../verify/rehearsal/single-backup.ts";
import type { RehearsalSpec } from "../../verify/rehearsal/spec.ts";
import { durationUpToDays } from "./shared.ts";

export interface BackupSourceOptions {
  readonly passwordFile?: string;
  readonly credentialsFile?: string;
  readonly workload?: string;
  readonly fetch?: string;
  readonly keyFile?: string;
  readonly snapshotPath?: string;
  readonly database?: string;
  readonly serverVersion?: string;
  readonly maxAge?: number;
}

const MAX_AGE_DAYS = 36_500;

export const backupArgument = (): Argument =>
  new Argument("[backup]", `where the backups are, of which the newest is used: ${BACKUP_LOCATION_FORMS}`);

export const dumpOptions = (): Option[] => [
  new Option(
    "--fetch <command>",
    "shell command that writes the backup to standard output, or into $OUTLAST_FETCH_DIRECTORY",
  ),
  new Option(
    "--key-file <file>",
    "age identity, GPG secret key or GPG passphrase for an encrypted dump (default: your GPG keyring)",
  ),
  new Option(
    "--snapshot-path <pattern>",
    "where the dumps are in the snapshots of a restic repository that Outlast did not write",
  ),
  new Option("--database <name>", "database to load a dump into, unless it creates its own"),
  new Option(
    "--server-version <version>",
    "server version to load a dump into, such as 17 (default: from the dump)",
  ),
];

export const maxAgeOption = (): Option =>
  new Option(
    "--max-age <duration>",
    "fail if the newest dump is older (default: 1.5 times the interval of the earlier ones, and at least 26h)",
  ).argParser(durationUpToDays(MAX_AGE_DAYS, "26h"));

/** Needs `backup` or `options.fetch`. `where` names the command in errors. */
export function rehearsalOfBackup(
  backup: string | undefined,
  options: BackupSourceOptions,
  where: string,
): RehearsalSpec {
  const {
    passwordFile = "",
    credentialsFile,
    workload = null,
    fetch,
    keyFile,
    snapshotPath,
    database,
    serverVersion,
    maxAge,
  } = options;
  if (fetch !== undefined && backup !== undefined)
    throw usageError("a fetch command takes the place of a location", "--fetch", "omit one of them");
  const storage =
    fetch === undefined
      ? parseBackupLocation(
          backup ?? "",
          credentialsFile === undefined ? null : resolve(credentialsFile),
          process.env,
        )
      : fetchLocation(fetch);
  if (storage === null)
    throw definiteError(
      "REPOSITORY_NOT_UNDERSTOOD",
      2,
      `invalid location "${backup}"`,
      where,
      `use ${BACKUP_LOCATION_FORMS}`,
    );
  const spec = rehearsalOfRepository({ storage, passwordFile }, workload);
  const sources = spec.sources.map((source) => ({
    ...source,
    ...(fetch === undefined
      ? {}
      : { repository: { ...source.repository, storage }, fetch: { command: fetch, directory: resolve() } }),
    keyFile: keyFile && resolve(keyFile),
    snapshotPath,
    maxAgeMs: maxAge,
    dump: {
      ...(database === undefined ? {} : { database }),
      ...(serverVersion === undefined ? {} : { version: serverVersion }),
    },
  }));
  return { ...spec, sources };
}
