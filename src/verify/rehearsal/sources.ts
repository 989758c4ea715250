// Finds the backup of each source of a rehearsal, and the server binaries that it needs. Dumps are fetched and unpacked, but nothing is
// restored yet, and no repository is written to.
import { join } from "node:path";
import { type BackupRecord, formatRepositoryLocation, isExternalLocation } from "../../core/backup.ts";
import { definiteError, usageError } from "../../core/outcome.ts";
import type { BackupContext } from "../../engines/backup/contract.ts";
import { readBackupCatalogue } from "../../engines/backup/read-catalogue.ts";
import type { CopyInstallation } from "../../engines/backup/rehearsal-contract.ts";
import type { BackupRepository } from "../../engines/backup/repository-contract.ts";
import type { RestoreChoice } from "../../engines/backup/restore-choice.ts";
import { rehearsalDriverFor } from "../../engines/table.ts";
import { chooseCommonRecoveryPoint } from "../../storage/backup/catalogue/common-recovery-point.ts";
import { unreachableLogProblems } from "../../storage/backup/catalogue/problems.ts";
import { restoreBytes } from "../../storage/backup/restore/estimate.ts";
import { restoreRefusalError } from "../../storage/backup/output/restore-messages.ts";
import { connectRepository } from "../../storage/backup/repository/connect.ts";
import { chooseLatest } from "../../storage/backup/restore/recovery-target.ts";
import { withCompleteCatalogue } from "../../storage/backup/restore/restore-from-repository.ts";
import { makeDirectory } from "../../platform/runtime/files/files.ts";
import type { DumpContext, DumpPlace } from "../../storage/backup/dumps/contract.ts";
import { openDumpPlace } from "../../storage/backup/dumps/locate.ts";
import { asHostError, obtainNewestBackup } from "../../storage/backup/dumps/obtain.ts";
import { openSnapshotPlace } from "../../storage/backup/dumps/restic-store.ts";
import { noSpaceError } from "../../storage/backup/dumps/tools.ts";
import { type AgeLimits, type DumpBackup, resolveDumps } from "./dump-source.ts";
import type { RehearsalSpec, SourceSpec } from "./spec.ts";
import { watchDiskSpace } from "./workspace.ts";

export type SourceContext = Omit<BackupContext, "repository">;

interface RepositoryBackup {
  readonly kind: "repository";
  readonly repository: BackupRepository;
  readonly records: readonly BackupRecord[];
  readonly choice: RestoreChoice;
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

/** Returns null for a restic repository without a backup of Outlast's. */
async function resolveRepository(spec: SourceSpec, context: DumpContext): Promise<ResolvedSource | null> {
  const { storage } = spec.repository;
  const location = formatRepositoryLocation(storage);
  const repository = withCompleteCatalogue(await connectRepository(spec.repository, context.signal));
  // An external repository has one workload, and gives it whatever name is asked for.
  const catalogue = await readBackupCatalogue(
    { ...context, repository },
    isExternalLocation(storage) ? spec.workload : null,
  );
  if (catalogue.length === 0 && !isExternalLocation(storage) && spec.kind !== "directory") return null;
  if (Object.keys(spec.dump).length > 0 || (spec.keyFile ?? spec.snapshotPath ?? spec.maxAgeMs) !== undefined)
    throw usageError(
      `${spec.name}: the keys 'dump', 'keyFile', 'snapshotPath' and 'maxAge' apply only to a dump, and this is a repository`,
      location,
      "remove the key or option; spec.objectives.rpo limits the age of a repository's data",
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

/** The size of an archive's contents is not known in advance, and production may use the same disk. */
async function watchingDisk<T>(context: DumpContext, work: (context: DumpContext) => Promise<T>): Promise<T> {
  const stop = new AbortController();
  await using _watch = watchDiskSpace(context.workDirectory, context.clock, () => stop.abort());
  return await work({ ...context, signal: AbortSignal.any([context.signal, stop.signal]) }).catch(
    (cause: unknown) => {
      throw stop.signal.aborted ? noSpaceError(context) : cause;
    },
  );
}

async function resolveSource(
  spec: SourceSpec,
  limits: AgeLimits,
  context: DumpContext,
): Promise<ResolvedSource> {
  const location = formatRepositoryLocation(spec.repository.storage);
  const startMs = context.clock.nowMs();
  const obtain = (place: DumpPlace, watched: DumpContext) => {
    if (spec.kind !== "directory") return obtainNewestBackup(place, spec, watched);
    throw usageError(
      `${spec.name}: a directory is restored from a repository, and this is none`,
      location,
      "back it up with 'outlast backup now file:///PATH'",
    );
  };
  let obtained = await watchingDisk(context, async (watched) => {
    const place = await openDumpPlace(spec, watched);
    return place === null ? null : await obtain(place, watched);
  }).catch(asHostError(location, context));
  if (obtained === null) {
    const resolved = await resolveRepository(spec, context);
    if (resolved !== null) return resolved;
    obtained = await watchingDisk(context, async (watched) =>
      obtain(await openSnapshotPlace(spec, watched), watched),
    ).catch(asHostError(location, context));
  }
  return await resolveDumps(
    spec,
    obtained,
    { ...limits, fetchMs: Math.floor(context.clock.nowMs() - startMs) },
    context,
  );
}

/** Dumps are fetched and unpacked below `workspace`. */
export async function resolveSources(
  { sources, isTogether, objectives, expectsRecentDumps = false }: RehearsalSpec,
  workspace: string,
  context: SourceContext & Pick<DumpContext, "clock">,
): Promise<ResolvedSource[]> {
  const workDirectory = await makeDirectory(join(workspace, "dumps"), 0o700);
  const resolved: ResolvedSource[] = [];
  for (const spec of sources)
    resolved.push(
      await resolveSource(
        spec,
        { rpoMs: objectives.rpoMs, expectsRecentDumps },
        { ...context, workDirectory },
      ),
    );
  return isTogether && resolved.length > 1 ? atCommonRecoveryPoint(resolved) : resolved;
}
