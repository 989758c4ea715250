// Wraps a command so that it runs as an unprivileged user. Database servers refuse to run as uid 0, and PostgreSQL also
// as a user without a name. If the caller is root (including in the lab's user namespace) or nameless, the command runs
// in a new user namespace as uid 1, which has a name everywhere (daemon or bin); outside, its files belong to the
// caller. If root runs it on another user's directory, such as that of a pre-existing server, it runs as that user.
// Any other caller stays itself, and needs no user namespace.

/**
 * Under systemd and in a container, an agent has ambient capabilities. With those, a database could remove its own
 * fence. Removing a capability from the inheritable set removes it from the ambient set too (capabilities(7)).
 */
const DROP_CAPABILITIES = `if grep -qs '^CapAmb:.*[1-9a-f]' /proc/self/status && command -v setpriv >/dev/null
then exec setpriv --inh-caps=-net_admin,-net_raw,-dac_override -- "$@"
fi`;

const BECOME = `if [ "$(id -u)" = 0 ] || ! id -un >/dev/null 2>&1
then exec unshare --user --map-user=1 --map-group=1 -- "$@"
fi
${DROP_CAPABILITIES}
exec "$@"`;

/**
 * Switches to the directory's owner, determined as in src/platform/runtime/files/file-owner.ts. It includes the owner's groups, which may be
 * needed to read the server's key. It changes to / because PostgreSQL does not start in an inaccessible directory, such
 * as root's home.
 */
const BECOME_OWNER = `folder=$1 && shift
if [ "$(id -u)" = 0 ] && owner=$(stat -Lc %u "$folder" 2>/dev/null) && [ "$owner" != 0 ] &&
  { [ "$owner" != 65534 ] || grep -qs '^ *0  *0  *4294967295$' /proc/self/uid_map; } &&
  entry=$(getent passwd "$owner")
then IFS=: read -r _ _ _ group _ HOME _ <<END
$entry
END
cd / && exec setpriv --reuid="$owner" --regid="$group" --init-groups -- "$@"
fi
${BECOME}`;

/**
 * Pure: the command line is the same for every caller, and the user is chosen when it runs. Each wrapper execs the
 * next. `directory` is the directory that the command works on; if it is given, the command's paths must be absolute.
 */
export const asUnprivilegedUser = (argv: readonly string[], directory?: string): readonly string[] =>
  directory === undefined
    ? ["sh", "-c", BECOME, "sh", ...argv]
    : ["sh", "-c", BECOME_OWNER, "sh", directory, ...argv];
