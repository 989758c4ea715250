// Reports what a running plan lacks of the things that a new one must have, and the step that closes each gap. Pure.
import { hasWorkload, type RoutingPlan } from "../../core/plan/plan.ts";
import { missingBackup } from "../../plan/missing-backup.ts";
import { type ConditionState, falseCondition, reasonFromCode } from "./kubernetes-object.ts";

/** Ready leaves this condition out, so that an upgrade of the operator does not hold up deployments that wait for it. */
export function safeDefaultsCondition(plan: RoutingPlan): ConditionState {
  const backupFailure = hasWorkload(plan) ? missingBackup(plan) : null;
  const exposure =
    plan.eastWest === undefined
      ? "its traffic is neither encrypted nor authenticated"
      : "the tunnel encrypts its traffic, but every member of the tunnel is trusted";
  const gaps = [
    ...(plan.certificates === undefined
      ? [
          falseCondition(
            "TlsMissing",
            `the plan has no TLS, so ${exposure}: create its join token and set spec.certificates to required, as docs/how-to/kubernetes.md#enable-tls-for-an-earlier-plan describes, or accept this with 'certificates: none'`,
          ),
        ]
      : []),
    ...(backupFailure === null
      ? []
      : [falseCondition(reasonFromCode(backupFailure.code), `${backupFailure.what}: ${backupFailure.next}`)]),
  ];
  return gaps[0] === undefined
    ? { status: "True", reason: "SafeDefaults", message: "the plan has everything that a new one must have" }
    : { ...gaps[0], message: gaps.map(({ message }) => message).join(". Also, ") };
}
