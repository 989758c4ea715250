// The table of the rules that `outlast check` applies. docs/reference/rules.md is generated from it.
import { AVAILABILITY_RULES } from "./availability/rules.ts";
import { BANDWIDTH_RULES } from "./bandwidth-rules.ts";
import { DOWNTIME_RULES } from "./downtime.ts";
import { DRILL_RULES } from "./last-drill.ts";
import { OBJECTIVE_RULES } from "./objective-rules.ts";
import { PLAN_RULES } from "./plan-rules.ts";
import type { RuleDescription } from "./rule.ts";
import { PROOF_RULES } from "./proof.ts";
import { ROUND_TRIP_MAX_MS } from "../../core/failover/link-timings.ts";

/** The rules for a valid plan. */
export const RULES = [
  ...OBJECTIVE_RULES,
  ...AVAILABILITY_RULES,
  ...BANDWIDTH_RULES,
  ...DOWNTIME_RULES,
  ...DRILL_RULES,
  ...PROOF_RULES,
  ...PLAN_RULES,
] as const;

export const INVALID_PLAN = {
  id: "invalid-plan",
  severity: "error",
  summary: "The file is not a valid plan, and every other command refuses it too.",
} as const satisfies RuleDescription;

export const UNUSABLE_HOST_NAME = {
  id: "unusable-host-name",
  severity: "error",
  summary: "A site's host name does not resolve to exactly one usable IP address.",
} as const satisfies RuleDescription;

export const LINK_TOO_LONG = {
  id: "link-too-long",
  severity: "error",
  summary: `A link's round trip exceeds ${ROUND_TRIP_MAX_MS} ms, or is too long for the plan's lease or health checks.`,
} as const satisfies RuleDescription;

export const UNKNOWN_APPLICATION_RTO = {
  id: "unknown-application-rto",
  severity: "warning",
  summary:
    "An ApplicationBackup has an RTO objective, but its recovery time or that of a dependency cannot be predicted.",
} as const satisfies RuleDescription;

export const RULE_DESCRIPTIONS: readonly RuleDescription[] = [
  INVALID_PLAN,
  UNUSABLE_HOST_NAME,
  LINK_TOO_LONG,
  ...RULES,
  UNKNOWN_APPLICATION_RTO,
];
