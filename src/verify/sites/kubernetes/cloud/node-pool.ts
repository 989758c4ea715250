// Runs the nodes of a managed cluster. Each is a machine inside its site, with its own network, mounts, cgroups and
// processes. The pool is a directory with one empty file per node. It is on the site's disk, so the nodes return with
// their site, and adding or removing one needs no API server.
import { mkdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { shellQuote } from "../../../../core/text/shell-quote.ts";
import { inCgroups, nestedCgroups } from "../../../../platform/linux/cgroups.ts";
import { listDirectory } from "../../../../platform/runtime/files/files.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import { type ManagedProcess, runCommandOk, startProcess } from "../../../../platform/runtime/process.ts";
import { inNetworkNamespace } from "../../../lab/apply-network.ts";
import { LAB_OUTPUT_DIRECTORY } from "../../../lab/disks/disks.ts";
import {
  imageDirectoryOf,
  importArchiveScript,
  importImagesScript,
  stageImages,
} from "../bootstrap-cluster.ts";
import { type LabCluster, type LabNode, managedNodesOf, nodeDisksOf } from "../cluster.ts";
import { nodeComponentsOf } from "../components.ts";
import { prepareMachine } from "../node-machine.ts";
import type { CloudSetup } from "./cloud-setup.ts";
import { attachNodeScript, detachNodeScript, nodeNetworkScript } from "./network.ts";

const poolOf = ({ data }: LabCluster): string => join(data, "node-pool");

/** Returns the nodes that the cluster should have. */
export async function pooledNodes(cluster: LabCluster): Promise<readonly LabNode[]> {
  const names = await listDirectory(poolOf(cluster));
  return managedNodesOf(cluster).filter(({ name }) => names.includes(name));
}

export const addToPool = (cluster: LabCluster, node: string): Promise<void> =>
  writeFile(join(poolOf(cluster), node), "");

export const removeFromPool = (cluster: LabCluster, node: string): Promise<void> =>
  rm(join(poolOf(cluster), node));

/** The weight of all nodes against the control plane, whose threads run at nice 10 (docs/adr/0014). */
const SHARES_OF_NODES = 2_048;
const NAMESPACES = ["--uts", "--ipc", "--mount", "--propagation=slave", "--pid", "--fork", "--mount-proc"];

/** The output of node paris-2's kubelet is that of the site's process "kubelet-2". */
const logOf = ({ name: site }: LabCluster, { name }: LabNode, process: string): string =>
  `${LAB_OUTPUT_DIRECTORY}/${site}-${process}${name.slice(site.length)}.log`;

/** Returns the script of a node's first process. The kubelet starts only once the images are there. Pure. */
function nodeInitScript(
  { cluster, hierarchies, bin, imageArchives = [] }: CloudSetup,
  node: LabNode,
): string {
  const data = join(nodeDisksOf(cluster), node.name);
  const [containerd = "", ...others] = nodeComponentsOf(cluster, node, bin).map(
    ({ name, argv }) =>
      `while :; do ${argv.map(shellQuote).join(" ")} || sleep 1; done >>${logOf(cluster, node, name)} 2>&1 &`,
  );
  return [
    ...nodeNetworkScript(cluster, node),
    // The site's /etc and /var/lib are overlays already, and the kernel limits how deeply they can be stacked.
    ...prepareMachine({
      hostname: node.name,
      hierarchies,
      data,
      overlayLines: [],
      bindMounts: { "/var/log": "log" },
    }),
    containerd,
    "timeout 120 sh -c 'until ctr version >/dev/null 2>&1; do sleep 0.5; done'",
    `[ -e ${data}/imported ] || ${importImagesScript(imageDirectoryOf(cluster))}`,
    ...imageArchives.map((file) => `[ -e ${data}/imported ] || ${importArchiveScript(file)}`),
    `: > ${data}/imported`,
    ...others,
    "wait",
  ].join("\n");
}

/** Returns the command that runs a node until it is killed. Pure. */
export function nodeCommand(setup: CloudSetup, node: LabNode): string[] {
  const group = { outer: "nodes", inner: node.name, outerShares: SHARES_OF_NODES };
  const output = `exec >>${logOf(setup.cluster, node, "node")} 2>&1`;
  const attach = ["sh", "-ec", [output, ...attachNodeScript(node), 'exec "$@"'].join("\n"), "sh"];
  const enter = inNetworkNamespace(node.name, inCgroups(nestedCgroups(setup.hierarchies), group));
  const init = ["sh", "-ec", nodeInitScript(setup, node)];
  return [...attach, ...enter, "unshare", ...NAMESPACES, "--kill-child", "--", ...init];
}

export interface NodePool {
  /** Starts and destroys machines as the pool's directory requires, and returns the nodes that the cluster has. */
  converge(): Promise<readonly LabNode[]>;
}

/** The nodes run until their site stops. */
export async function openNodePool(setup: CloudSetup, log: Log): Promise<NodePool> {
  const { cluster } = setup;
  await mkdir(LAB_OUTPUT_DIRECTORY, { recursive: true });
  await stageImages(cluster, setup.images);
  if ((await pooledNodes(cluster)).length === 0) {
    const prepared = `${poolOf(cluster)}.new`;
    await mkdir(prepared, { recursive: true });
    for (const { name } of managedNodesOf(cluster).slice(0, setup.initialNodes))
      await writeFile(join(prepared, name), "");
    await rename(prepared, poolOf(cluster));
  }
  const machines = new Map<string, ManagedProcess>();

  const boot = async (node: LabNode) => {
    const machine = await startProcess(nodeCommand(setup, node));
    machines.set(node.name, machine);
    log.info(`started node ${node.name} at ${node.address}`);
    void machine.exited.then(({ code }) => {
      if (code !== null) log.error(`node ${node.name} failed; see ${logOf(cluster, node, "node")}`);
    });
  };
  const destroy = async (node: LabNode, machine: ManagedProcess) => {
    machine.process.kill("SIGKILL");
    await machine.exited;
    await runCommandOk(["sh", "-ec", detachNodeScript(node).join("\n")]);
    // The node's processes may still be exiting.
    await rm(join(nodeDisksOf(cluster), node.name), { recursive: true, force: true, maxRetries: 10 });
    machines.delete(node.name);
    log.info(`destroyed node ${node.name}`);
  };

  return {
    async converge() {
      const desiredNodes = await pooledNodes(cluster);
      for (const node of managedNodesOf(cluster)) {
        const machine = machines.get(node.name);
        const isWanted = desiredNodes.some(({ name }) => name === node.name);
        if (isWanted && machine === undefined) await boot(node);
        if (!isWanted && machine !== undefined) await destroy(node, machine);
      }
      return desiredNodes;
    },
  };
}
