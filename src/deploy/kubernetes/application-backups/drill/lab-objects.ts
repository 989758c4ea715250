// Adapts a team's objects to a drill's lab, which must never reach the real repository. Pure.
import * as z from "zod";
import { usageError } from "../../../../core/outcome.ts";
import { LAB_PLAN_NAMESPACE } from "../../../../verify/sites/kubernetes/cluster.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { CRD_GROUP, CRD_VERSION } from "../../manifests/crd.ts";
import { OPERATOR_NAMESPACE } from "../../manifests/operator-manifests.ts";
import { applicationBackupManifests } from "../manifests.ts";
import { type ApplicationSpec, BACKUP_KEYS, CONTROLLER_NAME } from "../resources.ts";

/** Of the Secret and of the load balancer. */
export const LAB_OBJECT_NAME = "outlast-drill";
export const LOAD_BALANCER_PORT = 18_080;
const DEFAULT_PORTS: Readonly<Record<string, number>> = { "http:": 80, "https:": 443 };

const serviceSpec = z.object({
  selector: z.record(z.string(), z.string()),
  ports: z.array(z.object({ port: z.number(), targetPort: z.union([z.number(), z.string()]).optional() })),
});

export const outlastObject = (kind: string, name: string, spec: object): KubernetesObject => ({
  apiVersion: `${CRD_GROUP}/${CRD_VERSION}`,
  kind,
  metadata: { name },
  spec,
});

export const labController = (image: string): object[] => [
  { apiVersion: "v1", kind: "Namespace", metadata: { name: OPERATOR_NAMESPACE } },
  ...applicationBackupManifests(image),
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "RoleBinding",
    metadata: { name: CONTROLLER_NAME, namespace: LAB_PLAN_NAMESPACE },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: CONTROLLER_NAME },
    subjects: [{ kind: "ServiceAccount", name: CONTROLLER_NAME, namespace: OPERATOR_NAMESPACE }],
  },
];

/** The drill requests its backups itself, so that none is running when the cluster fails. */
export const labApplicationBackup = (
  name: string,
  spec: ApplicationSpec,
  repositories: string,
): KubernetesObject =>
  outlastObject("ApplicationBackup", name, {
    ...spec,
    repository: `${repositories}/${name}.repository`,
    secretName: LAB_OBJECT_NAME,
    every: "1d",
    rpo: "2d",
    schedule: undefined,
    snapshots: { use: "Never" },
    restoreTest: undefined,
    job: { ...spec.job, nodeSelector: undefined, serviceAccountName: undefined },
  });

/** Adds a load balancer for the Service that `target` names. Throws USAGE. */
export function labManifests(objects: readonly object[], target: string): KubernetesObject[] {
  // The lab has one storage class and one node, and starts the application before its ApplicationBackup.
  const omitted: readonly string[] = ["storageClassName", "nodeSelector", BACKUP_KEYS.protectedBy];
  const adapted = JSON.parse(
    JSON.stringify(objects, (key, value: unknown) => (omitted.includes(key) ? undefined : value)),
  ) as KubernetesObject[];
  const url = URL.parse(target);
  const service = serviceSpec.safeParse(
    adapted.find(({ kind, metadata }) => kind === "Service" && metadata.name === url?.hostname)?.["spec"],
  ).data;
  const wanted = url && Number(url.port || (DEFAULT_PORTS[url.protocol] ?? service?.ports[0]?.port));
  const port = service?.ports.find((each) => each.port === wanted);
  if (service === undefined || port === undefined)
    throw usageError(
      "the manifests have no Service with a selector and the target's host name and port",
      "--target",
      "give a URL such as http://SERVICE:PORT or postgres://USER@SERVICE/DATABASE",
    );
  const spec = {
    type: "LoadBalancer",
    selector: service.selector,
    ports: [{ port: LOAD_BALANCER_PORT, targetPort: port.targetPort ?? port.port }],
  };
  return [
    ...adapted.filter(({ apiVersion }) => !apiVersion.startsWith(`${CRD_GROUP}/`)),
    { apiVersion: "v1", kind: "Service", metadata: { name: LAB_OBJECT_NAME }, spec },
  ];
}
