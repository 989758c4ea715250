// Decides whether a machine creates a workload or joins one, and so which defaults and which join token it gets. Pure.
//
//  An existing workload keeps its values: those of this machine's installed plan, or else those of the running sites.
import { OutlastError, usageError } from "../../core/outcome.ts";
import { hasWorkload, type RoutingPlan, supportsLedgerPassword } from "../../core/plan/plan.ts";
import { missingProgramUser } from "../../engines/program/program-user.ts";
import type { RunningSite } from "../../failover/client/find-running-sites.ts";
import { parseBalancerOnlyPlan } from "../../plan/balancer-only/parse.ts";
import {
  creationKeyName,
  type CreationValues,
  NEW_WORKLOAD_VALUES,
  statedValues,
  withCreationValues,
} from "../../plan/creation-defaults.ts";
import { missingBackup } from "../../plan/missing-backup.ts";
import { parsePlan } from "../../plan/parse.ts";
import { invalidJoinToken } from "../../platform/certificates/join-token.ts";
import { missingJoinToken } from "../../platform/certificates/token-directory.ts";
import type { InstallTarget } from "../systemd/layout.ts";

export interface JoiningFacts {
  readonly plan: RoutingPlan;
  readonly file: string;
  readonly planText: string;
  readonly target: InstallTarget;
  /** The plan with which this machine already runs the workload, or null. */
  readonly installedPlanText: string | null;
  /** Whether the data directory holds a member of this workload, for example after `uninstall`. */
  readonly hasData: boolean;
  /** Whether the machine has, or was given, a join token or certificate files. */
  readonly hasCredentials: boolean;
  /** Whether the given token is another than the site token that the machine has. */
  readonly replacesToken: boolean;
  /** Where the token came from, for messages. */
  readonly tokenSource: string;
  readonly runningSites: readonly RunningSite[];
}

export interface Joining {
  readonly plan: RoutingPlan;
  /** The user's plan, with the values that it omits. */
  readonly planText: string;
  readonly createsToken: boolean;
}

/** Returns the first error's message if the text is invalid. */
function parseLike(plan: RoutingPlan, text: string): RoutingPlan | string {
  const parsed = hasWorkload(plan) ? parsePlan(text, "") : parseBalancerOnlyPlan(text, "");
  return (
    ("plan" in parsed ? parsed.plan : null) ?? ("errors" in parsed ? parsed.errors[0]?.message : null) ?? ""
  );
}

function newValues({ plan, planText, file }: JoiningFacts): CreationValues {
  const { databases, certificates } = NEW_WORKLOAD_VALUES;
  const withUserData = parseLike(plan, withCreationValues(planText, { databases }));
  if (typeof withUserData === "string")
    throw usageError(
      `a new workload holds your own databases unless the plan says otherwise, but this plan cannot: ${withUserData}`,
      `${file}: ${creationKeyName("databases")}`,
      "correct the plan, or write 'databases: ledger' to run the sample application",
    );
  const hasLedgerPassword = hasWorkload(withUserData) && supportsLedgerPassword(withUserData);
  const values = { ...NEW_WORKLOAD_VALUES, ledgerPassword: hasLedgerPassword ? "required" : undefined };
  const withTls = parseLike(plan, withCreationValues(planText, { databases, certificates }));
  if (typeof withTls !== "string") return values;
  if (plan.eastWest !== undefined) return { ...values, certificates: "none" };
  throw usageError(
    `a new workload uses TLS unless the plan says otherwise, but this plan cannot: ${withTls}`,
    `${file}: ${creationKeyName("certificates")}`,
    "add the tunnel (docs/how-to/east-west.md), or write 'certificates: none' to accept clear text",
  );
}

/** Returns null if the workload is new. */
function existingValues(facts: JoiningFacts): CreationValues | null {
  const { plan, planText, installedPlanText, hasData, hasCredentials, runningSites } = facts;
  if (installedPlanText !== null) return statedValues(installedPlanText);
  const answers = runningSites.filter((site) => site.kind !== "closed");
  if (answers.length > 0)
    return {
      ...answers.find(({ creationValues }) => creationValues !== undefined)?.creationValues,
      ...(answers.every(({ kind }) => kind === "tls") ? { certificates: "required" } : {}),
    };
  if (!hasData) return null;
  if (statedValues(planText).databases === undefined && plan.workload?.engine !== "program")
    throw usageError(
      "the data directory belongs to an existing workload, and neither the plan nor a running site says what it holds",
      `${facts.file}: ${creationKeyName("databases")}`,
      "write 'databases: yours', or 'databases: ledger' if it ran the sample application",
    );
  return hasCredentials ? { certificates: "required" } : {};
}

function refuseContradiction({ planText, file }: JoiningFacts, existing: CreationValues): void {
  const { databases, certificates } = statedValues(planText);
  const key =
    databases !== undefined && databases !== (existing.databases ?? databases)
      ? "databases"
      : certificates === "none" && existing.certificates === "required"
        ? "certificates"
        : null;
  if (key !== null)
    throw usageError(
      `the workload has '${key}: ${existing[key]}', which cannot be changed`,
      `${file}: ${creationKeyName(key)}`,
      "remove the key, or write that value",
    );
}

function refuseWrongCredentials(facts: JoiningFacts): void {
  const { plan, runningSites, hasCredentials, replacesToken, tokenSource } = facts;
  if (runningSites.some(({ kind }) => kind === "tls")) return;
  const closed = runningSites.find((site) => site.kind === "closed");
  if (closed !== undefined && !hasCredentials) throw needsToken(facts, closed.site);
  if (closed !== undefined)
    throw invalidJoinToken(
      `site ${closed.site} and this machine do not accept each other's certificates: ${closed.reason}`,
      tokenSource,
      /expired|not yet valid/.test(closed.reason)
        ? "correct the clock of this machine or of that site; nothing was changed"
        : `${howToJoin(facts, closed.site)}; nothing was changed`,
    );
  if (replacesToken && (facts.hasData || facts.installedPlanText !== null))
    throw invalidJoinToken(
      `this machine has another join token for ${plan.name}, and no running site accepts the new one`,
      tokenSource,
      "omit --join; the token cannot be changed, because the sites' passwords and the backups depend on it",
    );
}

const howToJoin = ({ target, file }: JoiningFacts, site: string): string =>
  `at ${site}, run 'outlast certificates token -f ${file}${target.kind === "region" ? ` --region ${target.name}` : ""}', save its output in a file on this machine, and add --join FILE`;

const needsToken = (facts: JoiningFacts, site: string, firstStep = ""): OutlastError =>
  missingJoinToken(
    `this machine needs a join token from a site of ${facts.plan.name}`,
    "--join",
    firstStep + howToJoin(facts, site),
  );

/** Throws OutlastError (exit 2). */
export function decideJoining(facts: JoiningFacts): Joining {
  const { target, hasCredentials, runningSites } = facts;
  refuseWrongCredentials(facts);
  const existing = existingValues(facts);
  if (existing !== null) refuseContradiction(facts, existing);
  const planText = withCreationValues(facts.planText, existing ?? newValues(facts));
  const parsed = parseLike(facts.plan, planText);
  if (typeof parsed === "string")
    throw usageError(
      `the plan does not fit the running workload: ${parsed}`,
      facts.file,
      "use the other sites' plan",
    );
  // The host names stay resolved.
  const plan = { ...parsed, sites: facts.plan.sites, regions: facts.plan.regions };
  const omission =
    existing === null && hasWorkload(plan) ? (missingBackup(plan) ?? missingProgramUser(plan)) : null;
  if (omission !== null) throw new OutlastError(omission, 2);
  if (plan.certificates !== "required" || hasCredentials) return { plan, planText, createsToken: false };
  // Only one site may create the token, or sites that are installed at the same time would never trust each other.
  const firstSite = plan.sites.find(({ address }) => address !== null)?.name ?? "";
  if (existing === null && target.kind === "site" && target.name === firstSite)
    return { plan, planText, createsToken: true };
  const firstStep = existing === null ? `install ${firstSite} first, which creates the token; then, ` : "";
  throw needsToken(facts, runningSites[0]?.site ?? firstSite, firstStep);
}
