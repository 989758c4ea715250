// Keeps a drill's view of a recipe's lab current, and waits for its members.
import { OutlastError } from "../../../core/outcome.ts";
import type { RecipePlan } from "../../../core/plan/recipe-plan.ts";
import { formatSeconds } from "../../../core/text/quantities.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { LAB_OUTPUT_DIRECTORY } from "../../lab/disks/disks.ts";
import { MEMBER_PROCESS } from "../../lab/recipe/setup.ts";
import { logNameOf } from "../../lab/supervisor/host.ts";
import { LAB_LOGS_DIRECTORY } from "../../lab/supervisor/supervisor.ts";
import type { LabDrillContext } from "../lab/request.ts";
import { type LogWatcher, logWatcherOf } from "../lab/watch.ts";
import {
  applyRecipeEvent,
  EMPTY_RECIPE_VIEW,
  isMemberReady,
  leaderClaims,
  type RecipeView,
} from "./recipe-view.ts";

export type RecipeContext = LabDrillContext<RecipePlan>;

export type RecipeWatcher = LogWatcher<RecipeView>;

export const watchRecipeLab = logWatcherOf(EMPTY_RECIPE_VIEW, applyRecipeEvent);

const OUTPUT_FIRST_LINES = 5;
const OUTPUT_LAST_LINES = 15;
const OUTPUT_LINE_CHARACTERS_MAX = 400;

/** Includes the first lines, because a program that rejects its arguments follows the error with its usage. Pure. */
function outputExcerpt(text: string): string[] {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  const omitted = lines.length - OUTPUT_FIRST_LINES - OUTPUT_LAST_LINES;
  const excerpt =
    omitted > 1 ? lines.toSpliced(OUTPUT_FIRST_LINES, omitted, `[${omitted} lines omitted]`) : lines;
  return excerpt.map((line) => line.slice(0, OUTPUT_LINE_CHARACTERS_MAX).replaceAll(/[^\P{Cc}\t]/gu, ""));
}

/** Quotes each of these logs that is not empty. */
async function lastOutput(
  { lab }: Pick<RecipeContext, "lab">,
  site: string,
  processes: readonly string[],
): Promise<string> {
  const quoted = await Promise.all(
    processes.map(async (process) => {
      const directory = process === MEMBER_PROCESS ? LAB_LOGS_DIRECTORY : LAB_OUTPUT_DIRECTORY;
      const text = (await readText(lab.pathOf(`${directory}/${logNameOf(site, process)}.log`))) ?? "";
      const lines = outputExcerpt(text);
      const shown = lines.map((line) => `\n  ${line}`);
      return lines.length === 0 ? "" : `\nlast output of ${process}:${shown.join("")}`;
    }),
  );
  return quoted.join("") || "; it printed nothing";
}

/** A member that exits because its site fails does not count: the heal starts it again. */
export const hasMemberExited = (view: RecipeView, site: string): boolean => {
  const last = view.processes.get(`${site}/${MEMBER_PROCESS}`);
  return last?.event === "process-exited" && last.signal === null;
};

/** Says why a member is not ready, and which processes' output may explain it. */
function notReadyReason(view: RecipeView, { recipe }: RecipePlan, site: string) {
  const failure = view.failures.get(site);
  const allProcesses = recipe.processes.map(({ name }) => name);
  if (failure?.event === "start-failed")
    return { what: failure.failure.what, where: failure.failure.where, processes: allProcesses };
  if (failure?.event === "member-exited") {
    const { member, code, signal } = failure;
    const line = recipe.processes.find(({ name }) => name === member)?.line;
    const exitDescription = signal === null ? `exited with code ${code}` : `was terminated by ${signal}`;
    return { what: `${member} ${exitDescription}`, where: `${recipe.file}:${line}`, processes: [member] };
  }
  if (hasMemberExited(view, site))
    return { what: "its supervisor exited", where: recipe.file, processes: [MEMBER_PROCESS] };
  return {
    what: view.readiness.get(site)?.because ?? "it has not started",
    where: view.readiness.get(site)?.where ?? recipe.file,
    processes: allProcesses,
  };
}

export const describeNotReady = (view: RecipeView, plan: RecipePlan, site: string): string =>
  view.failures.get(site)?.event === "start-failed"
    ? notReadyReason(view, plan, site).what
    : (view.readiness.get(site)?.because ?? "it has not started");

/** The time that a member process needs to start. */
const START_SPARE_MS = 30_000;

/** Each step has its own time limit, and a member's first report follows its last step. */
const stepsLongestMs = ({ recipe }: RecipePlan): number =>
  [...recipe.processes.flatMap(({ init }) => init), ...recipe.bootstrap].reduce(
    (sum, { retryForMs, timeoutMs }) => sum + (retryForMs ?? 0) + timeoutMs,
    START_SPARE_MS,
  );

function startRemedy(view: RecipeView, site: string): string {
  const failure = view.failures.get(site);
  return failure?.event === "member-exited" && failure.code === 0
    ? `make ${failure.member} stay in the foreground: turn off its daemon mode, and use exec in a start script`
    : "correct the recipe's command, files or steps as this output suggests";
}

/** Waits until every member is ready. Throws RECIPE_NOT_READY, at once if one fails before it has ever been ready. */
export async function waitForMembers(
  watch: RecipeWatcher,
  context: Pick<RecipeContext, "lab" | "plan">,
): Promise<void> {
  const { plan } = context;
  const notReadySites = (view: RecipeView) =>
    plan.sites.map(({ name }) => name).filter((site) => !isMemberReady(view, site));
  // After an earlier drill's fault, processes may exit and be restarted.
  const isNewLab = (view: RecipeView) => !view.hadFault;
  const failed = (view: RecipeView) =>
    notReadySites(view).find(
      (site) => hasMemberExited(view, site) || (isNewLab(view) && view.failures.has(site)),
    );
  const { startTimeoutMs } = plan.recipe;
  const haveReported = (view: RecipeView) => plan.sites.every(({ name }) => view.readiness.has(name));
  await watch.until((view) => haveReported(view) || failed(view) !== undefined, stepsLongestMs(plan));
  await watch.until((view) => notReadySites(view).length === 0 || failed(view) !== undefined, startTimeoutMs);
  const view = watch.currentView();
  const failedSite = failed(view);
  const site = failedSite ?? notReadySites(view)[0];
  if (site === undefined) return;
  const { what, where, processes } = notReadyReason(view, plan, site);
  const problem =
    failedSite === undefined ? `is not ready after ${formatSeconds(startTimeoutMs)}` : "failed to start";
  throw new OutlastError({
    code: "RECIPE_NOT_READY",
    definite: true,
    what: `the member in ${site} ${problem}: ${what}${await lastOutput(context, site, processes)}`,
    where,
    next:
      failedSite === undefined
        ? "correct the recipe's ready probes or its configuration; if this machine is only slow, raise its startTimeout"
        : startRemedy(view, site),
  });
}

/** Waits until exactly one site leads. Returns null if the product has no leader. Throws RECIPE_NOT_READY. */
export async function waitForLeader(
  watch: RecipeWatcher,
  { recipe, failoverTimeoutMs }: RecipePlan,
): Promise<string | null> {
  if (recipe.leader === null) return null;
  await watch.until((view) => leaderClaims(view).length === 1, failoverTimeoutMs);
  const sites = leaderClaims(watch.currentView()).map(({ site }) => site);
  const [only] = sites;
  if (only !== undefined && sites.length === 1) return only;
  throw new OutlastError({
    code: "RECIPE_NOT_READY",
    definite: true,
    what: `all members are ready, but after ${formatSeconds(failoverTimeoutMs)} ${only === undefined ? "no site is the leader" : `${sites.join(" and ")} each claim to be the leader`}`,
    where: recipe.leader === "target" ? recipe.file : `${recipe.file}:${recipe.leader.line}`,
    next: "make the recipe's leader probe pass at exactly one site, or remove it if the product has no leader",
  });
}
