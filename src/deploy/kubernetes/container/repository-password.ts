// Writes the repository's password for a restore's pod. The restore itself must not have the join token, because it runs
// the requester's queries as a superuser, and the token opens the live database.
import { invalidJoinToken, readJoinToken } from "../../../platform/certificates/join-token.ts";
import { OWNER_ONLY, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { repositoryPasswordOf } from "../../../storage/backup/repository/token-password.ts";

/** Throws JOIN_TOKEN_INVALID (exit 2). */
export async function writeRepositoryPassword(certificatesDirectory: string, file: string): Promise<void> {
  const token = await readJoinToken(certificatesDirectory, null);
  if (token?.kind !== "site")
    throw invalidJoinToken(
      "the repository's password is derived from the sites' join token, which the plan's Secret does not have",
      certificatesDirectory,
      "create the Secret outlast-PLAN-certificates from the join token with which the backups were taken",
    );
  await writeFileAtomic(file, `${repositoryPasswordOf(token)}\n`, OWNER_ONLY);
}
