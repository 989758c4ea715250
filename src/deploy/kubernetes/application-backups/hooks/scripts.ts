// Builds the commands that freeze and thaw an application inside its container, which needs sh, sleep, mkdir and rmdir. Pure.
//
// A freeze first creates a marker and starts a timer in the container. The timer thaws the application if the marker
// still exists, so a freeze ends even if the controller never returns.

export interface HookCommands {
  readonly freeze: string;
  readonly thaw: string;
}

/** This directory is writable even if the container's root file system is not. */
export const freezeMarker = (id: string): string => `/dev/shm/outlast-freeze-${id}`;

// The timer becomes a child of the container's first process. PostgreSQL restarts if a child of its own fails.
const FREEZE = `set -e
marker=$1 seconds=$2 freeze=$3 thaw=$4
sleep 0
mkdir "$marker" "$marker/wanted"
(set +e; trap '' HUP; sleep "$seconds"; rmdir "$marker/wanted"; rmdir "$marker" && sh -ec "$thaw"; exit 0) </dev/null >/dev/null 2>&1 &
code=0
sh -ec "$freeze" >&2 || code=$?
if [ ! -d "$marker/wanted" ]; then
  sh -ec "$thaw" >/dev/null 2>&1
  echo "the freeze completed only after its limit" >&2
  exit 1
fi
exit $code`;

export const THAW_LIMIT_S = 60;

// A freeze that completes during the thaw undoes itself. Only a thaw that has succeeded cancels the timer.
const THAW = `rmdir "$1/wanted" 2>/dev/null
limited=
command -v timeout >/dev/null && limited="timeout -s KILL ${THAW_LIMIT_S}"
$limited sh -ec "$2" >&2 || exit
rmdir "$1" 2>/dev/null || true`;

export const freezeCommand = ({ freeze, thaw }: HookCommands, marker: string, limitMs: number): string[] => [
  "sh",
  "-c",
  FREEZE,
  "sh",
  marker,
  String(Math.ceil(limitMs / 1_000)),
  freeze,
  thaw,
];

export const thawCommand = ({ thaw }: HookCommands, marker: string): string[] => [
  "sh",
  "-c",
  THAW,
  "sh",
  marker,
  thaw,
];
