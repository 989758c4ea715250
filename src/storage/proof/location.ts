// Parses the location of proof records that a command line gives. Pure.
import { resolve } from "node:path";
import type { RecordsLocation } from "../../core/api/proof-record.ts";
import { parseRepositoryLocation } from "../../core/backup.ts";
import { usageError } from "../../core/outcome.ts";

/** Throws USAGE. */
export function parseRecordsLocation(text: string, credentialsFile?: string): RecordsLocation {
  const location = parseRepositoryLocation(
    text,
    credentialsFile === undefined ? null : resolve(credentialsFile),
  );
  if (location?.kind === "folder") return { ...location, path: resolve(location.path) };
  if (location?.kind === "s3") return location;
  throw usageError(
    "records are kept in a directory or on S3",
    "--records",
    "give /DIRECTORY or s3:https://HOST/BUCKET/PREFIX",
  );
}
