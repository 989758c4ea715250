// The error catalogue: one entry for each error code and each problem code that Outlast reports.
import { BACKUP_ERRORS } from "./backups.ts";
import { RESTORE_ERRORS } from "./restore.ts";
import { STATUS_ERRORS } from "./status.ts";
import { VOLUME_ERRORS } from "./volumes.ts";
import { CLI_ERRORS } from "./cli.ts";
import { OPERATION_ERRORS } from "./operations.ts";
import { ENGINES_ADOPTION_ERRORS } from "./engines-adoption.ts";
import { ENGINES_CHECKS_ERRORS } from "./engines-checks.ts";
import { ENGINES_MEMBERS_ERRORS } from "./engines-members.ts";
import { ENGINES_RECIPES_ERRORS } from "./engines-recipes.ts";
import { ENGINES_REQUESTS_ERRORS } from "./engines-requests.ts";
import { ENGINES_TARGETS_ERRORS } from "./engines-targets.ts";
import { EAST_WEST_PLAN_ERRORS } from "./east-west-plan.ts";
import { FAILOVER_ERRORS } from "./failover.ts";
import { PLAN_AND_BALANCER_ERRORS } from "./plan-and-balancer.ts";
import { COMMIT_CHECK_ERRORS } from "./commit-check.ts";
import { CERTIFICATE_ERRORS } from "./certificates.ts";
import { TUNNEL_ERRORS } from "./tunnel.ts";
import { KUBERNETES_REQUEST_ERRORS } from "./kubernetes-requests.ts";
import { HOST_ERRORS } from "./host.ts";
import { REQUIREMENT_ERRORS } from "./requirements.ts";
import { VERIFY_DRILLS_ERRORS } from "./verify-drills.ts";
import { VERIFY_LEDGER_ERRORS } from "./verify-ledger.ts";
import { VERIFY_MEASURE_ERRORS } from "./verify-measure.ts";
import { VERIFY_REHEARSALS_ERRORS } from "./verify-rehearsals.ts";
import { PROOF_ERRORS } from "./proofs.ts";
import { EXTERNAL_ERRORS } from "./external.ts";
import type { ErrorEntries, ErrorEntry } from "./entry.ts";
import { DNS_PROVIDER_ERRORS } from "./dns-providers.ts";

export const ERROR_AREAS = [
  BACKUP_ERRORS,
  RESTORE_ERRORS,
  STATUS_ERRORS,
  VOLUME_ERRORS,
  CLI_ERRORS,
  OPERATION_ERRORS,
  ENGINES_ADOPTION_ERRORS,
  ENGINES_CHECKS_ERRORS,
  ENGINES_MEMBERS_ERRORS,
  ENGINES_RECIPES_ERRORS,
  ENGINES_REQUESTS_ERRORS,
  ENGINES_TARGETS_ERRORS,
  FAILOVER_ERRORS,
  EAST_WEST_PLAN_ERRORS,
  PLAN_AND_BALANCER_ERRORS,
  DNS_PROVIDER_ERRORS,
  COMMIT_CHECK_ERRORS,
  CERTIFICATE_ERRORS,
  TUNNEL_ERRORS,
  HOST_ERRORS,
  REQUIREMENT_ERRORS,
  PROOF_ERRORS,
  KUBERNETES_REQUEST_ERRORS,
  VERIFY_DRILLS_ERRORS,
  VERIFY_LEDGER_ERRORS,
  VERIFY_MEASURE_ERRORS,
  VERIFY_REHEARSALS_ERRORS,
] as const satisfies readonly ErrorEntries[];

type KeysOf<Area> = Area extends unknown ? keyof Area : never;

/** A code of the catalogue, or one that came from outside this process (`externalCode`). */
export type ErrorCode = KeysOf<(typeof ERROR_AREAS)[number]> | (string & { readonly isExternal: true });

/** Sorted by code. */
export const ERROR_CATALOGUE: ReadonlyMap<string, ErrorEntry> = new Map(
  ERROR_AREAS.flatMap((area) => Object.entries(area)).sort(([a], [b]) => (a < b ? -1 : 1)),
);

/** Codes that have been merged into others. Stored histories and records, and agents of the last release, still have them. */
const MERGED_CODES: ReadonlyMap<string, ErrorCode> = new Map([
  ["DATABASE_READ_ONLY", "READ_ONLY"],
  ["NOT_LINUX", "LINUX_NEEDED"],
  ["NO_ANSWER", "DEADLINE"],
  ["NO_ANSWER_IN_TIME", "DEADLINE"],
  ["NO_TLS_THERE", "NO_TLS"],
  ["RUN_IS_THERE", "RUN_EXISTS"],
  ["STARTS_OR_STOPS", "MEMBER_NOT_READY"],
  ["TARGET_READ_ONLY", "READ_ONLY"],
]);

/** Also finds the entry of a merged code, and of a passed-on one such as SQLSTATE_42501. */
export const findErrorEntry = (code: string): ErrorEntry | undefined =>
  ERROR_CATALOGUE.get(MERGED_CODES.get(code) ?? code) ??
  Object.entries(EXTERNAL_ERRORS).find(([, { pattern }]) => pattern.test(code))?.[1].entry;

export const formatExitCodes = ({ exitCodes }: ErrorEntry): string =>
  exitCodes.length === 0 ? "none; it is reported in status, logs or API responses" : exitCodes.join(" or ");
