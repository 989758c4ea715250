// Keeps the host's PG* variables out of Outlast's own connections. The `pg` driver reads the environment for every option
// that is absent or empty.

/** The caller must also set `host`, `port`, `user`, `database`, `ssl` and `options`. */
export const explicitDriverOptions = (password: string) =>
  ({
    password: () => password, // an empty string would be replaced by PGPASSWORD or ~/.pgpass
    application_name: "outlast",
    client_encoding: "utf8",
    replication: "false",
    sslnegotiation: "postgres",
  }) as const;
