// Writes Outlast's settings and access rules next to a member's data. Each file is on disk before the server is asked
// to read it.
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import {
  installSiteCertificate,
  ENCRYPTION_ON,
  isTlsOffered,
  withCurrentEncryption,
} from "../connection/encryption.ts";
import { postgresqlLayout } from "../layout.ts";
import { DRAINING_SETTING } from "../schema.ts";
import {
  managedAccessText,
  agentAccessOf,
  isDraining,
  replicationSettingLines,
  type ReplicationSettings,
  managedSettingsText,
  withDraining,
} from "./managed-settings.ts";
import {
  NO_FORMER_SLOT,
  readUserConfigPaths,
  socketDirectoryOf,
  isAdoptedServer,
  userDatabaseAccessText,
  userDatabaseSettingsText,
} from "./user-config.ts";

type MemberFiles = Pick<
  MemberSpec,
  | "name"
  | "memberDirectory"
  | "members"
  | "listenAddress"
  | "replicationPort"
  | "hasUserDatabases"
  | "passwordFile"
>;

/** Serialises the writes, because one kind of change reads what another has written. */
const serialised = serialQueue();

/** Returns whether any file changed. */
async function writeIfChanged(texts: readonly (readonly [file: string, text: string])[]): Promise<boolean> {
  const changed = await Promise.all(
    texts.map(async ([file, text]) => {
      if ((await readText(file)) === text) return false;
      await writeFileAtomic(file, text);
      return true;
    }),
  );
  return changed.includes(true);
}

/** Returns whether anything changed. */
export const writeManagedSettings = (
  member: MemberFiles,
  settings: Omit<ReplicationSettings, "draining">,
  drained: "not drained" | "drained as it is" = "not drained",
): Promise<boolean> =>
  serialised(async () => {
    const layout = postgresqlLayout(member.memberDirectory);
    await makeDirectory(member.memberDirectory);
    const [currentSettings, access] = await Promise.all([
      readText(layout.configFile),
      readText(layout.hbaFile),
    ]);
    const draining = drained === "drained as it is" && isDraining(currentSettings ?? "");
    if (member.hasUserDatabases === true)
      return await writeUserDatabaseConfig(member, { ...settings, draining });
    const tlsLines = await ledgerTlsLines(member);
    const text = managedSettingsText(
      member.name,
      { ...settings, draining },
      member,
      currentSettings ?? undefined,
      tlsLines,
    );
    return await writeIfChanged([
      [layout.hbaFile, managedAccessText(member, draining, access ?? undefined)],
      [layout.configFile, text],
    ]);
  });

/** Peers authenticate each other with the password, so a ledger without one has no TLS. */
async function ledgerTlsLines({ passwordFile, memberDirectory }: MemberFiles): Promise<readonly string[]> {
  if (passwordFile === undefined || !isTlsOffered()) return [];
  await makeDirectory(engineOwnedDirectory(memberDirectory), 0o700);
  return [...(await installSiteCertificate(memberDirectory)), ENCRYPTION_ON];
}

async function writeUserDatabaseConfig(member: MemberFiles, settings: ReplicationSettings): Promise<boolean> {
  const layout = postgresqlLayout(member.memberDirectory);
  const socketDirectory = socketDirectoryOf(member.memberDirectory);
  await makeDirectory(engineOwnedDirectory(member.memberDirectory), 0o700); // access to this directory is superuser access
  const managedLines = [
    ...replicationSettingLines(member.name, settings, member),
    ...(isTlsOffered() ? [ENCRYPTION_ON] : []),
    ...(settings.keepsUpstream !== true && (await isAdoptedServer(member.memberDirectory))
      ? [NO_FORMER_SLOT]
      : []),
    ...(settings.draining === true ? [`${DRAINING_SETTING} = 'on'`] : []),
  ];
  const certificate = await installSiteCertificate(member.memberDirectory);
  const userPaths = await readUserConfigPaths(member.memberDirectory);
  return await writeIfChanged([
    [layout.hbaFile, await accessWithUserRules(member, settings.draining === true)],
    [layout.configFile, userDatabaseSettingsText(userPaths, socketDirectory, managedLines, certificate)],
  ]);
}

async function accessWithUserRules(member: MemberFiles, draining: boolean): Promise<string> {
  const userPaths = await readUserConfigPaths(member.memberDirectory);
  return userDatabaseAccessText(userPaths, agentAccessOf(member), await readText(userPaths.access), draining);
}

const currentAccessRules = async (member: MemberFiles, draining: boolean): Promise<string> =>
  member.hasUserDatabases === true
    ? await accessWithUserRules(member, draining)
    : managedAccessText(
        member,
        draining,
        (await readText(postgresqlLayout(member.memberDirectory).hbaFile)) ?? "",
      );

/** Brings pg_hba.conf up to date with the plan's sites and the user's rules, both files with the TLS stage, and the certificate. Returns whether the engine has to reload them. */
export const refreshAccessRules = (member: MemberFiles): Promise<boolean> =>
  serialised(async () => {
    const { configFile, hbaFile } = postgresqlLayout(member.memberDirectory);
    const text = await readText(configFile);
    if (text === null) return false;
    if (member.hasUserDatabases === true) await installSiteCertificate(member.memberDirectory);
    return await writeIfChanged([
      [hbaFile, await currentAccessRules(member, isDraining(text))],
      [
        configFile,
        member.hasUserDatabases === true ? await withCurrentEncryption(text, member.memberDirectory) : text,
      ],
    ]);
  });

/** Changes only the drain state. The synchronous standbys stay as they were last written. */
export const writeDrainState = (member: MemberFiles, draining: boolean): Promise<void> =>
  serialised(async () => {
    const layout = postgresqlLayout(member.memberDirectory);
    const text = (await readText(layout.configFile)) ?? "";
    await writeIfChanged([
      [layout.hbaFile, await currentAccessRules(member, draining)],
      [layout.configFile, withDraining(text, draining)],
    ]);
  });
