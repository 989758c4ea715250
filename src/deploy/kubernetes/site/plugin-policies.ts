// Requires an administrator's review of the rules, other than NetworkPolicies, that could open the gateways. Each kind
// has its own selectors and order of precedence, so the operator does not evaluate them, but a change voids the review.
// If the operator cannot list the plugin's rules, it would miss such a change, so the isolation stays unknown.
import { createHash } from "node:crypto";
import * as z from "zod";
import { apiErrorCondition } from "../api-errors.ts";
import {
  type ConditionState,
  OPERATOR_ANNOTATIONS,
  unknownCondition,
  VERIFICATION_WAIVED,
} from "../kubernetes-object.ts";
import { CALICO_API, PLUGIN_POLICY_RESOURCES } from "../manifests/rbac.ts";
import type { PlanTurn } from "../plan-turn.ts";
import type { NetworkPolicy } from "./policy-matching.ts";

const NAMED_MAX = 5;
const DIGEST_LENGTH = 16;
/** Part of the digest. Increasing it voids every review, so do that only if reviews must cover more rules. */
const REVIEW_VERSION = 2;
const WAIVER_PREFIX = "unverified-";
/** Any plugin may implement this group, so it identifies none. */
const COMMON_GROUP = "policy.networking.k8s.io";

const groupList = z.object({
  groups: z.array(z.object({ name: z.string(), versions: z.array(z.object({ version: z.string() })) })),
});
type ApiGroups = z.output<typeof groupList>["groups"];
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
async function readApiGroups({ cluster: { api }, signal }: PlanTurn): Promise<ApiGroups | string> {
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
async function readIngressPolicies(
  turn: PlanTurn,
  namespace: string,
  groups: ApiGroups,
): Promise<IngressObject[] | string> {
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

/** Returns the API groups of the known network plugins that are installed. */
const pluginGroupsOf = (groups: ApiGroups): string[] =>
  groups
    .map(({ name }) => name)
    .filter((name) => name !== COMMON_GROUP && PLUGIN_POLICY_RESOURCES.some(({ group }) => group === name))
    .toSorted();

const unreadable = (why: string): ConditionState =>
  unknownCondition("PolicyNotTested", `cannot read the network plugin's own policies: ${why}`);

/** The confirmation is on `sitePolicy`, which no team can edit. Returns null if it is current. */
export async function pluginPolicyProblem(
  turn: PlanTurn,
  namespace: string,
  { metadata: sitePolicy }: NetworkPolicy,
): Promise<ConditionState | null> {
  const groups = await readApiGroups(turn);
  if (typeof groups === "string") return unreadable(groups);
  const policies = await readIngressPolicies(turn, namespace, groups);
  if (typeof policies === "string") return unreadable(policies);
  const plugins = pluginGroupsOf(groups);
  const digest = createHash("sha256")
    .update(JSON.stringify([REVIEW_VERSION, plugins, policies]))
    .digest("hex")
    .slice(0, DIGEST_LENGTH);
  const annotation = OPERATOR_ANNOTATIONS.reviewedPolicies;
  const confirmed = sitePolicy.annotations?.[annotation];
  if (confirmed === digest && plugins.length > 0) return null;
  if (confirmed === WAIVER_PREFIX + digest)
    return unknownCondition(
      VERIFICATION_WAIVED,
      "clientNamespaces is not verified: the operator cannot list the network plugin's own rules, which an administrator has accepted",
    );
  const names = policies.flatMap(({ name, mayAdmit }) => (mayAdmit ? name : []));
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  const listed = names.length === 0 ? "" : `, such as ${names.slice(0, NAMED_MAX).join(", ")}${more},`;
  const command = `run: kubectl annotate --overwrite -n ${namespace} networkpolicies.networking.k8s.io ${sitePolicy.name} ${annotation}=`;
  const confirmation =
    plugins.length === 0
      ? `The operator cannot list this plugin's rules, so Isolated will stay unknown. To accept that, ${command}${WAIVER_PREFIX}${digest}`
      : `If the plugin has rules outside ${plugins.join(" and ")}, put "${WAIVER_PREFIX}" before the annotation's value. To confirm, ${command}${digest}`;
  return unknownCondition(
    "PluginPolicyNotReviewed",
    `the network plugin's own rules${listed} can override clientNamespaces. Ask an administrator to check that they do not open the gateways in ${namespace}. ${confirmation}`,
  );
}
