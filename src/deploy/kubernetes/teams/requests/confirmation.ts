// Defines how a FailoverRequest is confirmed, and finds out by whom (docs/adr/0079).
//
// A confirmation repeats the UID that the API server gave the request. No manifest in Git or in a backup can contain the UID
// of an object that is created from it, so a copy is never confirmed.
import * as z from "zod";
import { type KubernetesClient, resourcePath } from "../../api-client.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";

export const CONFIRMATION_ANNOTATIONS = {
  uid: "outlast.dev/confirmed",
  user: "outlast.dev/confirmed-by",
} as const;

/** The name of the ValidatingAdmissionPolicy that makes the API server check the user's name, and of its binding. */
export const CONFIRMATION_POLICY = "outlast-failover-confirmation";

const USER_MAX = 200;

/** Pure. "foreign" means that the annotation has another object's UID. */
export function confirmationOf({ metadata }: KubernetesObject): "none" | "confirmed" | "foreign" {
  const uid = metadata.annotations?.[CONFIRMATION_ANNOTATIONS.uid];
  return uid === undefined ? "none" : uid === metadata.uid ? "confirmed" : "foreign";
}

const enforcingBinding = z.object({
  spec: z.object({
    policyName: z.literal(CONFIRMATION_POLICY),
    validationActions: z.array(z.string()).refine((actions) => actions.includes("Deny")),
  }),
});

/** Any answer but an enforcing policy that is older than the request leaves the name unverified, and stops no failover. */
export async function confirmingUser(
  api: Pick<KubernetesClient, "get">,
  { metadata }: KubernetesObject,
  signal: AbortSignal,
): Promise<{ readonly name: string; readonly verified: boolean }> {
  const name = metadata.annotations?.[CONFIRMATION_ANNOTATIONS.user] ?? "";
  const [policy, binding] = await Promise.all([
    api.get(resourcePath("ValidatingAdmissionPolicy", null, CONFIRMATION_POLICY), signal),
    api.get(resourcePath("ValidatingAdmissionPolicyBinding", null, CONFIRMATION_POLICY), signal),
  ]);
  const wasInForce = [policy, binding].every(
    ({ status, body }) =>
      status === 200 &&
      Date.parse((body as KubernetesObject).metadata.creationTimestamp ?? "") <
        Date.parse(metadata.creationTimestamp ?? ""),
  );
  return {
    name: name.slice(0, USER_MAX),
    verified: name !== "" && wasInForce && enforcingBinding.safeParse(binding.body).success,
  };
}
