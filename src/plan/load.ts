// Loads a plan from a file and resolves its host names. All validation errors are reported in a single error.
import { join } from "node:path";
import { definiteError, OutlastError } from "../core/outcome.ts";
import type { Plan, RoutingPlan } from "../core/plan/plan.ts";
import { isRecipePlan, type RecipePlan } from "../core/plan/recipe-plan.ts";
import { errorMessage } from "../platform/runtime/error-message.ts";
import { defaultCacheDirectory } from "../platform/runtime/files/cache-directory.ts";
import { readOptionalUserText, readText } from "../platform/runtime/files/files.ts";
import { InvalidUtf8Error } from "../platform/runtime/files/text-encoding.ts";
import { type YamlFinding, formatYamlFinding } from "../platform/yaml/finding.ts";
import {
  addressesByHost,
  sitesWithHostNames,
  type ResolvedHost,
  withResolvedAddresses,
} from "./hosts/host-names.ts";
import { asRunning } from "./applied/record.ts";
import { isBalancerOnly } from "./balancer-only/detect.ts";
import { parsePlanSource, type PlanSource } from "./parse.ts";
import { statedValues } from "./creation-defaults.ts";
import { INSTALLED_PLAN_FILE } from "../platform/runtime/directories.ts";
import { ifMissingOrForbidden } from "../platform/runtime/files/expected-errors.ts";
import { namesRecipe } from "./recipe/names-recipe.ts";
import {
  readAddressCache,
  assertHostsResolved,
  resolveHosts,
  writeAddressCache,
} from "./hosts/resolve-hosts.ts";

const notFound = (path: string, what: string, cause?: unknown) =>
  new OutlastError(
    {
      code: "PLAN_NOT_FOUND",
      definite: true,
      what,
      where: path,
      next: "specify a plan file with -f; examples/ has plans to start from",
      ...(cause === undefined ? {} : { cause }),
    },
    2,
  );

export interface CheckedPlan {
  readonly plan: Plan;
  /** Findings that do not make the plan invalid. */
  readonly warnings: readonly YamlFinding[];
}

/** A name that has no usable address now gets the one from this user's last lookup. */
export async function resolveWithCache(
  plan: RoutingPlan,
  warn: (text: string) => void,
): Promise<ResolvedHost[]> {
  if (sitesWithHostNames(plan).length === 0) return [];
  const file = join(defaultCacheDirectory(), `addresses-${plan.name}.json`);
  const hosts = await resolveHosts(plan, { addresses: await readAddressCache(file, warn), pinnedIn: null });
  await writeAddressCache(file, addressesByHost(hosts), warn);
  return hosts;
}

const printWarning = (text: string) => void process.stderr.write(`warning: ${text}\n`);

async function withAddresses<P extends RoutingPlan>(
  plan: P,
  path: string,
  needsEveryAddress: boolean,
): Promise<P> {
  const hosts = await resolveWithCache(plan, printWarning);
  if (needsEveryAddress) assertHostsResolved(hosts, path);
  for (const { problem } of hosts) if (problem !== null) printWarning(`${problem.what} (${problem.code})`);
  return withResolvedAddresses(plan, hosts);
}

const load = async (path: string, needsEveryAddress: boolean): Promise<Plan> =>
  await withAddresses((await checkPlan(path)).plan, path, needsEveryAddress);

/** For commands that must work while a site is down: a host name without an address is only a warning. */
export const loadPlan = (path: string): Promise<Plan> => load(path, false);

/** The plan as it is written, which may name a recipe. */
export async function checkLabPlan(path: string): Promise<Plan | RecipePlan> {
  const text = await readRunningPlanText(path);
  if (!namesRecipe(text)) return (await checkPlan(path, text)).plan;
  const { findings, plan } = await (await import("./recipe/parse.ts")).parseRecipePlan(text, path);
  if (plan === null)
    throw invalidPlanError(
      path,
      findings.filter(({ level }) => level === "error"),
    );
  return plan;
}

/** For commands that run a lab, which also accept a plan that names a recipe. */
export async function loadLabPlan(path: string): Promise<Plan | RecipePlan> {
  const plan = await checkLabPlan(path);
  return isRecipePlan(plan) ? plan : await withAddresses(plan, path, false);
}

/**
 * For commands that write addresses into configuration or certificates: a host name without an address is an error
 * (exit 2).
 */
export const loadAddressedPlan = (path: string): Promise<Plan> => load(path, true);

/** Like `loadPlan`, for commands that also accept a plan that consists of a balancer alone. */
export const loadRoutingPlan = async (path: string): Promise<RoutingPlan> =>
  await withAddresses(await checkRoutingPlan(path), path, false);

/** Like `loadAddressedPlan`, for commands that also accept a plan that consists of a balancer alone. */
export const loadAddressedRoutingPlan = async (path: string): Promise<RoutingPlan> =>
  await withAddresses(await checkRoutingPlan(path), path, true);

/** The plan as it is written, with or without a workload. Throws PLAN_NOT_FOUND, PLAN_INVALID or RECIPE_NEEDS_LAB (exit 2). */
export async function checkRoutingPlan(path: string): Promise<RoutingPlan> {
  const text = await readRunningPlanText(path);
  if (!isBalancerOnly(text)) return (await checkPlan(path, text)).plan;
  const { plan, errors } = (await import("./balancer-only/parse.ts")).parseBalancerOnlyPlan(text, path);
  if (plan === null) throw invalidPlanError(path, errors);
  return plan;
}

/** Throws PLAN_NOT_FOUND, or PLAN_INVALID if the file is not UTF-8 (exit 2). */
export async function readPlanText(path: string): Promise<string> {
  let text: string | null;
  try {
    text = await readOptionalUserText(path);
  } catch (cause) {
    if (cause instanceof InvalidUtf8Error)
      throw definiteError("PLAN_INVALID", 2, cause.message, path, "convert the file with an editor or iconv");
    throw notFound(path, `cannot read the plan file: ${errorMessage(cause)}`, cause);
  }
  if (text === null) throw notFound(path, "the plan file does not exist");
  return text;
}

/** Like `readPlanText`, but the installed plan has the settings that `outlast apply` has given this machine. */
export const readRunningPlanText = async (
  path: string,
  onUnreadable: (message: string) => void = printWarning,
): Promise<string> => await asRunning(path, await readPlanText(path), onUnreadable);

/**
 * Parses a plan for servers as `install` does: `databases` and `certificates` default to the values in this machine's installed
 * plan of that name. Without one, the plan holds user databases if `isAssumedNew`, or if it is valid only so.
 */
export async function parseAsInstalled(
  text: string,
  path: string,
  isAssumedNew: boolean,
): Promise<PlanSource> {
  const source = parsePlanSource(text, path);
  const { document } = source;
  if (document?.spec.sites.every(({ address, endpoint }) => (address ?? endpoint) !== undefined) !== true)
    return source;
  if (document.spec.workload.databases !== undefined && document.spec.certificates !== undefined)
    return source;
  const installedText = await readText(INSTALLED_PLAN_FILE).catch(ifMissingOrForbidden(null));
  const installed = installedText === null || installedText === text ? null : statedValues(installedText);
  const isInstalled = installedText === text || installed?.name === document.metadata.name;
  const hasUserData = isInstalled
    ? installed?.databases === "yours"
    : isAssumedNew || !("plan" in source.parsed);
  const hasTls = isInstalled && installed?.certificates === "required";
  if (!hasUserData && !hasTls) return source;
  const completed = parsePlanSource(text, path, {
    ...(hasUserData ? { databases: "yours" } : {}),
    ...(hasTls ? { certificates: "required" } : {}),
  });
  return "plan" in completed.parsed ? completed : source;
}

/** `what` holds one line for each error. */
export const invalidPlanError = (path: string, errors: readonly YamlFinding[]): OutlastError =>
  definiteError(
    "PLAN_INVALID",
    2,
    `the plan has ${errors.length === 1 ? "an error" : `${errors.length} errors`}:\n${errors.map(formatYamlFinding).join("\n")}`,
    path,
    "correct these errors; docs/reference/plan.md describes every key",
  );

/**
 * The plan as it is written, host names included. Throws PLAN_NOT_FOUND, PLAN_INVALID, RECIPE_NEEDS_LAB or
 * PLAN_HAS_NO_WORKLOAD (exit 2).
 */
export async function checkPlan(path: string, text?: string): Promise<CheckedPlan> {
  const planText = text ?? (await readRunningPlanText(path));
  const { parsed } = await parseAsInstalled(planText, path, false);
  if ("plan" in parsed) return { plan: parsed.plan, warnings: parsed.findings };
  if (namesRecipe(planText))
    throw definiteError(
      "RECIPE_NEEDS_LAB",
      2,
      "this plan names a recipe, which runs only in a lab: the product manages its own failover, so Outlast has no agent or balancer for it",
      `${path}: spec.workload.engine`,
      "use the plan with 'outlast drill run', 'drill partition-table', 'lab up' or 'check'; to test a running cluster, use 'outlast measure URL'",
    );
  if (isBalancerOnly(planText))
    throw definiteError(
      "PLAN_HAS_NO_WORKLOAD",
      2,
      "this command needs a workload that Outlast runs, but the plan consists of a balancer alone",
      `${path}: spec.workload`,
      "add spec.workload and spec.strategy; or move clients with 'outlast route drain SITE', and time a failover with 'outlast measure URL'",
    );
  throw invalidPlanError(path, parsed.errors);
}
