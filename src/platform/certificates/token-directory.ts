// Manages a certificates directory that has a join token: stores the token, hands out tokens for other machines, and lets
// the commands for users and revocation use the token's CA.
import { chown, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { makeDirectory, OWNER_ONLY, readBytes, writeFileAtomic } from "../runtime/files/files.ts";
import { readCa, recordIssuedCertificate, writeCa } from "./ca-directory.ts";
import { CRL_FILES, hasCertificateFiles, OWNER_ONLY_DIRECTORY } from "./certificate-directory.ts";
import type { CertificateDirectories } from "./distribute-trust.ts";
import { certificateHolders } from "./holders.ts";
import { formatJoinToken, JOIN_TOKEN_FILE, readJoinToken, tunnelSecretOf } from "./join-token.ts";
import { holderOf } from "./load-identity.ts";
import { gatewayToken, tokenAuthority } from "./token-certificates.ts";

export const missingJoinToken = (what: string, where: string, next: string): OutlastError =>
  definiteError("JOIN_TOKEN_MISSING", 2, what, where, next);

/** Takes a site's token out of use, and gives it to root. It is never deleted, because it may be the only key to backups. */
export async function retireJoinToken(directory: string, now: Date): Promise<void> {
  const retired = join(
    directory,
    `${JOIN_TOKEN_FILE}.until-${now.toISOString().replaceAll(/[-:]|\..*/g, "")}`,
  );
  await rename(join(directory, JOIN_TOKEN_FILE), retired);
  for (const path of [directory, retired]) await chown(path, 0, 0);
}

export async function writeJoinToken(directory: string, text: string): Promise<void> {
  await makeDirectory(dirname(directory)); // Its other files are for everybody.
  await makeDirectory(directory, OWNER_ONLY_DIRECTORY);
  await writeFileAtomic(join(directory, JOIN_TOKEN_FILE), text, OWNER_ONLY);
}

/** Whether the directory has certificate files for a site or gateway, which take precedence over a token. */
async function hasOwnCertificates(plan: RoutingPlan, directory: string): Promise<boolean> {
  for (const holder of certificateHolders(plan))
    if (holder.addresses.length > 0 && (await hasCertificateFiles(directory, holder))) return true;
  return false;
}

/** If the sites' certificates come from a token, writes its CA to the CA's directory, and adds `tokenCa`. */
export async function withTokenCa(directories: CertificateDirectories): Promise<CertificateDirectories> {
  const { plan, directory, caDirectory } = directories;
  const token = await readJoinToken(directory, plan.name);
  if (token?.kind !== "site" || (await hasOwnCertificates(plan, directory))) return directories;
  const authority = await tokenAuthority(token);
  if ((await readCa(caDirectory))?.key !== authority.key) await writeCa(caDirectory, authority);
  // The installed list may come from another site, and a new one must keep its entries.
  const installedCrl = await readBytes(join(directory, CRL_FILES.sites));
  if (installedCrl !== null)
    await writeFileAtomic(join(caDirectory, CRL_FILES.sites), installedCrl, OWNER_ONLY);
  return { ...directories, tokenCa: authority.certificate };
}

/** Returns the token for another site or, with `region`, for that gateway. Throws OutlastError (exit 2). */
export async function tokenForMachine(
  { plan, directory, caDirectory }: CertificateDirectories,
  region: string | undefined,
): Promise<string> {
  const token = await readJoinToken(directory, plan.name);
  if (token?.kind !== "site")
    throw missingJoinToken(
      token === null ? "this machine has no join token" : "this machine has only a gateway's token",
      join(directory, JOIN_TOKEN_FILE),
      `run this command at one of the sites of ${plan.name}; if none has a token yet, add --create`,
    );
  if (region === undefined) return formatJoinToken(token);
  const tunnelSecret = plan.eastWest === undefined ? undefined : tunnelSecretOf(token);
  const { text, certificate } = await gatewayToken(token, holderOf(plan, { region }), tunnelSecret);
  await recordIssuedCertificate(caDirectory, certificate); // So that it can be revoked by name.
  return text;
}
