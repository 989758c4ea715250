// Configures one etcd member and one Patroni with its PostgreSQL at each site. Pure.
// Sources: Patroni's documentation, "Dynamic configuration settings" (the defaults are ttl 30, loop_wait 10,
// retry_timeout 10; the minimums are ttl 20, loop_wait 1, retry_timeout 3), "Replication modes" (synchronous_mode,
// quorum commit) and "YAML configuration"; etcd's "Tuning" for the heartbeat and election timeout at 10 ms.
import { dirname } from "node:path";
import { longestRoundTripMs, type Plan } from "../../src/core/plan/plan.ts";
import type { EngineInstallation } from "../../src/engines/contracts/engine.ts";
import { asUnprivilegedUser } from "../../src/platform/linux/unprivileged-user.ts";
import { LAB_DIRECTORY } from "../../src/verify/lab/disks/disks.ts";
import { hostDiskPath } from "../../src/verify/lab/supervisor/supervisor.ts";
import type { LabProcessSpec } from "../../src/verify/lab/supervisor/host.ts";
import type { LabHost } from "../../src/verify/lab/topology.ts";
import type { Patroni } from "./provision.ts";

export const SUPERUSER = "postgres";
export const REST_PORT = 8008;
export const POSTGRESQL_PORT = 5432;
const ETCD_PORT = 2379;
const ETCD_PEER_PORT = 2380;

export interface PeerSettings {
  readonly name: "default" | "fastest";
  /** Patroni's dynamic configuration. */
  readonly dcs: Readonly<Record<string, unknown>>;
  readonly etcd: { readonly heartbeatMs: number; readonly electionMs: number };
}

/**
 * Zero data loss needs strict synchronous mode. Otherwise the last surviving member keeps acknowledging commits alone.
 */
const LOSSLESS = { synchronous_mode: true, synchronous_mode_strict: true, synchronous_node_count: 1 };

export const PEERS: readonly PeerSettings[] = [
  {
    name: "default",
    dcs: { ttl: 30, loop_wait: 10, retry_timeout: 10, ...LOSSLESS },
    etcd: { heartbeatMs: 100, electionMs: 1_000 },
  },
  {
    name: "fastest",
    // Quorum commit lets any standby acknowledge, as in Outlast. Patroni does not wait for a crashed primary to
    // restart.
    dcs: {
      ttl: 20,
      loop_wait: 1,
      retry_timeout: 3,
      ...LOSSLESS,
      synchronous_mode: "quorum",
      primary_start_timeout: 0,
    },
    etcd: { heartbeatMs: 50, electionMs: 300 },
  },
];

/**
 * Between distant sites, etcd's election timeout must be at least five round trips, as in Outlast's store, and Patroni's
 * retry_timeout must outlast an election. Patroni requires loop_wait + 2 * retry_timeout <= ttl.
 */
export function forLinks(settings: PeerSettings, plan: Pick<Plan, "links">): PeerSettings {
  const roundTripMs = longestRoundTripMs(plan);
  if (settings.etcd.electionMs >= 5 * roundTripMs) return settings;
  return {
    ...settings,
    dcs: { ...settings.dcs, retry_timeout: Math.max(9, Number(settings.dcs["retry_timeout"])) },
    etcd: { heartbeatMs: roundTripMs, electionMs: 5 * roundTripMs },
  };
}

export interface PeerPrograms {
  readonly etcd: EngineInstallation;
  readonly postgresql: EngineInstallation;
  readonly patroni: Patroni;
}

export const configFile = (site: LabHost) => `patroni-${site.namespace}.yaml`;

/** JSON is YAML. */
export function patroniConfig(
  site: LabHost,
  sites: readonly LabHost[],
  { dcs }: PeerSettings,
  programs: PeerPrograms,
): string {
  const disk = hostDiskPath(site);
  const others = sites.filter(({ name }) => name !== site.name);
  const login = { username: SUPERUSER };
  return JSON.stringify({
    scope: "ledger",
    name: site.name,
    restapi: {
      listen: `${site.address}:${REST_PORT}`,
      connect_address: `${site.address}:${REST_PORT}`,
    },
    etcd3: { hosts: [site, ...others].map(({ address }) => `${address}:${ETCD_PORT}`) },
    bootstrap: {
      dcs: {
        ...dcs,
        postgresql: { use_pg_rewind: true, parameters: { max_connections: 300, wal_keep_size: "512MB" } },
      },
      initdb: [{ encoding: "UTF8" }, "data-checksums"],
    },
    postgresql: {
      listen: `${site.address}:${POSTGRESQL_PORT}`,
      connect_address: `${site.address}:${POSTGRESQL_PORT}`,
      data_dir: `${disk}/postgresql`,
      bin_dir: dirname(programs.postgresql.programs["postgres"] ?? ""),
      pg_hba: ["local all all trust", "host all all 0.0.0.0/0 trust", "host replication all 0.0.0.0/0 trust"],
      authentication: { superuser: login, replication: login, rewind: login },
      parameters: { unix_socket_directories: disk },
    },
    watchdog: { mode: "off" },
  });
}

export function sitePrograms(
  site: LabHost,
  sites: readonly LabHost[],
  { etcd: { heartbeatMs, electionMs } }: PeerSettings,
  { etcd, patroni }: PeerPrograms,
): LabProcessSpec[] {
  const url = (address: string, port: number) => `http://${address}:${port}`;
  const flags = {
    name: site.name,
    "data-dir": `${hostDiskPath(site)}/etcd`,
    "listen-client-urls": url(site.address, ETCD_PORT),
    "advertise-client-urls": url(site.address, ETCD_PORT),
    "listen-peer-urls": url(site.address, ETCD_PEER_PORT),
    "initial-advertise-peer-urls": url(site.address, ETCD_PEER_PORT),
    "initial-cluster": sites.map(({ name, address }) => `${name}=${url(address, ETCD_PEER_PORT)}`).join(","),
    "heartbeat-interval": heartbeatMs,
    "election-timeout": electionMs,
    "log-level": "warn",
  };
  return [
    {
      name: "etcd",
      restart: true,
      argv: [
        etcd.programs["etcd"] ?? "",
        ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
      ],
    },
    {
      name: "patroni",
      restart: true,
      argv: asUnprivilegedUser([
        "env",
        `PYTHONPATH=${patroni.packages}`,
        patroni.python,
        "-m",
        "patroni",
        `${LAB_DIRECTORY}/${configFile(site)}`,
      ]),
    },
  ];
}
