// Reads a plan's join token from its Secret, and decides with which certificate the operator reaches the plan's sites.
//
// A certificate from the team's own token needs no permission. The certificate in the operator's pod is chosen by the
// plan's name, so only a plan that asks for it with `certificates: required` may use it (permissions.ts).
import * as z from "zod";
import { OutlastError } from "../../../core/outcome.ts";
import {
  deriveSecret,
  JOIN_TOKEN_FILE,
  parseJoinToken,
  type SiteToken,
} from "../../../platform/certificates/join-token.ts";
import { type KubernetesClient, type KubernetesResponse, resourcePath } from "../api-client.ts";
import { apiErrorCondition, refusedAccount } from "../api-errors.ts";
import { isBalancerOnlyResource } from "../balancer-only/detect.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  OPERATOR_ANNOTATIONS,
} from "../kubernetes-object.ts";
import {
  appliedSpec,
  declaresCertificates,
  EARLIER_WORKLOAD_REMEDY,
  usesCurrentDefaults,
} from "../plan-defaults.ts";
import { teamSecretNames } from "./placement.ts";

export interface PlanCredentials {
  /** All keys of the Secret, in base64. Empty if there is none, or if the operator may not read it. */
  readonly data: Readonly<Record<string, string>>;
  /** `id` identifies the token, and reveals nothing of it. */
  readonly joinToken: { readonly token: SiteToken; readonly id: string } | null;
}

/** The user's own certificate, which takes precedence over one from the token. */
export const CERTIFICATE_KEY = "tls.crt";

const secretSchema = z.object({ data: z.record(z.string(), z.string()).default({}) });

/** How messages refer to the Secret. */
function secretOf({ metadata: { name: plan, namespace = "default" } }: KubernetesObject) {
  const name = teamSecretNames(plan).certificates;
  const create = `kubectl create secret generic ${name} --namespace=${namespace} --from-file=${JOIN_TOKEN_FILE}`;
  return { name, namespace, create };
}

/** The steps that give every cluster the same new token. */
const newTokenSteps = (resource: KubernetesObject): string =>
  `run 'outlast certificates token -f PLAN.yaml --create --certificates .' once, and then with that same file in every cluster: ${secretOf(resource).create}`;

function missingCondition(resource: KubernetesObject, cause: string, hasSite: boolean): ConditionState {
  const { name, create } = secretOf(resource);
  const remedies = hasSite
    ? [`Running pods are left unchanged. Copy the workload's token from another cluster, and run: ${create}`]
    : [
        `If another cluster has this Secret, copy it. Otherwise, ${newTokenSteps(resource)}`,
        "To run without TLS, set spec.certificates to none",
        EARLIER_WORKLOAD_REMEDY,
      ];
  return falseCondition(
    "SecretMissing",
    [`the plan uses TLS, but Secret ${name} ${cause}`, ...remedies].join(". "),
  );
}

/** The rights for the host network and for balancers include no Secrets, so the remedy grants this one alone. */
function unreadableCondition(resource: KubernetesObject, response: KubernetesResponse): ConditionState {
  const { name, namespace } = secretOf(resource);
  const account = response.status === 403 ? refusedAccount(response) : null;
  if (account === null) return apiErrorCondition(`Secret ${name}`, response);
  return falseCondition(
    "Forbidden",
    `the plan uses TLS, but the operator may not read its join token in Secret ${name}. An administrator must add ${namespace} to the Helm value namespaces, or allow this Secret alone: kubectl create role ${name} --namespace=${namespace} --verb=get --resource=secrets --resource-name=${name} && kubectl create rolebinding ${name} --namespace=${namespace} --role=${name} --serviceaccount=${account}`,
  );
}

/** Returns the reason why the text is not a site's token of this plan, or the token. */
function parseSiteToken(encoded: string, plan: string): SiteToken | string {
  try {
    const token = parseJoinToken(Buffer.from(encoded, "base64").toString(), plan, JOIN_TOKEN_FILE);
    return token.kind === "site" ? token : "this is a gateway's token, which cannot run a site";
  } catch (cause) {
    if (cause instanceof OutlastError) return cause.failure.what;
    throw cause;
  }
}

/** Pure. `site` is the claim or StatefulSet of this cluster's site, if there is one. */
function checkToken(
  resource: KubernetesObject,
  data: PlanCredentials["data"],
  site: KubernetesObject | undefined,
): PlanCredentials | ConditionState {
  const { name, create } = secretOf(resource);
  const invalid = (cause: string, ...more: readonly string[]) =>
    falseCondition(
      "JoinTokenInvalid",
      [
        `key ${JOIN_TOKEN_FILE} of Secret ${name}: ${cause}`,
        "No pod is started or changed",
        `Delete the Secret, and create it from the same file as in the other clusters: ${create}`,
        ...more,
      ].join(". "),
    );
  const token = parseSiteToken(data[JOIN_TOKEN_FILE] ?? "", resource.metadata.name);
  if (typeof token === "string") return invalid(token);
  const tokenId = deriveSecret(token, "token-id").toString("hex").slice(0, 16);
  const { joinToken } = OPERATOR_ANNOTATIONS;
  if (site === undefined || (site.metadata.annotations?.[joinToken] ?? tokenId) === tokenId)
    return { data, joinToken: { token, id: tokenId } };
  return invalid(
    "it is not the token that this site got first",
    `If the earlier token was the wrong one, an administrator must run: kubectl annotate pvc ${site.metadata.name} --namespace=${site.metadata.namespace} ${joinToken}-`,
  );
}

/**
 * Returns null if the plan's pods get no credentials. `site` is the claim or StatefulSet of this cluster's site, if there
 * is one.
 */
export async function readPlanCredentials(
  api: Pick<KubernetesClient, "get">,
  resource: KubernetesObject,
  site: KubernetesObject | undefined,
  signal: AbortSignal,
): Promise<PlanCredentials | ConditionState | null> {
  const { certificates } = appliedSpec(resource);
  // A workload of release 0.1.0 needs no token, but gets one if there is one, so that it can be secured (ADR 89).
  const isOptional = certificates === undefined && !isBalancerOnlyResource(resource);
  if (certificates !== "required" && !isOptional) return null;
  const { name, namespace } = secretOf(resource);
  const mayUseFiles = declaresCertificates(resource);
  // The passwords of a site that has had a token are derived from it, whichever certificates it uses.
  const hadToken = site?.metadata.annotations?.[OPERATOR_ANNOTATIONS.joinToken] !== undefined;
  const response = await api.get(resourcePath("Secret", namespace, name), signal);
  const data = response.status === 200 ? secretSchema.parse(response.body).data : {};
  if (isOptional && !hadToken && !(JOIN_TOKEN_FILE in data)) return null;
  if (response.status === 403 && mayUseFiles && !hadToken) return { data, joinToken: null };
  if (response.status !== 200 && response.status !== 404) return unreadableCondition(resource, response);
  if (CERTIFICATE_KEY in data && !mayUseFiles)
    return falseCondition(
      "PlanRefused",
      `Secret ${name} has certificate files. To use them, set spec.certificates to required; otherwise leave only the key ${JOIN_TOKEN_FILE} in it`,
    );
  if (JOIN_TOKEN_FILE in data) return checkToken(resource, data, site);
  if (mayUseFiles && !hadToken && (CERTIFICATE_KEY in data || !usesCurrentDefaults(resource)))
    return { data, joinToken: null };
  const cause = response.status === 404 ? "does not exist" : `lacks the key ${JOIN_TOKEN_FILE}`;
  return missingCondition(resource, cause, site !== undefined);
}
