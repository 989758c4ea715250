// A plain StatefulSet of PostgreSQL on two claims, and the plan that replicates them.
import assert from "node:assert/strict";
import { parsePlan } from "../../../../src/plan/parse.ts";

export const DATA_SITES = ["paris", "frankfurt"];
export const CREATE_TABLE = "CREATE TABLE IF NOT EXISTS orders (id int)";
const CLAIMS = ["data", "wal"];

/** With the slower timings of ../slower-timings.ts. With `command`, the plan is for servers. */
export function planOf(mode: string, command?: readonly string[]) {
  const sites = [
    ...DATA_SITES.map((name) => ({ name, region: name })),
    { name: "london", region: "london", witness: true },
  ];
  const spec = {
    ...(command === undefined && { eastWest: { tunnel: "wireguard", gatewayPods: 1 } }),
    sites,
    links: sites.flatMap((one, index) =>
      sites.slice(index + 1).map((other) => ({ between: [one.name, other.name], roundTrip: "10ms" })),
    ),
    workload: {
      engine: "program",
      program: {
        ...(command === undefined
          ? { claims: CLAIMS.map((name) => `${name}-db-0`) }
          : { command, probe: { tcp: {} } }),
        port: 5432,
      },
    },
    strategy: {
      kind: "volume-replication",
      mode,
      size: "1GiB",
      ...(mode === "synchronous" ? { whenReplicaLost: "continue" } : { interval: "5s" }),
      tolerance: "5s",
      lease: { ticket: "2s", fence: "3s", renewal: "1s" },
    },
    objectives: [{ survive: "site", rto: "15m", rpo: mode === "synchronous" ? "0s" : "1m" }],
    balancer: {
      hostname: "shop.example.test",
      policy: { primarySecondary: DATA_SITES },
      dns: { ttl: "1s" },
      health: { interval: "1s", timeout: "900ms" },
    },
  };
  const parsed = parsePlan(
    JSON.stringify({
      apiVersion: "outlast.dev/v1alpha1",
      kind: "RecoveryPlan",
      metadata: { name: "shop" },
      spec,
    }),
    "plan.yaml",
  );
  assert.ok("plan" in parsed, JSON.stringify(parsed));
  return parsed.plan;
}

/** Like the usual images, it initialises an empty claim. */
export const startPostgresql = (
  programs: string,
  root: string,
  address: string,
) => `PATH=$(echo ${programs}):$PATH
if [ ! -e ${root}/data/pg ]; then
  initdb -D ${root}/data/pg -X ${root}/wal/pg -U shop --no-sync --wal-segsize=1
  echo 'host all all all trust' >>${root}/data/pg/pg_hba.conf
  ln -sfn ../../wal/pg ${root}/data/pg/pg_wal
  sync -f ${root}/data
fi
rm -f ${root}/data/pg/postmaster.pid
exec postgres -D ${root}/data/pg -h '${address}' -k '' -c recovery_init_sync_method=syncfs`;

/** Counts alternately on both claims, in the length of a file, and first prints the counts that it finds. */
const COUNT = `trap exit TERM
touch /data/count /wal/count
set -- $(stat -c %s /data/count /wal/count)
echo $1 $2
count() { echo >>$1/count; sync $1/count; sleep 0.2; }
[ $1 = $2 ] || count /wal
while :; do [ ! -e /data/pause ] || { sleep 1; continue; }; count /data; count /wal; done`;

export function application(image: string) {
  const labels = { app: "db" };
  const container = {
    name: "postgres",
    image,
    command: ["sh", "-ec", startPostgresql("/usr/lib/postgresql/*/bin", "", "*")],
    readinessProbe: { tcpSocket: { port: 5432 }, periodSeconds: 2 },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
    volumeMounts: [
      { name: "data", mountPath: "/data" },
      { name: "wal", mountPath: "/wal", subPath: "log" },
    ],
  };
  const securityContext = {
    runAsNonRoot: true,
    runAsUser: 7400,
    fsGroup: 7400,
    seccompProfile: { type: "RuntimeDefault" },
  };
  const claim = {
    storageClassName: "outlast-replicated",
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "200Mi" } },
  };
  return [
    {
      apiVersion: "policy/v1",
      kind: "PodDisruptionBudget",
      metadata: { name: "db" },
      spec: { selector: { matchLabels: labels }, maxUnavailable: 0 },
    },
    // Clients keep trying the pod, so only its fence can stop them.
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "db" },
      spec: { selector: labels, ports: [{ port: 5432 }], publishNotReadyAddresses: true },
    },
    {
      apiVersion: "apps/v1",
      kind: "StatefulSet",
      metadata: { name: "db" },
      spec: {
        serviceName: "db",
        selector: { matchLabels: labels },
        template: {
          metadata: { labels },
          spec: {
            securityContext,
            containers: [
              container,
              { ...container, name: "counter", command: ["sh", "-ec", COUNT], readinessProbe: undefined },
            ],
          },
        },
        volumeClaimTemplates: CLAIMS.map((name) => ({ metadata: { name }, spec: claim })),
      },
    },
  ];
}

export const otherThan = (site: string) => DATA_SITES.find((each) => each !== site) ?? "";

export const psqlCommand = (psql: string, host: string, statements: readonly string[]) => [
  "timeout",
  "8",
  psql,
  `postgres://shop@${host}/postgres?connect_timeout=3`,
  "-XAtq",
  ...statements.flatMap((sql) => ["-c", sql]),
];
