// Builds the command that starts one server of an active/active pair. Pure. It starts as an ordinary read-write server.
// The first start runs initdb in a staging directory, which is renamed when it is complete.
import type { Plan } from "../../../core/plan/plan.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import type { EngineInstallation, LaunchSpec, MemberSpec } from "../../contracts/engine.ts";
import { afterCleanup, postgresqlBinary } from "../launch.ts";
import { AGENT_ROLE, postgresqlLayout } from "../layout.ts";
import { POSTGRESQL_PORTS } from "../ports.ts";
import { managedAccessText } from "../config/managed-settings.ts";
import { CLOCK_SETTING, SITE_SETTING } from "./last-write-wins.ts";

/** Usage: sh -c … sh DIRECTORY ACCESS-FILE ACCESS-RULES INITDB SYNC PROGRAM… */
const INITDB_AND_START = `set -e
mkdir -p "$1"
printf %s "$3" >"$2"
if ! [ -e "$1/data/PG_VERSION" ]
then rm -rf "$1/new"
"$4" --pgdata="$1/new" --username=${AGENT_ROLE} --auth=trust --data-checksums --encoding=UTF8 --locale=C --no-instructions $5
mv "$1/new" "$1/data"
fi
shift 5
exec "$@"`;

const SETTINGS: Readonly<Record<string, string>> = {
  unix_socket_directories: "", // two members on one machine would collide in the default directory
  max_connections: "100",
  wal_level: "logical",
  track_commit_timestamp: "on", // PostgreSQL 18 needs it to count conflicts
  max_slot_wal_keep_size: "-1", // retain WAL however long the other site is down: docs/how-to/active-active.md
  wal_sender_timeout: "5s",
  wal_receiver_timeout: "5s",
  wal_retrieve_retry_interval: "500ms",
  restart_after_crash: "off", // a crash must be noticed
  jit: "off",
  lc_messages: "C",
  log_timezone: "GMT",
  timezone: "GMT",
  log_destination: "stderr",
  logging_collector: "off",
};

export function pairLaunch(installed: EngineInstallation, member: MemberSpec, plan: Plan): LaunchSpec {
  const { data, hbaFile } = postgresqlLayout(member.memberDirectory);
  const settings = {
    ...SETTINGS,
    hba_file: hbaFile,
    listen_addresses: member.listenAddress ?? member.address,
    port: String(POSTGRESQL_PORTS.readWrite),
    cluster_name: `${plan.name}/${member.name}`,
    [SITE_SETTING]: member.name,
    fsync: member.unsafeNoFsync === true ? "off" : "on",
    ...(member.unsafeClockSkewMs === undefined ? {} : { [CLOCK_SETTING]: String(member.unsafeClockSkewMs) }),
  };
  const server = [postgresqlBinary(installed, "postgres"), "-D", data];
  const argv = [
    "sh",
    "-c",
    INITDB_AND_START,
    "sh",
    member.memberDirectory,
    hbaFile,
    managedAccessText(member),
    postgresqlBinary(installed, "initdb"),
    member.unsafeNoFsync === true ? "--no-sync" : "",
    ...server,
    ...Object.entries(settings).flatMap(([name, value]) => ["-c", `${name}=${value}`]),
  ];
  return {
    argv: afterCleanup(
      member.memberDirectory,
      settings.cluster_name,
      asUnprivilegedUser(argv, engineOwnedDirectory(member.memberDirectory)),
    ),
    env: { LC_ALL: "C" },
    stopGraceMs: 10_000,
    stopSignal: "SIGINT",
  };
}
