// Starts managed Kubernetes clusters without a plan or an operator, for tests of what runs in them.
import { provisionClusters } from "../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { startBareClusterLab } from "../../../src/deploy/kubernetes/lab/bare-clusters.ts";
import { newLabName } from "../../../src/verify/sessions/lab-drill.ts";
import { topologyOf } from "../../../src/verify/lab/topology.ts";
import { provisionLab } from "../../../src/verify/sessions/open-lab.ts";
import type { PodNetworks } from "../../../src/verify/sites/kubernetes/cloud/network.ts";
import { type LabCluster, labClustersOf } from "../../../src/verify/sites/kubernetes/cluster.ts";
import { waitForClusters } from "../../../src/verify/sites/kubernetes/lab-with-clusters.ts";
import { type ClusterAccess, clusterAccess } from "./cluster-access.ts";

export interface BareClusterOptions {
  readonly signal: AbortSignal;
  /** Applied whenever the cluster starts, and again until all objects are accepted. */
  readonly manifests?: (cluster: LabCluster, image: string) => readonly object[];
  readonly podNetworks?: PodNetworks;
  /** Runs an SFTP server (src/verify/sites/kubernetes/backup-server.ts). */
  readonly hasBackupServer?: true;
  /** Default: paris, frankfurt and london. */
  readonly sites?: readonly string[];
  /** Receives the logs if the clusters do not start. */
  readonly logsOnFailure?: string | undefined;
}

export interface BareClusters extends ClusterAccess, AsyncDisposable {
  /** The name of Outlast's image, which also has etcd and PostgreSQL. */
  readonly image: string;
  readonly clusters: readonly LabCluster[];
}

/** Resolves when cluster DNS is available in every cluster. */
export async function startBareClusters(options: BareClusterOptions): Promise<BareClusters> {
  const { signal, manifests = () => [], podNetworks = "isolated" } = options;
  const fullPlan = await loadPlan(
    options.hasBackupServer ? "test/verify/kubernetes/east-west-backups.yaml" : "examples/east-west.yaml",
  );
  const sites = fullPlan.sites.filter(({ name }) => options.sites?.includes(name) ?? true);
  const regions = fullPlan.regions.filter(({ name }) => sites.some(({ region }) => region === name));
  const topology = topologyOf({ ...fullPlan, sites, regions });
  const parts = await provisionClusters(fullPlan, signal, () => undefined);
  if (parts.managed === null) throw new RangeError("the example has no eastWest");
  const image = parts.outlast.name;
  const { tools } = await provisionLab(fullPlan, signal);
  await using stack = new AsyncDisposableStack();
  const lab = stack.use(
    await startBareClusterLab(
      {
        name: newLabName({ name: "test" }),
        topology,
        tools,
        parts: { ...parts, managed: { ...parts.managed, podNetworks } },
        manifests: (cluster) => manifests(cluster, image),
      },
      signal,
    ),
  );
  const access = clusterAccess(lab, topology);
  await waitForClusters(
    lab,
    sites.map(({ name }) => name),
    signal,
  ).catch(async (cause: unknown) => {
    if (options.logsOnFailure !== undefined) await access.describe(options.logsOnFailure);
    throw cause;
  });
  const owned = stack.move();
  return {
    ...access,
    image,
    clusters: labClustersOf(topology),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
