// The table of the containers that Outlast runs in a cluster. Their privileges are read from the objects that the
// operator and deploy/ create, and a privilege without a reason, or a reason without a privilege, is an error.
import { readFileSync } from "node:fs";
import { parse } from "yaml";
import * as z from "zod";
import { buildBalancerObjects } from "../../src/deploy/kubernetes/balancer-only/objects.ts";
import { parseBalancerResource } from "../../src/deploy/kubernetes/balancer-only/parse-resource.ts";
import { csiManifests } from "../../src/deploy/kubernetes/csi/manifests.ts";
import { type KubernetesObject, POD_ROLES } from "../../src/deploy/kubernetes/kubernetes-object.ts";
import { plainOperatorManifests } from "../../src/deploy/kubernetes/manifests/operator-manifests.ts";
import { clusterSetManifests } from "../../src/deploy/kubernetes/multicluster/manifests.ts";
import { parsePlanResource } from "../../src/deploy/kubernetes/plan-cache.ts";
import { buildTurnPermit } from "../../src/deploy/kubernetes/site/drains/turn-permit.ts";
import { buildGateways } from "../../src/deploy/kubernetes/site/gateways.ts";
import { buildSiteObjects } from "../../src/deploy/kubernetes/site/objects.ts";
import { SITE_NAMESPACE, sitePlacement } from "../../src/deploy/kubernetes/teams/placement.ts";
import { buildRestoreObjects } from "../../src/deploy/kubernetes/teams/requests/restore-job.ts";
import { table } from "./markdown.ts";

const securityContext = z
  .object({
    privileged: z.boolean().optional(),
    runAsNonRoot: z.boolean().optional(),
    allowPrivilegeEscalation: z.boolean().optional(),
    capabilities: z.object({ drop: z.array(z.string()), add: z.array(z.string()).default([]) }).optional(),
    seccompProfile: z.object({ type: z.string() }).optional(),
  })
  .default({});
const containers = z.array(z.object({ name: z.string(), securityContext })).default([]);
const podSchema = z.object({
  hostNetwork: z.boolean().optional(),
  hostPID: z.boolean().optional(),
  hostIPC: z.boolean().optional(),
  automountServiceAccountToken: z.boolean().default(true),
  volumes: z.array(z.object({ hostPath: z.object({}).optional() })).default([]),
  securityContext,
  initContainers: containers,
  containers,
});
const workloadSchema = z.object({ spec: z.object({ template: z.object({ spec: podSchema }) }) });
type Pod = z.infer<typeof podSchema>;

function podPrivileges(pod: Pod): readonly string[] {
  const held = {
    hostNetwork: pod.hostNetwork,
    hostPID: pod.hostPID,
    hostIPC: pod.hostIPC,
    hostPath: pod.volumes.some(({ hostPath }) => hostPath !== undefined),
    "API token": pod.automountServiceAccountToken,
  };
  return Object.entries(held).flatMap(([name, isHeld]) => (isHeld === true ? name : []));
}

function containerPrivileges(pod: Pod, own: Pod["securityContext"]): readonly string[] {
  const context = { ...pod.securityContext, ...own };
  if (context.privileged === true) return ["privileged"];
  return [
    ...(context.runAsNonRoot === true ? [] : ["root"]),
    ...(context.capabilities?.drop.includes("ALL") === true
      ? context.capabilities.add
      : ["default capabilities"]),
    ...(context.allowPrivilegeEscalation === false ? [] : ["privilege escalation"]),
    ...(context.seccompProfile?.type === "RuntimeDefault" ? [] : ["no seccomp profile"]),
  ];
}

/** Container, or "" for the whole pod → its privileges, separated by commas → why it has them. */
type Reasons = Readonly<Record<string, Readonly<Record<string, string>>>>;

interface DescribedPod {
  readonly title: string;
  readonly where: string;
  readonly workload: unknown;
  readonly reasons: Reasons;
}

const PREPARE = {
  privileged:
    "Sets sysctls of the pod's own network namespace, which a kubelet rejects by default, creates the tun device, and exits. It mounts no plan, Secret or data",
};
const TUNNEL = {
  "root, NET_ADMIN": "Creates the WireGuard device and its routes in the pod's network namespace",
};
const SWITCH_USER = {
  "root, CHOWN, SETGID, SETUID":
    "The entrypoint gives its directory to the user `outlast`, and switches to that user",
  DAC_OVERRIDE: "Reads Secrets that only root may read. A database that it starts gets no capability",
};
const NAMES = {
  "root, NET_BIND_SERVICE": "Serves DNS on port 53",
  DAC_OVERRIDE: "Reads the agent's token, which belongs to another user",
};

function exampleSite(file: string, node: string | null) {
  const example = parse(readFileSync(`examples/${file}`, "utf8")) as KubernetesObject & {
    spec: { sites: object[] };
  };
  const sites = example.spec.sites.map((site, index) => ({ ...site, address: `198.19.${index + 1}.1` }));
  const backup = {
    source: "postgres://backup@198.19.1.1,198.19.2.1,198.19.3.1/postgres",
    repository: "sftp:backup@vault.example.test:/shop",
    passwordFile: "/etc/outlast/backup.password",
  };
  const resource = { ...example, spec: { ...example.spec, sites, backup } };
  const parsed = parsePlanResource(resource);
  if (!("plan" in parsed) || parsed.plan.backup === undefined)
    throw new RangeError(`${file}: ${JSON.stringify(parsed)}`);
  const plan = { ...parsed.plan, backup: parsed.plan.backup };
  const placement = sitePlacement(resource, SITE_NAMESPACE);
  const storage = { size: "1Gi", className: null };
  return { plan, resource, site: "paris", placement, version: "", image: "", storage, node };
}

function exampleBalancer(): KubernetesObject {
  const example = parse(readFileSync("examples/balancer/commit-check.yaml", "utf8")) as KubernetesObject & {
    spec: object;
  };
  const resource = { ...example, spec: { ...example.spec, certificates: "required" } };
  const parsed = parseBalancerResource(resource);
  if ("reason" in parsed) throw new RangeError(parsed.message);
  const placement = sitePlacement(resource, SITE_NAMESPACE);
  const site = parsed.plan.sites[0]?.name ?? "";
  const storage = { size: "1Gi", className: null };
  return buildBalancerObjects({ ...parsed, resource, site, placement, image: "", storage, version: "" }, null)
    .workload;
}

function operatorPods(): readonly DescribedPod[] {
  const tunnelled = exampleSite("east-west.yaml", null);
  const rows = { database: "shop", user: "shop", passwordSecret: { name: "shop", key: "password" } };
  return [
    {
      title: "Operator",
      where: "In `outlast-system`.",
      workload: plainOperatorManifests("").at(-1),
      reasons: { "": { "API token": "Has [the operator's rights](#rights-of-the-operator)" } },
    },
    {
      title: "Site with a tunnel",
      where: "In the site namespace.",
      workload: buildSiteObjects(tunnelled).workload,
      reasons: {
        prepare: PREPARE,
        tunnel: TUNNEL,
        agent: { NET_ADMIN: "Maintains the fence in the pod's network namespace", ...SWITCH_USER },
        names: NAMES,
        backup: SWITCH_USER,
      },
    },
    {
      title: "Gateway",
      where: "In the site namespace.",
      workload: buildGateways({ ...tunnelled, endpointAddress: "192.0.2.1" }),
      reasons: {
        prepare: PREPARE,
        tunnel: TUNNEL,
        gateway: { "root, NET_ADMIN": "Forwards connections with nftables in the pod's network namespace" },
      },
    },
    {
      title: "Site on the host network",
      where: "In the plan's namespace, and only if an administrator has enabled the host network.",
      workload: buildSiteObjects(exampleSite("postgresql-synchronous.yaml", "node")).workload,
      reasons: {
        "": { hostNetwork: "The site has the node's address" },
        agent: {
          privileged:
            "Maintains the fence in the node's network namespace. For that it sets sysctls, and adds nftables tables and routing rules, which apply to the whole node",
        },
        names: NAMES,
        backup: SWITCH_USER,
        "backup-status": SWITCH_USER,
      },
    },
    {
      title: "DNS server of a plan without a workload",
      where: "In the plan's namespace.",
      workload: exampleBalancer(),
      reasons: {},
    },
    {
      title: "Drain permit",
      where: "A Job beside the site's pod, during a drain. Its pod is never scheduled.",
      workload: buildTurnPermit(tunnelled, { image: "", nowMs: 0, untilMs: 0 }),
      reasons: {},
    },
    {
      title: "Restore",
      where: "A Job in the plan's namespace.",
      workload: buildRestoreObjects({
        ...tunnelled,
        request: tunnelled.resource,
        spec: { plan: "shop", rows },
      }).at(-1),
      reasons: {},
    },
  ];
}

function claimPods(): readonly DescribedPod[] {
  const where = "In the site namespace, and only with the Helm value `csiDriver`.";
  const resource = parse(readFileSync("examples/replicated-claims/plan.yaml", "utf8")) as KubernetesObject;
  const parsed = parsePlanResource(resource);
  if (!("plan" in parsed)) throw new RangeError(JSON.stringify(parsed));
  return [
    {
      title: "Site with replicated claims",
      where,
      workload: buildSiteObjects({ ...exampleSite("east-west.yaml", null), plan: parsed.plan, resource })
        .workload,
      reasons: {
        "": {
          hostPath:
            "Only the agent mounts them: the node's `/dev` for loop devices, its `/proc`, and a directory in its `/run`",
        },
        prepare: PREPARE,
        tunnel: TUNNEL,
        agent: {
          privileged:
            "Mounts the volume on the node, and maintains a fence in the network namespace of each pod that uses it",
        },
        names: NAMES,
      },
    },
    {
      title: "CSI driver",
      where,
      workload: csiManifests({ image: "", namespace: SITE_NAMESPACE, kubeletDirectory: "" }).at(-1),
      reasons: {
        "": {
          hostPID: "Finds a pod's sandbox, and kills the containers whose mount has ended",
          hostPath: "The kubelet's directory, and the sites' directories in the node's `/run`",
          "API token":
            "Labels its own node, creates its own PersistentVolumes and updates its own VolumeSnapshotContents. In all namespaces, it watches claims and records events. In the plans' namespaces, it watches snapshots, StatefulSets and pods, marks lost snapshots, annotates pods, and deletes those that have claims. It also creates pods there that run no program, which exposes those namespaces' Secrets to a compromised node. An admission policy enforces the limits that RBAC cannot",
        },
        driver: { privileged: "Removes the mounts of a site's pod that was killed" },
      },
    },
  ];
}

function clusterSetPods(): readonly DescribedPod[] {
  const token = { "API token": "Has [the cluster set's rights](#rights-of-the-cluster-set)" };
  const pod = (component: string, reasons: Reasons): DescribedPod => ({
    title: `Cluster set: ${component}`,
    where: "In `outlast-clusterset`, and only with `deploy/cluster-set.yaml`.",
    workload: clusterSetManifests("").find(
      (each) => workloadSchema.safeParse(each).data?.spec.template.spec.containers[0]?.name === component,
    ),
    reasons: { "": token, ...reasons },
  });
  return [
    pod("gateway", {
      prepare: PREPARE,
      gateway: {
        "root, NET_ADMIN": "Creates the WireGuard and VXLAN devices in the pod's network namespace",
      },
    }),
    pod("node", {
      "": { ...token, hostNetwork: "Routes the node's packets for other clusters to the gateway" },
      node: { "root, NET_ADMIN": "Adds a VXLAN device, routes and nftables rules to the node" },
    }),
    pod("dns", {}),
    pod("probe", {}),
  ];
}

/** Throws unless the reasons cover exactly the privileges. */
function podSection({ title, where, workload, reasons }: DescribedPod): string[] {
  const pod = workloadSchema.parse(workload).spec.template.spec;
  const privileges = new Map([
    ["", podPrivileges(pod)],
    ...[...pod.initContainers, ...pod.containers].map(
      ({ name, securityContext: own }) => [name, containerPrivileges(pod, own)] as const,
    ),
  ]);
  const rows = [...new Set([...privileges.keys(), ...Object.keys(reasons)])].flatMap((name) => {
    const explained = Object.entries(reasons[name] ?? {});
    const held = (privileges.get(name) ?? []).toSorted().join(", ");
    const listed = explained
      .flatMap(([names]) => names.split(", "))
      .toSorted()
      .join(", ");
    if (held !== listed)
      throw new RangeError(`${title}: ${name || "the pod"} has [${held}], but the page explains [${listed}]`);
    const label = name === "" ? "The pod" : `\`${name}\``;
    if (explained.length === 0) return name === "" ? [] : [[label, "None", ""]];
    return explained.map(([names, reason]) => [label, names, reason]);
  });
  return [`### ${title}`, where, table(["Container", "Privilege", "Why"], rows)];
}

/** Throws if the operator has a kind of pod that the page leaves out. */
export function podSections(): string[] {
  const pods = [...operatorPods(), ...claimPods(), ...clusterSetPods()];
  const described = JSON.stringify(pods.map(({ workload }) => workload));
  const missing = Object.values(POD_ROLES).filter((role) => !described.includes(`"${role}"`));
  if (missing.length > 0) throw new RangeError(`the page does not describe the pods ${missing.join(", ")}`);
  return pods.flatMap(podSection);
}
