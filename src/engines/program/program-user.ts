// Runs a program as the user that its plan names, and reports a plan that names none. Pure.
import { type Problem, warning } from "../../core/problem.ts";
import type { Failure } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { ProgramSpec } from "../../core/plan/program.ts";

const FIRST_UNPRIVILEGED_PORT = 1024;

/** Sets `$user` and `$become` from the first two arguments. Under systemd the agent has CAP_SETUID as an inheritable capability. */
const LOOK_UP_USER = `user=$1 && entry=$(getent passwd "$user") || { echo "the user $user does not exist" >&2; exit 1; }
IFS=: read -r USER _ uid gid _ HOME _ <<END
$entry
END
export USER HOME LOGNAME="$USER"
become="setpriv --reuid=$uid --regid=$gid --init-groups --inh-caps=-setuid $2 --"
shift 2`;

/**
 * Gives the user the program's directory. That directory's owner changes last, so an interrupted change is repeated.
 * The agent's directories above it are closed to the user, and stay so: in the program's own mount namespace, the
 * highest of them is replaced by an empty one that leads only to the program's directory.
 *   sh -c … sh USER SETPRIV-OPTIONS DIRECTORY PROGRAM…
 */
const ENTER_DIRECTORY = `set -e
${LOOK_UP_USER}
data=$1 && shift
cd -- "$data"
[ "$(stat -c %u .)" = "$uid" ] || find . -xdev -depth -exec chown -h "$uid:$gid" {} +
real=$(pwd -P) && closed= && parent=\${real%/*}
while [ -n "$parent" ] && ! $become test -x "$parent"
do closed=$parent parent=\${parent%/*}
done
if [ -n "$closed" ]
then mount -n -t tmpfs -o mode=755,size=64k outlast "$closed"
(umask 022 && mkdir -p "$real" "$data")
mount -n --no-canonicalize --rbind . "$data"
cd -- "$data"
fi
exec $become "$@"`;

const IN_OWN_MOUNTS = ["unshare", "--mount", "--propagation=slave", "sh", "-c", ENTER_DIRECTORY, "sh"];

/** Returns null if the program runs as the agent does, which is root. */
export const unprivilegedUserOf = ({ user = "root" }: Pick<ProgramSpec, "user">): string | null =>
  user === "root" ? null : user;

/** Each wrapper execs the next, so signals reach the program. */
export const startAsUser = (
  user: string,
  { directory, port }: { readonly directory: string; readonly port: number },
  command: readonly string[],
): string[] => [
  ...IN_OWN_MOUNTS,
  user,
  port < FIRST_UNPRIVILEGED_PORT ? "--inh-caps=+net_bind_service --ambient-caps=+net_bind_service" : "",
  directory,
  ...command,
];

/** A probe command runs as the program's user too. */
export function withProbeAsUser(program: ProgramSpec): ProgramSpec {
  const { probe } = program;
  const user = unprivilegedUserOf(program);
  if (user === null || probe.kind !== "command") return program;
  const command = ["sh", "-c", `${LOOK_UP_USER}\nexec $become "$@"`, "sh", user, "", ...probe.command];
  return { ...program, probe: { ...probe, command } };
}

/** Returns why a new workload cannot be created from this plan, or null. An existing workload keeps running as root. */
export function missingProgramUser({ workload: { program } }: Pick<Plan, "workload">): Failure | null {
  if (program === undefined || program.claims !== undefined || program.user !== undefined) return null;
  return {
    code: "PROGRAM_USER_MISSING",
    definite: true,
    what: "the plan names no user for the application, which would run as root",
    where: "spec.workload.program.user",
    next: "set it to an account that exists at every data site, or to root if the application needs that",
  };
}

export const programUserProblems = (plan: Pick<Plan, "workload">): Problem[] =>
  missingProgramUser(plan) === null
    ? []
    : [
        warning(
          "PROGRAM_USER_MISSING",
          "the application is started as root, because the plan names no user for it",
          "set spec.workload.program.user to its account, or to root if its command needs that, and restart the agents one at a time",
        ),
      ];
