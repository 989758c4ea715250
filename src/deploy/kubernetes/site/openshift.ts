// Refuses to create a site on OpenShift, unless its plan states that an administrator has prepared the cluster. Without
// that preparation the site would fail piece by piece, and its restores only when they are needed.
import * as z from "zod";
import type { KubernetesClient } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";

/** On a plan, with the value "prepared". */
export const OPENSHIFT_ANNOTATION = "outlast.dev/openshift";

/** The API of security context constraints. On OpenShift, every client may discover it. */
const SECURITY_API = "security.openshift.io/v1";
const discovery = z.object({ groupVersion: z.literal(SECURITY_API) });

/** Returns null if the site may be created. */
export async function checkOpenShift(
  api: Pick<KubernetesClient, "get">,
  { metadata: { name, namespace = "default", annotations = {} } }: KubernetesObject,
  signal: AbortSignal,
): Promise<ConditionState | null> {
  if (annotations[OPENSHIFT_ANNOTATION] === "prepared") return null;
  const response = await api.get(`/apis/${SECURITY_API}`, signal);
  if (response.status === 429 || response.status >= 500)
    return apiErrorCondition(`discovering ${SECURITY_API}`, response);
  if (!discovery.safeParse(response.body).success) return null;
  return falseCondition(
    "OpenShiftUnsupported",
    [
      "this cluster runs OpenShift, which Outlast does not support: by default it rejects the site's privileged pods, the endpoints of the clients' Services, and the pods of restores",
      'To run the site anyway, have an administrator make the changes under "OpenShift" in docs/reference/kubernetes.md',
      `Then run: kubectl annotate recoveryplan ${name} --namespace ${namespace} ${OPENSHIFT_ANNOTATION}=prepared`,
    ].join(". "),
  );
}
