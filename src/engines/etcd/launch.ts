// Builds the command that starts an etcd member from the plan. Pure.
import type { Plan } from "../../core/plan/plan.ts";
import { hostPort } from "../../core/text/host-port.ts";
import type { EngineInstallation, LaunchSpec, MemberSpec } from "../contracts/engine.ts";
import {
  type TlsFiles,
  hasReachedTlsStage,
  ownTlsIdentity,
  componentUrl,
} from "../../platform/certificates/tls-identity.ts";
import { STORE_ACCESS_NAME } from "../../platform/certificates/token-certificates.ts";
import { ETCD_PORTS, type EtcdPorts } from "./ports.ts";
import { etcdTimings } from "./cluster/timings.ts";
import { withTimerSlack } from "../../platform/linux/timer-slack.ts";
import { WITHOUT_PROXY } from "../../platform/runtime/child-environment.ts";

export const etcdPeerUrl = (address: string, ports: EtcdPorts = ETCD_PORTS) =>
  componentUrl(address, ports.peer);

/**
 * While a workload changes to TLS, the client port serves both schemes. The peer port cannot, so it changes together with
 * the member's peer URL.
 */
export function etcdListenArguments(
  { address, listenAddress }: Pick<MemberSpec, "address" | "listenAddress">,
  ports: EtcdPorts,
): readonly string[] {
  // A fenced member must have no listener that bypasses the fence.
  const addresses =
    address.startsWith("127.") || address === listenAddress ? [address] : [address, "127.0.0.1"];
  const schemes =
    ownTlsIdentity() === null ? ["http"] : hasReachedTlsStage("require") ? ["https"] : ["http", "https"];
  const urls = addresses.flatMap((each) =>
    schemes.map((scheme) => `${scheme}://${hostPort(each, ports.client)}`),
  );
  return [`--listen-client-urls=${urls.join(",")}`, `--listen-peer-urls=${etcdPeerUrl(address, ports)}`];
}

/**
 * The backend commit interval when etcd is the consensus store for another engine. The store has a few writes per
 * second, and an fsync of the backend after each would delay the engine's commits on the same disk. Acknowledged writes
 * remain durable, because the WAL is still synced.
 */
const STORE_BATCH_INTERVAL = "1s";
/**
 * The store handles small messages, one after another. With several threads for Go code, much of its CPU time goes into
 * waking them. System calls such as fsync still get threads of their own.
 */
const STORE_ENVIRONMENT = { GOMAXPROCS: "1" } as const;

/**
 * The maximum that etcd recommends. Its default of 2 GiB lasts an hour at 600 new 1 KB keys per second. The consensus
 * store needs only a few MB but uses the same quota, so that a database left by an earlier release fits.
 */
export const ETCD_QUOTA_BYTES = 8 * 1024 ** 3;
/**
 * Old revisions are compacted after 5 to 10 minutes. Outlast does not read them, and a watch that falls further behind
 * reads the current state again. With one to two hours, 600 overwrites of 1 KB per second filled 2 GiB before the first
 * compaction.
 */
const COMPACTION_RETENTION = "5m";

/**
 * Returns the options for mutual TLS, which reject clients without a certificate from the CA. etcd reads the
 * certificate and key on each connection, so renewal needs no restart, but reads the CA only at startup. It also reads
 * the CRL, in DER format, on each connection, provided that one existed at startup.
 */
const tlsArguments = (files: TlsFiles): string[] =>
  ["", "peer-"].flatMap((prefix) => [
    `--${prefix}client-cert-auth=true`,
    `--${prefix}trusted-ca-file=${files.authority}`,
    `--${prefix}cert-file=${files.certificate}`,
    `--${prefix}key-file=${files.key}`,
    ...(files.crl === undefined ? [] : [`--${prefix || "client-"}crl-file=${files.crl}`]),
  ]);

export function etcdLaunch(
  installed: EngineInstallation,
  member: MemberSpec,
  plan: Plan,
  ports: EtcdPorts = ETCD_PORTS,
  quotaBytes: number = ETCD_QUOTA_BYTES,
): LaunchSpec {
  const peerUrl = (address: string) => etcdPeerUrl(address, ports);
  const binary = installed.programs["etcd"];
  if (binary === undefined) throw new RangeError(`the installation ${installed.source} has no etcd`);
  const { heartbeatMs, electionTimeoutMs } = etcdTimings(plan);
  const argv = [
    binary,
    `--name=${member.name}`,
    `--data-dir=${member.memberDirectory}`,
    ...etcdListenArguments(member, ports),
    `--advertise-client-urls=${componentUrl(member.address, ports.client)}`,
    `--initial-advertise-peer-urls=${peerUrl(member.address)}`,
    `--initial-cluster=${member.members.map(({ name, address }) => `${name}=${peerUrl(address)}`).join(",")}`,
    `--initial-cluster-state=${member.clusterState}`,
    `--initial-cluster-token=outlast-${plan.name}`,
    `--heartbeat-interval=${heartbeatMs}`,
    `--election-timeout=${electionTimeoutMs}`,
    // Pre-vote is the default only from 3.5. Without it, a returning member forces an election (ADR 36).
    "--pre-vote=true",
    // Clients PING a silent connection sooner than the default of 5 s allows (protocols/etcd/sessions.ts).
    "--grpc-keepalive-min-time=50ms",
    "--auto-compaction-mode=periodic",
    `--auto-compaction-retention=${COMPACTION_RETENTION}`,
    `--quota-backend-bytes=${quotaBytes}`,
    "--logger=zap",
    "--log-level=warn",
    "--log-outputs=stderr",
  ];
  const identity = ownTlsIdentity();
  if (identity?.files === null) throw new RangeError("etcd needs its certificate in files");
  if (identity !== null) argv.push(...tlsArguments(identity.files));
  const isStore = plan.workload.engine !== "etcd";
  // An etcd workload has clients other than the sites.
  const sitesOnly = isStore ? ["client", "peer"] : ["peer"];
  if (identity?.isFromToken === true)
    argv.push(...sitesOnly.map((side) => `--${side}-cert-allowed-hostname=${STORE_ACCESS_NAME}`));
  if (isStore) argv.push(`--backend-batch-interval=${STORE_BATCH_INTERVAL}`);
  if (member.unsafeNoFsync === true) argv.push("--unsafe-no-fsync=true");
  return {
    argv: isStore ? withTimerSlack(argv) : argv,
    env: { ...WITHOUT_PROXY, ...(isStore && STORE_ENVIRONMENT) },
    stopGraceMs: 6_000, // SIGTERM can take 4.9 s, because leadership is handed over first.
  };
}
