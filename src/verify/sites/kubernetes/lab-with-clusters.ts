// Configures a lab whose sites are Kubernetes clusters. The sites and links are the same, but each site's processes run
// in pods. A cluster lives entirely in its site's PID namespace, so any fault that takes down a site takes down its
// cluster.
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import type { LabConfig } from "../../lab/supervisor/supervisor.ts";
import type { LabProcessSpec } from "../../lab/supervisor/host.ts";
import { type CgroupLayout, JOIN_CGROUPS } from "../../../platform/linux/cgroups.ts";
import { backupServerOf } from "./backup-server.ts";
import type { ClusterBootstrap } from "./bootstrap-cluster.ts";
import { clusterDnsManifests } from "./cloud/cluster-dns.ts";
import { CLOUD_FILE, type CloudSetup, STORAGE_CLASS } from "./cloud/cloud-setup.ts";
import { clientNetworkScript, type PodNetworks, siteRouterScript } from "./cloud/network.ts";
import {
  type ClusterInputs,
  type LabCluster,
  labClustersOf,
  managedNodesOf,
  nodeDisksOf,
  siteNodeOf,
} from "./cluster.ts";
import { controlPlaneOf, nodeComponentsOf, siteServiceOf } from "./components.ts";
import { nodeConfigurationFiles } from "./configurations.ts";
import { clusterCredentialFiles } from "./credentials.ts";
import type { ContainerImage } from "./images/image.ts";
import { hostWithOwnEtc, nodeMachinesOf, routesToPods } from "./node-machine.ts";
import type { KubernetesBinaries } from "./provision.ts";
import type { LabSupervisorClient } from "../../lab/supervisor-client.ts";
import { waitForClusterProcess } from "./cluster-process.ts";

export interface ClusterParts {
  readonly kubernetes: KubernetesBinaries;
  /** The etcd binary for Kubernetes' own data. */
  readonly etcd: string;
  readonly sandbox: ContainerImage;
  readonly outlast: ContainerImage;
  /** The images of a team's application, for the nodes of managed clusters. */
  readonly imageArchives?: readonly string[];
  readonly hierarchies: CgroupLayout;
  /** Null if each site is its cluster's only node. */
  readonly managed: { readonly dns: ContainerImage; readonly podNetworks: PodNetworks } | null;
  /** The path of the SSH server that holds the backup repository, if the plan has backups. */
  readonly sshd: string | null;
  readonly inputsOf: (cluster: LabCluster, lab: LabSecrets) => ClusterInputs;
}

/** What the sites of a lab without clusters would read from the lab's directory. */
export interface LabSecrets extends Pick<LabConfig, "planText" | "files"> {
  /** Authorises changes, and is shared by all agents. */
  readonly token: string;
}

export interface LabClusterOptions {
  readonly token: string;
  readonly agentArguments: readonly string[];
  /** Builds the argv of an outlast command. */
  readonly outlast: (...args: readonly string[]) => readonly string[];
  readonly now: Date;
}

/** The name of each site's bootstrap process, which exits with 0 once the cluster is serving. */
export const BOOTSTRAP_PROCESS = "cluster";
const BOOTSTRAP_FILE = "beginning.json";
const MANIFESTS = "manifests";
/** A node's disk holds each image twice: as imported and unpacked. */
const DISK_BYTES_PER_NODE = 4 * 1024 ** 3;
/** A managed cluster has up to this many nodes while one is being replaced. */
const NODES_AT_ONCE = 3;

interface ClusterSetup {
  /** Path below the cluster's configuration directory → text. */
  readonly files: Readonly<Record<string, string>>;
  readonly programs: readonly LabProcessSpec[];
  readonly ready: ClusterInputs["ready"];
}

const singleNodeSetup = (cluster: LabCluster, { kubernetes }: ClusterParts): ClusterSetup => ({
  files: {},
  programs: nodeComponentsOf(cluster, siteNodeOf(cluster), kubernetes.bin).map(siteServiceOf),
  ready: [],
});

function managedSetup(cloud: CloudSetup, dns: ContainerImage, { outlast }: LabClusterOptions): ClusterSetup {
  const { cluster } = cloud;
  const items = [STORAGE_CLASS, ...clusterDnsManifests(cluster, dns.name)];
  const file = `${cluster.configuration}/${CLOUD_FILE}`;
  return {
    files: {
      [CLOUD_FILE]: JSON.stringify(cloud),
      [`${MANIFESTS}/cloud.json`]: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    },
    // It is not restarted, because the nodes are its children.
    programs: [
      {
        name: "cloud",
        restart: false,
        argv: [...JOIN_CGROUPS, ...outlast("cluster", "cloud", "--file", file)],
      },
    ],
    ready: [{ namespace: "kube-system", resource: "deployment/coredns", condition: "Available" }],
  };
}

async function clusterSetup(
  cluster: LabCluster,
  config: LabConfig,
  parts: ClusterParts,
  options: LabClusterOptions,
): Promise<Omit<ClusterSetup, "ready">> {
  const { managed, hierarchies, kubernetes } = parts;
  const { outlast, token } = options;
  const { manifests, nodeFiles, ready, followedContainers } = parts.inputsOf(cluster, { ...config, token });
  const images = [parts.sandbox, parts.outlast];
  const initialNodes = cluster.name === config.topology.plan.sites[0]?.name ? 2 : 1;
  const nodes = managed === null ? [siteNodeOf(cluster)] : managedNodesOf(cluster);
  const setup =
    managed === null
      ? singleNodeSetup(cluster, parts)
      : managedSetup(
          {
            cluster,
            hierarchies,
            bin: kubernetes.bin,
            images: [...images, managed.dns],
            imageArchives: parts.imageArchives ?? [],
            initialNodes,
          },
          managed.dns,
          options,
        );
  const bootstrap: ClusterBootstrap = {
    cluster,
    images: managed === null ? images : [],
    manifests: `${cluster.configuration}/${MANIFESTS}`,
    nodeFiles,
    ready: [...setup.ready, ...ready],
  };
  const logs = managed === null ? [] : ["--nodes", nodeDisksOf(cluster)];
  return {
    files: {
      ...(await clusterCredentialFiles(cluster, nodes, options.now)),
      ...Object.fromEntries(
        nodes.flatMap((node) =>
          Object.entries(nodeConfigurationFiles(cluster, node, kubernetes.cniDirectory)),
        ),
      ),
      ...setup.files,
      [BOOTSTRAP_FILE]: JSON.stringify(bootstrap),
      ...Object.fromEntries(Object.entries(manifests).map(([name, text]) => [`${MANIFESTS}/${name}`, text])),
    },
    programs: [
      ...controlPlaneOf(cluster, kubernetes.bin).map(siteServiceOf),
      ...setup.programs,
      ...Object.entries(followedContainers).map(([name, pattern]) => ({
        name,
        restart: true,
        argv: outlast("cluster", "follow", ...logs, pattern),
      })),
      {
        name: BOOTSTRAP_PROCESS,
        restart: false,
        argv: outlast("cluster", "begin", "--file", `${cluster.configuration}/${BOOTSTRAP_FILE}`),
      },
    ],
  };
}

export async function withClusters(
  config: LabConfig,
  parts: ClusterParts,
  options: LabClusterOptions,
): Promise<LabConfig> {
  const { managed } = parts;
  const { topology } = config;
  if (options.agentArguments.length > 0) throw noArguments(options.agentArguments);
  const clusters = labClustersOf(topology);
  const backupServer = parts.sshd === null ? null : backupServerOf(topology, parts.sshd, options.outlast);
  const files: Record<string, string> = { ...config.files, ...backupServer?.files };
  // Managed clusters have their own gateways and resolvers.
  const programs: Record<string, readonly LabProcessSpec[]> = managed === null ? { ...config.programs } : {};
  for (const cluster of clusters) {
    const setup = await clusterSetup(cluster, { ...config, files }, parts, options);
    for (const [name, text] of Object.entries(setup.files))
      files[`${cluster.configurationSubpath}/${name}`] = text;
    programs[cluster.name] = setup.programs;
  }
  const machines = {
    ...nodeMachinesOf(clusters, { ...parts, lab: config.name }, (cluster) =>
      managed === null
        ? routesToPods(cluster, clusters)
        : siteRouterScript(cluster, clusters, managed.podNetworks),
    ),
  };
  for (const host of topology.hosts.filter(({ kind }) => kind !== "site")) {
    const isBackupHost = host === backupServer?.host;
    const script = [
      ...(managed === null ? [] : clientNetworkScript(host, topology)),
      ...(isBackupHost ? backupServer.prepare : []),
    ];
    if (script.length > 0) machines[host.name] = hostWithOwnEtc(host, script);
    if (isBackupHost) programs[host.name] = [...(programs[host.name] ?? []), backupServer.program];
  }
  const diskBytes = DISK_BYTES_PER_NODE * (managed === null ? 1 : NODES_AT_ONCE);
  return {
    ...config,
    files,
    programs,
    machines,
    diskBytesPerHost: Math.max(config.diskBytesPerHost, diskBytes),
  };
}

/** The operator creates the pods, and cannot pass extra arguments to an agent. */
const noArguments = (args: readonly string[]): OutlastError =>
  definiteError(
    "NOT_FOR_CLUSTERS",
    2,
    "extra agent arguments are not supported with --kubernetes, because the operator starts the agents",
    args.join(" "),
    "remove the option, or run the lab without --kubernetes",
  );

/** Longer than the bootstrap's own timeout (bootstrap-cluster.ts). */
const BOOTSTRAP_WITHIN_MS = 360_000;

/**
 * Waits until every cluster of a newly started lab is running its site. Throws the error of the first cluster whose
 * bootstrap fails.
 */
export async function waitForClusters(
  lab: LabSupervisorClient,
  sites: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const timeoutSignal = AbortSignal.any([signal, AbortSignal.timeout(BOOTSTRAP_WITHIN_MS)]);
  await Promise.all(sites.map((site) => waitForClusterProcess(lab, site, BOOTSTRAP_PROCESS, timeoutSignal)));
}
