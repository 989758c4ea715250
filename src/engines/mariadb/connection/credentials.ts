// Provides the credentials of agents and standbys for a member that has a password. All sites read one shared password
// from the consensus store. Sites that have certificates also use mutual TLS.
import { join } from "node:path";
import { readText } from "../../../platform/runtime/files/files.ts";
import {
  hasReachedTlsStage,
  ownTlsIdentity,
  type TlsIdentity,
} from "../../../platform/certificates/tls-identity.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import type { MemberSpec } from "../../contracts/engine.ts";

/** Uses option file syntax, so that MariaDB's tools can read the password and it appears on no command line. */
export const mariadbPasswordFile = (password: string): string => `[client]\npassword=${password}\n`;

/** Returns null if the password is not known yet. */
async function passwordIn(file: string): Promise<string | null> {
  const text = await readText(file);
  return text === null ? null : (/^password=(.+)$/m.exec(text)?.[1] ?? null);
}

/** The paths of the engine's certificate, its key and the CA certificate. */
export interface MariadbCertificateFiles {
  readonly caCertificate: string;
  readonly certificate: string;
  readonly key: string;
}

export const mariadbCertificateFiles = (memberDirectory: string): MariadbCertificateFiles => ({
  caCertificate: join(engineOwnedDirectory(memberDirectory), "ca.crt"),
  certificate: join(engineOwnedDirectory(memberDirectory), "tls.crt"),
  key: join(engineOwnedDirectory(memberDirectory), "tls.key"),
});

/** The identity for connections to other sites. Before the stage "connect", their servers may not offer TLS yet. */
export const peerTlsIdentity = (): TlsIdentity | null =>
  hasReachedTlsStage("connect") ? ownTlsIdentity() : null;

/** The credentials for a connection. Null credentials mean no password and no TLS. */
export interface MariadbCredentials {
  readonly password: string;
  /** Null if the plan uses no certificates. */
  readonly certificates: MariadbCertificateFiles | null;
}

type CredentialPaths = Pick<MemberSpec, "memberDirectory" | "passwordFile">;

/** Returns "not known" if the password has not been read from the consensus store yet. */
export async function readMariadbCredentials({
  memberDirectory,
  passwordFile,
}: CredentialPaths): Promise<MariadbCredentials | null | "not known"> {
  if (passwordFile === undefined) return null;
  const password = await passwordIn(passwordFile);
  if (password === null) return "not known";
  return {
    password,
    certificates: peerTlsIdentity() === null ? null : mariadbCertificateFiles(memberDirectory),
  };
}

/** Returns "" if there is no password, or if it is not known yet, in which case the login fails. */
export const readMariadbPassword = async (file: string | undefined): Promise<string> =>
  file === undefined ? "" : ((await passwordIn(file)) ?? "");
