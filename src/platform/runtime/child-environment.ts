// Decides which environment variables a child process inherits (docs/how-to/install.md#the-agents-environment).
//
// Database tools and servers read variables that override the files and options which Outlast gives them, and the
// output that Outlast parses depends on the locale. Such variables are withheld. Without any locale
// variable a process uses the C locale, which every host has. TZ is kept, because it determines the times that MariaDB stores.

type Environment = Readonly<Record<string, string | undefined>>;

/** pgBackRest's own variables are kept, because a user's archive_command may need them. */
const POSTGRESQL = /^(?:PG(?!BACKREST_)|PSQL)/;

const WITHHELD: readonly RegExp[] = [
  POSTGRESQL,
  /^(?:MYSQL|MARIADB|LIBMYSQL_|UMASK$|UMASK_DIR$)/,
  // etcd refuses to start if a variable repeats one of its flags.
  /^ETCD(?:_(?!UNSUPPORTED_ARCH$)|CTL_|UTL_)/,
  // These choose another repository, key or set of snapshots. Settings such as RESTIC_CACERT are kept.
  /^RESTIC_(?:PASSWORD|REPOSITORY|KEY_HINT$|HOST$|FROM_)/,
  /^(?:LANG$|LANGUAGE$|LC_)/,
  // These change the options or the output of GNU tools and of the shell.
  /^(?:POSIXLY_CORRECT|TAR_OPTIONS|GZIP|BZIP2?|GREP_OPTIONS|QUOTING_STYLE|(?:DF_|DU_)?BLOCK_?SIZE|CDPATH)$/,
];

/** The environment for a tool or server that Outlast controls. `added` is passed on whatever it contains. */
export function toolEnvironment(host: Environment, added: Environment = {}): Environment {
  const kept = Object.entries(host).filter(([name]) => !WITHHELD.some((pattern) => pattern.test(name)));
  return { ...Object.fromEntries(kept), ...added };
}

/** The variables for a PostgreSQL tool that connects to a user's server, as the user's own tools would. */
export const libpqVariables = (host: Environment): Record<string, string> =>
  Object.fromEntries(
    Object.entries(host).flatMap(([name, value]) =>
      POSTGRESQL.test(name) && value !== undefined ? [[name, value]] : [],
    ),
  );

/** For a server that connects only to other sites, which are never reached through the host's HTTP proxy. */
export const WITHOUT_PROXY = { NO_PROXY: "*", no_proxy: "*" } as const;
