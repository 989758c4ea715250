// How a PostgreSQL member is started: pure. Always as a standby: only `promote` makes a primary, so that no restart does.
import type { Plan } from "../../domain/plan.ts";
import { engineFolder } from "../../runtime/owner.ts";
import type { Installation, Launch, MemberSpec } from "../contract.ts";
import { layoutOf } from "./layout.ts";
import { asOrdinaryUser } from "../../linux/ordinary-user.ts";
import { POSTGRESQL_PORTS } from "./ports.ts";
import type { ProgramName } from "./provision.ts";
import { AT_LEAST_AS_THE_PRIMARY, OWNED } from "./yours.ts";

export function programOf(installed: Installation, name: ProgramName): string {
  const program = installed.programs[name];
  if (program === undefined) throw new RangeError(`the installation ${installed.source} has no ${name}`);
  return program;
}

/**
 * What an earlier life left would keep PostgreSQL from starting for as long as it lives. After a crash of the whole machine the
 * number of the old postmaster may be another process's, or a thread's: forgotten. After a postmaster was killed one of its own
 * processes may go on, because it stands still or hangs: ended, as PostgreSQL's own hint has it. All of them stand in the data
 * folder; whom we may not look at is left to PostgreSQL. Before the user changes, who may look at fewer.
 * The lock file of the socket names the old postmaster too, and is on a disk that survives a reboot.
 *   sh -c … sh PID-FILE DATA-FOLDER CLUSTER-NAME SOCKET-LOCK PROGRAM…
 */
export const AFTER_ITS_LAST_LIFE = `pid=
[ -e "$1" ] && IFS= read -r pid <"$1"
if readlink "/proc/$pid/cwd" >/dev/null 2>&1 && ! [ "/proc/$pid/cwd" -ef "$2" ]
then rm -f "$1"
fi
if ! [ "/proc/$pid/cwd" -ef "$2" ]
then rm -f "$4"
for left in /proc/[0-9]*
do [ "$left/cwd" -ef "$2" ] && case $(tr -d '\\0' 2>/dev/null <"$left/cmdline") in
"postgres: $3: "*) kill -9 "\${left#/proc/}";;
esac
done
fi
shift 4 && exec "$@"`;

/** What another machine's life left in data that came with its disk says nothing of the processes here. */
const AFTER_ANOTHERS = `rm -f "$1" && shift && exec "$@"`;

/** Marks the data as a standby's, then becomes the program. */
const AS_STANDBY = `: >"$1" && shift && exec "$@"`;

/**
 * The same where the user says how much there is room for. A standby with less of it than its primary had would not start, so it starts
 * with as much, and with as much as any site asks for. Started into its promotion it has just that, and clients wait: nobody else is asked
 * then. What it is started with is written down. room.ts has the files.
 *   sh -c … sh SIGNAL-FILE ROOM-FILE PG_CONTROLDATA DATA-FOLDER PROGRAM…
 */
const AS_YOUR_STANDBY = `: >"$1" && : >"$2" && told=$(LC_ALL=C "$3" -D "$4") || exit 1
room=$2 && shift 4
asked= more=
if [ -e "$room.tried" ]
then mv -f "$room.tried" "$room.vain"
elif [ -e "$room.asked" ] && asked=$(cat "$room.asked")
then if [ "$asked" = "$(cat "$room.vain" 2>/dev/null)" ]
then asked=
else cp "$room.asked" "$room.tried"
fi
fi
if [ -e "$room.promote" ] && mv -f "$room.promote" "$room.blind" && [ -n "$asked" ]
then more=' -c hot_standby=off'
else rm -f "$room.blind"
fi
while IFS=/ read -r control setting
do wish=$(printf '%s\\n' "$asked" | sed -n "s/^$setting=//p")
if [ -e "$room.blind" ] && [ -n "$wish" ]
then have=$wish more="$more -c $setting=$wish"
else have=$("$@" -C "$setting")
for least in $wish $(printf '%s\\n' "$told" | sed -n "s/^$control: *//p")
do if [ "\${have:-0}" -lt "$least" ]
then have=$least more="$more -c $setting=$least"
fi
done
fi
echo "$control: $have" >>"$room"
done <<END
${AT_LEAST_AS_THE_PRIMARY.map((names) => names.join("/")).join("\n")}
END
exec "$@" $more`;

/** The same for every member: a standby refuses to start with less than its primary has. */
const FIXED: Readonly<Record<string, string>> = {
  unix_socket_directories: "", // two members of one machine would collide in the default folder
  max_connections: "200",
  superuser_reserved_connections: "5",
  max_wal_senders: "16",
  max_replication_slots: "16",
  max_prepared_transactions: "0", // one that is left prepared would outlive a failover unseen
  wal_level: "logical", // so that writes that were lost can be told in words
  wal_keep_size: "512MB",
  max_slot_wal_keep_size: "1GB", // a slot never fills the disk; without it lost writes can't be told
  hot_standby: "on",
  hot_standby_feedback: "off",
  synchronous_commit: "on",
  wal_sender_timeout: "5s",
  wal_receiver_timeout: "5s",
  wal_receiver_status_interval: "1s",
  wal_retrieve_retry_interval: "100ms", // each try is a process: at 10ms a standby whose primary was shut down kept a core busy
  recovery_target_timeline: "latest",
  restart_after_crash: "off", // its end shall be seen, and what comes back is a standby
  jit: "off",
  lc_messages: "C",
  log_timezone: "GMT",
  timezone: "GMT",
  log_destination: "stderr",
  logging_collector: "off",
};

const options = (settings: Readonly<Record<string, string>>): string[] =>
  Object.entries(settings).flatMap(([name, value]) => ["-c", `${name}=${value}`]);

/** The command line of postgres over this member's data, with settings that win over the fixed ones. */
export function postgresArguments(
  installed: Installation,
  member: Pick<MemberSpec, "dataFolder" | "unsafeNoFsync" | "yours">,
  changed: Readonly<Record<string, string>>,
): string[] {
  const { data, settings, access } = layoutOf(member.dataFolder);
  return [
    programOf(installed, "postgres"),
    "-D",
    data,
    ...options({
      config_file: settings,
      hba_file: access,
      ...(member.yours === true ? { ...OWNED, data_directory: data } : FIXED),
      fsync: member.unsafeNoFsync === true ? "off" : "on",
      ...changed,
    }),
  ];
}

export function postgresqlLaunch(installed: Installation, member: MemberSpec, plan: Plan): Launch {
  const name = `${plan.name}/${member.name}`;
  const { applyDelayMs } = member;
  const argv = postgresArguments(installed, member, {
    ...(applyDelayMs === undefined ? {} : { recovery_min_apply_delay: `${applyDelayMs}ms` }),
    listen_addresses: member.listenAddress ?? member.address,
    port: String(POSTGRESQL_PORTS.readWrite),
    cluster_name: name,
    // Else it synchronises each file by itself before it recovers: on a disk that two sites have a round trip for each of a thousand.
    ...(member.justMounted === true ? { recovery_init_sync_method: "syncfs" } : {}),
  });
  const { data, room } = layoutOf(member.dataFolder);
  const signal = `${data}/standby.signal`;
  const standby = asOrdinaryUser(
    member.yours === true
      ? [
          "sh",
          "-c",
          AS_YOUR_STANDBY,
          "sh",
          signal,
          room,
          programOf(installed, "pg_controldata"),
          data,
          ...argv,
        ]
      : ["sh", "-c", AS_STANDBY, "sh", signal, ...argv],
    engineFolder(member.dataFolder),
  );
  const pidFile = `${data}/postmaster.pid`;
  const socketLock = `${engineFolder(member.dataFolder)}/.s.PGSQL.${POSTGRESQL_PORTS.readWrite}.lock`;
  const last = ["sh", "-c", AFTER_ITS_LAST_LIFE, "sh", pidFile, data, name, socketLock, ...standby];
  return {
    argv: member.justMounted === true ? ["sh", "-c", AFTER_ANOTHERS, "sh", pidFile, ...last] : last,
    env: {},
    // "Fast": open transactions are rolled back, the log is written out and sent. SIGTERM would wait for all clients.
    stopGraceMs: 10_000,
    stopSignal: "SIGINT",
  };
}
