// Restores a backup as a stopped member's data. The backup includes Outlast's tables and accounts, and the settings of
// the site where it was taken.
import { mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { restoreIntoStaging } from "../../shared/staged-restore.ts";
import type { RestoreInto, ActionProof, MemberSpec } from "../../contracts/engine.ts";
import { refuseIfRunning, describeMemberData } from "../../shared/stopped-member.ts";
import { withMaintenanceServer } from "./maintenance-server.ts";
import { startBinlogAt, hasMariadbData, mariadbPid, installLoadedData } from "./initialise.ts";
import { writeClusterIdentity } from "./identity.ts";
import { mariadbLayout } from "../layout.ts";
import { setManagedPasswords } from "../config/managed-accounts.ts";
import { requireCredentials, writeUserConfig } from "../config/managed-files.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { readStoredTexts } from "../replication/stored-texts.ts";
import { storedUserSettings } from "../replication/user-database-maintenance.ts";
import type { ActionContext } from "../replication/action-context.ts";

/** The backup may be from before 'outlast secure' replaced the sites' password. */
async function updatePassword(
  member: MemberSpec,
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<Outcome<unknown>> {
  const credentials = await requireCredentials(member);
  if (credentials.kind !== "done" || credentials.value === null) return credentials;
  // The server has started without its accounts. Open sessions keep their privileges.
  const loaded = await connections.query({ text: "FLUSH PRIVILEGES" }, signal);
  return loaded.kind === "done"
    ? await setManagedPasswords(connections, [credentials.value.password], signal)
    : loaded;
}

export async function restoreMariadbMember(
  { installed, member, clock, signal }: ActionContext,
  restoreInto: RestoreInto,
): Promise<Outcome<ActionProof>> {
  const stopped = refuseIfRunning(member, await mariadbPid(member));
  if (stopped.kind !== "done") return stopped;
  if (await hasMariadbData(member.memberDirectory))
    return definiteFailure(
      "DATA_PRESENT",
      "the data directory already contains data",
      describeMemberData(member),
      "start the member on its existing data instead",
    );
  const stagingDirectory = `${mariadbLayout(member.memberDirectory).datadir}.new`;
  await makeDirectory(member.memberDirectory);
  const restored = await restoreIntoStaging(
    stagingDirectory,
    restoreInto,
    { remove: () => removeTree(stagingDirectory) },
    signal,
  );
  if (restored.kind !== "done") return restored;
  try {
    const read = await withMaintenanceServer(
      {
        installed,
        member: { ...member, hasUserDatabases: false }, // the user's settings are not extracted yet
        datadir: stagingDirectory,
        settings: { "skip-grant-tables": "ON" },
        clock,
      },
      signal,
      async (connections, _socket, serverSignal) => {
        const storedTexts = await readStoredTexts(connections, serverSignal);
        if (storedTexts.kind !== "done") return storedTexts;
        const settings = storedUserSettings(storedTexts.value);
        const updated = await updatePassword(member, connections, serverSignal);
        if (updated.kind !== "done") return updated;
        return mapOutcome(await startBinlogAt(connections, serverSignal), (loaded) => ({
          ...loaded,
          settings,
        }));
      },
    );
    if (read.kind !== "done") return read;
    const { identity, settings } = read.value;
    await writeClusterIdentity(stagingDirectory, identity);
    if (member.hasUserDatabases === true) await writeUserConfig(member, settings);
    return await installLoadedData(
      member,
      stagingDirectory,
      null,
      `restored from ${restored.value}`,
      read.value,
    );
  } finally {
    await removeTree(stagingDirectory);
  }
}
