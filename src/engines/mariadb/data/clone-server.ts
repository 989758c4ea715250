// Configures and checks the server that loads a clone. It runs with the user's settings, but on an empty data directory.
import { isAbsolute } from "node:path";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { listDirectory } from "../../../platform/runtime/files/files.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData, runEngineTool } from "../../shared/stopped-member.ts";
import type { DumpedTable } from "../backup/base/table-rows.ts";
import { dumpTableKey } from "../backup/restore/resume-dump.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { mariadbBinary, type MariadbSettings } from "../launch.ts";
import { mariadbLayout } from "../layout.ts";
import type { ActionContext } from "../replication/action-context.ts";
import { listSomeNames } from "../status/unclonable-tables.ts";
import type { CloneDump } from "./clone-dump.ts";

/** Overrides the user's settings with which the system tables cannot be created or filled. `plugins` are NAME=LIBRARY. */
export const installSettings = (plugins: readonly string[] = []): MariadbSettings => ({
  autocommit: "ON",
  "default-time-zone": "SYSTEM", // the time zone tables are still empty
  "enforce-storage-engine": "",
  "max-join-size": "18446744073709551615",
  "sql-safe-updates": "OFF",
  // The user's settings may include options of these plugins.
  ...(plugins.length === 0 ? {} : { "plugin-load-add": plugins.join(";") }),
});

/** Also overrides those that would reject or change what the source has stored. */
export const loadSettings = ({ plugins, divPrecisionIncrement }: CloneDump): MariadbSettings => ({
  ...installSettings(plugins),
  "div-precision-increment": divPrecisionIncrement, // stored generated columns are computed again
  "max-allowed-packet": "1G",
  "automatic-sp-privileges": "OFF", // otherwise DROP PROCEDURE revokes the grants on each routine, and CREATE adds others
  "secure-timestamp": "NO", // allows the history of versioned tables to be inserted
  "innodb-strict-mode": "OFF",
  "innodb-force-primary-key": "OFF",
  "symbolic-links": "OFF", // ignores a table's DATA DIRECTORY, where the old data still has its file
});

const INNODB_DIRECTORY =
  /--(?:loose.)?(innodb.(?:data.home.dir|log.group.home.dir|undo.directory))=(.*?)(?= --|\s*$)/g;
const INNODB_FILE = /^(?:ibdata|ib_logfile|undo)\d/;

/** Returns the arguments that the server reads from its option files at its next start, also from included ones. */
export async function configuredOptions({
  installed,
  member,
  signal,
}: ActionContext): Promise<Outcome<string>> {
  const file = `--defaults-file=${mariadbLayout(member.memberDirectory).optionFile}`;
  const argv = [mariadbBinary(installed, "mariadbd"), file, "--print-defaults"];
  return mapOutcome(await runEngineTool(argv, member, {}, signal), ({ stdout }) => stdout);
}

/** The clone and the old data would share the InnoDB files that are outside the data directory. */
export async function refuseSharedInnodbFiles(context: ActionContext): Promise<Outcome> {
  const { member } = context;
  const printed = await configuredOptions(context);
  if (printed.kind !== "done") return printed;
  for (const [, name, directory = ""] of printed.value.matchAll(INNODB_DIRECTORY))
    if (isAbsolute(directory) && (await listDirectory(directory)).some((each) => INNODB_FILE.test(each)))
      return definiteFailure(
        "DATA_PRESENT",
        `a clone cannot use ${name}=${directory}, which holds files of the old data`,
        describeMemberData(member),
        `stop this site's agent, move those files into the old data directory, remove ${name} from yours/my.cnf, and start the agent`,
      );
  return done(undefined);
}

const ENGINES_SQL =
  "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, ENGINE AS engine FROM information_schema.TABLES";

/** A dump is loaded without NO_ENGINE_SUBSTITUTION, so the server silently replaces an engine that it lacks. */
export async function requireSameEngines(
  { member, signal }: ActionContext,
  connections: MariadbPool,
  tables: readonly DumpedTable[],
): Promise<Outcome> {
  const result = await connections.query({ text: ENGINES_SQL, readOnly: true }, signal);
  if (result.kind !== "done") return result;
  const loaded = new Map(
    result.value.map(({ db, name, engine }) => [dumpTableKey(String(db), String(name)), engine]),
  );
  const changed = tables
    .filter(({ database, name, engine }) => loaded.get(dumpTableKey(database, name)) !== engine)
    .map(({ database, name, engine }) => `${database}.${name} (${engine})`);
  if (changed.length === 0) return done(undefined);
  return definiteFailure(
    "TOOL_FAILED",
    `this site cannot create tables with the source's storage engine: ${listSomeNames(changed)}`,
    describeMemberData(member),
    "install the engine's plugin on this site and enable it in yours/my.cnf, or convert the tables with ALTER TABLE … ENGINE=InnoDB",
  );
}
