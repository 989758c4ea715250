// Derives the password of a repository that has no password file from the workload's join token.
import type { RepositorySpec } from "../../../core/backup.ts";
import { formatRepositoryLocation } from "../../../core/backup.ts";
import { definiteError } from "../../../core/outcome.ts";
import {
  deriveSecret,
  JOIN_TOKEN_FILE,
  readJoinToken,
  type SiteToken,
  workloadSecret,
} from "../../../platform/certificates/join-token.ts";

/** Part of the stored format (docs/reference/formats.md). */
const PURPOSE = "backup-repository";

export const repositoryPasswordOf = (token: SiteToken): string =>
  deriveSecret(token, PURPOSE).toString("hex");

/** Uses the token in `tokenDirectory`, or else the one that this process has loaded. Throws OutlastError (exit 2). */
export async function tokenPassword({ storage, tokenDirectory }: RepositorySpec): Promise<string> {
  const token = tokenDirectory === undefined ? null : await readJoinToken(tokenDirectory, null);
  const password = token?.kind === "site" ? repositoryPasswordOf(token) : workloadSecret(PURPOSE);
  if (password !== null) return password;
  throw definiteError(
    "BACKUP_PASSWORD_MISSING",
    2,
    "this repository needs its password, but there is neither a password file nor a site's join token",
    formatRepositoryLocation(storage),
    `put the workload's join token in ${tokenDirectory ?? "the certificates directory"}/${JOIN_TOKEN_FILE} (--certificates), or give --password-file or passwordFile`,
  );
}
