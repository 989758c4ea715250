// Keeps root from writing to a directory repository of the installed scheduler. restic creates files that only their owner
// can read, and one unreadable file stops that scheduler's archiving.
import { join } from "node:path";
import type { RepositoryLocation } from "../../../core/backup.ts";
import { definiteError } from "../../../core/outcome.ts";
import { foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import { runCommand } from "../../../platform/runtime/process.ts";

/** The user that `outlast install` creates. */
const SERVICE_ACCOUNT = "outlast";

/** Other owners prove nothing, because a network file system may show one owner for everybody's files. */
export async function refuseRootInServiceRepository(
  location: RepositoryLocation,
  signal: AbortSignal,
  account = SERVICE_ACCOUNT,
): Promise<void> {
  if (location.kind !== "folder") return;
  const owner = await foreignOwner(join(location.path, "config"));
  if (owner === null) return;
  const [name] = (await runCommand(["getent", "passwd", String(owner.uid)], { signal })).stdout.split(":");
  if (name === account)
    throw definiteError(
      "REPOSITORY_FORBIDDEN",
      3,
      `the repository belongs to the user ${account}, whose backup scheduler could not read files that root writes`,
      location.path,
      `run the command as that user: runuser -u ${account} -- env PGPASSFILE=/etc/outlast/pgpass outlast …`,
    );
}
