// What differs between MariaDB and MySQL in a rehearsal.
import { userInfo } from "node:os";
import { asUnprivilegedUser } from "../../../../platform/linux/unprivileged-user.ts";
import { runCommandOk } from "../../../../platform/runtime/process.ts";
import type { DumpLoadTask } from "../../../backup/rehearsal-contract.ts";
import { WITHOUT_RISKY_PLUGINS } from "../isolated-server.ts";
import { makeSystemTables } from "../restore/load.ts";
import { type MariadbServerSettings, settingsAsArguments } from "../server-settings.ts";

export interface ServerProduct {
  readonly title: "MariaDB" | "MySQL";
  /** The names of the programs. */
  readonly server: string;
  readonly client: string;
  /**
   * The client's account, which becomes the DEFINER of objects that name none. MariaDB's root may need a socket login. In MySQL, any
   * other account would lose its privileges when a dump reloads the accounts.
   */
  readonly loadUser: "root" | "outlast_loader";
  /** Creates the system tables in an empty directory. */
  initialise(task: DumpLoadTask, signal: AbortSignal): Promise<void>;
  /** These give up crash safety. None of them outlasts the server that loads. */
  readonly bulkSettings: MariadbServerSettings;
  /** For every server on a loaded dump. */
  readonly dumpSettings: MariadbServerSettings;
  /** The server can listen on TCP without checking passwords. */
  readonly acceptsAnyLogin: boolean;
  /** Lists the events as `db`, `name`, `definer`, and `body` if SHOW CREATE EVENT is not available. */
  readonly eventsQuery: string;
}

const INITIALISE_WITHIN_MS = 600_000;
const WITHOUT_SYNC: MariadbServerSettings = {
  "innodb-doublewrite": "OFF",
  "loose-innodb-flush-method": "nosync",
  "innodb-flush-log-at-trx-commit": "0",
};
const MARIADB_WITHOUT_SYNC: MariadbServerSettings = { ...WITHOUT_SYNC, "loose-debug-no-sync": "ON" };

export const MARIADB_PRODUCT: ServerProduct = {
  title: "MariaDB",
  server: "mariadbd",
  client: "mariadb",
  loadUser: "outlast_loader",
  initialise: ({ programs, dataDirectory, isDurable }, signal) =>
    makeSystemTables({ programs, directory: dataDirectory, settings: {}, signal }, [
      ...settingsAsArguments(MARIADB_WITHOUT_SYNC),
      ...(isDurable === true
        ? ["--auth-root-authentication-method=socket", `--auth-root-socket-user=${userInfo().username}`]
        : []),
    ]),
  bulkSettings: { ...MARIADB_WITHOUT_SYNC, ...WITHOUT_RISKY_PLUGINS },
  dumpSettings: { "character-set-server": "utf8mb4" },
  acceptsAnyLogin: true,
  // With skip-grant-tables, information_schema has no events.
  eventsQuery: "SELECT db, name, definer, CONVERT(body USING utf8mb4) AS body FROM mysql.event",
};

export const MYSQL_PRODUCT: ServerProduct = {
  title: "MySQL",
  server: "mysqld",
  client: "mysql",
  loadUser: "root",
  async initialise({ programs, dataDirectory }, signal) {
    const settings = { ...MYSQL_PRODUCT.bulkSettings, datadir: dataDirectory, tmpdir: dataDirectory };
    const argv = [
      programs["mysqld"] ?? "mysqld",
      "--no-defaults",
      "--initialize-insecure",
      ...settingsAsArguments(settings),
    ];
    await runCommandOk(asUnprivilegedUser(argv, dataDirectory), { signal, timeoutMs: INITIALISE_WITHIN_MS });
  },
  bulkSettings: {
    ...WITHOUT_SYNC,
    "performance-schema": "OFF",
    "loose-auto-generate-certs": "OFF",
    "loose-innodb-log-writer-threads": "OFF",
  },
  dumpSettings: {
    "loose-skip-log-bin": "ON",
    "loose-mysqlx": "OFF",
    "event-scheduler": "OFF",
    "skip-name-resolve": "ON",
    "loose-mysql-native-password": "ON", // for the accounts in a dump; 8.4 disables it by default
  },
  acceptsAnyLogin: false,
  eventsQuery:
    "SELECT EVENT_SCHEMA AS db, EVENT_NAME AS name, DEFINER AS definer FROM information_schema.EVENTS",
};
