// Provisions a recipe's software, starts its lab, and runs drills in it. A lab can run any number of drills in turn.
import { orThrow } from "../../core/outcome.ts";
import type { RecipePlan } from "../../core/plan/recipe-plan.ts";
import type { RecipeSoftware } from "../../core/plan/recipe.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { provisionRecipe } from "../../engines/recipe/provision.ts";
import { clientUrl } from "../../engines/recipe/render.ts";
import { requireUserNamespaces } from "../../platform/linux/user-namespaces.ts";
import {
  provideSystemTools,
  type SystemTools,
  toolDirectories,
} from "../../platform/provisioning/system-tools.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import {
  defaultCacheDirectory,
  driverEnvironment,
  evidenceDirectory,
} from "../../platform/runtime/directories.ts";
import { throwIfInterrupted } from "../../platform/runtime/interrupted.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { outlastCommand } from "../../platform/runtime/process.ts";
import { runDrill } from "../drills/run-drill.ts";
import { prepareEvidenceRoot } from "../evidence/prepare-root.ts";
import type { DiskKind } from "../lab/disks/disks.ts";
import type { LinkDriverKind } from "../lab/link.ts";
import { RECIPE_SETUP_FILE, recipeLabConfig, recipeScope, siteOfRegion } from "../lab/recipe/setup.ts";
import { startLab } from "../lab/start-lab.ts";
import type { DrillProgress } from "../sites/contract.ts";
import { labSites } from "../sites/lab/lab-sites.ts";
import { type RecipeDrillRequest, recipeWorkload } from "../sites/recipe/recipe-workload.ts";
import type { RecipeContext } from "../sites/recipe/watch.ts";
import { newLabName } from "./lab-drill.ts";
import { liveOutput } from "./live-output.ts";
import { DRIVER_TOOLS, refuseTooLittleMemory } from "./open-lab.ts";
import { describeThisMachine } from "./run-identity.ts";
import { commandOnLabHost } from "./running-lab.ts";

/** Without agents and balancers, a lab needs neither nftables nor a resolver. */
const RECIPE_LAB_TOOLS = ["ip", "ethtool", "nsenter", "unshare"] as const;

export interface RecipeSession {
  readonly plan: RecipePlan;
  readonly software: RecipeSoftware;
  readonly tools: SystemTools;
  readonly links: LinkDriverKind;
  readonly evidenceRoot: string;
  readonly signal: AbortSignal;
  readonly onProgress: (progress: DrillProgress) => void;
}

/** Throws MEMORY_TOO_LITTLE, NAMESPACES_FORBIDDEN or the failing provider's error. Progress goes to standard error. */
export async function provisionRecipeLab(
  plan: RecipePlan,
  links: LinkDriverKind,
  signal: AbortSignal,
): Promise<RecipeSession> {
  const { recipe } = plan;
  await refuseTooLittleMemory(plan, {
    product: recipe.title,
    memberMb: Math.ceil(recipe.memoryBytes / 2 ** 20),
  });
  const cacheDirectory = defaultCacheDirectory();
  await requireUserNamespaces(cacheDirectory, signal, printProgress);
  const [tools, software] = await Promise.all([
    provideSystemTools([...RECIPE_LAB_TOOLS, ...DRIVER_TOOLS[links]], cacheDirectory, signal, printProgress),
    provisionRecipe(recipe, { cacheDirectory, progress: printProgress, signal }),
  ]);
  throwIfInterrupted(signal);
  return {
    plan,
    tools: orThrow(tools),
    software: orThrow(software),
    links,
    evidenceRoot: evidenceDirectory(),
    signal,
    onProgress: liveOutput(),
  };
}

/** Prepares the evidence directory and provisions the lab's software. */
export async function prepareRecipeSession(
  plan: RecipePlan,
  options: { readonly evidence?: string | undefined; readonly links?: LinkDriverKind },
  signal: AbortSignal,
): Promise<RecipeSession> {
  const evidenceRoot = options.evidence ?? evidenceDirectory();
  await prepareEvidenceRoot(evidenceRoot);
  return { ...(await provisionRecipeLab(plan, options.links ?? "relay", signal)), evidenceRoot };
}

export interface RecipeLab extends AsyncDisposable {
  readonly context: RecipeContext;
  /** Site → its address in the lab. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The URL that applications in this region use. */
  clientUrl(region: string): string;
  /** Returns the command line that runs `argv` on a lab host, such as clients/REGION. */
  commandOn(host: string, argv: readonly string[]): Promise<readonly string[]>;
}

export interface OpenRecipeLabOptions {
  readonly seed: number;
  /** Default: memory. */
  readonly disks?: DiskKind;
  /** If set, the lab has this name and outlives this process. */
  readonly detachedAs?: string;
}

/** Resolves once the sites are starting. A drill waits until they are ready. */
export async function openRecipeLab(
  session: RecipeSession,
  options: OpenRecipeLabOptions,
): Promise<RecipeLab> {
  const { software, links, evidenceRoot, signal, onProgress } = session;
  const { seed, disks = "memory", detachedAs } = options;
  const name = detachedAs ?? newLabName(session.plan);
  const config = recipeLabConfig(session.plan, software, {
    name,
    seed,
    disks,
    links,
    outlast: outlastCommand,
  });
  const lab = await startLab(config, {
    detached: detachedAs !== undefined,
    toolDirectories: toolDirectories(session.tools),
    path: driverEnvironment().env["PATH"] ?? "",
    signal,
  });
  const { topology } = config;
  const { plan } = topology;
  return {
    context: {
      clientsPlanFile: RECIPE_SETUP_FILE,
      lab,
      topology,
      plan,
      planText: plan.text,
      machine: { ...describeThisMachine(), engineSource: software.source },
      earlierTags: [], // Each drill has its own namespace in the product.
      evidenceRoot,
      clock: systemClock,
      signal,
      outlast: outlastCommand,
      onProgress,
    },
    addresses: Object.fromEntries(
      topology.hosts.flatMap(({ kind, name: site, address }) => (kind === "site" ? [[site, address]] : [])),
    ),
    clientUrl: (region) => clientUrl(recipeScope(plan, siteOfRegion(plan, region)), "url"),
    commandOn: (host, argv) => commandOnLabHost(lab, host, argv),
    [Symbol.asyncDispose]: () => lab[Symbol.asyncDispose](),
  };
}

export type RecipeDrillOptions = Pick<RecipeDrillRequest, "fault" | "seed"> &
  Partial<Omit<RecipeDrillRequest, "load" | "phasesMs">> & {
    readonly load?: Partial<RecipeDrillRequest["load"]>;
    readonly phasesMs?: Partial<RecipeDrillRequest["phasesMs"]>;
  };

/** The defaults are those of `outlast drill run`. The run's data stays in the product until the lab is disposed of. */
export function drillRecipe(
  { context }: Pick<RecipeLab, "context">,
  options: RecipeDrillOptions,
): Promise<DrillResult> {
  const request: RecipeDrillRequest = {
    site: null,
    peer: null,
    process: null,
    series: null,
    ...options,
    load: { ratePerSecond: 20, deadlineMs: 1_000, profiles: ["new-connection", "pool"], ...options.load },
    phasesMs: { before: 5_000, hold: null, after: 4_000, ...options.phasesMs },
  };
  const sites = labSites(request, context, recipeWorkload(request, context));
  return runDrill(sites, { ...context, series: request.series });
}
