// Decides how another agent finishes a step if the responsible site's agent is silent. It relies only on the store, so
// that no workflow blocks later ones indefinitely.
import { type WorkflowRecord, currentWorkflowStep } from "./advance.ts";
import { workflowSteps, type WorkflowStepKind } from "./steps.ts";
import { UNCLEAN_HANDOVER } from "./unclean-handover.ts";

export type OrphanedStepDecision =
  /** Nothing remains to be done at the site, or the site does it by itself when it returns. */
  | { readonly done: string }
  | { readonly refused: string }
  /** The step is not specific to a site, so any agent may perform it. */
  | "any-site";

const noAnswerFrom = (site: string): string => `the agent of ${site} does not answer`;

/** How an unfence ends whose write the store has not confirmed. */
export const UNFENCE_UNCONFIRMED = "the consensus store did not answer: run the command again";

/** A workflow that ends after these steps leaves the cluster as it was. Only a failback begins with "reattach". */
const PREPARATIONS: ReadonlySet<WorkflowStepKind> = new Set([
  "restore",
  "judge-loss",
  "reattach",
  "checkpoint",
  "drain",
  "extract-divergent",
  "show-epochs",
]);

/** Whether a step beyond the preparations has completed, or had begun on a site that then stopped answering. */
export function mayHaveChanged({ request, at, acting, endedBecause }: WorkflowRecord): boolean {
  const isUnconfirmed =
    endedBecause === UNFENCE_UNCONFIRMED ||
    (acting !== null && endedBecause?.startsWith(noAnswerFrom(acting.by)) === true);
  return workflowSteps(request)
    .slice(0, isUnconfirmed ? at + 1 : at)
    .some(({ kind }) => !PREPARATIONS.has(kind));
}

/** `newerEpoch` is the epoch that has begun since the request, or null if none has. `needsShutdown` means that the next primary needs what the application saves at shutdown. */
export function decideOrphanedStep(
  record: WorkflowRecord,
  site: string,
  newerEpoch: number | null,
  needsShutdown = false,
): OrphanedStepDecision {
  const step = currentWorkflowStep(record);
  const noAnswerMessage = noAnswerFrom(site);
  if (step === null) return "any-site";
  switch (step.kind) {
    case "checkpoint":
    case "drain":
    case "release":
    case "shut-down": {
      if (newerEpoch === null)
        return { refused: `${noAnswerMessage}, and no other site has been promoted: run 'outlast failover'` };
      const warning = needsShutdown && step.kind === "release" ? UNCLEAN_HANDOVER : "";
      return { done: `epoch ${newerEpoch} has begun: nothing is left to do on ${site}${warning}` };
    }
    case "swap-epoch":
      if (record.request.kind === "failover") return "any-site";
      return newerEpoch === null ? { refused: `${noAnswerMessage}, and no new epoch has begun` } : "any-site";
    case "reattach":
      if (record.request.kind === "switchover" || (record.request.kind === "failback" && record.at > 0))
        return { done: `${noAnswerMessage}: the site rejoins as a standby when it returns` };
      return { refused: noAnswerMessage };
    case "extract-divergent":
    case "empty":
    case "seed":
    case "close-fence":
    case "allow-fence":
      return { refused: noAnswerMessage };
    default:
      return "any-site";
  }
}

/**
 * What the old primary's site does about a step that any site may finish. It may be the only site left, so it finishes the swap of
 * the epoch, but it cannot start an epoch while it still serves. `site` is the silent site, and `hasThirdSite` means that another
 * one responds.
 */
export function decideAtOldPrimary(
  record: WorkflowRecord,
  site: string,
  { isServing, hasThirdSite }: { readonly isServing: boolean; readonly hasThirdSite: boolean },
): OrphanedStepDecision | "wait" {
  if (currentWorkflowStep(record)?.kind !== "swap-epoch") return "wait";
  // A switchover gets here only after a new epoch has begun, which is all that the step has to record.
  if (record.request.kind !== "failover" || !isServing) return "any-site";
  return hasThirdSite
    ? "wait"
    : { refused: `the agent of ${site} does not answer, and ${record.request.from} is still the primary` };
}
