// Starts a lab of managed Kubernetes clusters that run neither a plan nor the operator.
import { removeCgroupsCommand } from "../../../platform/linux/cgroups.ts";
import { type SystemTools, toolDirectories } from "../../../platform/provisioning/system-tools.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { driverEnvironment } from "../../../platform/runtime/directories.ts";
import { outlastCommand } from "../../../platform/runtime/process.ts";
import { type Lab, startLab } from "../../../verify/lab/start-lab.ts";
import type { LabTopology } from "../../../verify/lab/topology.ts";
import type { LabCluster } from "../../../verify/sites/kubernetes/cluster.ts";
import { type ClusterParts, withClusters } from "../../../verify/sites/kubernetes/lab-with-clusters.ts";

export interface BareClusterLab {
  readonly name: string;
  readonly topology: LabTopology;
  readonly parts: ClusterParts;
  readonly tools: SystemTools;
  /** Applied whenever the cluster starts, and again until all objects are accepted. */
  readonly manifests: (cluster: LabCluster) => readonly object[];
}

/** Does not wait for the clusters. */
export async function startBareClusterLab(
  { name, topology, parts, tools, manifests }: BareClusterLab,
  signal: AbortSignal,
): Promise<Lab> {
  const inputsOf: ClusterParts["inputsOf"] = (cluster) => {
    const items = manifests(cluster);
    const list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
    return {
      manifests: items.length === 0 ? {} : { "added.json": list },
      nodeFiles: {},
      ready: [],
      followedContainers: {},
    };
  };
  const config = await withClusters(
    {
      name,
      topology,
      planText: "",
      programs: {},
      files: {},
      links: "relay",
      disks: "memory",
      diskBytesPerHost: 0,
      seed: 1,
    },
    { ...parts, inputsOf },
    { token: "", agentArguments: [], outlast: outlastCommand, now: new Date(systemClock.wall()) },
  );
  return await startLab(config, {
    detached: false,
    toolDirectories: [...toolDirectories(tools), parts.kubernetes.bin],
    cleanupCommand: removeCgroupsCommand(parts.hierarchies, name),
    path: driverEnvironment().env["PATH"] ?? "",
    signal,
  });
}
