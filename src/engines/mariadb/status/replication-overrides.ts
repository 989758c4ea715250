// Finds replication filters, named replication connections and applier settings that skip or alter changes, all of which a
// user can set while the server runs. A replica that has used any may no longer have exactly the primary's data, so that is
// recorded in its data directory, where it outlasts the setting and a restart, and ends with a reseed.
import { diskOutcome } from "../../../platform/runtime/files/disk-failure.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MariadbRow } from "../connection/pool.ts";
import { mariadbLayout } from "../layout.ts";

export interface ReplicationOverrides {
  /** The names of the connections other than Outlast's. */
  readonly namedConnections: readonly string[];
  /** What makes a replica's data differ from its primary's; null if nothing does. */
  readonly alteredBy: string | null;
}

const FILTER = /^Replicate_(?:Do|Ignore|Wild|Rewrite)_/;

/** Each is reset at every start (../launch.ts). MariaDB neither logs nor counts what the applier does because of them. */
const UNSAFE_APPLIER_SETTINGS: Readonly<Record<string, readonly string[]>> = {
  slave_exec_mode: ["IDEMPOTENT"],
  // The primary's transactions then overtake a replica's own, which hides those (replica-position.ts).
  gtid_strict_mode: ["OFF"],
  // The other values run a trigger only if the table has none on the primary.
  slave_run_triggers_for_rbr: ["ENFORCE"],
  replicate_events_marked_for_skip: ["FILTER_ON_SLAVE", "FILTER_ON_MASTER"],
};

/** A JSON object of those settings. Without CONCAT, a boolean is written as an unquoted ON or OFF. */
export const APPLIER_SETTINGS_SQL = `JSON_OBJECT(${Object.keys(UNSAFE_APPLIER_SETTINGS)
  .map((name) => `'${name}', CONCAT(@@global.${name})`)
  .join(", ")})`;

/** Takes the rows of SHOW ALL SLAVES STATUS, and the result of APPLIER_SETTINGS_SQL. Pure. */
export function replicationOverridesOf(
  rows: readonly MariadbRow[],
  applierSettings: Readonly<Record<string, string>> = {},
): ReplicationOverrides {
  const named = rows.filter((row) => row["Connection_name"] !== "");
  const managed = rows.find((row) => !named.includes(row)) ?? {};
  const settings = Object.entries(managed["Slave_SQL_Running"] === "Yes" ? applierSettings : {})
    .filter(([name, value]) => UNSAFE_APPLIER_SETTINGS[name]?.includes(value))
    .map(([name, value]) => `${name}=${value}`);
  const filters = Object.entries(managed)
    .filter(([name, value]) => FILTER.test(name) && (value ?? "") !== "")
    .map(([name, value]) => `the filter ${name.toLowerCase()}=${String(value)}`);
  const running = named
    .filter((row) => row["Slave_SQL_Running"] === "Yes")
    .map((row) => `the connection '${String(row["Connection_name"])}'`);
  return {
    namedConnections: named.map((row) => String(row["Connection_name"])),
    alteredBy: [...filters, ...settings, ...running].join(" and ") || null,
  };
}

/** Records `alteredBy` for a replica, and returns it or else what was recorded earlier. */
export async function rememberAlteration(
  memberDirectory: string,
  alteredBy: string | null,
): Promise<string | null> {
  const { alteredMarker } = mariadbLayout(memberDirectory);
  const recorded = await readText(alteredMarker).catch((cause: unknown) => void diskOutcome(cause));
  // After a disk error, the next observation tries again.
  if (alteredBy !== null && recorded === null)
    await writeFileAtomic(alteredMarker, alteredBy).catch(diskOutcome);
  return alteredBy ?? recorded ?? null;
}
