// Requires an administrator's grant before the operator presents a certificate for a team's plan.
//
// The operator chooses its certificate by the plan's name, which any team can take. The grant is an annotation of the
// Namespace, so a team cannot make it, and a later namespace of the same name does not inherit it.
import * as z from "zod";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type KubernetesClient, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { isBalancerOnlyResource } from "../balancer-only/detect.ts";
import { objectKey } from "../informer.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { checkClaimOwner } from "./claim-owner.ts";
import { isConfirmedAbsent } from "./confirmed-absent.ts";
import type { PermissionCheck } from "./permission-check.ts";
import { splitPermissions, TEAM_ROLE, wasRefused } from "./permissions.ts";
import { sitePlacement } from "./placement.ts";

/** On a Namespace: the names of the plans for which the operator may present its certificate, separated by commas. */
export const CERTIFICATES_ANNOTATION = "outlast.dev/certificates";

/** An administrator's change takes effect within this time. */
const CACHE_MS = 2_000;

export interface CertificateGrantOptions {
  readonly api: Pick<KubernetesClient, "get">;
  readonly clock: Pick<Clock, "nowMs">;
  readonly siteNamespace: string;
}

const volumes = z.array(z.object({ name: z.string() })).default([]);
const statefulSets = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string(), namespace: z.string() }),
      spec: z.object({ template: z.object({ spec: z.object({ volumes }) }) }),
    }),
  ),
});

/** A site is deployed with certificates only after a grant, or by an earlier release, which needed none. */
async function isDeployedWithCertificates(
  { api, siteNamespace }: CertificateGrantOptions,
  resource: KubernetesObject,
  signal: AbortSignal,
): Promise<boolean | ConditionState> {
  // Its StatefulSet is in the team's namespace, where the team could create one of that name.
  if (isBalancerOnlyResource(resource)) return false;
  const placement = sitePlacement(resource, siteNamespace);
  const { name, namespace } = placement;
  // On the host network, the operator may list StatefulSets, but not get one.
  const path = `${resourcePath("StatefulSet", namespace)}?fieldSelector=${encodeURIComponent(`metadata.name=${name}`)}`;
  const listed = await api.get(path, signal);
  if (listed.status !== 200) return apiErrorCondition(`StatefulSet ${name}`, listed);
  const workload = statefulSets
    .parse(listed.body)
    .items.find((each) => objectKey(each) === `${namespace}/${name}`);
  if (workload?.spec.template.spec.volumes.some((each) => each.name === "certificates") !== true)
    return false;
  const owner = await checkClaimOwner(api, placement, signal);
  if (!("reason" in owner)) return true;
  return owner.reason === "NamespaceRecreated" ? false : owner;
}

/** Returns null if the operator may present a certificate for the plan. */
async function checkGrant(
  options: CertificateGrantOptions,
  resource: KubernetesObject,
  signal: AbortSignal,
): Promise<ConditionState | null> {
  const { api } = options;
  const { name, namespace = "default" } = resource.metadata;
  if (!wasRefused(resource)) {
    const role = await api.get(resourcePath("ClusterRole", null, TEAM_ROLE), signal);
    if (isConfirmedAbsent(role, TEAM_ROLE)) return null; // Only administrators write plans.
    if (role.status !== 200) return apiErrorCondition(`ClusterRole ${TEAM_ROLE}`, role);
  }
  const owner = await api.get(resourcePath("Namespace", null, namespace), signal);
  if (owner.status !== 200) return apiErrorCondition(`Namespace ${namespace}`, owner);
  const { annotations = {} } = (owner.body as KubernetesObject).metadata;
  const granted = splitPermissions(annotations[CERTIFICATES_ANNOTATION] ?? "");
  if (granted.includes(name)) return null;
  const isDeployed = await isDeployedWithCertificates(options, resource, signal);
  if (isDeployed !== false) return isDeployed === true ? null : isDeployed;
  return falseCondition(
    "NotPermitted",
    [
      `an administrator's permission is required for spec.certificates, because the operator would present its certificate for the name ${name} to this plan's sites`,
      "Running pods are left unchanged",
      `If no other team's plan has that name, ask an administrator to run: kubectl annotate --overwrite namespace ${namespace} ${CERTIFICATES_ANNOTATION}=${[...granted, name].join(",")}`,
    ].join(". "),
  );
}

const usesCertificates = ({ spec }: KubernetesObject): boolean =>
  typeof spec === "object" && spec !== null && "certificates" in spec;

/** Adds the grant to the permissions that `checkSettings` requires. */
export function withCertificateGrant(
  checkSettings: PermissionCheck,
  options: CertificateGrantOptions,
): PermissionCheck {
  const { clock } = options;
  const recent = new Map<string, { readonly atMs: number; readonly refusal: ConditionState | null }>();
  return async (resource, signal) => {
    const permitted = await checkSettings(resource, signal);
    if (permitted.status !== "True" || !usesCertificates(resource)) return permitted;
    for (const [key, { atMs }] of recent) if (clock.nowMs() - atMs > CACHE_MS) recent.delete(key);
    const key = `${resource.metadata.uid} ${resource.metadata.resourceVersion}`;
    const verdict = recent.get(key) ?? {
      refusal: await checkGrant(options, resource, signal),
      atMs: clock.nowMs(),
    };
    recent.set(key, verdict);
    if (verdict.refusal === null) return permitted;
    // An error of the API server must not erase the refusal, which outlasts the teams' role.
    return wasRefused(resource) ? { ...verdict.refusal, reason: "NotPermitted" } : verdict.refusal;
  };
}
