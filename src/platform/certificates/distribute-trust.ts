// Distributes the files that every site, gateway and user needs besides its own certificate: the user CA and the CRLs.
import { join } from "node:path";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { readBytes, readText } from "../runtime/files/files.ts";
import { userCaDirectory } from "./ca-directory.ts";
import {
  CRL_FILES,
  USER_CA_FILE,
  certificatePathsIn,
  writeSharedTrustFiles,
} from "./certificate-directory.ts";
import { certificateHolders } from "./holders.ts";
import { listUserHolders } from "./users.ts";

/** The files are public, and root writes them for services that run as another user. */
const READABLE_BY_SERVICES = 0o644;

export interface CertificateDirectories {
  readonly plan: RoutingPlan;
  /** The directory with all holders' files. */
  readonly directory: string;
  readonly caDirectory: string;
  /** The CA's certificate, if the sites issue their own certificates from the join token in `directory`. */
  readonly tokenCa?: string;
}

/**
 * Writes them to the directory of each holder that has a certificate. Returns whether anything changed and must be
 * copied to the machines.
 */
export async function distributeTrustFiles({
  plan,
  directory,
  caDirectory,
  tokenCa,
}: CertificateDirectories): Promise<boolean> {
  const userCaPath = userCaDirectory(caDirectory);
  const files = {
    [CRL_FILES.sites]: await readBytes(join(caDirectory, CRL_FILES.sites)),
    [CRL_FILES.persons]: await readBytes(join(userCaPath, CRL_FILES.sites)),
    [USER_CA_FILE]: await readBytes(join(userCaPath, "ca.crt")),
  };
  const present = Object.entries(files).filter((file): file is [string, Buffer] => file[1] !== null);
  let changed =
    tokenCa !== undefined &&
    (await writeSharedTrustFiles(directory, Object.fromEntries(present), READABLE_BY_SERVICES));
  for (const holder of [...certificateHolders(plan), ...(await listUserHolders(directory))]) {
    const holderDirectory = join(directory, holder.directory);
    if ((await readText(certificatePathsIn(holderDirectory).certificate)) === null) continue;
    changed = (await writeSharedTrustFiles(holderDirectory, Object.fromEntries(present))) || changed;
  }
  return changed;
}

/** Returns the site CA's certificate, which may be external, or null if no certificate has been issued yet. */
export async function siteCaCertificate({
  plan,
  directory,
  tokenCa,
}: CertificateDirectories): Promise<string | null> {
  if (tokenCa !== undefined) return tokenCa;
  for (const holder of certificateHolders(plan)) {
    const authority = await readText(certificatePathsIn(join(directory, holder.directory)).authority);
    if (authority !== null) return authority;
  }
  return null;
}
