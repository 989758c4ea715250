// Finds the settings with which a site's pod would use its node's cloud identity. Pure.
//
// restic and the AWS SDK fall back to the instance role if they find neither access keys nor a service account's identity.
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import { parseAwsCredentials } from "../../../platform/protocols/aws-credentials.ts";
import { baseName } from "../site/pod-files.ts";
import type { RequiredPermission } from "./permissions.ts";

const s3Locations = (plan: RoutingPlan) =>
  Object.entries(
    hasWorkload(plan) ? { "spec.backup": plan.backup?.storage, "spec.proof": plan.proof?.location } : {},
  ).flatMap(([key, location]) => (location?.kind === "s3" ? { key, ...location } : []));

const hasOwnIdentity = (plan: RoutingPlan, site: string): boolean =>
  siteKubernetes(plan, site).serviceAccountName !== undefined;

/** Each result names its destination, so that a site's prior use does not extend to another bucket or zone. */
function keylessDestinations(plan: RoutingPlan, site: string): readonly string[] {
  if (hasOwnIdentity(plan, site)) return [];
  return [
    ...s3Locations(plan).flatMap(({ key, address, credentialsFile }) =>
      credentialsFile === null ? `${key} at ${address}` : [],
    ),
    ...(plan.balancer.dnsProviders ?? []).flatMap((provider) =>
      provider.kind === "route53" && provider.credentialsFile === undefined
        ? `the Route 53 zone ${provider.hostedZoneId}${provider.endpoint === undefined ? "" : ` at ${provider.endpoint}`}`
        : [],
    ),
  ];
}

export const nodeIdentityPermissions = (plan: RoutingPlan, site: string): readonly RequiredPermission[] =>
  keylessDestinations(plan, site).map((destination) => ({
    permission: "node-identity",
    setting: `the node's cloud identity (${destination} has no credentialsFile, and the site has no serviceAccountName)`,
    priorUse: {
      kind: "plan",
      isUsedBy: (deployed) => keylessDestinations(deployed, site).includes(destination),
    },
  }));

/** A credentials file without keys has the same effect as none. `data` is that of the plan's backup Secret, in base64. */
export function keylessFilePermissions(
  plan: RoutingPlan,
  site: string,
  data: Readonly<Record<string, string>>,
): readonly RequiredPermission[] {
  if (hasOwnIdentity(plan, site)) return [];
  return s3Locations(plan).flatMap(({ credentialsFile }) => {
    if (credentialsFile === null) return [];
    const name = baseName(credentialsFile);
    const keys = parseAwsCredentials(Buffer.from(data[name] ?? "", "base64").toString(), "default");
    // restic's parser removes quotes and comments, which could leave an empty key.
    const hasKeys =
      keys !== null && [keys.accessKeyId, keys.secretAccessKey].every((key) => /^["'`]*[^\s"'`#;]/.test(key));
    const setting = `the node's cloud identity (${name} in the backup Secret has no access keys in the profile [default])`;
    return hasKeys ? [] : { permission: "node-identity", setting };
  });
}
