// Repeats a command in a container, apart from the exec sessions that ask for its result. Pure.
//
// The command may take longer than a request to the API server, so each exec only starts it if it is due, and prints
// the last result in the format of ../../teams/requests/detached-command.ts.
import type { ConditionState } from "../../kubernetes-object.ts";

const OUTPUT_MAX_BYTES = 2_000;
const TIMEOUT_S = 120;
/** A result is no longer reported this long after the next run should have ended. */
const RESULT_GRACE_S = 120;

const SCRIPT = `set -eu
directory=$1 every=$2 limit=$3
shift 3
max_age=$((every + limit + ${RESULT_GRACE_S}))
mkdir -p "$directory"
chmod 700 "$directory"
cd "$directory"
age=$max_age
[ ! -e result ] || age=$(($(date +%s) - $(stat -c %Y result)))
if [ "$age" -ge 0 ] && [ "$age" -lt "$max_age" ]; then cat result; else echo running; fi
if [ "$age" -ge 0 ] && [ "$age" -lt "$every" ]; then exit; fi
setsid flock -n lock sh -c '
  timeout --kill-after=10 "$@" >output 2>&1
  { echo "exited $?"; tail -c ${OUTPUT_MAX_BYTES} output; } >new && mv new result' sh "$limit" "$@" </dev/null >/dev/null 2>&1 &`;

export interface PeriodicCommand {
  readonly name: string;
  readonly everyS: number;
  readonly timeoutS?: number;
  /** Runs in a directory of its own, which only root can enter. */
  readonly argv: readonly string[];
}

/** A command whose result is a condition of the plan. */
export interface PodCheck extends PeriodicCommand {
  readonly type: string;
  readonly container: string;
  /** `output` is on one line. */
  condition(code: number, output: string): ConditionState;
  /** Returns a slower check whose result replaces this one, or null if this one stands. */
  followUp?(code: number, output: string): PodCheck | null;
}

/** Returns the arguments to execute in the container. */
export const periodicArgv = (
  { name, everyS, timeoutS = TIMEOUT_S, argv }: PeriodicCommand,
  root = "/run/outlast-checks",
): readonly string[] => [
  "sh",
  "-c",
  SCRIPT,
  "sh",
  `${root}/${name}`,
  String(everyS),
  String(timeoutS),
  ...argv,
];
