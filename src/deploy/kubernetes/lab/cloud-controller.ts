// Stands in for the cloud provider of a lab's managed cluster: it runs the nodes, implements LoadBalancer Services and
// provisions volumes. While the API server is unavailable, the load balancers keep their last rules.
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { readUserText } from "../../../platform/runtime/files/files.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";
import { apiServerError } from "../../../verify/sites/kubernetes/bootstrap-cluster.ts";
import type { CloudSetup } from "../../../verify/sites/kubernetes/cloud/cloud-setup.ts";
import { type ForwardedPort, loadBalancerRules } from "../../../verify/sites/kubernetes/cloud/network.ts";
import { openNodePool } from "../../../verify/sites/kubernetes/cloud/node-pool.ts";
import { KUBE_API_PORT, type LabCluster, type LabNode } from "../../../verify/sites/kubernetes/cluster.ts";
import { TOKEN_FILES } from "../../../verify/sites/kubernetes/credentials.ts";
import {
  type KubernetesClient,
  kubernetesClient,
  type KubernetesResponse,
  type ResourceKind,
  resourcePath,
} from "../api-client.ts";
import { startInformer } from "../informer.ts";
import { passScheduler } from "../../../platform/runtime/alarm.ts";
import {
  type CloudObjects,
  decideLoadBalancers,
  missingPodRanges,
  missingVolumes,
  servingNodes,
} from "./cloud-state.ts";

/** How often the node pool is read. Changes in the API server start a pass at once. */
const PASS_MS = 1_000;
const SETTLE_MS = 50;

export async function labAdministrator({ address, configuration }: LabCluster): Promise<KubernetesClient> {
  const token = await readUserText(join(configuration, TOKEN_FILES.client));
  return kubernetesClient({
    server: `https://${address}:${KUBE_API_PORT}`,
    authority: await readUserText(join(configuration, "ca.crt")),
    token: async () => token,
  });
}

/** Returns a function that makes the site's kernel forward these ports, and its Services through that node. */
function siteForwarding(cluster: LabCluster, log: Log) {
  let applied: readonly ForwardedPort[] = [];
  let routedVia: string | null = null;
  return async (ports: readonly ForwardedPort[], entryNode: LabNode | undefined): Promise<void> => {
    if (entryNode !== undefined && entryNode.address !== routedVia) {
      await runCommandOk(["ip", "route", "replace", `${cluster.services}.0/24`, "via", entryNode.address]);
      routedVia = entryNode.address;
    }
    const absentFrom = (list: readonly ForwardedPort[]) => (one: ForwardedPort) =>
      !list.some((other) => isDeepStrictEqual(one, other));
    const changed = [...ports.filter(absentFrom(applied)), ...applied.filter(absentFrom(ports))];
    if (changed.length === 0) return;
    await runCommandOk(["nft", "-f", "-"], { input: loadBalancerRules(cluster, ports) });
    // A UDP flow would keep its old target for as long as it sends. conntrack exits with 1 if there is no flow.
    for (const { protocol, port } of changed)
      if (protocol === "udp")
        await runCommand(["conntrack", "-D", "-p", "udp", "-d", cluster.address, "--dport", String(port)]);
    applied = ports;
    const targets = ports.map(({ protocol, port, node }) => `${protocol}/${port} to ${node}`);
    log.info(`the load balancer forwards ${targets.join(", ") || "nothing"}`);
  };
}

/** Runs until the signal aborts. */
export async function runLabCloud(
  setup: CloudSetup,
  log: Log,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const { cluster } = setup;
  const pool = await openNodePool(setup, log);
  await pool.converge();
  // The informers would back off for up to 30 s. The bootstrap reports an API server that never starts.
  while (!signal.aborted && (await apiServerError(cluster)) !== null) await clock.sleep(PASS_MS, signal);

  const api = await labAdministrator(cluster);
  await using stack = new AsyncDisposableStack();
  stack.defer(api.close);
  const passes = passScheduler(clock);
  const onChange = () => passes.scheduleWithin(SETTLE_MS);
  const watch = (kind: ResourceKind) =>
    stack.use(startInformer({ api, kind, namespace: null, selector: "", clock, log, onChange }));
  const informers = [watch("Service"), watch("EndpointSlice"), watch("Node"), watch("PersistentVolumeClaim")];
  const forward = siteForwarding(cluster, log);
  const check = ({ status, body }: KubernetesResponse) => {
    if (status >= 300 && status !== 404) throw new Error(`status ${status}: ${JSON.stringify(body)}`);
  };

  async function pass(): Promise<void> {
    const machines = await pool.converge();
    if (informers.some((informer) => informer.unsyncedReason() !== null)) return;
    const [services = [], slices = [], nodes = [], claims = []] = informers.map(({ objects }) => [
      ...objects.values(),
    ]);
    const objects: CloudObjects = { services, slices, nodes, claims };
    const serving = servingNodes(machines, objects);
    const { ports, statuses } = decideLoadBalancers(cluster, serving, objects);
    await forward(ports, serving[0]);
    for (const status of statuses) check(await api.apply(status, signal, { subresource: "status" }));
    for (const node of missingPodRanges(machines, objects)) check(await api.apply(node, signal));
    for (const { directory, volume } of missingVolumes(cluster, objects)) {
      await mkdir(directory, { recursive: true });
      check(await api.apply(volume, signal));
    }
    for (const { metadata } of nodes)
      if (!machines.some(({ name }) => name === metadata.name))
        check(await api.delete(resourcePath("Node", null, metadata.name), signal));
  }

  let lastProblem = "";
  while (!signal.aborted) {
    passes.begin(PASS_MS);
    const problem = await pass().then(() => "", String);
    if (problem !== "" && problem !== lastProblem) log.warning(`retrying after an error: ${problem}`);
    lastProblem = problem;
    await passes.wait(signal);
  }
}
