// Encrypts agent and replication connections between sites that have certificates. Peers are authenticated by the
// password: each side proves that it knows it for this particular connection (SCRAM with channel binding). The server's
// certificate therefore does not matter, and users can keep their own for their clients.
import { join } from "node:path";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { hasReachedTlsStage, ownTlsIdentity } from "../../../platform/certificates/tls-identity.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import { postgresqlLiteral } from "../literal.ts";

/** The mode of the engine's files. OWNER_ONLY in src/platform/runtime/files/files.ts is for the agent's own. */
const OWNER_READ_ONLY = 0o400;

/** These three become true in this order while a running workload changes to TLS. */
export const isTlsOffered = (): boolean => ownTlsIdentity() !== null;
export const isPeerTrafficEncrypted = (): boolean => isTlsOffered() && hasReachedTlsStage("connect");
export const isClearTextRefused = (): boolean => isTlsOffered() && hasReachedTlsStage("require");

/**
 * libpq connection parameters. The files must be named, or libpq would verify the server against a
 * ~/.postgresql/root.crt, and fail on an unreadable client certificate there.
 */
export const ENCRYPTED_CONNECTION = [
  "sslmode=require",
  "channel_binding=require",
  "sslrootcert=/nonexistent",
  "sslcert=/nonexistent",
] as const;
/** Overrides the user's setting, because no other site can connect without it. */
export const ENCRYPTION_ON = "ssl = on";

/**
 * Writes the site's certificate where the engine's user can read it, and returns the settings that name it, which
 * precede the user's. Returns none if the plan uses no certificates.
 */
export async function installSiteCertificate(memberDirectory: string): Promise<readonly string[]> {
  const identity = ownTlsIdentity();
  if (identity === null) return [];
  const [certificate, key] = ["tls.crt", "tls.key"].map((name) =>
    join(engineOwnedDirectory(memberDirectory), name),
  ) as [string, string];
  for (const [file, text] of [
    [key, identity.key],
    [certificate, identity.certificate],
  ] as const)
    if ((await readText(file)) !== text) await writeFileAtomic(file, text, OWNER_READ_ONLY);
  return [`ssl_cert_file = ${postgresqlLiteral(certificate)}`, `ssl_key_file = ${postgresqlLiteral(key)}`];
}

/**
 * Adds to the managed settings what the site's TLS stage has come to require since they were written. The source and the
 * synchronous standbys stay as they are.
 */
export async function withCurrentEncryption(settings: string, memberDirectory: string): Promise<string> {
  if (!isTlsOffered()) return settings;
  const certificate = settings.includes(`\n${ENCRYPTION_ON}\n`)
    ? null
    : await installSiteCertificate(memberDirectory);
  const edit = (line: string): readonly string[] => {
    if (line.startsWith("primary_conninfo = ") && isPeerTrafficEncrypted() && !line.includes("sslmode="))
      return [line.replace(" passfile=", ` ${ENCRYPTED_CONNECTION.join(" ")} passfile=`)];
    if (certificate === null) return [line];
    if (line.startsWith("unix_socket_directories = ")) return [...certificate, line];
    return line.startsWith("synchronous_standby_names = ") ? [line, ENCRYPTION_ON] : [line];
  };
  return settings.split("\n").flatMap(edit).join("\n");
}
