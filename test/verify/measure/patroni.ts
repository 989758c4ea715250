// Runs a typical Patroni cluster from packages: three machines, each with etcd, Patroni and PostgreSQL. Patroni
// performs the failover, and Outlast only measures it.
import { readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import pg from "pg";
import { PATRONI_VERSION, providePatroni } from "../../../bench/patroni/provision.ts";
import { defaultCacheDirectory, etcdProvisioningOptions } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { etcdEngine } from "../../../src/engines/etcd/engine.ts";
import { provisionPostgresql } from "../../../src/engines/postgresql/provision/provision.ts";
import { asUnprivilegedUser } from "../../../src/platform/linux/unprivileged-user.ts";
import { runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import { eventually } from "../../support/until.ts";
import { type EmulatedMachines, startEmulatedMachines } from "./machines.ts";

export { PATRONI_VERSION };
const PORT = 5432;
const ALONE_PORT = 5499;
const MACHINES = [1, 2, 3] as const;
type Row = Readonly<Record<string, unknown>>;

export interface PatroniCluster extends AsyncDisposable {
  readonly machines: EmulatedMachines;
  readonly url: string;
  /** Uses the server's Unix socket, so it also works during a partition. */
  sql(machine: number, text: string, database?: string): Promise<readonly Row[]>;
  /** Kills the machine's Patroni and queries a standalone copy of its data, as it was before any rewind. */
  alone(machine: number, text: string, database: string): Promise<readonly Row[]>;
  /** Returns the machines whose servers accept writes. */
  primaries(): Promise<readonly number[]>;
}

async function query(host: string, port: number, text: string, database: string): Promise<readonly Row[]> {
  const client = new pg.Client({ host, port, user: "postgres", database });
  client.on("error", () => undefined); // the server may stop while the client is connected
  await client.connect();
  try {
    return (await client.query<Row>(text)).rows;
  } finally {
    await client.end();
  }
}

export async function startPatroni(synchronous: boolean): Promise<PatroniCluster> {
  const progress = (line: string) => void process.stderr.write(`${line}\n`);
  const signal = AbortSignal.timeout(300_000);
  const patroni = await providePatroni(defaultCacheDirectory(), signal);
  const postgresql = orThrow(
    await provisionPostgresql(null, signal, { cacheDirectory: defaultCacheDirectory(), progress }),
  );
  const etcd = orThrow(await etcdEngine({ ...etcdProvisioningOptions(), progress }).provision(null, signal));
  await using resources = new AsyncDisposableStack();
  const machines = resources.use(await startEmulatedMachines(MACHINES.length));
  const { root, address } = machines;
  const socketsOf = (machine: number) => join(root, `s${machine}`);
  const sql: PatroniCluster["sql"] = (machine, text, database = "postgres") =>
    query(socketsOf(machine), PORT, text, database);
  const primaries = async () => {
    const requests = MACHINES.map(async (machine) => {
      const rows = await sql(machine, "SELECT pg_is_in_recovery() AS standby").catch(() => []);
      return rows[0]?.["standby"] === false ? [machine] : [];
    });
    return (await Promise.all(requests)).flat();
  };
  const login = { username: "postgres" };
  for (const machine of MACHINES) {
    const ownAddress = address(machine);
    const flags = {
      name: `m${machine}`,
      "data-dir": join(root, `etcd${machine}`),
      "listen-client-urls": `http://${ownAddress}:2379`,
      "advertise-client-urls": `http://${ownAddress}:2379`,
      "listen-peer-urls": `http://${ownAddress}:2380`,
      "initial-advertise-peer-urls": `http://${ownAddress}:2380`,
      "initial-cluster": MACHINES.map((one) => `m${one}=http://${address(one)}:2380`).join(","),
      "log-level": "warn",
    };
    await machines.launch(machine, `etcd${machine}`, [
      etcd.programs["etcd"] ?? "etcd",
      ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    ]);
    // JSON is valid YAML. These timings are the minimums that Patroni's documentation allows.
    const config = {
      scope: "shop",
      name: `m${machine}`,
      restapi: { listen: `${ownAddress}:8008`, connect_address: `${ownAddress}:8008` },
      etcd3: { hosts: MACHINES.map((one) => `${address(one)}:2379`) },
      bootstrap: {
        dcs: {
          ttl: 20,
          loop_wait: 1,
          retry_timeout: 3,
          maximum_lag_on_failover: 1_000_000_000,
          ...(synchronous ? { synchronous_mode: true, synchronous_mode_strict: true } : {}),
          postgresql: { use_pg_rewind: true, parameters: { fsync: "off", shared_buffers: "32MB" } },
        },
        initdb: [{ encoding: "UTF8" }, { locale: "C.UTF-8" }, "data-checksums"],
      },
      postgresql: {
        listen: `${ownAddress}:${PORT}`,
        connect_address: `${ownAddress}:${PORT}`,
        data_dir: join(root, `data${machine}`),
        bin_dir: dirname(postgresql.programs["postgres"] ?? ""),
        pg_hba: [
          "local all all trust",
          "host all all 10.98.0.0/24 trust",
          "host replication all 10.98.0.0/24 trust",
        ],
        authentication: { superuser: login, replication: login, rewind: login },
        parameters: { unix_socket_directories: socketsOf(machine) },
      },
      watchdog: { mode: "off" },
    };
    await writeFile(join(root, `patroni${machine}.yaml`), JSON.stringify(config));
    await machines.launch(machine, `patroni${machine}`, [
      "sh",
      "-c",
      `mkdir -p ${socketsOf(machine)} && exec env PYTHONPATH=${patroni.packages} ${patroni.python} -m patroni ${root}/patroni${machine}.yaml`,
    ]);
  }
  const until = async (what: string, holds: () => Promise<boolean>) => {
    await eventually(`${what} (see ${root})`, 60_000, holds, 100);
  };
  await until("a primary", async () => (await primaries()).length === 1);
  const [first = 1] = await primaries();
  const streaming = synchronous ? "sync_state = 'sync'" : "state = 'streaming'";
  await until("two standbys", async () => {
    const [row] = await sql(
      first,
      `SELECT count(*) FILTER (WHERE state = 'streaming') = 2 AND bool_or(${streaming}) AS both FROM pg_stat_replication`,
    );
    return row?.["both"] === true;
  });
  // Patroni promotes only a standby that it has recorded in etcd, which it does seconds after PostgreSQL calls it synchronous.
  if (synchronous)
    await until("a recorded synchronous standby", async () =>
      (await readFile(join(root, `patroni${first}.log`), "utf8")).includes(
        "Synchronous standby status assigned to",
      ),
    );
  await sql(first, "CREATE ROLE app LOGIN");
  await sql(first, "CREATE DATABASE shop OWNER app");
  const host = (machine: number) => `127.${NET}.74.${machine}`;
  for (const machine of MACHINES)
    await machines.door(machine, host(machine), PORT, join(socketsOf(machine), `.s.PGSQL.${PORT}`));
  const owned = resources.move();
  return {
    machines,
    sql,
    primaries,
    async alone(machine, text, database) {
      await machines.kill(`patroni${machine}`);
      const copy = join(root, `alone${machine}`);
      await runCommandOk(["cp", "-a", join(root, `data${machine}`), copy]);
      for (const name of ["postmaster.pid", "standby.signal", "recovery.signal"])
        await rm(join(copy, name), { force: true });
      const settings = ["listen_addresses=", `port=${ALONE_PORT}`, `unix_socket_directories=${root}`];
      const argv = [postgresql.programs["postgres"] ?? "postgres", "-D", copy];
      await using _server = await startProcess(
        asUnprivilegedUser([
          ...argv,
          ...[...settings, "synchronous_standby_names="].flatMap((one) => ["-c", one]),
        ]),
        { stdio: ["ignore", "ignore", "ignore"] },
      );
      let rows: readonly Row[] = [];
      await until("the copy", async () => {
        rows = await query(root, ALONE_PORT, text, database);
        return true;
      });
      return rows;
    },
    url: `postgres://app@${MACHINES.map((machine) => `${host(machine)}:${PORT}`).join(",")}/shop?sslmode=disable`,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
