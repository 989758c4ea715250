// Builds the command that starts a MariaDB member. The member always starts as a read-only standby: only
// `promote` creates a primary, so a restart never does.
import { serverIdOf } from "./config/server-id.ts";
import { asUnprivilegedUser } from "../../platform/linux/unprivileged-user.ts";
import { ownTlsIdentity } from "../../platform/certificates/tls-identity.ts";
import { mariadbCertificateFiles } from "./connection/credentials.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { EngineInstallation, LaunchSpec, MemberSpec } from "../contracts/engine.ts";
import { BINLOG_NAME, mariadbLayout, RELAY_LOG_NAME } from "./layout.ts";
import { MARIADB_PORTS } from "./ports.ts";
import { ACKNOWLEDGEMENT_TIMEOUT_MS } from "./config/settings.ts";
import type { MariadbBinaryName } from "./provision.ts";
import { START_USER_STANDBY_SCRIPT, eventSchedulerFile, MARIADB_SOCKET } from "./config/user-config.ts";

export function mariadbBinary(installed: EngineInstallation, name: MariadbBinaryName): string {
  const program = installed.programs[name];
  if (program === undefined) throw new RangeError(`the installation ${installed.source} has no ${name}`);
  return program;
}

export type MariadbSettings = Readonly<Record<string, string>>;

/** Settings that Outlast's guarantees depend on. They are passed on the command line, which overrides option files. */
const REQUIRED_SETTINGS: MariadbSettings = {
  "pid-file": "mariadbd.pid",
  "event-scheduler": "OFF", // a standby's events would repeat the primary's writes
  // With one domain and strict mode, a transaction that does not fit the history stops replication instead of silently
  // forking it.
  "gtid-domain-id": "0",
  "gtid-strict-mode": "ON",
  "log-bin": BINLOG_NAME,
  "log-slave-updates": "ON",
  "binlog-format": "ROW",
  "binlog-row-image": "FULL", // full old rows, for the report of divergent writes
  "relay-log": RELAY_LOG_NAME,
  "skip-slave-start": "ON", // follow.sql starts it
  "slave-net-timeout": "3",
  // A replica that stops streaming first notifies its source, and waits this long for an unreachable one. 0 would wait
  // forever.
  "rpl-semi-sync-slave-kill-conn-timeout": "1",
  "read-only": "ON",
  "rpl-semi-sync-slave-enabled": "ON",
  "rpl-semi-sync-master-enabled": "OFF",
  // The default, AFTER_COMMIT, makes a transaction visible before any standby has it.
  "rpl-semi-sync-master-wait-point": "AFTER_SYNC",
  "rpl-semi-sync-master-timeout": String(ACKNOWLEDGEMENT_TIMEOUT_MS),
  "rpl-semi-sync-master-wait-no-slave": "ON",
  // Crash recovery commits everything in the binlog, so the recorded primary keeps all acknowledged writes and nothing
  // is discarded unreported. `rewind` starts the server once as SLAVE, after it has saved the divergent writes
  // (MDEV-33465).
  "init-rpl-role": "MASTER",
};

/** The ledger's settings, which are also the defaults for user databases. */
export const MARIADB_DEFAULT_SETTINGS: MariadbSettings = {
  "character-set-server": "utf8mb4",
  "skip-name-resolve": "ON",
  "local-infile": "OFF",
  "max-connections": "200",
  "max-connect-errors": "4294967295", // otherwise aborted health checks would get the balancer blocked
  "log-warnings": "2",
  "binlog-annotate-row-events": "OFF",
  "max-binlog-size": "134217728",
  "binlog-expire-logs-seconds": "604800", // a standby that is down for longer must be reseeded
  "slave-parallel-threads": "8", // a single thread falls behind a primary's group commit
  "performance-schema": "OFF",
};

const LEDGER_SETTINGS: MariadbSettings = {
  ...MARIADB_DEFAULT_SETTINGS,
  socket: "mariadbd.sock", // in the data directory, which no other user can enter
};

/** Additional forced settings for user databases, whose option files could change them. */
const USER_DATABASE_SETTINGS: MariadbSettings = {
  socket: MARIADB_SOCKET,
  "slave-skip-errors": "OFF",
  "replicate-events-marked-for-skip": "REPLICATE", // any session can set skip_replication
  "slave-exec-mode": "STRICT",
  "slave-run-triggers-for-rbr": "NO",
  "slave-type-conversions": "",
  "innodb-doublewrite": "ON",
  "max-statement-time": "0", // a timeout would end a commit's wait for a standby and report success
};

const DURABLE_SETTINGS: MariadbSettings = {
  "sync-binlog": "1",
  "sync-relay-log": "1",
  "innodb-flush-log-at-trx-commit": "1",
};
const NO_FSYNC_SETTINGS: MariadbSettings = {
  "sync-binlog": "0",
  "sync-relay-log": "0",
  "innodb-flush-log-at-trx-commit": "0",
  "innodb-flush-method": "nosync",
};

/** Returns the mariadbd command line for `datadir`. `overrides` overrides the fixed settings. */
export function mariadbArguments(
  installed: EngineInstallation,
  member: Pick<MemberSpec, "address" | "memberDirectory" | "unsafeNoFsync" | "hasUserDatabases">,
  datadir: string,
  overrides: MariadbSettings,
): string[] {
  const hasUserDatabases = member.hasUserDatabases === true;
  const settings = {
    ...REQUIRED_SETTINGS,
    ...(hasUserDatabases ? USER_DATABASE_SETTINGS : LEDGER_SETTINGS),
    ...(member.unsafeNoFsync === true ? NO_FSYNC_SETTINGS : DURABLE_SETTINGS),
    "server-id": String(serverIdOf(member.address)),
    ...overrides,
  };
  return [
    mariadbBinary(installed, "mariadbd"),
    hasUserDatabases
      ? `--defaults-file=${mariadbLayout(member.memberDirectory).optionFile}`
      : "--no-defaults",
    `--datadir=${datadir}`,
    ...Object.entries(settings).map(([name, value]) => `--${name}=${value}`),
  ];
}

/** With user databases, the option file names the certificate. */
function ledgerTlsSettings({ passwordFile, memberDirectory }: MemberSpec): MariadbSettings {
  if (passwordFile === undefined || ownTlsIdentity() === null) return {};
  const { caCertificate, certificate, key } = mariadbCertificateFiles(memberDirectory);
  return { "ssl-ca": caCertificate, "ssl-cert": certificate, "ssl-key": key };
}

export function mariadbLaunch(installed: EngineInstallation, member: MemberSpec, _plan: Plan): LaunchSpec {
  const { datadir, followScript } = mariadbLayout(member.memberDirectory);
  const argv = mariadbArguments(installed, member, datadir, {
    "bind-address": member.listenAddress ?? member.address,
    port: String(MARIADB_PORTS.readWrite),
    "report-host": member.name,
    "init-file": followScript,
    // Temporary tables are named only by process ID, which members on one machine may share.
    ...(member.hasUserDatabases === true ? {} : { tmpdir: datadir, ...ledgerTlsSettings(member) }),
  });
  return {
    argv: asUnprivilegedUser(
      member.hasUserDatabases === true
        ? ["sh", "-c", START_USER_STANDBY_SCRIPT, "sh", eventSchedulerFile(member.memberDirectory), ...argv]
        : argv,
    ),
    env: {},
    stopGraceMs: 10_000,
  };
}
