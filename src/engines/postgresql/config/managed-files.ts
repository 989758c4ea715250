// Writes Outlast's settings and access rules next to a member's data. Each file is on disk before the server is asked
// to read it.
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { installSiteCertificate, ENCRYPTION_ON, isPeerTrafficEncrypted } from "../connection/encryption.ts";
import { postgresqlLayout } from "../layout.ts";
import { DRAINING_SETTING } from "../schema.ts";
import {
  managedAccessText,
  agentAccess,
  passwordAgentAccess,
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
  "name" | "dataFolder" | "members" | "listenAddress" | "replicationPort" | "yours" | "passwordFile"
>;

/** Serialises the writes, because one kind of change reads what another has written. */
const writing = serialQueue();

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
  writing(async () => {
    const layout = postgresqlLayout(member.dataFolder);
    await makeDirectory(member.dataFolder);
    const [before, access] = await Promise.all([readText(layout.settings), readText(layout.access)]);
    const draining = drained === "drained as it is" && isDraining(before ?? "");
    if (member.yours === true) return await writeUserDatabaseConfig(member, { ...settings, draining });
    const text = managedSettingsText(member.name, { ...settings, draining }, member, before ?? undefined);
    return await writeIfChanged([
      [layout.access, managedAccessText(member.members, member.listenAddress, draining, access ?? undefined)],
      [layout.settings, text],
    ]);
  });

async function writeUserDatabaseConfig(member: MemberFiles, settings: ReplicationSettings): Promise<boolean> {
  const layout = postgresqlLayout(member.dataFolder);
  const socketFolder = socketDirectoryOf(member.dataFolder);
  await makeDirectory(engineOwnedDirectory(member.dataFolder), 0o700); // access to this directory is superuser access
  const own = [
    ...replicationSettingLines(member.name, settings, member),
    ...(isPeerTrafficEncrypted() ? [ENCRYPTION_ON] : []),
    ...(settings.keepsUpstream !== true && (await isAdoptedServer(member.dataFolder))
      ? [NO_FORMER_SLOT]
      : []),
    ...(settings.draining === true ? [`${DRAINING_SETTING} = 'on'`] : []),
  ];
  const certificate = await installSiteCertificate(member.dataFolder);
  const places = await readUserConfigPaths(member.dataFolder);
  return await writeIfChanged([
    [layout.access, await accessWithUserRules(member, settings.draining === true)],
    [layout.settings, userDatabaseSettingsText(places, socketFolder, own, certificate)],
  ]);
}

async function accessWithUserRules(member: MemberFiles, draining: boolean): Promise<string> {
  const places = await readUserConfigPaths(member.dataFolder);
  const { members, listenAddress, passwordFile } = member;
  const own =
    passwordFile === undefined || listenAddress === undefined
      ? agentAccess(members, listenAddress)
      : passwordAgentAccess(members, listenAddress, isPeerTrafficEncrypted() ? "hostssl" : "host");
  return userDatabaseAccessText(places, own, await readText(places.access), draining);
}

const currentAccessRules = async (member: MemberFiles, draining: boolean): Promise<string> =>
  member.yours === true
    ? await accessWithUserRules(member, draining)
    : managedAccessText(
        member.members,
        member.listenAddress,
        draining,
        (await readText(postgresqlLayout(member.dataFolder).access)) ?? "",
      );

/** Brings pg_hba.conf up to date with the plan's sites and the user's rules. Returns whether the engine has to reload it. */
export const refreshAccessRules = (member: MemberFiles): Promise<boolean> =>
  writing(async () => {
    const { settings, access } = postgresqlLayout(member.dataFolder);
    const text = await readText(settings);
    return (
      text !== null && (await writeIfChanged([[access, await currentAccessRules(member, isDraining(text))]]))
    );
  });

/** Changes only the drain state. The synchronous standbys stay as they were last written. */
export const writeDrainState = (member: MemberFiles, draining: boolean): Promise<void> =>
  writing(async () => {
    const layout = postgresqlLayout(member.dataFolder);
    const text = (await readText(layout.settings)) ?? "";
    await writeIfChanged([
      [layout.access, await currentAccessRules(member, draining)],
      [layout.settings, withDraining(text, draining)],
    ]);
  });
