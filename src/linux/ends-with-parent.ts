// A program that must not outlive who started it: the kernel ends it when that one is gone, however it went (prctl(2),
// PR_SET_PDEATHSIG). Programs that change their user on the way lose this, so it stands behind that change.
const BOUND = `signal=$1 && shift
setpriv --pdeathsig "$signal" true 2>/dev/null && exec setpriv --pdeathsig "$signal" -- "$@"
exec "$@"`;

/** Pure. Without a `setpriv` (util-linux) that knows how it runs all the same, and may be left over. */
export const endsWithParent = (argv: readonly string[], by: "INT" | "KILL" = "INT"): readonly string[] => [
  "sh",
  "-c",
  BOUND,
  "sh",
  by,
  ...argv,
];
