// Generates the files of deploy/ as a map from path to text. Pure. scripts/generate-deploy.ts writes them, and a test
// fails if they are stale.
import { applicationBackupManifests } from "../application-backups/manifests.ts";
import { clusterSetCrds } from "../multicluster/crds.ts";
import { clusterSetManifests } from "../multicluster/manifests.ts";
import { SITE_NAMESPACE } from "../teams/placement.ts";
import { confirmationPolicy } from "./confirmation-policy.ts";
import { recoveryPlanCrd } from "./crd.ts";
import { helmChartFiles } from "./helm-chart.ts";
import {
  OPERATOR_NAMESPACE,
  plainAdmissionPolicies,
  plainNetworkPolicies,
  plainOperatorManifests,
  siteNamespaceManifests,
} from "./operator-manifests.ts";
import { hostNetworkRole } from "./operator-roles.ts";
import { aggregatedRoles, requestCrds } from "./request-crds.ts";
import { toYaml } from "./yaml-files.ts";

/** The contents of deploy/crd.yaml. */
export const allCrds = (): readonly object[] => [recoveryPlanCrd(), ...requestCrds()];

export function deployFiles(version: string): Readonly<Record<string, string>> {
  const chart = {
    ...helmChartFiles(version),
    "crds/recoveryplans.yaml": toYaml([recoveryPlanCrd()]),
    "crds/requests.yaml": toYaml(requestCrds()),
  };
  return {
    "deploy/crd.yaml": toYaml(allCrds()),
    "deploy/operator.yaml": toYaml(plainOperatorManifests(version)),
    "deploy/site-namespace.yaml": toYaml(siteNamespaceManifests(SITE_NAMESPACE, OPERATOR_NAMESPACE)),
    "deploy/network-policies.yaml": toYaml(plainNetworkPolicies()),
    "deploy/admission-policy.yaml": toYaml(plainAdmissionPolicies(version)),
    "deploy/host-network.yaml": toYaml(hostNetworkRole(OPERATOR_NAMESPACE)),
    "deploy/self-service.yaml": toYaml(aggregatedRoles()),
    "deploy/confirmation-policy.yaml": toYaml(confirmationPolicy()),
    "deploy/application-backups.yaml": toYaml(applicationBackupManifests(`outlast:${version}`)),
    "deploy/cluster-set-crds.yaml": toYaml(clusterSetCrds()),
    "deploy/cluster-set.yaml": toYaml(clusterSetManifests(`outlast:${version}`)),
    ...Object.fromEntries(Object.entries(chart).map(([path, text]) => [`deploy/chart/${path}`, text])),
  };
}
