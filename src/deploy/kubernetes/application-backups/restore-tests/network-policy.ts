// Keeps the pod of a team's check off the network. Its first container verifies that (../job/network-probes.ts).
import { networkPolicySchema, selectsPod } from "../../site/policy-matching.ts";
import { ConditionError } from "../condition-error.ts";
import type { NamespaceClient } from "../namespace-client.ts";
import { BACKUP_KEYS } from "../resources.ts";

export const NOT_ISOLATED = "NotIsolated";
const NAME = "outlast-restore-tests";
const DIRECTIONS = ["Ingress", "Egress"];

/** The policy has no owner, because it must outlast the pod even if the ApplicationBackup is deleted. */
export async function createDenyPolicy(client: NamespaceClient): Promise<void> {
  const exists = async (): Promise<boolean> => (await client.find("NetworkPolicy", NAME)) !== null;
  if (await exists()) return;
  const spec = { podSelector: { matchLabels: { [BACKUP_KEYS.isolated]: "true" } }, policyTypes: DIRECTIONS };
  await client
    .create({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name: NAME }, spec })
    .catch(async (cause: unknown) => {
      if (!(await exists())) throw cause;
    });
}

/** NetworkPolicies add up, so any rule that selects the pod opens a path which a probe could miss. */
export async function requireDeniedByPolicies(
  client: NamespaceClient,
  labels: Readonly<Record<string, string>>,
): Promise<void> {
  const policies = (await client.list("NetworkPolicy"))
    .map((each) => networkPolicySchema.parse(each))
    .filter((policy) => selectsPod(policy, labels));
  const open = policies.find(({ spec }) => spec.ingress.length + spec.egress.length > 0);
  if (open !== undefined)
    throw new ConditionError(
      NOT_ISOLATED,
      `NetworkPolicy ${open.metadata.name} allows traffic for the check's pod: add { key: ${BACKUP_KEYS.isolated}, operator: DoesNotExist } to the matchExpressions of its podSelector`,
    );
  if (!DIRECTIONS.every((direction) => policies.some(({ spec }) => spec.policyTypes.includes(direction))))
    throw new ConditionError(
      NOT_ISOLATED,
      `NetworkPolicy ${NAME} was changed or deleted: delete it, so that the next test creates it again`,
    );
}
