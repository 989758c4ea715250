// Builds the command that creates a team's PostgreSQL roles from the files of a mounted Secret. Pure.
//
// A team cannot enter the site's pod, and a superuser could run programs there. So the roles are unprivileged, and a
// role that this command has not created is never changed. No password appears in an argument or in the server's log.

const MARK = "created by Outlast from a Secret";

const SCRIPT = String.raw`set -eu
secrets=$1 socket=$2 backup=$3
psql=$(command -v psql || ls -v /usr/lib/postgresql/*/bin/psql | tail -n 1)
sql() {
  "$psql" -XqAt -h "$socket" -U postgres -d postgres -v ON_ERROR_STOP=1 -v VERBOSITY=terse \
    -v role="$role" -v file="$file" -v replicates="$replicates" -c 'SET search_path = pg_catalog' -f -
}
code=0
problem() { echo "role $role: $1."; code=1; }
for file in "$secrets"/*; do
  [ -f "$file" ] || continue
  role=$(basename "$file") replicates=false
  [ "$role" != "$backup" ] || replicates=true
  printf '%s\n' "$role" | LC_ALL=C grep -qx '[a-z][a-z0-9_]\{0,62\}' ||
    { problem "use up to 63 lower-case letters, digits and underscores"; continue; }
  grep -q . "$file" || { problem "the password is empty"; continue; }
  state=$(sql <<'END'
SELECT CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END || ' ' || coalesce((
  SELECT CASE WHEN shobj_description(oid, 'pg_authid') = '${MARK}' AND NOT rolsuper THEN 'ours' ELSE 'other' END
  FROM pg_roles WHERE rolname = :'role'), 'missing')
END
  )
  version="$replicates $(sha256sum <"$file")"
  case $state in
    *other) problem "it was not created from this Secret, and is left unchanged"; continue ;;
    'standby missing') problem "it does not exist yet; the primary's cluster creates it from its own Secret"; continue ;;
    'standby ours') continue ;;
    'primary ours') [ "$(cat "role-$role" 2>/dev/null)" != "$version" ] || continue ;;
  esac
  sql <<'END' || { problem "PostgreSQL refused it"; continue; }
SET log_statement = none;
SET log_min_error_statement = panic;
SET log_min_duration_statement = -1;
SET log_min_duration_sample = -1;
SET log_transaction_sample_rate = 0;
\set password ${"`cat :'file'`"}
BEGIN;
SELECT format('CREATE ROLE %I', :'role') WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = :'role') \gexec
COMMENT ON ROLE :"role" IS '${MARK}';
ALTER ROLE :"role" LOGIN PASSWORD :'password';
\if :replicates
ALTER ROLE :"role" REPLICATION;
\else
ALTER ROLE :"role" NOREPLICATION;
\endif
COMMIT;
SELECT format('CREATE DATABASE %1$I OWNER %1$I', :'role')
  WHERE NOT :replicates AND NOT EXISTS (SELECT FROM pg_database WHERE datname = :'role') \gexec
END
  echo "$version" >"role-$role"
done
[ "$code" != 0 ] || ls "$secrets"
exit "$code"`;

export interface RoleSource {
  /** Each file is named after a role, and contains its password. */
  readonly directory: string;
  /** The directory of the server's socket. */
  readonly socket: string;
  /** This role may replicate. Every other role gets a database of its name. */
  readonly backupRole: string;
}

/** The command prints the roles if all of them exist, and otherwise the problems. It keeps its state in its working directory. */
export const createRolesArgv = ({ directory, socket, backupRole }: RoleSource): readonly string[] => [
  "sh",
  "-c",
  SCRIPT,
  "sh",
  directory,
  socket,
  backupRole,
];
