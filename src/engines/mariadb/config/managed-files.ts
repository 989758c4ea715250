// Writes Outlast's files next to a member's data. Each is on disk before the server is asked to read it.
import { dirname } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { ownTlsIdentity } from "../../../platform/certificates/tls-identity.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { markCheckpointAsReplica } from "../generated-columns/search-checkpoint.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import {
  mariadbCertificateFiles,
  type MariadbCredentials,
  readMariadbCredentials,
} from "../connection/credentials.ts";
import { MARIADB_DEFAULT_SETTINGS } from "../launch.ts";
import { mariadbLayout } from "../layout.ts";
import { followInitFile } from "./settings.ts";
import { INITIAL_USER_OPTIONS, mariadbOptionFileText, userOptionFile } from "./user-config.ts";

type MemberFiles = Pick<
  MemberSpec,
  "name" | "memberDirectory" | "replicationPort" | "hasUserDatabases" | "passwordFile"
>;

/** The mode of the engine's files. OWNER_ONLY in src/platform/runtime/files/files.ts is for the agent's own. */
const OWNER_READ_ONLY = 0o400;

async function writeIfChanged(file: string, text: string, mode?: number): Promise<boolean> {
  if ((await readText(file)) === text) return false;
  await writeFileAtomic(file, text, mode);
  return true;
}

export async function requireCredentials(member: MemberFiles): Promise<Outcome<MariadbCredentials | null>> {
  const credentials = await readMariadbCredentials(member);
  if (credentials !== "not known") return done(credentials);
  return definiteFailure(
    "PASSWORD_NOT_KNOWN",
    "the replication password has not been read from the consensus store yet",
    describeMemberData(member),
    "wait until the consensus store is reachable",
  );
}

/** Sets the replication source for the member's next start. */
export async function writeReplicationSource(
  member: MemberFiles,
  source: Pick<MemberSpec, "name" | "address"> | null,
  acknowledges = true,
): Promise<Outcome> {
  const { datadir, followScript } = mariadbLayout(member.memberDirectory);
  const credentials = source === null ? done(null) : await requireCredentials(member);
  if (credentials.kind !== "done") return credentials;
  await makeDirectory(member.memberDirectory);
  if (source !== null) await markCheckpointAsReplica(datadir);
  if (member.hasUserDatabases === true) await writeUserConfig(member);
  else if (member.passwordFile !== undefined) {
    await makeDirectory(engineOwnedDirectory(member.memberDirectory), 0o700);
    await writeMariadbCertificate(member.memberDirectory);
  }
  const { replicationPort: port } = member;
  const followOptions = {
    acknowledges,
    credentials: credentials.value,
    ...(port === undefined ? {} : { port }),
  };
  await writeIfChanged(
    followScript,
    followInitFile(member.name, source, followOptions),
    ...(member.hasUserDatabases === true || member.passwordFile !== undefined ? [OWNER_READ_ONLY] : []),
  );
  return done(undefined);
}

/** Returns whether any of the site's certificate files changed. */
export async function writeMariadbCertificate(memberDirectory: string): Promise<boolean> {
  const identity = ownTlsIdentity();
  if (identity === null) return false;
  const files = mariadbCertificateFiles(memberDirectory);
  const changed = [
    await writeIfChanged(files.key, identity.key, OWNER_READ_ONLY),
    await writeIfChanged(files.certificate, identity.certificate, OWNER_READ_ONLY),
    await writeIfChanged(files.caCertificate, identity.authority, OWNER_READ_ONLY),
  ];
  return changed.includes(true);
}

/** `initialOptions` holds the settings of the site from which the data is cloned. An existing settings file is kept. */
export async function writeUserConfig(
  { memberDirectory }: Pick<MemberSpec, "memberDirectory">,
  initialOptions: string = INITIAL_USER_OPTIONS,
): Promise<void> {
  const file = userOptionFile(memberDirectory);
  await makeDirectory(engineOwnedDirectory(memberDirectory), 0o700); // access to this directory is root access to the databases
  if ((await readText(file)) === null) {
    await makeDirectory(dirname(file));
    await writeFileAtomic(file, initialOptions);
  }
  await writeMariadbCertificate(memberDirectory);
  const certificates = ownTlsIdentity() === null ? null : mariadbCertificateFiles(memberDirectory);
  const { datadir, optionFile } = mariadbLayout(memberDirectory);
  await writeIfChanged(
    optionFile,
    mariadbOptionFileText(memberDirectory, { ...MARIADB_DEFAULT_SETTINGS, tmpdir: datadir }, certificates),
  );
}
