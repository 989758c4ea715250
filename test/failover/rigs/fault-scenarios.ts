// Operator mistakes and machine faults that status-accuracy-rig.ts applies to running sites.
import assert from "node:assert/strict";
import { appendFile, chmod, readFile, rename, rm, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { rigMemberDirectory } from "../../support/rig/user-databases.ts";
import { rigAddressOf, type RigSiteName } from "../../support/rig/sites.ts";

export const SCENARIO_DISK_OPTIONS = "size=1500m,nr_inodes=100000";

export interface FaultScenarioContext {
  readonly directory: string;
  readonly primary: RigSiteName;
  readonly standby: RigSiteName;
  readonly otherStandby: RigSiteName;
  readonly programs: Readonly<Record<string, string>>;
  /** Runs the statements as the superuser, over the local socket. */
  readonly sql: (
    site: RigSiteName,
    database: string,
    ...statements: string[]
  ) => Promise<Record<string, unknown>[]>;
  /** Runs a command in the site's mount and PID namespaces. Throws unless it exits with 0. */
  readonly shell: (site: RigSiteName, command: string) => Promise<void>;
  readonly outlast: (...args: string[]) => Promise<void>;
  /** Restarts a standby's agent with or without the defect of closed-fence-agent.ts, and waits for a green status. */
  readonly replaceAgent: (site: RigSiteName, kind: "closed fence" | "intact") => Promise<void>;
  /** Issues certificates that expired yesterday, and returns their directory. */
  readonly expiredCertificates: () => Promise<string>;
  /** Opens sessions until the server refuses one. Returns a function that closes them. */
  readonly exhaustConnections: (site: RigSiteName) => Promise<() => Promise<void>>;
}

/** Receives the printed status, so that it can run a suggested command verbatim. */
type Remedy = (printed: string) => Promise<unknown>;

export interface FaultScenario {
  /**
   * The pattern that a red status must match. If absent, Outlast must repair the damage itself, so that the status is
   * green.
   */
  readonly problemPattern?: RegExp;
  /** The warning that the status must show although it is green. */
  readonly warningPattern?: RegExp;
  /** Outlast restarts a process, and the restart may or may not be complete when the status is read. */
  readonly heals?: true;
  /** Whether the primary must move or must stay. If absent, both are acceptable. */
  readonly primary?: "moves" | "stays";
  readonly apply: (context: FaultScenarioContext) => Promise<Remedy | null>;
}

type Who = "primary" | "standby";
const userConfigFile = (context: FaultScenarioContext, who: Who, name: string) =>
  join(rigMemberDirectory(context.directory, context[who]), "yours", name);
const dataOf = (context: FaultScenarioContext, who: Who) =>
  join(rigMemberDirectory(context.directory, context[who]), "data");
const certificateOf = (root: string, site: RigSiteName, name: string) => join(root, "sites", site, name);

function quoted(printed: string, pattern: RegExp): string {
  const found = pattern.exec(printed)?.[1];
  if (found === undefined) throw new Error(`the status has no ${String(pattern)}:\n${printed}`);
  return found;
}

const repaired = (database: string, ...statements: string[]): FaultScenario => ({
  primary: "stays",
  apply: async ({ sql, primary }) => {
    await sql(primary, database, ...statements);
    return null;
  },
});

const edited = (name: string, edit: (text: string) => string, problemPattern: RegExp): FaultScenario => ({
  problemPattern,
  primary: "stays",
  apply: async (context) => {
    const file = userConfigFile(context, "standby", name);
    const before = await readFile(file, "utf8");
    await writeFile(file, edit(before));
    return () => writeFile(file, before);
  },
});

const altered = (who: Who, name: string, value: string): FaultScenario => ({
  problemPattern: new RegExp(name),
  primary: "stays",
  apply: async (context) => {
    const typed = (statement: string) =>
      context.sql(context[who], "postgres", statement, "SELECT pg_reload_conf()");
    await typed(`ALTER SYSTEM SET ${name} = '${value}'`);
    return (printed) => typed(quoted(printed, /(ALTER SYSTEM RESET \w+)/));
  },
});

const removed = (who: Who, program: string): FaultScenario => ({
  problemPattern: new RegExp(`${program}\\b.*(missing|not)`),
  apply: async (context) => {
    const path = context.programs[program];
    await context.shell(context[who], `mount --bind /dev/null '${path}'`);
    return () => context.shell(context[who], `umount '${path}'`);
  },
});

const shrunk = (who: Who, what: "size" | "nr_inodes", problemPattern: RegExp): FaultScenario => ({
  problemPattern,
  ...(who === "primary" && what === "size" ? { primary: "moves" } : {}),
  apply: async (context) => {
    const disk = join(context.directory, context[who]);
    const remount = (options: string) => runCommandOk(["mount", "-o", `remount,${options}`, disk]);
    const { blocks, bfree, bsize, files, ffree } = await statfs(disk);
    // The kernel refuses a limit below the current usage, which keeps changing. Leave a margin, and let a filler
    // consume it.
    await remount(
      what === "size" ? `size=${(blocks - bfree) * bsize + 2 ** 25}` : `nr_inodes=${files - ffree + 20}`,
    );
    // Like a runaway log, the filler also consumes whatever is freed later.
    const fill = what === "size" ? "cat /dev/zero >>filler/log" : "touch $(seq -f filler/$(date +%N)-%g 30)";
    const filler = await startProcess(
      ["sh", "-c", `cd "$1" && mkdir filler && while :; do ${fill}; sleep 0.1; done`, "sh", disk],
      {
        stdio: ["ignore", "ignore", "ignore"],
      },
    );
    return async () => {
      await filler.stop();
      await remount(SCENARIO_DISK_OPTIONS);
      await rm(join(disk, "filler"), { recursive: true, maxRetries: 3 });
    };
  },
});

const readOnly = (who: Who): FaultScenario => ({
  problemPattern: /read-only file system/i,
  ...(who === "primary" ? { primary: "moves" } : {}),
  apply: async (context) => {
    const base = join(dataOf(context, who), "base");
    await context.shell(context[who], `mount --bind -o ro '${base}' '${base}'`);
    return () => context.shell(context[who], `umount '${base}'`);
  },
});

const stopped = (who: Who, type: string): FaultScenario => ({
  problemPattern: new RegExp(`${type} process is stopped`),
  apply: async (context) => {
    const [row] = await context.sql(
      context[who],
      "postgres",
      `SELECT pid FROM pg_stat_activity WHERE backend_type = '${type}'`,
    );
    await context.shell(context[who], `kill -STOP ${String(row?.["pid"])}`);
    return (printed) => context.shell(context[who], quoted(printed, /'(kill -CONT \d+)'/));
  },
});

const signalled = (who: Who, signal: string): FaultScenario => ({
  heals: true,
  ...(who === "standby" ? { primary: "stays" } : {}),
  apply: async (context) => {
    await context.shell(context[who], `kill -${signal} $(head -1 '${dataOf(context, who)}/postmaster.pid')`);
    return null;
  },
});

/** `pidFile`: relative to the rig's directory. The pid is the first word of its last line. */
const frozen = (pidFile: (site: RigSiteName) => string, problemPattern: RegExp): FaultScenario => ({
  problemPattern,
  apply: async ({ shell, standby, directory }) => {
    const pid = `$(tail -1 '${join(directory, pidFile(standby))}' | cut -d' ' -f1)`;
    await shell(standby, `kill -STOP ${pid}`);
    return () => shell(standby, `kill -CONT ${pid}`);
  },
});

const flushed = (who: Who): FaultScenario => ({
  warningPattern: /installed the fence again .*FENCE_MISSING/,
  primary: "stays",
  apply: async (context) => {
    await context.shell(context[who], "nft flush ruleset");
    return null;
  },
});

const firewalled = (port: number): FaultScenario => ({
  problemPattern: new RegExp(`cannot reach .*:${port}`),
  primary: "stays",
  apply: async ({ shell, standby, otherStandby }) => {
    const rule = `ip saddr ${rigAddressOf(otherStandby)} tcp dport ${port} drop`;
    const chain = "chain input { type filter hook prerouting priority -300; " + rule + "; }";
    await shell(standby, `echo 'table ip site { ${chain}; }' | nft -f -`);
    return () => shell(standby, "nft delete table ip site");
  },
});

const clientPortDropped: FaultScenario = {
  problemPattern: /client port .*:5432 .*cannot be reached from .*CLIENT_PORT_BLOCKED/,
  primary: "stays",
  apply: async ({ shell, primary }) => {
    const chain =
      'chain input { type filter hook prerouting priority -300; iifname != "lo" tcp dport 5432 drop; }';
    await shell(primary, `echo 'table inet site { ${chain}; }' | nft -f -`);
    return () => shell(primary, "nft delete table inet site");
  },
};

/** The defect shows only once the standby has become the primary. */
const fenceStaysClosed: FaultScenario = {
  problemPattern: /stopped, .*NOT healthy\n.*CLIENT_PATH_BROKEN[^]*Available +NO/,
  apply: async ({ replaceAgent, outlast, standby, primary }) => {
    await replaceAgent(standby, "closed fence");
    await assert.rejects(outlast("switchover", "--to", standby), /SWITCHOVER_INCOMPLETE/);
    return async () => {
      await outlast("switchover", "--to", primary);
      await replaceAgent(standby, "intact");
    };
  },
};

const restoreRole = (verb: string, { sql, primary }: FaultScenarioContext): Remedy => {
  return (printed) =>
    sql(primary, "postgres", `${verb} ${quoted(printed, /ALTER (ROLE outlast [A-Z ]+) \(/)}`);
};

export const FAULT_SCENARIOS: Readonly<Record<string, FaultScenario>> = {
  "a rotation job changes the agent's password": repaired(
    "postgres",
    "ALTER ROLE outlast PASSWORD 'rotated'",
  ),
  "the password is stored as MD5": repaired(
    "postgres",
    "SET password_encryption = md5",
    "ALTER ROLE outlast PASSWORD 'x'",
  ),
  "the password expires": repaired("postgres", "ALTER ROLE outlast VALID UNTIL 'yesterday'"),
  "the role may not log in": repaired("postgres", "ALTER ROLE outlast NOLOGIN"),
  "the role loses REPLICATION and its connections": repaired(
    "postgres",
    "ALTER ROLE outlast NOREPLICATION CONNECTION LIMIT 0",
  ),
  "all replication slots are dropped": repaired(
    "postgres",
    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active",
  ),
  "the probe's table is dropped": repaired("outlast", "DROP TABLE write_probe"),
  "the role loses SUPERUSER": {
    problemPattern: /role outlast cannot be used/,
    primary: "stays",
    apply: async (context) => {
      await context.sql(context.primary, "postgres", "ALTER ROLE outlast NOSUPERUSER");
      return restoreRole("ALTER", context);
    },
  },
  "the role is dropped": {
    problemPattern: /role outlast cannot/,
    primary: "stays",
    apply: async (context) => {
      await context.sql(
        context.primary,
        "outlast",
        "REASSIGN OWNED BY outlast TO postgres",
        "DROP ROLE outlast",
      );
      return restoreRole("CREATE", context);
    },
  },
  "a standby's password file is deleted": {
    primary: "stays",
    apply: async ({ directory, standby }) => {
      await rm(join(directory, standby, "engine.password"));
      return null;
    },
  },
  "a standby's password file is opened to all": {
    primary: "stays",
    apply: async ({ directory, standby }) => {
      await chmod(join(directory, standby, "engine.password"), 0o644);
      return null;
    },
  },
  "a standby's access rules lose the application": edited(
    "pg_hba.conf",
    (text) => text.replace(/^host all all all .*$/m, ""),
    /would refuse clients/,
  ),
  "a standby's access rules reject the application": edited(
    "pg_hba.conf",
    (text) => `host shop app 10.77.0.0/16 reject\n${text}`,
    /would refuse clients/,
  ),
  "a standby's access rules have a typing error": edited(
    "pg_hba.conf",
    (text) => `${text}hots all all all md5\n`,
    /rejects pg_hba.conf/,
  ),
  "a standby's settings have a typing error": edited(
    "postgresql.conf",
    (text) => `${text}work_mme = 4MB\n`,
    /postgresql.conf line \d+/,
  ),
  "a standby's shared_buffers has a wrong unit": edited(
    "postgresql.conf",
    (text) => `${text}shared_buffers = '4G'\n`,
    /would not start again.*shared_buffers/,
  ),
  "a standby is to preload a library that is missing": edited(
    "postgresql.conf",
    (text) => `${text}shared_preload_libraries = 'pg_stat_statement'\n`,
    /would not start again.*pg_stat_statement/,
  ),
  "a standby gets its own synchronous_standby_names": altered(
    "standby",
    "synchronous_standby_names",
    "other",
  ),
  "a standby is set to read-only transactions": altered("standby", "default_transaction_read_only", "on"),
  "the primary is set to read-only transactions": altered("primary", "default_transaction_read_only", "on"),
  "pg_rewind is removed from the primary": removed("primary", "pg_rewind"),
  "postgres is removed from a standby": removed("standby", "postgres"),
  "a standby's disk is full": shrunk("standby", "size", /disk of .* has \d+ MB.*DISK_FULL/),
  "the primary's disk is full": shrunk("primary", "size", /disk of .* has \d+ MB.*DISK_FULL/),
  "a standby has no inodes left": shrunk("standby", "nr_inodes", /inodes free/),
  "the primary has no inodes left": shrunk("primary", "nr_inodes", /inodes free/),
  "a standby's disk turns read-only": readOnly("standby"),
  "the primary's disk turns read-only": readOnly("primary"),
  "the primary's postmaster hangs": signalled("primary", "STOP"),
  "a standby's postmaster hangs": signalled("standby", "STOP"),
  "the primary gets a smart shutdown that never ends": signalled("primary", "TERM"),
  "a standby's checkpointer is stopped": stopped("standby", "checkpointer"),
  "a standby's startup process is stopped": stopped("standby", "startup"),
  "a standby's WAL receiver is stopped": stopped("standby", "walreceiver"),
  "a standby's etcd is stopped": frozen((site) => `${site}/store/member.process`, /etcd\) does not answer/),
  "a standby's agent is stopped": frozen((site) => `${site}.pid`, /agent does not answer/),
  "the firewall is flushed on a standby": flushed("standby"),
  "the firewall is flushed on the primary": flushed("primary"),
  "a firewall blocks replication between the standbys": firewalled(5433),
  "a firewall blocks the store between the standbys": firewalled(2480),
  "a firewall drops the client port": clientPortDropped,
  "the new primary's fence does not open": fenceStaysClosed,
  "a standby's certificate has expired": {
    problemPattern: /tls.crt expired/,
    apply: async ({ directory, standby, expiredCertificates }) => {
      const file = certificateOf(join(directory, "certificates"), standby, "tls.crt");
      const before = await readFile(file);
      await writeFile(file, await readFile(certificateOf(await expiredCertificates(), standby, "tls.crt")));
      return () => writeFile(file, before);
    },
  },
  "a standby's key is deleted": {
    problemPattern: /tls.key is missing/,
    apply: async ({ directory, standby }) => {
      const file = certificateOf(join(directory, "certificates"), standby, "tls.key");
      await rename(file, `${file}.away`);
      return () => rename(`${file}.away`, file);
    },
  },
  "a standby's replay is paused": {
    problemPattern: /pg_wal_replay_resume/,
    apply: async ({ sql, standby }) => {
      await sql(standby, "postgres", "SELECT pg_wal_replay_pause()");
      return (printed) => sql(standby, "postgres", quoted(printed, /(SELECT pg_wal_replay_resume\(\))/));
    },
  },
  "replay is paused on all standbys": {
    problemPattern: /Available +yes[^]*PeerReady +NO/,
    primary: "stays",
    apply: async ({ sql, standby, otherStandby }) => {
      for (const site of [standby, otherStandby]) await sql(site, "postgres", "SELECT pg_wal_replay_pause()");
      return async (printed) => {
        for (const site of [standby, otherStandby])
          await sql(site, "postgres", quoted(printed, /(SELECT pg_wal_replay_resume\(\))/));
      };
    },
  },
  "a database of the primary loses its map of catalog files": {
    problemPattern: /database shop cannot be opened.*STORAGE_DAMAGED/,
    primary: "moves",
    apply: async (context) => {
      const [shop] = await context.sql(
        context.primary,
        "postgres",
        "SELECT oid FROM pg_database WHERE datname = 'shop'",
      );
      await rm(join(dataOf(context, "primary"), "base", String(shop?.["oid"]), "pg_filenode.map"));
      // The status may have been read during the handover, when its remedy names no command.
      return () => context.outlast("reinitialise", context.primary, "--reason", "it has lost a file");
    },
  },
  "failovers are paused and forgotten": {
    problemPattern: /outlast resume/,
    primary: "stays",
    apply: async ({ outlast }) => {
      await outlast("pause");
      return () => outlast("resume");
    },
  },
  "a setting is added on all sites": {
    primary: "stays",
    apply: async ({ directory, primary, standby, otherStandby }) => {
      for (const site of [primary, standby, otherStandby])
        await appendFile(
          join(rigMemberDirectory(directory, site), "yours", "postgresql.conf"),
          "work_mem = 5MB\n",
        );
      return null;
    },
  },
  "a standby gets a restore_command and a recovery_end_command that hang": {
    primary: "stays",
    apply: async ({ sql, standby, otherStandby }) => {
      const hanging = ["restore_command", "recovery_end_command"].map(
        (name) => `ALTER SYSTEM SET ${name} = 'sleep 600'`,
      );
      for (const site of [standby, otherStandby])
        await sql(site, "postgres", ...hanging, "SELECT pg_reload_conf()");
      return null;
    },
  },
  "one database is set to read-only": {
    warningPattern: /read_only is on for the database archive/,
    primary: "stays",
    apply: async ({ sql, primary }) => {
      await sql(
        primary,
        "postgres",
        "CREATE DATABASE archive",
        "ALTER DATABASE archive SET default_transaction_read_only = on",
      );
      return null;
    },
  },
  "a forgotten slot on a standby retains WAL": {
    warningPattern: /warning on \w+: inactive replication slot forgotten retains \d+ MB/,
    primary: "stays",
    apply: async ({ sql, primary, standby }) => {
      const reloaded = (statement: string) => sql(standby, "postgres", statement, "SELECT pg_reload_conf()");
      await reloaded("ALTER SYSTEM SET max_wal_size = '32MB'");
      await sql(standby, "postgres", "SELECT pg_create_physical_replication_slot('forgotten', true)");
      await sql(primary, "postgres", "SELECT pg_logical_emit_message(true, 'filler', repeat('x', 40000000))");
      return async (printed) => {
        await sql(standby, "postgres", quoted(printed, /(SELECT pg_drop_replication_slot\('\w+'\))/));
        await reloaded("ALTER SYSTEM RESET max_wal_size");
      };
    },
  },
  "a bulk load runs inside a long transaction": {
    primary: "stays",
    apply: async ({ sql, primary }) => {
      const load = "CREATE TABLE bulk AS SELECT n, md5(n::text) FROM generate_series(1, 1000000) AS n";
      const ended = assert.rejects(sql(primary, "shop", "BEGIN", load, "SELECT pg_sleep(600)"));
      return () => ended; // The transaction ends when the site is killed.
    },
  },
  "clients use up the primary's connections": {
    problemPattern: /Available +NO .*all connections are in use/,
    primary: "stays",
    apply: async ({ exhaustConnections, primary }) => await exhaustConnections(primary),
  },
  "sessions use up a standby's connections": {
    problemPattern: /all connections are in use/,
    primary: "stays",
    apply: async ({ exhaustConnections, standby }) => await exhaustConnections(standby),
  },
};
