// Decides, before anything of a plan is applied, which defaults it has, whether it is permitted, and which credentials
// its sites use.
import { isBalancerOnlyResource } from "./balancer-only/detect.ts";
import type { ConditionState } from "./kubernetes-object.ts";
import {
  declaresCertificates,
  existingSiteObject,
  resolveDefaults,
  usesCurrentDefaults,
} from "./plan-defaults.ts";
import type { PlanTurn } from "./plan-turn.ts";
import { CERTIFICATE_KEY, type PlanCredentials, readPlanCredentials } from "./teams/join-secret.ts";

export interface TurnStart {
  /** Its resource has the plan's defaults. */
  readonly turn: PlanTurn;
  readonly Permitted: ConditionState;
  /** Null if the plan's pods get none. */
  readonly credentials: PlanCredentials | null;
  /** Why none of the site's objects may be written, or null. */
  readonly refusal: ConditionState | null;
}

export async function beginTurn(given: PlanTurn): Promise<TurnStart> {
  const { cluster, memory, signal } = given;
  const resolved = resolveDefaults(cluster, given.resource);
  const { resource } = "reason" in resolved ? given : resolved;
  const Permitted = await cluster.checkPermission(resource, signal);
  const start = { turn: { ...given, resource }, Permitted, credentials: null, refusal: null };
  if ("reason" in resolved) return { ...start, refusal: resolved };
  const site = existingSiteObject(cluster, resource);
  // A site of release 0.1.0 has certificates only if its plan was once permitted to ask for them.
  const isEarlierSite =
    site !== undefined && !usesCurrentDefaults(resource) && !isBalancerOnlyResource(resource);
  memory.mayUseOwnCertificate =
    isEarlierSite || (declaresCertificates(resource) && Permitted.status === "True");
  const credentials = await readPlanCredentials(cluster.api, resource, site, signal);
  if (credentials !== null && "reason" in credentials) return { ...start, refusal: credentials };
  const { data = {}, joinToken = null } = credentials ?? {};
  memory.joinToken = joinToken === null || CERTIFICATE_KEY in data ? null : joinToken.token;
  return { ...start, credentials };
}
