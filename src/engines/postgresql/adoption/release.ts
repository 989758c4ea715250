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
  readonly dataFolder: string;
  readonly adopted: AdoptionRecord;
  readonly becomes: Exclude<ReleasedRole, { kind: "refused" }>;
  readonly lock: number;
}

/** A standby that never left its upstream server goes on using its slot there. */
const usesFormerSlot = ({ keepsUpstream }: AdoptionRecord, becomes: ReleaseRequest["becomes"]): boolean =>
  keepsUpstream && becomes.kind === "standby" && becomes.connection === "";

/** Restores the saved ALTER SYSTEM settings if they fit the server's new role. Pure. */
export function restoredAutoConf(
  text: string,
  adopted: AdoptionRecord,
  becomes: ReleaseRequest["becomes"],
  room: readonly string[] = [],
): string {
  const was = adopted.followed === null ? "primary" : "standby";
  const follows = becomes.kind === "standby" && becomes.connection !== "";
  const before = was === becomes.kind ? adopted.altered : [];
  // The old slot is usually gone, even if the server's own file names it. A standby of a new source also drops its
  // recovery target.
  const keepsSlot = usesFormerSlot(adopted, becomes);
  const over = follows ? /^\s*(?:primary|recovery)_/i : /^\s*primary_slot_name\b/i;
  const kept = before.filter((line) => keepsSlot || !over.test(line));
  const own = [
    ...(follows ? [`primary_conninfo = ${postgresqlLiteral(becomes.connection)}`] : []),
    ...(adopted.slot !== "" && becomes.kind === "standby" && !keepsSlot ? ["primary_slot_name = ''"] : []),
  ];
  const added = [...kept, ...own, ...room];
  const there = withoutReplicationSettings(text)
    .split("\n")
    .filter((line) => !(adopted.keepsUpstream && adopted.altered.includes(line)));
  const lines = [...there.filter((line) => !added.includes(line)), ...added];
  return `${lines.filter((line) => line !== "").join("\n")}\n`;
}

export function describeRelease({
  site,
  dataFolder,
  adopted,
  becomes,
}: Omit<ReleaseRequest, "installed" | "lock">): string[] {
  const { startConf, altered, home } = adopted;
  const [place, settings, access] = [adopted.place, adopted.settings, adopted.access].map((path) =>
    home === null ? path : pathOutsideSubdirectory(home, path),
  );
  // Debian's tools move the configuration of a server that Outlast bootstrapped, so the command names it at the end.
  const configuredBy = adopted.founded ? "" : `, configured by ${settings} and ${access}`;
  const again = becomes.kind === "primary" && adopted.followed === null ? altered : [];
  return [
    `PostgreSQL in ${place} is no longer part of the plan: it is now an unmanaged ${becomes.kind === "primary" ? "server" : "standby"}${configuredBy}.`,
    becomes.kind === "primary" && !adopted.entries && adopted.followed === null
      ? "The adoption had not created any role or database, so none has been removed."
      : becomes.kind === "primary"
        ? `Outlast's role ${AGENT_ROLE}, its database ${OUTLAST_DATABASE} and its replication slots have been removed.`
        : becomes.connection === ""
          ? "It is set to replicate from its previous upstream server, using its own settings."
          : `It is set to replicate using primary_conninfo "${maskConninfoPassword(becomes.connection)}".`,
    becomes.kind === "primary"
      ? "Outlast no longer makes commits wait for a standby, and no longer retains WAL for one. If you need either, check synchronous_standby_names and your replication slots."
      : "That connection has not been tested, and the upstream server's own pg_hba.conf must admit it. After starting this server, check that pg_stat_replication on the upstream server lists it.",
    ...(adopted.slotRemains && !usesFormerSlot(adopted, becomes)
      ? [
          `Its replication slot ${adopted.slot} is no longer used, but still retains WAL. Drop it on the former upstream server: SELECT pg_drop_replication_slot('${adopted.slot}')`,
        ]
      : []),
    ...again.map((line) => `This ALTER SYSTEM setting is in effect again: ${maskConninfoPassword(line)}`),
    ...(startConf === null
      ? []
      : [`${startConf.file} has been restored, so Debian starts the server at boot if it did before.`]),
    `${dataFolder} has been removed, and the state of the agent at ${site} has been moved aside. The data is kept.`,
    "The fencing firewall rules and routes have been removed, so only the server's pg_hba.conf controls access.",
  ];
}

/**
 * A standby does not start with lower limits than its last primary had. Returns a line for each setting that is too
 * low.
 */
async function restoreLimits(
  { installed, site, dataFolder, adopted, lock }: ReleaseRequest,
  signal: AbortSignal,
): Promise<Outcome<readonly string[]>> {
  const member = { name: site, dataFolder, lock };
  const ask = async (program: PostgresqlBinaryName, ...words: readonly string[]) =>
    await runPostgresTool(
      [postgresqlBinary(installed, program), "-D", adopted.place, ...words],
      member,
      signal,
    );
  const control = await ask("pg_controldata");
  if (control.kind !== "done") return control;
  const has: string[] = [];
  for (const [words, setting] of STANDBY_LIMIT_SETTINGS) {
    const own = [`config_file=${adopted.settings}`, `data_directory=${adopted.place}`];
    const told = await ask("postgres", ...own.flatMap((each) => ["-c", each]), "-C", setting);
    if (told.kind !== "done") return told;
    has.push(`${words}: ${told.value.stdout.trim()}`);
  }
  const short = lowLimits(has.join("\n"), control.value.stdout);
  return done(short.map(({ setting, needs }) => `${setting} = ${needs}`));
}

export async function releasePostgresql(
  given: ReleaseRequest,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome> {
  const { dataFolder, adopted, becomes } = given;
  const { place, home, startConf } = adopted;
  await writeAdoptionRecord(dataFolder, { ...adopted, leaving: becomes });
  // An earlier release may have been interrupted after this step, while it was moving the data back.
  if ((await fileSize(join(place, "PG_VERSION"))) !== null) {
    const ready = await makeStandalone(given, clock, signal);
    if (ready.kind !== "done") return ready;
  }
  if (home !== null) await moveOutOfSubdirectory(home);
  if (startConf !== null && (await fileSize(dirname(startConf.file))) !== null)
    await writeFileAtomic(startConf.file, startConf.text);
  return done(undefined);
}

async function makeStandalone(given: ReleaseRequest, clock: Clock, signal: AbortSignal): Promise<Outcome> {
  const { installed, site, dataFolder, adopted, becomes, lock } = given;
  const { place, settings } = adopted;
  const stopped = await stopUnmanagedServer(dataFolder, null, clock, signal);
  if (stopped.kind !== "done") return stopped;
  await removeDivergenceSlots(place);
  await rm(join(place, CONFIG_COPY_FILE), { force: true });
  const standby = join(place, "standby.signal");
  if (becomes.kind === "standby") await writeFileAtomic(standby, "");
  else {
    await rm(standby, { force: true });
    const member = { name: site, dataFolder, lock };
    // If the adoption failed because the names were taken, the objects are the user's. A standby got Outlast's from its
    // primary.
    const ours = adopted.entries || adopted.followed !== null;
    const removed = ours
      ? await dropOutlastObjects({ installed, member, place, settings }, signal)
      : done(undefined);
    if (removed.kind !== "done") return removed;
  }
  const auto = join(place, "postgresql.auto.conf");
  const room = becomes.kind === "standby" ? await restoreLimits(given, signal) : done([]);
  if (room.kind !== "done") return room;
  await writeFileAtomic(auto, restoredAutoConf((await readText(auto)) ?? "", adopted, becomes, room.value));
  await rm(join(place, "postmaster.opts"), { force: true }); // names files that are about to be removed
  await restoreWalLocation(place);
  return done(undefined);
}

/** Removes the member's directory. Must be the last step. */
export async function removeMemberDirectory(dataFolder: string): Promise<void> {
  const gone = `${dataFolder}.released`;
  await removeTree(gone);
  await rename(dataFolder, gone);
  await removeTree(gone); // removes the link to the data, not the data
}
