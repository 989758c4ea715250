// Requires an administrator's review of the rules, other than NetworkPolicies, that could open the gateways. Some are
// outside the Kubernetes API, and each kind inside it has its own selectors and order of precedence, so the operator
// does not evaluate them. A change to those that it can list voids the review.
import { createHash } from "node:crypto";
import * as z from "zod";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, OPERATOR_ANNOTATIONS, unknownCondition } from "../kubernetes-object.ts";
import { CALICO_API, PLUGIN_POLICY_RESOURCES } from "../manifests/rbac.ts";
import type { PlanTurn } from "../plan-turn.ts";
import type { NetworkPolicy } from "./policy-matching.ts";

const NAMED_MAX = 5;
const DIGEST_LENGTH = 16;
/** Part of the digest. Increasing it voids every review, so do that only if reviews must cover more rules. */
const REVIEW_VERSION = 1;
const UNLISTED_RULES =
  "any rules of the network plugin that are outside the Kubernetes API or of an unknown kind";

const groupList = z.object({
  groups: z.array(z.object({ name: z.string(), versions: z.array(z.object({ version: z.string() })) })),
});
const apiService = z.object({ spec: z.object({ service: z.object({}).nullish() }) });
const ruleList = z.array(z.unknown()).nullish();
const rules = z.looseObject({ ingress: ruleList, ingressDeny: ruleList });
/** Cilium also accepts a list, in `specs`. */
const policyList = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string(), labels: z.record(z.string(), z.string()).nullish() }),
      spec: rules.nullish(),
      specs: z.array(rules).nullish(),
    }),
  ),
});

/** Leaves out Calico's own API server: it demands rights to each tier, and its policies are also in crd.projectcalico.org. */
async function readApiGroups({
  cluster: { api },
  signal,
}: PlanTurn): Promise<z.output<typeof groupList>["groups"] | string> {
  const discovered = await api.get("/apis", signal);
  if (discovered.status !== 200) return apiErrorCondition("the list of API groups", discovered).message;
  const { groups } = groupList.parse(discovered.body);
  const others = groups.filter(({ name }) => name !== CALICO_API.group);
  if (others.length === groups.length) return groups;
  const read = await api.get(`/apis/apiregistration.k8s.io/v1/apiservices/${CALICO_API.apiService}`, signal);
  if (read.status !== 200) return apiErrorCondition(`APIService ${CALICO_API.apiService}`, read).message;
  return apiService.parse(read.body).spec.service == null ? groups : others;
}

interface IngressObject {
  readonly name: string;
  /** Otherwise it only changes what other objects admit. */
  readonly mayAdmit: boolean;
  readonly contents: unknown;
}

/** Returns the objects that affect incoming connections, in the order of their names, or why they cannot be read. */
async function readIngressPolicies(turn: PlanTurn, namespace: string): Promise<IngressObject[] | string> {
  const groups = await readApiGroups(turn);
  if (typeof groups === "string") return groups;
  const objects: IngressObject[] = [];
  for (const { group, resource, isNamespaced } of PLUGIN_POLICY_RESOURCES)
    for (const { version } of groups.find(({ name }) => name === group)?.versions ?? []) {
      const scope = isNamespaced ? `/namespaces/${encodeURIComponent(namespace)}` : "";
      const listed = await turn.cluster.api.get(`/apis/${group}/${version}${scope}/${resource}`, turn.signal);
      if (listed.status === 404) continue; // a version of a group need not have all of its kinds
      if (listed.status !== 200) return apiErrorCondition(`${resource}.${group}`, listed).message;
      for (const { metadata, spec, specs } of policyList.parse(listed.body).items) {
        const name = `${resource}.${group}/${metadata.name}`;
        const contents = [spec, ...(specs ?? [])];
        const has = (key: "ingress" | "ingressDeny") =>
          contents.some((each) => (each?.[key] ?? []).length > 0);
        // Policies select sets and groups by their labels.
        if (!resource.endsWith("policies"))
          objects.push({ name, mayAdmit: false, contents: [spec, metadata.labels] });
        else if (has("ingress") || has("ingressDeny"))
          objects.push({ name, mayAdmit: has("ingress"), contents });
      }
      break;
    }
  return objects.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** The confirmation is on `sitePolicy`, which no team can edit. Returns null if it is current. */
export async function pluginPolicyProblem(
  turn: PlanTurn,
  namespace: string,
  { metadata: sitePolicy }: NetworkPolicy,
): Promise<ConditionState | null> {
  const policies = await readIngressPolicies(turn, namespace);
  if (typeof policies === "string")
    return unknownCondition("PolicyNotTested", `cannot read the network plugin's own policies: ${policies}`);
  const names = policies.flatMap(({ name, mayAdmit }) => (mayAdmit ? name : []));
  const digest = createHash("sha256")
    .update(JSON.stringify([REVIEW_VERSION, policies]))
    .digest("hex")
    .slice(0, DIGEST_LENGTH);
  const annotation = OPERATOR_ANNOTATIONS.reviewedPolicies;
  if (sitePolicy.annotations?.[annotation] === digest) return null;
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  const listed =
    names.length === 0 ? "" : `, and the ingress rules of ${names.slice(0, NAMED_MAX).join(", ")}${more},`;
  return unknownCondition(
    "PluginPolicyNotReviewed",
    `${UNLISTED_RULES}${listed} can override clientNamespaces. Ask an administrator to check that they do not open the gateways in ${namespace}, and then to run: kubectl annotate --overwrite -n ${namespace} networkpolicies.networking.k8s.io ${sitePolicy.name} ${annotation}=${digest}`,
  );
}
