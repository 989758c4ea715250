// Finds restic, pgBackRest or Barman, and opens a backup repository with it.
import { type ExternalLocation, isExternalLocation, type RepositorySpec } from "../../../core/backup.ts";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { driverEnvironment, resticReleases, stateDirectory } from "../../../platform/runtime/directories.ts";
import { defaultCacheDirectory } from "../../../platform/runtime/files/cache-directory.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import { providePgbackrest } from "../pgbackrest/command.ts";
import { pgbackrestArchive } from "../pgbackrest/archive.ts";
import { openBarmanArchive } from "../barman/archive.ts";
import { openExternalRepository } from "../external/repository.ts";
import { openBucket } from "../s3/bucket.ts";
import { serveUndeletedBucket } from "../s3/undeleted-view.ts";
import { withLocalRecords } from "./local-records.ts";
import { provideRestic } from "./restic-binary.ts";
import { openResticRepository } from "./restic-repository.ts";
import { tokenPassword } from "./token-password.ts";
import type { BackupRepository } from "../../../engines/backup/repository-contract.ts";

async function connectExternalRepository(
  location: ExternalLocation,
  signal: AbortSignal,
): Promise<BackupRepository> {
  const context = { ...driverEnvironment(), signal, progress: printProgress };
  if (location.kind === "barman")
    return openExternalRepository(await openBarmanArchive(location, context, stateDirectory()));
  const stanza = { ...context, ...(await providePgbackrest(context)), stanza: location.address };
  return openExternalRepository(pgbackrestArchive(stanza, stateDirectory()));
}

/**
 * `deleted` opens a read-only view that includes deleted objects. `mayBuild` allows building restic, which takes
 * minutes.
 */
export async function connectRepository(
  spec: RepositorySpec,
  signal: AbortSignal,
  deleted?: string | true,
  { mayBuild = false, stallMs }: { readonly mayBuild?: boolean; readonly stallMs?: number } = {},
): Promise<BackupRepository> {
  const { env } = driverEnvironment();
  if (isExternalLocation(spec.storage)) {
    if (deleted === undefined) return await connectExternalRepository(spec.storage, signal);
    throw definiteError(
      "NO_VERSIONS",
      2,
      "deleted files of a pgBackRest or Barman repository cannot be read",
      "--with-deleted",
      "omit --with-deleted",
    );
  }
  const password = spec.passwordFile === "" ? await tokenPassword(spec) : undefined;
  const restic = await provideRestic({
    cacheDirectory: defaultCacheDirectory(),
    signal,
    progress: printProgress,
    mayBuild,
    releases: resticReleases(),
  });
  const options = { restic, cacheDirectory: defaultCacheDirectory(), env, stallMs, password };
  if (deleted === undefined) return withLocalRecords(openResticRepository(spec, options), stateDirectory());
  const noVersions = (what: string, next: string) =>
    definiteError("NO_VERSIONS", 2, what, "--with-deleted", next);
  if (spec.storage.kind !== "s3")
    throw noVersions("deleted objects can only be read from a versioned S3 bucket", "omit --with-deleted");
  const bucket = await openBucket(spec.storage, env);
  const readFrom = await serveUndeletedBucket(bucket, deleted === true ? null : deleted, signal).catch(
    (cause: unknown) => {
      if (!(cause instanceof OutlastError) || cause.failure.code !== "S3_CREDENTIALS_MISSING") throw cause;
      throw noVersions(cause.failure.what, cause.failure.next);
    },
  );
  return openResticRepository(spec, { ...options, readFrom });
}
