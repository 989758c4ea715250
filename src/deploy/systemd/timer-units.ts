// Generates the timer and the service that run a scheduled rehearsal or lab drill. Pure.
import type { ProofSchedule } from "../../core/api/proof-record.ts";
import { calendarEvents } from "../../storage/proof/calendar.ts";
import { spoolDirectory } from "../../storage/proof/unsent.ts";
import { commandLine, pathDirectives, type ServiceCommand, type SystemdUnit, UNIT_HEADER } from "./units.ts";

export interface TimerIdentity {
  readonly type: "rehearsal" | "drill";
  /** The name of the rehearsal or the plan. */
  readonly name: string;
}

export interface TimerOptions extends TimerIdentity {
  /** An absolute path. The file is used where it is, because it may name others by relative paths. */
  readonly file: string;
  /** Null for a rehearsal. */
  readonly scenario: string | null;
  readonly fromBackup?: string | true | undefined;
  readonly timing: ProofSchedule["timing"];
  readonly user: string;
  readonly program: ServiceCommand;
}

export const timerBaseName = ({ type, name }: TimerIdentity): string => `outlast-${type}-${name}`;

/** The service's working directory, which receives the reports. systemd creates it, and uninstall keeps it. */
export const reportsDirectory = (timer: TimerIdentity): string => `/var/lib/${timerBaseName(timer)}`;

export function buildTimerUnits(options: TimerOptions): readonly [service: SystemdUnit, timer: SystemdUnit] {
  const { type, name, file, scenario, fromBackup, timing, user, program } = options;
  const events = timing.kind === "cron" ? calendarEvents(timing.pattern, timing.timeZone) : null;
  if (events === null) throw new RangeError("the schedule was not validated");
  const base = timerBaseName(options);
  const command = scenario === null ? ["rehearse"] : ["drill", "run", scenario];
  const source =
    fromBackup === undefined ? [] : ["--from-backup", ...(fromBackup === true ? [] : [fromBackup])];
  const unit = (suffix: string, lines: readonly string[]): SystemdUnit => ({
    name: `${base}.${suffix}`,
    text: `${[UNIT_HEADER, "[Unit]", `Description=Outlast ${type} of ${name}`, ...lines].join("\n")}\n`,
  });
  return [
    unit("service", [
      "Wants=network-online.target",
      "After=network-online.target remote-fs.target",
      "",
      "[Service]",
      "Type=oneshot",
      "# A record that its location does not accept is kept here, where 'outlast status' finds it.",
      `ExecStartPre=-+install -d -m 755 -o ${user} ${spoolDirectory(user)}`,
      `ExecStart=${commandLine([program.path, ...command, "-f", file, ...source])}`,
      `User=${user}`,
      ...pathDirectives(program.nodeDirectory),
      `StateDirectory=${base}`,
      "StateDirectoryMode=0700",
      `WorkingDirectory=${reportsDirectory(options)}`,
      "# A run that hangs would keep the timer from starting the next one.",
      "TimeoutStartSec=24h",
      "# Only Outlast is signalled, so that it can remove its copy of the data and store its record.",
      "KillMode=mixed",
      "TimeoutStopSec=10min",
      "# systemd's sandboxing is not used, because the test creates namespaces and mounts of its own.",
    ]),
    unit("timer", [
      "",
      "[Timer]",
      ...events.map((event) => `OnCalendar=${event}`),
      "# A run that was due while the machine was off starts at boot.",
      "Persistent=yes",
      "",
      "[Install]",
      "WantedBy=timers.target",
    ]),
  ];
}
