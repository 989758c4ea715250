// Turns a member into an ordinary server that starts without Outlast. Each step is idempotent, and `removeMemberDirectory` removes the
// record last.
import { rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { readText, removeTree, fileSize, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { EngineInstallation } from "../../contracts/engine.ts";
import { runPostgresTool } from "../data/initialise.ts";
import { postgresqlBinary } from "../launch.ts";
import { AGENT_ROLE, CONFIG_COPY_FILE, OUTLAST_DATABASE } from "../layout.ts";
import { postgresqlLiteral } from "../literal.ts";
import type { PostgresqlBinaryName } from "../provision/provision.ts";
import { lowLimits } from "../config/standby-limits.ts";
import { withoutReplicationSettings } from "../config/managed-settings.ts";
import { restoreWalLocation } from "../wal/wal-directory.ts";
import { removeDivergenceSlots } from "../config/site-local-files.ts";
import { STANDBY_LIMIT_SETTINGS } from "../config/user-config.ts";
import type { ReleasedRole } from "./decide-release.ts";
import { pathOutsideSubdirectory, moveOutOfSubdirectory } from "./data-subdirectory.ts";
import { dropOutlastObjects } from "./outlast-objects.ts";
import { type AdoptionRecord, writeAdoptionRecord } from "./record.ts";
import { maskConninfoPassword } from "./describe-changes.ts";
import { stopUnmanagedServer } from "./stop-server.ts";

export interface ReleaseRequest {
  readonly installed: EngineInstallation;
  readonly site: string;
  readonly memberDirectory: string;
  readonly adoptionRecord: AdoptionRecord;
  readonly releasedRole: Exclude<ReleasedRole, { kind: "refused" }>;
  readonly lockFd: number;
}

/** A standby that never left its upstream server goes on using its slot there. */
const usesFormerSlot = (
  { keepsUpstream }: AdoptionRecord,
  releasedRole: ReleaseRequest["releasedRole"],
): boolean => keepsUpstream && releasedRole.kind === "standby" && releasedRole.connection === "";

/** Restores the saved ALTER SYSTEM settings if they fit the server's new role. Pure. */
export function restoredAutoConf(
  text: string,
  adopted: AdoptionRecord,
  releasedRole: ReleaseRequest["releasedRole"],
  limitLines: readonly string[] = [],
): string {
  const originalRole = adopted.followed === null ? "primary" : "standby";
  const follows = releasedRole.kind === "standby" && releasedRole.connection !== "";
  const savedLines = originalRole === releasedRole.kind ? adopted.altered : [];
  // The old slot is usually gone, even if the server's own file names it. A standby of a new source also drops its
  // recovery target.
  const keepsSlot = usesFormerSlot(adopted, releasedRole);
  const obsoleteSetting = follows ? /^\s*(?:primary|recovery)_/i : /^\s*primary_slot_name\b/i;
  const kept = savedLines.filter((line) => keepsSlot || !obsoleteSetting.test(line));
  const newLines = [
    ...(follows ? [`primary_conninfo = ${postgresqlLiteral(releasedRole.connection)}`] : []),
    ...(adopted.slot !== "" && releasedRole.kind === "standby" && !keepsSlot
      ? ["primary_slot_name = ''"]
      : []),
  ];
  const added = [...kept, ...newLines, ...limitLines];
  const currentLines = withoutReplicationSettings(text)
    .split("\n")
    .filter((line) => !(adopted.keepsUpstream && adopted.altered.includes(line)));
  const lines = [...currentLines.filter((line) => !added.includes(line)), ...added];
  return `${lines.filter((line) => line !== "").join("\n")}\n`;
}

export function describeRelease({
  site,
  memberDirectory,
  adoptionRecord,
  releasedRole,
}: Omit<ReleaseRequest, "installed" | "lockFd">): string[] {
  const { startConf, altered, home } = adoptionRecord;
  const [dataPath, settings, access] = [
    adoptionRecord.dataPath,
    adoptionRecord.settings,
    adoptionRecord.access,
  ].map((path) => (home === null ? path : pathOutsideSubdirectory(home, path)));
  // Debian's tools move the configuration of a server that Outlast bootstrapped, so the command names it at the end.
  const configuredBy = adoptionRecord.isBootstrapped ? "" : `, configured by ${settings} and ${access}`;
  const restoredLines = releasedRole.kind === "primary" && adoptionRecord.followed === null ? altered : [];
  return [
    `PostgreSQL in ${dataPath} is no longer part of the plan: it is now an unmanaged ${releasedRole.kind === "primary" ? "server" : "standby"}${configuredBy}.`,
    releasedRole.kind === "primary" && !adoptionRecord.entries && adoptionRecord.followed === null
      ? "The adoption had not created any role or database, so none has been removed."
      : releasedRole.kind === "primary"
        ? `Outlast's role ${AGENT_ROLE}, its database ${OUTLAST_DATABASE} and its replication slots have been removed.`
        : releasedRole.connection === ""
          ? "It is set to replicate from its previous upstream server, using its own settings."
          : `It is set to replicate using primary_conninfo "${maskConninfoPassword(releasedRole.connection)}".`,
    releasedRole.kind === "primary"
      ? "Outlast no longer makes commits wait for a standby, and no longer retains WAL for one. If you need either, check synchronous_standby_names and your replication slots."
      : "That connection has not been tested, and the upstream server's own pg_hba.conf must admit it. After starting this server, check that pg_stat_replication on the upstream server lists it.",
    ...(adoptionRecord.slotRemains && !usesFormerSlot(adoptionRecord, releasedRole)
      ? [
          `Its replication slot ${adoptionRecord.slot} is no longer used, but still retains WAL. Drop it on the former upstream server: SELECT pg_drop_replication_slot('${adoptionRecord.slot}')`,
        ]
      : []),
    ...restoredLines.map(
      (line) => `This ALTER SYSTEM setting is in effect again: ${maskConninfoPassword(line)}`,
    ),
    ...(startConf === null
      ? []
      : [`${startConf.file} has been restored, so Debian starts the server at boot if it did before.`]),
    `${memberDirectory} has been removed, and the state of the agent at ${site} has been moved aside. The data is kept.`,
    "The fencing firewall rules and routes have been removed, so only the server's pg_hba.conf controls access.",
  ];
}

/**
 * A standby does not start with lower limits than its last primary had. Returns a line for each setting that is too
 * low.
 */
async function restoreLimits(
  { installed, site, memberDirectory, adoptionRecord, lockFd }: ReleaseRequest,
  signal: AbortSignal,
): Promise<Outcome<readonly string[]>> {
  const member = { name: site, memberDirectory, lockFd };
  const runTool = async (program: PostgresqlBinaryName, ...args: readonly string[]) =>
    await runPostgresTool(
      [postgresqlBinary(installed, program), "-D", adoptionRecord.dataPath, ...args],
      member,
      signal,
    );
  const control = await runTool("pg_controldata");
  if (control.kind !== "done") return control;
  const currentLimits: string[] = [];
  for (const [label, setting] of STANDBY_LIMIT_SETTINGS) {
    const locationSettings = [
      `config_file=${adoptionRecord.settings}`,
      `data_directory=${adoptionRecord.dataPath}`,
    ];
    const result = await runTool(
      "postgres",
      ...locationSettings.flatMap((each) => ["-c", each]),
      "-C",
      setting,
    );
    if (result.kind !== "done") return result;
    currentLimits.push(`${label}: ${result.value.stdout.trim()}`);
  }
  const tooLow = lowLimits(currentLimits.join("\n"), control.value.stdout);
  return done(tooLow.map(({ setting, required }) => `${setting} = ${required}`));
}

export async function releasePostgresql(
  request: ReleaseRequest,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome> {
  const { memberDirectory, adoptionRecord, releasedRole } = request;
  const { dataPath, home, startConf } = adoptionRecord;
  await writeAdoptionRecord(memberDirectory, { ...adoptionRecord, leaving: releasedRole });
  // An earlier release may have been interrupted after this step, while it was moving the data back.
  if ((await fileSize(join(dataPath, "PG_VERSION"))) !== null) {
    const ready = await makeStandalone(request, clock, signal);
    if (ready.kind !== "done") return ready;
  }
  if (home !== null) await moveOutOfSubdirectory(home);
  if (startConf !== null && (await fileSize(dirname(startConf.file))) !== null)
    await writeFileAtomic(startConf.file, startConf.text);
  return done(undefined);
}

async function makeStandalone(request: ReleaseRequest, clock: Clock, signal: AbortSignal): Promise<Outcome> {
  const { installed, site, memberDirectory, adoptionRecord, releasedRole, lockFd } = request;
  const { dataPath, settings: configFile } = adoptionRecord;
  const stopped = await stopUnmanagedServer(memberDirectory, null, clock, signal);
  if (stopped.kind !== "done") return stopped;
  await removeDivergenceSlots(dataPath);
  await rm(join(dataPath, CONFIG_COPY_FILE), { force: true });
  const standby = join(dataPath, "standby.signal");
  if (releasedRole.kind === "standby") await writeFileAtomic(standby, "");
  else {
    await rm(standby, { force: true });
    const member = { name: site, memberDirectory, lockFd };
    // If the adoption failed because the names were taken, the objects are the user's. A standby got Outlast's from its
    // primary.
    const ownsObjects = adoptionRecord.entries || adoptionRecord.followed !== null;
    const removed = ownsObjects
      ? await dropOutlastObjects({ installed, member, dataPath, configFile }, signal)
      : done(undefined);
    if (removed.kind !== "done") return removed;
  }
  const auto = join(dataPath, "postgresql.auto.conf");
  const limits = releasedRole.kind === "standby" ? await restoreLimits(request, signal) : done([]);
  if (limits.kind !== "done") return limits;
  await writeFileAtomic(
    auto,
    restoredAutoConf((await readText(auto)) ?? "", adoptionRecord, releasedRole, limits.value),
  );
  await rm(join(dataPath, "postmaster.opts"), { force: true }); // names files that are about to be removed
  await restoreWalLocation(dataPath);
  return done(undefined);
}

/** Removes the member's directory. Must be the last step. */
export async function removeMemberDirectory(memberDirectory: string): Promise<void> {
  const releasedDirectory = `${memberDirectory}.released`;
  await removeTree(releasedDirectory);
  await rename(memberDirectory, releasedDirectory);
  await removeTree(releasedDirectory); // removes the link to the data, not the data
}
