// Restores a backup as a stopped member's data. The backup includes Outlast's tables and accounts, and the settings of
// the site where it was taken.
import { mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { restoreIntoStaging } from "../../shared/staged-restore.ts";
import type { RestoreInto, ActionProof } from "../../contracts/engine.ts";
import { refuseIfRunning, describeMemberData } from "../../shared/stopped-member.ts";
import { withMaintenanceServer } from "./maintenance-server.ts";
import { startBinlogAt, hasMariadbData, mariadbPid, installCopy } from "./initialise.ts";
import { writeClusterIdentity } from "./identity.ts";
import { mariadbLayout } from "../layout.ts";
import { writeUserConfig } from "../config/managed-files.ts";
import { readStoredTexts } from "../replication/stored-texts.ts";
import { storedUserSettings } from "../replication/user-database-maintenance.ts";
import type { ActionContext } from "../replication/action-context.ts";

export async function restoreMariadbMember(
  { installed, member, clock, signal }: ActionContext,
  bring: RestoreInto,
): Promise<Outcome<ActionProof>> {
  const stopped = refuseIfRunning(member, await mariadbPid(member));
  if (stopped.kind !== "done") return stopped;
  if (await hasMariadbData(member.dataFolder))
    return definiteFailure(
      "DATA_PRESENT",
      "the data directory already contains data",
      describeMemberData(member),
      "start the member on its existing data instead",
    );
  const made = `${mariadbLayout(member.dataFolder).data}.new`;
  await makeDirectory(member.dataFolder);
  const brought = await restoreIntoStaging(made, bring, { remove: () => removeTree(made) }, signal);
  if (brought.kind !== "done") return brought;
  try {
    const read = await withMaintenanceServer(
      { installed, member: { ...member, yours: false }, data: made, clock }, // the user's settings are not extracted yet
      signal,
      async (connections, _socket, bounded) => {
        const kept = await readStoredTexts(connections, bounded);
        if (kept.kind !== "done") return kept;
        const settings = storedUserSettings(kept.value);
        return mapOutcome(await startBinlogAt(connections, bounded), (begun) => ({ ...begun, settings }));
      },
    );
    if (read.kind !== "done") return read;
    const { identity, settings } = read.value;
    await writeClusterIdentity(made, identity);
    if (member.yours === true) await writeUserConfig(member, settings);
    return await installCopy(member, made, null, `restored from ${brought.value}`, read.value);
  } finally {
    await removeTree(made);
  }
}
