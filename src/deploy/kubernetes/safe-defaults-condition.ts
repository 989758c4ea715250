// Reports what a running plan lacks of the things that a new one must have, and the step that closes each gap. Pure.
import { hasWorkload, type RoutingPlan } from "../../core/plan/plan.ts";
import { missingBackup } from "../../plan/missing-backup.ts";
import {
  type ConditionState,
  falseCondition,
  reasonFromCode,
  unknownCondition,
} from "./kubernetes-object.ts";
import { gatewayCount } from "./site/gateways.ts";
import { missingGatewayCertificate } from "./teams/gateway-secret.ts";
import type { PlanCredentials } from "./teams/join-secret.ts";
import { teamSecretNames } from "./teams/placement.ts";

export const ENABLE_TLS_GUIDE = "docs/how-to/upgrade.md#on-kubernetes";

interface SiteSecurity {
  readonly site: string;
  readonly credentials: PlanCredentials | null;
  /** Whether the agents have completed `outlast secure`. Null if that is unknown. */
  readonly isSecured: boolean | null;
}

function stepsToTls(plan: RoutingPlan, hasToken: boolean): string {
  const create = `create Secret ${teamSecretNames(plan.name).certificates} with the same join token in every cluster`;
  if (!hasWorkload(plan)) return `${create}, set spec.certificates to required, and restart the pods`;
  const secure =
    plan.eastWest === undefined
      ? `kubectl exec outlast-${plan.name}-0 -c agent -- outlast secure`
      : `kubectl outlast secure ${plan.name}`;
  return `${hasToken ? "once every site has been restarted with the join token," : `${create}, restart one site after another, and`} run '${secure}'`;
}

function missingTls(plan: RoutingPlan, { credentials, isSecured }: SiteSecurity): ConditionState | null {
  const hasToken = credentials !== null;
  if (plan.certificates !== undefined || (hasToken && isSecured === true)) return null;
  if (hasToken && isSecured === null)
    return unknownCondition(
      "NotChecked",
      "not every agent responds, so it is unknown whether the workload uses TLS",
    );
  const exposure =
    plan.eastWest === undefined
      ? "its traffic is neither encrypted nor authenticated"
      : "the tunnel encrypts its traffic, but every member of the tunnel is trusted";
  return falseCondition(
    "TlsMissing",
    `the plan has no TLS, so ${exposure}: ${stepsToTls(plan, hasToken)} (${ENABLE_TLS_GUIDE}), or accept this with 'certificates: none'`,
  );
}

/** Ready leaves this condition out, so that an upgrade of the operator does not hold up deployments that wait for it. */
export function safeDefaultsCondition(plan: RoutingPlan, security: SiteSecurity): ConditionState {
  const { site, credentials } = security;
  const backupFailure = hasWorkload(plan) ? missingBackup(plan) : null;
  const hasGateways = hasWorkload(plan) && gatewayCount(plan, site) > 0;
  const gaps = [
    missingTls(plan, security),
    hasGateways && credentials !== null ? missingGatewayCertificate(plan.name, credentials) : null,
    backupFailure &&
      falseCondition(reasonFromCode(backupFailure.code), `${backupFailure.what}: ${backupFailure.next}`),
  ].filter((gap) => gap !== null);
  const first = gaps.find(({ status }) => status === "False") ?? gaps[0];
  return first === undefined
    ? { status: "True", reason: "SafeDefaults", message: "the plan has everything that a new one must have" }
    : { ...first, message: gaps.map(({ message }) => message).join(". Also, ") };
}
