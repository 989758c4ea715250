// Builds a site's pod: the agent, the DNS server and, if the plan has backups, the backup scheduler. Pure.
//
// A site needs an address that outlives its pod, and the fence must be in the network namespace where clients arrive.
// If the plan has a tunnel, that is the overlay address in the pod's own namespace (docs/adr/0054). Otherwise the pod
// uses the host network, and like a server, a node hosts one site of one plan (docs/adr/0011).
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { dnsProviderFiles } from "../../../core/plan/dns-provider.ts";
import { hasUserDatabases, type Plan, PORTS, siteOf } from "../../../core/plan/plan.ts";
import { siteAddress } from "../../../core/plan/site-address.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import {
  installedBackupDirectory,
  installedBalancerDirectory,
  installedDataDirectory,
  INSTALL_PATHS,
} from "../../systemd/layout.ts";
import { containerSettings, preparePodContainer, TUN_VOLUME } from "../container/pod-parts.ts";
import { CLAIM_CONTAINER_FIELDS, CLAIM_MOUNTS, claimVolumes, servesClaims } from "../csi/site-pod.ts";
import { PLAN_NAMESPACE_LABEL } from "../teams/placement.ts";
import { BACKUP_EXPORTER } from "./checks/backup-exporter.ts";
import {
  buildContainer,
  buildTunnelSidecar,
  certificateMounts,
  certificateVolumes,
  commonPodSpec,
  POD_BALANCER,
  type PodMetadata,
  podMetadata,
  type PodOptions,
} from "./containers.ts";
import {
  baseName,
  PLAN_VOLUME,
  POD_DIRECTORIES,
  POD_PLAN_FILE,
  readOnlyMount,
  secretVolume,
} from "./pod-files.ts";
import { siteScheduling } from "./scheduling.ts";

export interface SitePodOptions extends PodOptions {
  /** The node that has the site's address, or null in pod networking. */
  readonly node: string | null;
}

export interface PodTemplate {
  readonly metadata: PodMetadata;
  readonly spec: object;
}

/** The same time that systemd allows for a clean database shutdown (src/deploy/systemd/units.ts). */
const TERMINATION_GRACE_S = 120;

/** PostgreSQL needs more shared memory than a container's default of 64 MB. */
const SHARED_MEMORY = "256Mi";

const needsDnsSecret = ({ balancer }: Plan): boolean =>
  dnsProviderFiles(balancer.dnsProviders ?? []).length > 0 ||
  balancer.dnsServer?.cookieSecretFile !== undefined;

const needsNotifySecret = ({ notify }: Plan): boolean =>
  (notify?.webhookFile ?? notify?.heartbeatFile) !== undefined;

/** Whether the site's database gets its roles from a Secret (checks/create-roles.ts). */
export const hasRolesSecret = (plan: Plan, site: string): boolean =>
  plan.eastWest !== undefined &&
  plan.workload.engine === "postgresql" &&
  hasUserDatabases(plan) &&
  siteOf(plan, site).witness !== true;

const tokenVariable = ({ name }: Plan): object => ({
  name: "OUTLAST_TOKEN_FILE",
  value: `${installedDataDirectory(name)}/token`,
});

/** The agent reads the repository too, to restore a backup or to catch up from the WAL archive. */
const backupMounts = ({ backup }: Plan): readonly object[] =>
  backup === undefined ? [] : [readOnlyMount("backup")];

/**
 * Tests only that the agent is up; the balancer checks whether the site can commit. There is no liveness probe, because
 * it would kill the database. The kubelet cannot connect to an overlay address.
 */
function agentProbe({ plan, site, node }: SitePodOptions): object {
  const host = siteAddress(plan, site);
  const isListening = ["sh", "-c", 'ss -Hltn src "$0" | grep -q .', hostPort(host, PORTS.agent)];
  return {
    ...(node === null ? { exec: { command: isListening } } : { tcpSocket: { host, port: PORTS.agent } }),
    periodSeconds: 5,
    timeoutSeconds: 2,
  };
}

function agentContainer(options: SitePodOptions): object {
  const { plan, site, node } = options;
  const data = installedDataDirectory(plan.name);
  // The scheduler keeps pods with the same host port on different nodes.
  const onNode = node === null ? {} : { hostPort: PORTS.agent };
  const hasClaims = servesClaims(plan, site);
  return {
    ...buildContainer(options, {
      name: "agent",
      role: "agent",
      args: ["agent", "-f", POD_PLAN_FILE, "--site", site, "--data", data, "--switchover-on-stop"],
      settings: containerSettings(hasClaims ? "claims-agent" : node === null ? "agent" : "host-agent", data),
      env: [tokenVariable(plan)],
      mounts: [
        ...certificateMounts(options),
        ...backupMounts(plan),
        ...(hasRolesSecret(plan, site) ? [readOnlyMount("roles")] : []),
        ...(needsNotifySecret(plan) ? [readOnlyMount("notify")] : []),
        ...(hasClaims ? CLAIM_MOUNTS : []),
        { name: "shared-memory", mountPath: "/dev/shm" },
      ],
    }),
    ports: [{ name: "agent", containerPort: PORTS.agent, ...onNode, protocol: "TCP" }],
    readinessProbe: agentProbe(options),
    ...(hasClaims ? CLAIM_CONTAINER_FIELDS : {}),
  };
}

function dnsContainer(options: SitePodOptions): object {
  const { plan, site, node } = options;
  const state = installedBalancerDirectory(plan.name);
  const { args = [], env = [], mounts = [] } = node === null ? POD_BALANCER : {};
  return buildContainer(options, {
    name: "names",
    role: "dns",
    args: ["balancer", "-f", POD_PLAN_FILE, "--site", site, "--state", state, ...args],
    settings: containerSettings("dns", state),
    env: [tokenVariable(plan), ...env],
    mounts: [
      ...certificateMounts(options),
      ...(needsDnsSecret(plan) ? [readOnlyMount("dns")] : []),
      ...(geographyVolumes(options).length === 0 ? [] : [readOnlyMount("geography")]),
      ...mounts,
    ],
  });
}

function backupContainer(options: SitePodOptions): object {
  const { plan } = options;
  const directory = installedBackupDirectory(plan.name);
  const passwords = `${POD_DIRECTORIES.backup}/${baseName(INSTALL_PATHS.backupPasswords)}`;
  // A proof record that the bucket does not accept must outlive the container.
  const unsentRecords =
    plan.proof === undefined ? [] : [{ name: "OUTLAST_STATE", value: `${directory}/state` }];
  return buildContainer(options, {
    name: "backup",
    role: "backup",
    args: ["backup", "run", "-f", POD_PLAN_FILE, "--work-dir", directory],
    settings: containerSettings("backup", directory),
    env: [tokenVariable(plan), { name: "PGPASSFILE", value: passwords }, ...unsentRecords],
    mounts: [...certificateMounts(options), ...backupMounts(plan)],
  });
}

/** On the host network, the operator reads the state of the backups from this container (checks/backup-exporter.ts). */
function backupExporterContainer(options: SitePodOptions): object {
  const listen = hostPort(siteAddress(options.plan, options.site), BACKUP_EXPORTER.port);
  return buildContainer(options, {
    name: BACKUP_EXPORTER.container,
    role: "backup",
    args: ["backup", "status", "-f", POD_PLAN_FILE, "--site", options.site, "--listen", listen],
    settings: containerSettings("backup"),
    mounts: [...certificateMounts(options), ...backupMounts(options.plan)],
  });
}

function geographyVolumes({ plan, site }: SitePodOptions): readonly object[] {
  const claimName = siteKubernetes(plan, site).geographyClaim;
  return claimName === undefined
    ? []
    : [{ name: "geography", persistentVolumeClaim: { claimName, readOnly: true } }];
}

function networkSpec(options: SitePodOptions): object {
  if (options.node !== null) return { hostNetwork: true };
  return {
    initContainers: [
      preparePodContainer(options.image, { fence: true, tun: true }),
      buildTunnelSidecar(options, options.site),
    ],
  };
}

export function buildSitePod(options: SitePodOptions): PodTemplate {
  const { plan, placement, node } = options;
  const { secrets } = placement;
  const { serviceAccountName } = siteKubernetes(plan, options.site);
  return {
    metadata: podMetadata(options),
    spec: {
      ...commonPodSpec(options),
      ...(serviceAccountName === undefined ? {} : { serviceAccountName }),
      ...networkSpec(options),
      ...siteScheduling(options, node),
      terminationGracePeriodSeconds: TERMINATION_GRACE_S,
      containers: [
        agentContainer(options),
        dnsContainer(options),
        ...(plan.backup === undefined ? [] : [backupContainer(options)]),
        ...(plan.backup === undefined || node === null ? [] : [backupExporterContainer(options)]),
      ],
      volumes: [
        { name: "state", persistentVolumeClaim: { claimName: placement.name } },
        { name: "shared-memory", emptyDir: { medium: "Memory", sizeLimit: SHARED_MEMORY } },
        PLAN_VOLUME,
        ...(node === null ? [TUN_VOLUME, secretVolume("east-west", secrets.eastWest)] : []),
        ...certificateVolumes(options, secrets.certificates),
        ...geographyVolumes(options),
        ...(servesClaims(plan, options.site)
          ? claimVolumes({
              namespace: placement.selector[PLAN_NAMESPACE_LABEL] ?? placement.namespace,
              plan: plan.name,
            })
          : []),
        ...(plan.backup === undefined ? [] : [secretVolume("backup", secrets.backup)]),
        ...(hasRolesSecret(plan, options.site) ? [secretVolume("roles", secrets.roles)] : []),
        ...(needsNotifySecret(plan) ? [secretVolume("notify", secrets.notify)] : []),
        ...(needsDnsSecret(plan) ? [secretVolume("dns", secrets.dns)] : []),
      ],
    },
  };
}
