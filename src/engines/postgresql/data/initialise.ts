// Bootstraps, restores or reseeds a stopped member's data. New data is built in a staging directory, and the old data
// is removed only when the new is complete.
import { rename, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import {
  makeDirectory,
  readText,
  removeTree,
  fileSize,
  writeFileAtomic,
  listDirectory,
} from "../../../platform/runtime/files/files.ts";
import type {
  TransferProgress,
  RestoreInto,
  EngineInstallation,
  MemberSpec,
  ActionProof,
  ReplicationAction,
} from "../../contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { pollUntilObserved } from "../../shared/running-member.ts";
import { ledgerPasswordStatements, requirePassword } from "../connection/agent-role.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { listKeptDirectories, requireCloneSpace } from "../../shared/clone-space.ts";
import { bytesToLsn, postmasterPid, readControlData } from "./control-data.ts";
import { postgresqlBinary } from "../launch.ts";
import { AGENT_ROLE, LEDGER_DATABASE, postgresqlLayout, MAINTENANCE_DATABASE } from "../layout.ts";
import { restoreIntoStaging } from "../../shared/staged-restore.ts";
import { refuseIfRunning, runEngineTool, describeMemberData } from "../../shared/stopped-member.ts";
import { readConfigCopy } from "../config/config-copy.ts";
import { createWalDirectory } from "../wal/wal-directory.ts";
import { prepareStagingDirectory, resolveDataDirectory, resolveWalDirectory } from "./data-location.ts";
import { writeManagedSettings } from "../config/managed-files.ts";
import { BOOTSTRAP_STATEMENTS, LEDGER_DDL, CREATE_OUTLAST_DATABASE, singleUserInput } from "../schema.ts";
import {
  cloneConninfo,
  withoutReplicationSettings,
  cloneApplicationName,
} from "../config/managed-settings.ts";
import { findSiteLocalFiles, forgetProtectedFiles, writeSiteLocalFiles } from "../config/site-local-files.ts";
import { removeDataDirectory, tablespaceMappings, userTablespaceLocations } from "./tablespaces.ts";
import { createUserConfigFiles, readSourceUserConfig } from "../config/copy-user-files.ts";
import { CREATE_AGENT_ROLE, SUPERUSER_ROLE } from "../config/user-config.ts";
import { postgresqlPeerOptions, startAgentRolePool } from "../connection/agent-pool.ts";

/** Extracts the bytes copied from a tool's last --progress line. Pure. */
export function parseCopiedBytes(output: string): number | null {
  const last = [...output.matchAll(/(\d+)\/\d+ kB/g)].at(-1)?.[1];
  return last === undefined ? null : Number(last) * 1024;
}

/** Forwards the progress that such a tool prints every second. */
export const forwardToolProgress =
  (onProgress: TransferProgress = () => undefined) =>
  (output: string): void => {
    const last = [...output.matchAll(/(\d+)\/(\d+) kB/g)].at(-1);
    if (last !== undefined) onProgress(Number(last[1]) * 1024, Number(last[2]) * 1024);
  };

export const runPostgresTool = (
  argv: readonly string[],
  member: Pick<MemberSpec, "name" | "memberDirectory" | "lockFd">,
  signal: AbortSignal,
  io?: Parameters<typeof runEngineTool>[4],
) => runEngineTool(argv, member, { LC_ALL: "C", PGCONNECT_TIMEOUT: "5" }, signal, io);

/** Data left by an interrupted rewind does not count, because it can only be reseeded. */
export async function hasPostgresqlData(memberDirectory: string): Promise<boolean> {
  const { data, rewindMarker } = postgresqlLayout(memberDirectory);
  return (await readText(rewindMarker)) === null && (await readText(`${data}/PG_VERSION`)) !== null;
}

async function stoppedProof(
  what: string,
  installed: EngineInstallation,
  member: MemberSpec,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const control = await readControlData(installed, member, signal);
  if (control.kind !== "done") return control;
  const { timeline, checkpoint, system } = control.value;
  return done({
    what: `${what}, cluster ${system}, timeline ${timeline}, checkpoint at ${bytesToLsn(checkpoint)}`,
    timeline,
    position: checkpoint,
  });
}

/**
 * Removes the source's replication settings, which would override this member's. Its other settings are needed here
 * too.
 */
export async function dropReplicationSettings(data: string): Promise<void> {
  const file = `${data}/postgresql.auto.conf`;
  await writeFileAtomic(file, withoutReplicationSettings((await readText(file)) ?? ""));
}

/** Returns an empty staging location next to the data directory. */
async function createStagingDirectory({
  memberDirectory,
}: Pick<MemberSpec, "memberDirectory">): Promise<string> {
  const staging = await stagingPath(memberDirectory);
  await removeDataDirectory(staging, memberDirectory);
  await prepareStagingDirectory(memberDirectory, staging);
  return staging;
}

const stagingPath = async (memberDirectory: string) => `${await resolveDataDirectory(memberDirectory)}.new`;

async function installStagedData(
  member: Pick<MemberSpec, "memberDirectory" | "hasUserDatabases">,
  staging: string,
): Promise<void> {
  const { rewindMarker } = postgresqlLayout(member.memberDirectory);
  if (member.hasUserDatabases === true)
    await writeSiteLocalFiles(await findSiteLocalFiles(member.memberDirectory), staging);
  await dropReplicationSettings(staging);
  if (await hasOldData(member.memberDirectory)) await writeFileAtomic(rewindMarker, SWAPPING);
  await swap(member.memberDirectory, staging);
}

/** Written to the file `rewindMarker` when the new data is complete and the old data may be partly removed. */
const SWAPPING = "swapping\n";

const hasOldData = async (memberDirectory: string): Promise<boolean> =>
  (await fileSize(`${postgresqlLayout(memberDirectory).data}/PG_VERSION`)) !== null;

/** May be repeated after an interruption. */
async function swap(memberDirectory: string, staging: string): Promise<void> {
  const dataPath = await resolveDataDirectory(memberDirectory);
  if ((await fileSize(staging)) !== null) {
    await removeDataDirectory(dataPath, memberDirectory);
    await rename(staging, dataPath);
  }
  await forgetProtectedFiles(memberDirectory);
  await removeTree(postgresqlLayout(memberDirectory).rewindMarker);
}

type BootstrapStatements = readonly (readonly [database: string, statements: readonly string[]])[];
const USER_DATABASE_BOOTSTRAP: BootstrapStatements = [
  [MAINTENANCE_DATABASE, [CREATE_AGENT_ROLE, CREATE_OUTLAST_DATABASE]],
];

async function bootstrapStatements(
  member: MemberSpec,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome<BootstrapStatements>> {
  if (member.hasUserDatabases === true) return done(USER_DATABASE_BOOTSTRAP);
  const what = "the replication password";
  const password = await pollUntilObserved(
    what,
    () => requirePassword(member),
    () => true,
    member.name,
    clock,
    signal,
  );
  if (password.kind !== "done") return password;
  const passwords = password.value === undefined ? [] : await ledgerPasswordStatements(password.value);
  return done([...BOOTSTRAP_STATEMENTS, [LEDGER_DATABASE, [...LEDGER_DDL, ...passwords]]]);
}

export async function bootstrapPostgresql(
  installed: EngineInstallation,
  member: MemberSpec,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const where = describeMemberData(member);
  const stopped = refuseIfRunning(member, await postmasterPid(member));
  if (stopped.kind !== "done") return stopped;
  if ((await readText(`${postgresqlLayout(member.memberDirectory).data}/PG_VERSION`)) !== null)
    return definiteFailure(
      "DATA_PRESENT",
      "the data directory already contains a cluster",
      where,
      "start the member on its existing data instead",
    );
  await makeDirectory(member.memberDirectory);
  const staging = await createStagingDirectory(member);
  if (member.hasUserDatabases === true) await createUserConfigFiles(member.memberDirectory, null);
  await writeManagedSettings(member, { primaryAddress: null, acknowledgement: { count: 0, members: [] } });
  const initdb = [
    postgresqlBinary(installed, "initdb"),
    `--pgdata=${staging}`,
    `--username=${member.hasUserDatabases === true ? SUPERUSER_ROLE : AGENT_ROLE}`,
    "--auth=trust", // replaced by Outlast's pg_hba.conf
    "--data-checksums", // pg_rewind needs them, and they detect disk corruption
    "--encoding=UTF8",
    "--locale=C", // sorts alike at every site
    ...(member.hasUserDatabases === true ? ["--lc-ctype=C.UTF-8"] : []), // with C, upper() and ILIKE handle only ASCII
    "--wal-segsize=4", // a promotion copies and syncs one segment: 56 ms instead of 79 (three runs each)
    "--no-instructions",
    ...(member.unsafeNoFsync === true ? ["--no-sync"] : []),
  ];
  const initialised = await runPostgresTool(initdb, member, signal);
  if (initialised.kind !== "done") return initialised;
  const bootstrap = await bootstrapStatements(member, clock, signal);
  if (bootstrap.kind !== "done") return bootstrap;
  for (const [database, statements] of bootstrap.value) {
    const single = [postgresqlBinary(installed, "postgres"), "--single", "-j", "-D", staging];
    const argv = [...single, "-c", "exit_on_error=on", "-c", "jit=off", database];
    const filled = await runPostgresTool(argv, member, signal, { input: singleUserInput(statements) });
    if (filled.kind !== "done") return filled;
  }
  await installStagedData(member, staging);
  return await stoppedProof("founded", installed, member, signal);
}

export async function restorePostgresqlMember(
  installed: EngineInstallation,
  member: MemberSpec,
  restoreInto: RestoreInto,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const stopped = refuseIfRunning(member, await postmasterPid(member));
  if (stopped.kind !== "done") return stopped;
  if (await hasPostgresqlData(member.memberDirectory))
    return definiteFailure(
      "DATA_PRESENT",
      "the data directory already contains data",
      describeMemberData(member),
      "start the member on its existing data instead",
    );
  await makeDirectory(member.memberDirectory);
  const staging = await stagingPath(member.memberDirectory);
  const { rewindMarker } = postgresqlLayout(member.memberDirectory);
  if ((await readText(rewindMarker)) === SWAPPING) await writeFileAtomic(rewindMarker, ""); // `staging` is about to be incomplete
  const remove = () => removeDataDirectory(staging, member.memberDirectory);
  const restored = await restoreIntoStaging(
    staging,
    restoreInto,
    { remove, make: () => prepareStagingDirectory(member.memberDirectory, staging) },
    signal,
  );
  if (restored.kind !== "done") return restored;
  const userConfig = member.hasUserDatabases === true ? await readConfigCopy(staging) : null;
  if (member.hasUserDatabases === true) await createUserConfigFiles(member.memberDirectory, userConfig);
  await writeManagedSettings(member, { primaryAddress: null, acknowledgement: { count: 0, members: [] } });
  await installStagedData(member, staging);
  const settings =
    member.hasUserDatabases === true && userConfig === null
      ? ", without its postgresql.conf and pg_hba.conf"
      : "";
  return await stoppedProof(`restored from ${restored.value}${settings}`, installed, member, signal);
}

export async function reseedPostgresql(
  installed: EngineInstallation,
  member: MemberSpec,
  { source, onProgress, keepsLocations }: Extract<ReplicationAction, { kind: "reseed" }>,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const stopped = refuseIfRunning(member, await postmasterPid(member));
  if (stopped.kind !== "done") return stopped;
  await makeDirectory(member.memberDirectory);
  if ((await readText(postgresqlLayout(member.memberDirectory).rewindMarker)) === SWAPPING) {
    await swap(member.memberDirectory, await stagingPath(member.memberDirectory));
    // The clone may be of an earlier primary, so it is compared with the source like any other data before it streams.
    await writeManagedSettings(member, { primaryAddress: null, acknowledgement: { count: 0, members: [] } });
    return await stoppedProof("completed an interrupted reseed", installed, member, signal);
  }
  const userConfig =
    member.hasUserDatabases === true ? await readSourceUserConfig(member, source, signal) : null;
  if (userConfig !== null && userConfig.kind !== "done") return userConfig;
  const staging = await createStagingDirectory(member);
  const keptDirectories = await listKeptDirectories(member.memberDirectory);
  const spaceCheck =
    keptDirectories.length > 0 || (await hasOldData(member.memberDirectory))
      ? await checkCloneSpace(member, source, signal)
      : null;
  if (spaceCheck !== null && spaceCheck.kind !== "done") return spaceCheck;
  const occupiedLocations =
    keepsLocations === true ? await userTablespaceLocations(member.memberDirectory) : [];
  if (occupiedLocations.length > 0)
    return definiteFailure(
      "NO_SPACE_FOR_CLONE",
      `the old data occupies the tablespace locations that the clone needs: ${occupiedLocations.join(", ")}`,
      describeMemberData(member),
      "discard the old data first",
    );
  const mappings = await tablespaceMappings(member, source, signal);
  if (mappings.kind !== "done") return mappings;
  const walHome = await resolveWalDirectory(member.memberDirectory);
  const walDirectory = walHome === null ? null : await createWalDirectory(member.memberDirectory, walHome);
  const argv = [
    postgresqlBinary(installed, "pg_basebackup"),
    `--pgdata=${staging}`,
    `--dbname=${cloneConninfo(source.address, member)} application_name=${cloneApplicationName(member.name)}`,
    "--no-password",
    ...mappings.value,
    ...(walDirectory === null ? [] : [`--waldir=${walDirectory}`]),
    "--wal-method=stream",
    "--checkpoint=fast",
    "--progress",
    ...(member.unsafeNoFsync === true ? ["--no-sync"] : []),
  ];
  const copied = await runPostgresTool(argv, member, signal, {
    onStderr: forwardToolProgress(onProgress),
    killsChildren: true, // the process that streams WAL does not notice its parent's death
  });
  if (copied.kind !== "done") {
    await removeDataDirectory(staging, member.memberDirectory);
    if (walDirectory !== null) await removeTree(walDirectory);
    return copied;
  }
  if (userConfig?.kind === "done") await createUserConfigFiles(member.memberDirectory, userConfig.value);
  await writeManagedSettings(member, {
    primaryAddress: source.address,
    acknowledgement: { count: 0, members: [] },
  });
  await installStagedData(member, staging);
  const proof = await stoppedProof(`cloned from ${source.name}`, installed, member, signal);
  if (proof.kind !== "done") return proof;
  return done({ ...proof.value, copiedBytes: parseCopiedBytes(copied.value.stderr) });
}

// Checks that a clone of the source fits beside the data that it will replace, on every file system that it is written to.

const SIZES =
  "SELECT pg_tablespace_location(oid) AS location, pg_tablespace_size(oid) AS bytes FROM pg_tablespace";

const nearestExisting = async (path: string): Promise<string> =>
  (await fileSize(path)) === null ? await nearestExisting(dirname(path)) : path;

/** Mirrors tablespaces.ts: a location that is in use is replaced by one next to the member's directory. */
async function targetOf(location: string, memberDirectory: string): Promise<string> {
  if (location === "" || !location.startsWith("/"))
    return dirname(await resolveDataDirectory(memberDirectory));
  return (await listDirectory(location)).length > 0
    ? dirname(memberDirectory)
    : await nearestExisting(location);
}

async function checkCloneSpace(
  member: MemberSpec,
  source: Pick<MemberSpec, "name" | "address">,
  signal: AbortSignal,
): Promise<Outcome> {
  await using connections = startAgentRolePool(postgresqlPeerOptions(source, member), 1);
  const reply = await connections.query({ name: null, text: SIZES, readOnly: true }, signal);
  if (reply.kind !== "done") return reply;
  const byDevice = new Map<number, { readonly path: string; readonly bytes: number }>();
  for (const row of reply.value) {
    const path = await targetOf(String(row["location"]), member.memberDirectory);
    const { dev } = await stat(path);
    byDevice.set(dev, { path, bytes: (byDevice.get(dev)?.bytes ?? 0) + Number(row["bytes"]) });
  }
  for (const { path, bytes } of byDevice.values()) {
    const spaceCheck = await requireCloneSpace(member, source, path, bytes);
    if (spaceCheck.kind !== "done") return spaceCheck;
  }
  return done(undefined);
}
