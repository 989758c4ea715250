// Generates the manifests of a lab's cluster as docs/how-to/kubernetes.md describes them: the operator, the plan, its
// Secrets, and a volume for the site's data. They form one directory, as they would in git. Pure.
import { basename, dirname, join, relative } from "node:path";
import { parse } from "yaml";
import type { Plan } from "../../../core/plan/plan.ts";
import { missingBackup } from "../../../plan/missing-backup.ts";
import { LAB_TUNNEL_SECRET } from "../../../verify/lab/topology.ts";
import { LAB_JOIN_TOKEN } from "../../../verify/lab/lab-config.ts";
import {
  BACKUP_SECRET_DIRECTORY,
  ROLES_SECRET_DIRECTORY,
} from "../../../verify/sites/kubernetes/backup-server.ts";
import {
  type ClusterInputs,
  type LabCluster,
  LAB_PLAN_NAMESPACE,
  volumeDirectoryOf,
} from "../../../verify/sites/kubernetes/cluster.ts";
import type { LabSecrets } from "../../../verify/sites/kubernetes/lab-with-clusters.ts";
import { INSTALL_PATHS, installedDataDirectory } from "../../systemd/layout.ts";
import { csiManifests, csiPlansBinding } from "../csi/manifests.ts";
import { servesClaims } from "../csi/site-pod.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { allCrds } from "../manifests/deploy-files.ts";
import { defaultOperatorManifests, OPERATOR_NAMESPACE } from "../manifests/operator-manifests.ts";
import { hostNetworkRole, operatorBinding, policyRules } from "../manifests/operator-roles.ts";
import { featureRules } from "../manifests/rbac.ts";
import { SITE_NAMESPACE, type SitePlacement, sitePlacement, teamSecretNames } from "../teams/placement.ts";

/** The size that the claim requests. The site's disk determines the real capacity. */
const CLAIM_SIZE = "10Gi";

/** A local volume on the site's node, reserved for the plan's claim. */
const volumeOf = ({ namespace, name }: SitePlacement, node: string): object => ({
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: { name },
  spec: {
    capacity: { storage: CLAIM_SIZE },
    accessModes: ["ReadWriteOnce"],
    persistentVolumeReclaimPolicy: "Retain",
    claimRef: { namespace, name },
    local: { path: INSTALL_PATHS.state },
    nodeAffinity: {
      required: {
        nodeSelectorTerms: [
          { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }] },
        ],
      },
    },
  },
});

/** An application team's namespace, at a level of Pod Security. */
const teamNamespace = (level: "baseline" | "restricted"): object => ({
  apiVersion: "v1",
  kind: "Namespace",
  metadata: { name: LAB_PLAN_NAMESPACE, labels: { "pod-security.kubernetes.io/enforce": level } },
});

/** What the chart's value csiDriver adds. */
function csiDriverOf({ image }: LabImage): object[] {
  const name = "outlast-operator-csi";
  const rules = policyRules(featureRules("csiDriver", "cluster"));
  return [
    { apiVersion: "rbac.authorization.k8s.io/v1", kind: "ClusterRole", metadata: { name }, rules },
    operatorBinding(name, null, OPERATOR_NAMESPACE),
    csiPlansBinding(LAB_PLAN_NAMESPACE, SITE_NAMESPACE),
    ...csiManifests({ image, namespace: SITE_NAMESPACE, kubeletDirectory: "/var/lib/kubelet" }),
  ];
}

/** Returns a Secret with the lab's files at these paths, under their base names, or nothing if there is none. */
function secretOf(
  metadata: { readonly name: string; readonly namespace: string },
  files: LabSecrets["files"],
  isWanted: (path: string) => boolean,
): object[] {
  const data = Object.entries(files)
    .filter(([path]) => isWanted(path))
    .map(([path, text]) => [basename(path), Buffer.from(text).toString("base64")]);
  return data.length === 0
    ? []
    : [{ apiVersion: "v1", kind: "Secret", metadata, data: Object.fromEntries(data) }];
}

function secretsOf(plan: string, files: LabSecrets["files"]): object[] {
  const names = teamSecretNames(plan);
  const ofTeam = (name: string) => ({ name, namespace: LAB_PLAN_NAMESPACE });
  return [
    ...secretOf(ofTeam(names.eastWest), files, (path) => path === LAB_TUNNEL_SECRET),
    ...secretOf(ofTeam(names.backup), files, (path) => dirname(path) === BACKUP_SECRET_DIRECTORY),
    ...secretOf(ofTeam(names.roles), files, (path) => dirname(path) === ROLES_SECRET_DIRECTORY),
    ...secretOf(ofTeam(names.certificates), files, (path) => path === LAB_JOIN_TOKEN),
  ];
}

interface OperatorPod {
  containers: { command: string[] }[];
}

/** Adds what an administrator configures in each cluster: the site's name. */
function operatorOf(site: string, { image, version }: LabImage): object[] {
  const text = JSON.stringify(defaultOperatorManifests(version)).replaceAll(`outlast:${version}`, image);
  const objects = JSON.parse(text) as KubernetesObject[];
  const deployment = objects.find(({ kind }) => kind === "Deployment");
  const pod = (deployment?.["spec"] as { template: { spec: OperatorPod } } | undefined)?.template.spec;
  const container = pod?.containers[0];
  if (container === undefined) throw new RangeError("the operator has no container");
  container.command.push(`--site=${site}`);
  return objects;
}

const list = (items: readonly object[]) => JSON.stringify({ apiVersion: "v1", kind: "List", items });

export interface LabImage {
  readonly image: string;
  /** The operator's version. */
  readonly version: string;
}

export function labClusterManifests(
  plan: Plan,
  cluster: LabCluster,
  { planText, token, files }: LabSecrets,
  image: LabImage,
  application: readonly object[] = [],
): ClusterInputs {
  const written = parse(planText) as KubernetesObject & { readonly spec: object };
  // The operator demands backups of user databases, which a lab's data does not need.
  const backup = missingBackup(plan) === null ? {} : { backup: { external: true } };
  const resource = { ...written, spec: { ...written.spec, ...backup } };
  const placement = sitePlacement(resource, SITE_NAMESPACE);
  const isManaged = plan.eastWest !== undefined;
  const hasClaims = servesClaims(plan, cluster.name);
  const runsApplication = hasClaims && application.length > 0;
  const namespaces = [
    placement.namespace,
    OPERATOR_NAMESPACE,
    ...(runsApplication ? [LAB_PLAN_NAMESPACE] : []),
  ];
  const volume = isManaged
    ? volumeDirectoryOf(cluster, placement.namespace, placement.name)
    : INSTALL_PATHS.state;
  const tokenFile = join(volume, relative(INSTALL_PATHS.state, installedDataDirectory(plan.name)), "token");
  const pod = `${placement.namespace}/${placement.name}-0`;
  return {
    manifests: {
      "crd.json": list(allCrds()),
      "operator.json": list([
        ...(isManaged ? [] : hostNetworkRole(OPERATOR_NAMESPACE)),
        ...operatorOf(cluster.name, image),
        ...(hasClaims ? csiDriverOf(image) : []),
      ]),
      // kubectl reads YAML 1.1
      "plan.json": list([
        isManaged
          ? teamNamespace(runsApplication ? "baseline" : "restricted")
          : volumeOf(placement, cluster.name),
        ...secretsOf(plan.name, files),
        resource,
        ...(runsApplication ? application : []),
      ]),
    },
    nodeFiles: { [tokenFile]: `${token}\n` },
    ready: ["Applied", ...(runsApplication ? ["Available", "PeerReady"] : [])].map((condition) => ({
      namespace: LAB_PLAN_NAMESPACE,
      resource: `recoveryplan/${plan.name}`,
      condition,
    })),
    // The first two have the names of the same processes in a lab without clusters.
    followedContainers: {
      agent: `^${pod}/agent$`,
      balancer: `^${pod}/names$`,
      ...(isManaged ? { pods: `^(?!${pod}/(agent|names)$)(${namespaces.join("|")})/` } : {}),
    },
  };
}
