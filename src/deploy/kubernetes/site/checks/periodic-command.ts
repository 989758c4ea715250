// Repeats a command in a container, apart from the exec sessions that ask for its result. Pure.
//
// The command may take longer than a request to the API server, so each exec only starts it if it is due, and prints
// the last result in the format of ../../teams/requests/detached-command.ts.

const OUTPUT_MAX_BYTES = 2_000;
const TIMEOUT_S = 120;
/** An older result is not reported. */
const RESULT_MAX_AGE_S = 300;

const SCRIPT = `set -eu
directory=$1 every=$2
shift 2
mkdir -p "$directory"
chmod 700 "$directory"
cd "$directory"
age=${RESULT_MAX_AGE_S}
[ ! -e result ] || age=$(($(date +%s) - $(stat -c %Y result)))
if [ "$age" -ge 0 ] && [ "$age" -lt ${RESULT_MAX_AGE_S} ]; then cat result; else echo running; fi
if [ "$age" -ge 0 ] && [ "$age" -lt "$every" ]; then exit; fi
setsid flock -n lock sh -c '
  timeout --kill-after=10 ${TIMEOUT_S} "$@" >output 2>&1
  { echo "exited $?"; tail -c ${OUTPUT_MAX_BYTES} output; } >new && mv new result' sh "$@" </dev/null >/dev/null 2>&1 &`;

export interface PeriodicCommand {
  readonly name: string;
  readonly everyS: number;
  /** Runs in a directory of its own, which only root can enter. */
  readonly argv: readonly string[];
}

/** Returns the arguments to execute in the container. */
export const periodicArgv = (
  { name, everyS, argv }: PeriodicCommand,
  root = "/run/outlast-checks",
): readonly string[] => ["sh", "-c", SCRIPT, "sh", `${root}/${name}`, String(everyS), ...argv];
