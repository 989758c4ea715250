// Adopts an existing server. Each step is idempotent, so an interrupted adoption resumes when it is run again:
//
//   write the record ─► link to the data ─► stop the server ─► disable start at boot
//     ─► move the data into a subdirectory, if its directory cannot be replaced ─► remove overriding settings
//     ─► create role and database (primary) ─► record completion
//
// A standby keeps its upstream server, until its agent moves it to the plan's primary (former-upstream.ts).
import { chmod, chown, realpath, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fencedEngineAddress } from "../../../core/plan/site-address.ts";
import { done, type Failure, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { foreignOwner, enginePasswordFile } from "../../../platform/runtime/files/file-owner.ts";
import type { EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { postmasterPid } from "../data/control-data.ts";
import { removeRestoreOverrides } from "../config/restore-overrides.ts";
import { postgresqlLayout } from "../layout.ts";
import { writeManagedSettings } from "../config/managed-files.ts";
import { linkDataDirectory, createMemberDirectory } from "../data/data-location.ts";
import { POSTGRESQL_PORTS } from "../ports.ts";
import { userConfigPathsFile, formatUserConfigPaths } from "../config/user-config.ts";
import { disabledStartConf } from "./debian.ts";
import type { InspectedData, InspectedServer } from "./inspect-server.ts";
import {
  dataSubdirectory,
  usesDataSubdirectory,
  pathInSubdirectory,
  pathOutsideSubdirectory,
  moveIntoSubdirectory,
} from "./data-subdirectory.ts";
import { createOutlastObjects } from "./outlast-objects.ts";
import { type AdoptionRecord, readAdoptionRecord, writeAdoptionRecord } from "./record.ts";
import { autoConfConflicts } from "./describe-changes.ts";
import { removeAutoConfConflicts } from "./former-upstream.ts";
import { stopUnmanagedServer } from "./stop-server.ts";
import { ifMissing, ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";

export interface Adoption {
  readonly installed: EngineInstallation;
  readonly site: string;
  /** The agent's directory, which contains the member's. */
  readonly agentDirectory: string;
  readonly members: MemberSpec["members"];
  /** The address of the plan's initial primary; null for that site itself. */
  readonly primaryAddress: string | null;
  readonly data: InspectedData;
  readonly server: InspectedServer;
  readonly lockFd: number;
}

export const memberDirectoryOf = (agentDirectory: string): string => join(agentDirectory, "member");

/** Lets the engine's user traverse the agent's directory, without access to its files. */
async function grantGroupAccess(agentDirectory: string, gid: number): Promise<void> {
  const { uid, mode } = await stat(agentDirectory);
  if ((mode & 0o001) !== 0) return;
  await chown(agentDirectory, uid, gid);
  await chmod(agentDirectory, (mode & 0o777) | 0o010);
}

const newRecord = ({ data, server }: Adoption): AdoptionRecord => ({
  dataPath: data.isUnmovable ? dataSubdirectory(data.path) : data.path,
  home: data.isUnmovable ? data.path : null,
  log: data.walDirectory,
  system: server.systemIdentifier,
  settings: data.isUnmovable ? pathInSubdirectory(data.path, server.configFile) : server.configFile,
  access: data.isUnmovable ? pathInSubdirectory(data.path, server.hbaFile) : server.hbaFile,
  followed: data.isStandby ? server.primaryConninfo : null,
  slot: data.isStandby ? server.primarySlotName : "",
  keepsUpstream: data.isStandby && server.primaryConninfo !== "",
  slotRemains: false,
  altered: autoConfConflicts(data.autoConf),
  startConf: data.debian?.startConf ?? null,
  entries: false,
  isBootstrapped: false,
  adopted: false,
  leaving: null,
});

/** Fails if the directory already holds another adopted server or Outlast's own data. */
export async function refuseOccupied(agentDirectory: string, dataPath: string): Promise<Failure | null> {
  const memberDirectory = memberDirectoryOf(agentDirectory);
  const existingRecord = await readAdoptionRecord(memberDirectory);
  const { data } = postgresqlLayout(memberDirectory);
  const versionFile = await stat(join(data, "PG_VERSION")).catch(ifMissing(null));
  if (
    existingRecord === null
      ? versionFile === null
      : [existingRecord.dataPath, existingRecord.home].includes(dataPath)
  )
    return null;
  return {
    code: "AGENT_HAS_DATA",
    definite: true,
    what:
      existingRecord === null
        ? "this site already has data"
        : `this site has already adopted ${existingRecord.dataPath}`,
    where: memberDirectory,
    next: "specify another directory with --agent-data, or run 'outlast release' first",
  };
}

/**
 * Locates the data and settings of the given directory. An interrupted adoption may have begun to move them, and `completeMove`
 * completes that move. `settings` is null if none were recorded.
 */
export async function locateServerFiles(
  givenPath: string,
  record: AdoptionRecord | null,
  completeMove: boolean,
): Promise<{ readonly data: string; readonly settings: string | null }> {
  if (record === null) return { data: givenPath, settings: null };
  const { home, settings } = record;
  if (home === null || (await realpath(givenPath).catch(ifMissing(null))) !== home)
    return { data: givenPath, settings };
  if (!(await usesDataSubdirectory(home)))
    return { data: givenPath, settings: pathOutsideSubdirectory(home, settings) };
  if (completeMove) await moveIntoSubdirectory(home);
  return { data: dataSubdirectory(home), settings };
}

export async function adoptPostgresql(
  adoption: Adoption,
  log: (line: string) => void,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome> {
  const { installed, site, agentDirectory, data, primaryAddress, lockFd } = adoption;
  const memberDirectory = memberDirectoryOf(agentDirectory);
  const owner = await foreignOwner(data.path);
  await createMemberDirectory(owner, memberDirectory);
  if (owner !== null) await grantGroupAccess(agentDirectory, owner.gid);
  let record = (await readAdoptionRecord(memberDirectory)) ?? newRecord(adoption);
  const updateRecord = async (changes: Partial<AdoptionRecord>) => {
    record = { ...record, ...changes };
    await writeAdoptionRecord(memberDirectory, record);
  };
  await updateRecord({ slotRemains: record.slot !== "" && record.followed !== "" });
  await linkDataDirectory(memberDirectory, data.path);

  const stopped = await stopUnmanagedServer(memberDirectory, data.debian, clock, signal);
  if (stopped.kind !== "done") return stopped;
  log("stopped the server");
  if (record.startConf !== null)
    await writeFileAtomic(record.startConf.file, disabledStartConf(record.startConf.text));
  const { dataPath, settings: configFile, access, home } = record;
  if (home !== null) {
    await moveIntoSubdirectory(home);
    await linkDataDirectory(memberDirectory, dataPath);
  }
  await removeRestoreOverrides(dataPath);
  await removeAutoConfConflicts(dataPath, record.keepsUpstream);

  const member = { name: site, memberDirectory, lockFd };
  if (primaryAddress === null) {
    const stoppedServer = { installed, member, dataPath, configFile };
    const created = await createOutlastObjects(
      stoppedServer,
      record.entries,
      () => updateRecord({ entries: true }),
      signal,
    );
    if (created.kind !== "done") return created;
    log("created Outlast's role and database");
  }
  const restartedPid = await postmasterPid({ memberDirectory });
  if (restartedPid !== null)
    return definiteFailure(
      "SERVER_STARTED_AGAIN",
      `the server was restarted during the adoption, as process ${restartedPid}`,
      dataPath,
      "disable whatever restarts the server, then run this command again; 'outlast release' undoes the partial adoption",
    );
  await writeFileAtomic(
    userConfigPathsFile(memberDirectory),
    formatUserConfigPaths({ settings: configFile, access }),
  );
  const listenOptions = {
    listenAddress: fencedEngineAddress(adoption.members[0]?.address ?? ""),
    replicationPort: POSTGRESQL_PORTS.replication,
  };
  await writeManagedSettings(
    {
      ...member,
      ...listenOptions,
      members: adoption.members,
      hasUserDatabases: true,
      passwordFile: enginePasswordFile(memberDirectory),
    },
    { primaryAddress, acknowledgement: { count: 0, members: [] }, keepsUpstream: record.keepsUpstream },
  );
  await updateRecord({ adopted: true });
  return done(undefined);
}

/** Returns the nearest existing ancestor, to check whether the engine's user can reach the agent's directory. */
export async function nearestExistingDirectory(path: string): Promise<string> {
  const parent = dirname(path);
  return (await stat(parent).catch(ifMissingOrForbidden(null))) === null
    ? await nearestExistingDirectory(parent)
    : parent;
}
