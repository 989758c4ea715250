// Finds the backup of each source of a rehearsal, and the server binaries that it needs. Nothing is restored yet, and no repository is written to.
import { stat } from "node:fs/promises";
import { type BackupRecord, formatRepositoryLocation, isExternalLocation } from "../../core/backup.ts";
import { definiteError, usageError } from "../../core/outcome.ts";
import type { BackupContext } from "../../engines/backup/contract.ts";
import { type DumpFile, findDumpFile, unreadableDumpError } from "../../engines/backup/dump-file.ts";
import { readBackupCatalogue } from "../../engines/backup/read-catalogue.ts";
import type { CopyInstallation, DumpHeader } from "../../engines/backup/rehearsal-contract.ts";
import type { BackupRepository } from "../../engines/backup/repository-contract.ts";
import type { RestoreChoice } from "../../engines/backup/restore-choice.ts";
import { walkDirectoryTree } from "../../engines/files/backup/walk.ts";
import { recogniseDump } from "../../engines/recognise-dump.ts";
import { rehearsalDriverFor } from "../../engines/table.ts";
import { chooseCommonRecoveryPoint } from "../../storage/backup/catalogue/common-recovery-point.ts";
import { unreachableLogProblems } from "../../storage/backup/catalogue/problems.ts";
import { restoreBytes } from "../../storage/backup/restore/estimate.ts";
import { restoreRefusalError } from "../../storage/backup/output/restore-messages.ts";
import { connectRepository } from "../../storage/backup/repository/connect.ts";
import { chooseLatest } from "../../storage/backup/restore/recovery-target.ts";
import { withCompleteCatalogue } from "../../storage/backup/restore/restore-from-repository.ts";
import type { RehearsalSpec, SourceSpec } from "./spec.ts";

export type SourceContext = Omit<BackupContext, "repository">;

interface RepositoryBackup {
  readonly kind: "repository";
  readonly repository: BackupRepository;
  readonly records: readonly BackupRecord[];
  readonly choice: RestoreChoice;
}

interface DumpBackup {
  readonly kind: "dump";
  readonly file: DumpFile;
  readonly header: DumpHeader;
}

export interface ResolvedSource {
  readonly spec: SourceSpec;
  readonly engine: string;
  readonly backup: RepositoryBackup | DumpBackup;
  /** The least disk space that the restore needs. A loaded dump is usually much larger than its file. */
  readonly bytes: number;
  /** Null for a directory. */
  readonly server: { readonly installation: CopyInstallation; readonly port: number } | null;
}

const DIRECTORY_ENGINE = "files";
const DEFECTS_MAX = 5;

async function dumpBytes({ path }: DumpFile): Promise<number> {
  const stats = await stat(path);
  if (stats.isFile()) return stats.size;
  let bytes = 0;
  for await (const entry of walkDirectoryTree(path)) bytes += entry.stats.size;
  return bytes;
}

async function resolveDump(
  spec: SourceSpec,
  file: DumpFile,
  context: SourceContext,
): Promise<ResolvedSource> {
  if (spec.kind === "directory")
    throw usageError(
      `${spec.name}: a directory is restored from a repository, not from a file`,
      file.path,
      "back it up with 'outlast backup now file:///PATH'",
    );
  const recognised = await recogniseDump(file, context.signal);
  if (recognised !== null) {
    const { engine, driver, header } = recognised;
    const wanted = { version: spec.dump.version ?? header.version, orLater: spec.dump.version === undefined };
    const installation = await driver.provision(wanted, context.signal, context);
    const server = { installation, port: spec.port ?? driver.defaultPort };
    return { spec, engine, backup: { kind: "dump", file, header }, bytes: await dumpBytes(file), server };
  }
  throw unreadableDumpError(
    file.path,
    "the file is not a dump of PostgreSQL (pg_dump, pg_dumpall) or of MariaDB (mariadb-dump)",
  );
}

function recordsOfWorkload(
  { name, workload }: SourceSpec,
  catalogue: readonly BackupRecord[],
  location: string,
) {
  const workloads = [...new Set(catalogue.map((record) => record.workload))];
  if (workloads.length === 0 || (workload === null ? workloads.length === 1 : workloads.includes(workload)))
    return catalogue.filter((record) => workload === null || record.workload === workload);
  throw workload === null
    ? usageError(
        `the repository has backups of several workloads: ${workloads.join(", ")}`,
        location,
        `choose one, for example --workload ${workloads[0]}`,
      )
    : definiteError(
        "NO_BACKUP",
        1,
        `the repository has no backup of "${workload}", only of ${workloads.join(", ")}`,
        location,
        `check that it is being backed up, or set the workload of ${name}`,
      );
}

async function resolveRepository(spec: SourceSpec, context: SourceContext): Promise<ResolvedSource> {
  const { storage } = spec.repository;
  const location = formatRepositoryLocation(storage);
  if (storage.kind === "folder")
    await stat(storage.path).catch((cause: NodeJS.ErrnoException) => {
      throw definiteError(
        "REPOSITORY_MISSING",
        3,
        `there is no repository or dump at this path (${cause.code})`,
        location,
        "check the path, and the job that takes the backups",
      );
    });
  if (Object.keys(spec.dump).length > 0)
    throw usageError(
      `${spec.name}: the key 'dump' applies only to a dump, and this is a repository`,
      location,
      "remove the key",
    );
  const repository = withCompleteCatalogue(await connectRepository(spec.repository, context.signal));
  // An external repository has one workload, and gives it whatever name is asked for.
  const catalogue = await readBackupCatalogue(
    { ...context, repository },
    isExternalLocation(storage) ? spec.workload : null,
  );
  const records = recordsOfWorkload(spec, catalogue, location);
  // A restore would fall back on an older backup, and so hide that the newest one is unusable.
  const defects = [
    ...(repository.defects?.() ?? []),
    ...unreachableLogProblems(records).map(({ what }) => what),
  ];
  if (defects.length > 0)
    throw definiteError(
      "REPOSITORY_DAMAGED",
      3,
      defects.slice(0, DEFECTS_MAX).join("; "),
      location,
      "take a new full backup and expire the damaged ones; 'outlast backup status' lists the damage, and 'outlast restore' restores what is intact",
    );
  const choice = chooseLatest({ ...context, repository, records }, {});
  const { engine, version } = choice.backup;
  const driver = await rehearsalDriverFor(engine);
  const kind = driver !== undefined ? "database" : engine === DIRECTORY_ENGINE ? "directory" : null;
  if (kind === null || (spec.kind ?? kind) !== kind)
    throw definiteError(
      "BACKUP_ENGINE",
      2,
      `${spec.name} is a backup of ${engine}, which cannot be rehearsed as a ${spec.kind ?? "database"}`,
      location,
      "list PostgreSQL and MariaDB under databases, and files under directories; test other backups with 'outlast restore'",
    );
  const server =
    driver === undefined
      ? null
      : {
          installation: await driver.provision({ version, orLater: false }, context.signal, context),
          port: spec.port ?? driver.defaultPort,
        };
  return {
    spec,
    engine,
    backup: { kind: "repository", repository, records, choice },
    bytes: restoreBytes(choice),
    server,
  };
}

function atCommonRecoveryPoint(sources: readonly ResolvedSource[]): ResolvedSource[] {
  const members = sources.flatMap(({ spec, backup }) =>
    backup.kind === "repository" ? [{ name: spec.name, records: backup.records }] : [],
  );
  if (members.length < sources.length)
    throw usageError(
      "a dump cannot be restored to a chosen point in time",
      "spec.together",
      "remove the key",
    );
  const point = chooseCommonRecoveryPoint(members, null);
  if ("refused" in point) throw restoreRefusalError(point.refused, point.workload);
  return sources.map((source, index) => {
    const choice = point.members[index]?.choice;
    return choice === undefined || source.backup.kind === "dump"
      ? source
      : { ...source, backup: { ...source.backup, choice }, bytes: restoreBytes(choice) };
  });
}

export async function resolveSources(
  { sources, isTogether }: RehearsalSpec,
  context: SourceContext,
): Promise<ResolvedSource[]> {
  const resolved: ResolvedSource[] = [];
  for (const spec of sources) {
    const { storage } = spec.repository;
    const dump = storage.kind === "folder" ? await findDumpFile(storage.path) : null;
    resolved.push(
      dump === null ? await resolveRepository(spec, context) : await resolveDump(spec, dump, context),
    );
  }
  return isTogether && resolved.length > 1 ? atCommonRecoveryPoint(resolved) : resolved;
}
