// Builds the command that starts a PostgreSQL member. Pure. The member always starts as a standby: only `promote`
// creates a primary, so a restart never does.
import type { Plan } from "../../core/plan/plan.ts";
import { engineOwnedDirectory } from "../../platform/runtime/files/file-owner.ts";
import type { EngineInstallation, LaunchSpec, MemberSpec } from "../contracts/engine.ts";
import { postgresqlLayout } from "./layout.ts";
import { asUnprivilegedUser } from "../../platform/linux/unprivileged-user.ts";
import { POSTGRESQL_PORTS } from "./ports.ts";
import type { PostgresqlBinaryName } from "./provision/provision.ts";
import { STANDBY_LIMIT_SETTINGS, REQUIRED_SETTINGS } from "./config/user-config.ts";

export function postgresqlBinary(installed: EngineInstallation, name: PostgresqlBinaryName): string {
  const program = installed.programs[name];
  if (program === undefined) throw new RangeError(`the installation ${installed.source} has no ${name}`);
  return program;
}

/**
 * Removes leftovers of the previous run that would keep PostgreSQL from starting. After a machine crash, the old
 * postmaster's PID may belong to another process or thread, so the PID file is removed. After a postmaster was killed,
 * a stopped or hung child may survive, so it is killed, as PostgreSQL's own hint advises. Such processes are recognised
 * by their working directory; those that cannot be inspected are left to PostgreSQL. The script runs before the change
 * to the engine's user, who can inspect fewer processes. The socket's lock file also names the old postmaster, and is
 * on a disk that survives a reboot. A postmaster that dies while it creates the PID file leaves one without a PID, which
 * PostgreSQL never removes.
 *   sh -c … sh PID-FILE DATA-DIRECTORY CLUSTER-NAME SOCKET-LOCK PROGRAM…
 */
export const CLEANUP_SCRIPT = `pid= used=
[ -e "$1" ] && IFS= read -r pid <"$1"
if readlink "/proc/$pid/cwd" >/dev/null 2>&1 && ! [ "/proc/$pid/cwd" -ef "$2" ]
then rm -f "$1"
fi
if ! [ "/proc/$pid/cwd" -ef "$2" ]
then rm -f "$4"
for left in /proc/[0-9]*
do [ "$left/cwd" -ef "$2" ] && used=yes && case $(tr -d '\\0' 2>/dev/null <"$left/cmdline") in
"postgres: $3: "*) kill -9 "\${left#/proc/}";;
esac
done
[ -z "$pid$used" ] && [ -r "$1" ] && rm -f "$1"
fi
shift 4 && exec "$@"`;

/** Prefixes a server's command with CLEANUP_SCRIPT. `clusterName` is its `cluster_name` setting. */
export function afterCleanup(
  memberDirectory: string,
  clusterName: string,
  argv: readonly string[],
): string[] {
  const { data } = postgresqlLayout(memberDirectory);
  const socketLock = `${engineOwnedDirectory(memberDirectory)}/.s.PGSQL.${POSTGRESQL_PORTS.readWrite}.lock`;
  return ["sh", "-c", CLEANUP_SCRIPT, "sh", `${data}/postmaster.pid`, data, clusterName, socketLock, ...argv];
}

/** Removes the PID file from a volume that was last used on another machine, whose PIDs are meaningless here. */
const REMOVE_PID_FILE_SCRIPT = `rm -f "$1" && shift && exec "$@"`;

/** Creates standby.signal, then execs the program. */
const START_STANDBY_SCRIPT = `: >"$1" && shift && exec "$@"`;

/**
 * Like START_STANDBY_SCRIPT, for user-managed limits such as max_connections. A standby does not start with lower limits than its
 * primary had, so each is raised to that value and to the highest that any site requests. A start for a promotion uses
 * exactly the requested limits and, because clients are waiting, queries nothing else. The limits used are recorded.
 * config/standby-limits.ts describes the files. The user's synchronous_commit is kept if it is remote_apply, the only value that
 * is stricter than the required one.
 *   sh -c … sh SIGNAL-FILE ROOM-FILE PG_CONTROLDATA DATA-DIRECTORY CONFIG-FILE PROGRAM…
 */
const START_USER_STANDBY_SCRIPT = `: >"$1" && : >"$2" && told=$(LC_ALL=C "$3" -D "$4") || exit 1
level=$("$6" -D "$4" -c "config_file=$5" -c "data_directory=$4" -C synchronous_commit)
room=$2 && shift 5
asked= more= overridden=
if [ -e "$room.tried" ]
then mv -f "$room.tried" "$room.vain"
elif [ -e "$room.asked" ] && asked=$(cat "$room.asked") && [ "$asked" = "$(cat "$room.vain" 2>/dev/null)" ]
then asked=
fi
if [ -e "$room.promote" ] && mv -f "$room.promote" "$room.blind" && [ -n "$asked" ]
then more=' -c hot_standby=off'
else rm -f "$room.blind"
fi
while IFS=/ read -r control setting
do wish=$(printf '%s\\n' "$asked" | sed -n "s/^$setting=//p")
if [ -e "$room.blind" ] && [ -n "$wish" ]
then have=$wish more="$more -c $setting=$wish" overridden=yes
else have=$("$@" -C "$setting")
least=$(printf '%s\\n' "$told" | sed -n "s/^$control: *//p")
if [ "\${have:-0}" -lt "\${least:-0}" ]
then have=$least more="$more -c $setting=$least"
fi
if [ "\${have:-0}" -lt "\${wish:-0}" ]
then have=$wish more="$more -c $setting=$wish" overridden=yes
fi
fi
echo "$control: $have" >>"$room"
done <<END
${STANDBY_LIMIT_SETTINGS.map((names) => names.join("/")).join("\n")}
END
[ -z "$overridden" ] || printf '%s\\n' "$asked" >"$room.tried"
[ "$level" != remote_apply ] || more="$more -c synchronous_commit=remote_apply"
exec "$@" $more`;

/** The same for every member, because a standby refuses to start with lower limits than its primary. */
const FIXED: Readonly<Record<string, string>> = {
  unix_socket_directories: "", // two members on one machine would collide in the default directory
  max_connections: "200",
  superuser_reserved_connections: "5",
  max_wal_senders: "16",
  max_replication_slots: "16",
  max_prepared_transactions: "0", // a leftover prepared transaction would survive a failover unnoticed
  wal_level: "logical", // for the report of divergent writes
  wal_keep_size: "512MB",
  max_slot_wal_keep_size: "1GB", // a slot must never fill the disk, even at the cost of that report
  hot_standby: "on",
  hot_standby_feedback: "off",
  synchronous_commit: "on",
  wal_sender_timeout: "5s",
  wal_receiver_timeout: "5s",
  wal_receiver_status_interval: "1s",
  wal_retrieve_retry_interval: "100ms", // each retry forks a process: at 10ms, a standby without a primary kept a core busy
  recovery_target_timeline: "latest",
  restart_after_crash: "off", // a crash must be noticed, and the server must come back as a standby
  jit: "off",
  lc_messages: "C",
  log_timezone: "GMT",
  timezone: "GMT",
  log_destination: "stderr",
  logging_collector: "off",
};

export const settingArguments = (settings: Readonly<Record<string, string>>): string[] =>
  Object.entries(settings).flatMap(([name, value]) => ["-c", `${name}=${value}`]);

/** Returns the postgres command line for this member's data. `overrides` overrides the fixed settings. */
export function postgresArguments(
  installed: EngineInstallation,
  member: Pick<MemberSpec, "memberDirectory" | "unsafeNoFsync" | "hasUserDatabases">,
  overrides: Readonly<Record<string, string>>,
): string[] {
  const { data, configFile, hbaFile } = postgresqlLayout(member.memberDirectory);
  return [
    postgresqlBinary(installed, "postgres"),
    "-D",
    data,
    ...settingArguments({
      config_file: configFile,
      hba_file: hbaFile,
      ...(member.hasUserDatabases === true ? { ...REQUIRED_SETTINGS, data_directory: data } : FIXED),
      fsync: member.unsafeNoFsync === true ? "off" : "on",
      ...overrides,
    }),
  ];
}

export function postgresqlLaunch(installed: EngineInstallation, member: MemberSpec, plan: Plan): LaunchSpec {
  const name = `${plan.name}/${member.name}`;
  const { applyDelayMs } = member;
  const argv = postgresArguments(installed, member, {
    ...(applyDelayMs === undefined ? {} : { recovery_min_apply_delay: `${applyDelayMs}ms` }),
    listen_addresses: member.listenAddress ?? member.address,
    port: String(POSTGRESQL_PORTS.readWrite),
    cluster_name: name,
    // By default each file is synced separately before recovery, which on a replicated volume costs a round trip for
    // each of a thousand files.
    ...(member.justMounted === true ? { recovery_init_sync_method: "syncfs" } : {}),
  });
  const { data, configFile, limitsFile } = postgresqlLayout(member.memberDirectory);
  const signalFile = `${data}/standby.signal`;
  const standby = asUnprivilegedUser(
    member.hasUserDatabases === true
      ? [
          "sh",
          "-c",
          START_USER_STANDBY_SCRIPT,
          "sh",
          signalFile,
          limitsFile,
          postgresqlBinary(installed, "pg_controldata"),
          data,
          configFile,
          ...argv,
        ]
      : ["sh", "-c", START_STANDBY_SCRIPT, "sh", signalFile, ...argv],
    engineOwnedDirectory(member.memberDirectory),
  );
  const pidFile = `${data}/postmaster.pid`;
  const command = afterCleanup(member.memberDirectory, name, standby);
  return {
    argv:
      member.justMounted === true ? ["sh", "-c", REMOVE_PID_FILE_SCRIPT, "sh", pidFile, ...command] : command,
    env: {},
    // Fast shutdown: open transactions are rolled back, and the WAL is flushed and sent. SIGTERM would wait for all
    // clients.
    stopGraceMs: 10_000,
    stopSignal: "SIGINT",
  };
}
