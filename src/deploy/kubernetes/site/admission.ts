// Decides whether the operator may apply a plan in this cluster. If not, running resources are left unchanged. Pure.
import { familyOf, isHostName } from "../../../core/plan/site-address.ts";
import type { YamlFinding } from "../../../platform/yaml/finding.ts";
import type { Plan, SiteLayout } from "../../../core/plan/plan.ts";
import {
  OPERATOR_ANNOTATIONS,
  type KubernetesObject,
  OPERATOR_LABELS,
  type ConditionState,
  falseCondition,
} from "../kubernetes-object.ts";
import { PLAN_NAMESPACE_LABEL } from "../teams/placement.ts";

const FINDINGS_MAX = 5;
const ASSUMED_DATABASES =
  " (a new plan without this key has user databases; write 'databases: ledger' to run the sample ledger)";

/** Returns the verdict for a plan that `outlast check` rejects. */
export function invalidPlanCondition(errors: readonly YamlFinding[]): ConditionState {
  const shown = errors
    .slice(0, FINDINGS_MAX)
    .map(
      ({ path, message }) =>
        `${path}: ${message}${path === "spec.workload.databases" ? ASSUMED_DATABASES : ""}`,
    );
  const more = errors.length - shown.length;
  return falseCondition(
    "PlanRefused",
    `${shown.join("; ")}${more > 0 ? `; and ${more} more` : ""}. Correct the plan: 'outlast check -f PLAN' reports the same errors. Running resources are left unchanged`,
  );
}

export interface LocalSite {
  readonly site: string;
  /** The node that has the site's address, or null in pod networking. */
  readonly node: string | null;
}

const notASiteCondition = (site: string, names: readonly string[], setting: string): ConditionState =>
  falseCondition(
    "NotASite",
    `this cluster is site ${site}, but the plan has only ${names.join(", ")}, so nothing is deployed here. Add the site to the plan, or correct ${setting}`,
  );

/**
 * Identifies this cluster's site of a plan with a tunnel or without a workload, from the operator's --site (`configuredSite`) or the plan's annotation.
 * It is never guessed: a second cluster that joined under a site's name would retire the first.
 */
export function findDeclaredSite(
  plan: SiteLayout,
  { metadata: { annotations = {} } }: KubernetesObject,
  configuredSite: string | null,
): LocalSite | ConditionState {
  const names = plan.sites.map(({ name }) => name);
  const annotation = `the annotation ${OPERATOR_ANNOTATIONS.site}`;
  const annotated = annotations[OPERATOR_ANNOTATIONS.site];
  const site = annotated ?? configuredSite;
  if (site === null)
    return falseCondition(
      "SiteNotNamed",
      `nothing says which of ${names.join(", ")} this cluster is: start the operator with --site, or set ${annotation} on this cluster's copy of the plan`,
    );
  if (configuredSite !== null && configuredSite !== site && names.includes(configuredSite))
    return falseCondition(
      "SeveralSites",
      `the operator's --site is ${configuredSite}, but ${annotation} is ${site}: remove the annotation`,
    );
  return names.includes(site)
    ? { site, node: null }
    : notASiteCondition(site, names, annotated === undefined ? "the operator's --site" : annotation);
}

/**
 * Adding or removing the tunnel changes a site's address and its claim. An empty site would start beside the one with
 * the data. `claim` is the one of the other kind of network.
 */
export function networkChangedCondition(claim: KubernetesObject | null, plan: Plan): ConditionState | null {
  if (claim?.metadata.labels?.[OPERATOR_LABELS.plan] !== plan.name) return null;
  const { name, namespace } = claim.metadata;
  return falseCondition(
    "NetworkChanged",
    `spec.eastWest was ${plan.eastWest === undefined ? "removed" : "added"}, but the site's data in PersistentVolumeClaim ${name} of namespace ${namespace} cannot move to another network. Undo the change, or restore a backup into a plan with another name`,
  );
}

const ADDRESS_REMEDY =
  "correct spec.sites[].address: it must be a node address shown by 'kubectl get nodes -o wide'";

/**
 * Identifies this cluster's site as the one whose address a node has. `configuredSite` is the operator's --site, which must
 * match.
 */
export function findLocalSite(
  plan: Plan,
  nodes: ReadonlyMap<string, string>,
  configuredSite: string | null,
): LocalSite | ConditionState {
  const names = plan.sites.map(({ name }) => name);
  const withoutAddress = plan.sites.filter(({ address }) => address === null).map(({ name }) => name);
  if (configuredSite !== null && !names.includes(configuredSite))
    return notASiteCondition(configuredSite, names, "the operator's --site");
  if (withoutAddress.length > 0)
    return falseCondition(
      "AddressMissing",
      `the plan has no address for ${withoutAddress.join(", ")}: set spec.sites[].address to a node's address, or add spec.eastWest`,
    );
  if (plan.sites.some(({ address }) => address !== null && familyOf(address) === 6))
    return falseCondition(
      "AddressMissing",
      `the plan's sites use IPv6, but the operator supports only nodes' IPv4 addresses: ${ADDRESS_REMEDY}`,
    );
  const byName = plan.sites.filter(({ address }) => isHostName(address)).map(({ name }) => name);
  if (byName.length > 0)
    return falseCondition(
      "AddressMissing",
      `the plan gives a host name for ${byName.join(", ")}, but the operator finds nodes by IPv4 address: ${ADDRESS_REMEDY}`,
    );
  const localSites = plan.sites.flatMap(({ name, address }) => {
    const node = nodes.get(address ?? "");
    return node === undefined ? [] : [{ site: name, node }];
  });
  const matching =
    configuredSite === null ? localSites : localSites.filter(({ site }) => site === configuredSite);
  const [only] = matching;
  if (only === undefined)
    return falseCondition(
      "NoNodeWithAddress",
      configuredSite === null
        ? `no node in this cluster has the address of a site, so nothing is deployed here. If this cluster should host a site, ${ADDRESS_REMEDY}`
        : `no node in this cluster has the address ${plan.sites.find(({ name }) => name === configuredSite)?.address} of site ${configuredSite}: ${ADDRESS_REMEDY}`,
    );
  if (matching.length > 1)
    return falseCondition(
      "SeveralSites",
      `this cluster has the addresses of ${matching.map(({ site }) => site).join(" and ")}, which would fail together. A cluster can host only one site: select it with the operator's --site`,
    );
  return only;
}

/** For example, "0.10.2" is newer than "0.9". A part that is not a number is never newer. */
export function isNewerVersion(one: string, other: string): boolean {
  const numbers = (version: string) => version.split(/[.+-]/).slice(0, 3).map(Number);
  const [a, b] = [numbers(one), numbers(other)];
  const index = a.findIndex((number, index) => number !== (b[index] ?? 0));
  return index >= 0 && (a[index] ?? 0) > (b[index] ?? 0);
}

export interface ExistingSiteObjects {
  readonly claim: KubernetesObject | null;
  readonly workload: KubernetesObject | null;
  /** The StatefulSets of all plans that have a site in this cluster. */
  readonly workloads: Iterable<KubernetesObject>;
}

/** The operator never takes over foreign data, and never modifies what a newer operator created. */
export function ownershipConflict(
  { claim, workload, workloads }: ExistingSiteObjects,
  { plan, site, node, version }: LocalSite & { readonly plan: string; readonly version: string },
  planNamespace?: string,
): ConditionState | null {
  const labels = claim?.metadata.labels ?? {};
  const isOurs =
    labels[OPERATOR_LABELS.plan] === plan &&
    labels[OPERATOR_LABELS.site] === site &&
    (labels[PLAN_NAMESPACE_LABEL] ?? planNamespace) === planNamespace;
  if (claim !== null && !isOurs) {
    const ownership =
      labels[OPERATOR_LABELS.plan] === undefined
        ? "was not created for a plan"
        : `holds the data of site ${labels[OPERATOR_LABELS.site]} of plan ${labels[OPERATOR_LABELS.plan]}`;
    return falseCondition(
      "ClaimOfAnother",
      `PersistentVolumeClaim ${claim.metadata.name} ${ownership}, so no pod is started on it. Apply the plan in another namespace; or, if it does hold this site's data, label it ${OPERATOR_LABELS.plan}=${plan} and ${OPERATOR_LABELS.site}=${site}`,
    );
  }
  const creatorVersion = workload?.metadata.annotations?.[OPERATOR_ANNOTATIONS.operator];
  if (creatorVersion !== undefined && isNewerVersion(creatorVersion, version))
    return falseCondition(
      "NewerOperator",
      `StatefulSet ${workload?.metadata.name} was created by operator ${creatorVersion}, so this older operator (${version}) will not modify it. Upgrade the operator, or allow the downgrade by removing the annotation ${OPERATOR_ANNOTATIONS.operator}`,
    );
  // This plan's pod would wait for the node, and take it as soon as the other plan's pod was replaced.
  const occupant = [...workloads].find(
    ({ metadata }) => metadata.annotations?.[OPERATOR_ANNOTATIONS.node] === node,
  );
  if (workload === null && occupant !== undefined)
    return falseCondition(
      "NotScheduled",
      `node ${node}, which has the site's address, already hosts a site of plan ${occupant.metadata.labels?.[OPERATOR_LABELS.plan]}, and a node can host only one site: use another node's address, or delete the other plan`,
    );
  return null;
}
