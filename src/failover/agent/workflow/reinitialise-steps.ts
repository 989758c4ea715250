// Implements the steps of `outlast reinitialise`. If the engine can clone beside existing data, the step "seed" replaces
// the data (src/failover/agent/standby/reinitialise.ts). Otherwise the step "empty" discards it, and the site then
// clones itself (src/failover/agent/member/bootstrap.ts).
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { StepProof, WorkflowRecord, StepOutcome } from "../../state-machine/workflows/advance.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import { isPlainStandby, reinitialiseRefusal } from "../member/discard-data.ts";
import type { DataMember } from "../member/data-member.ts";
import { type AgentMetadataFile, describeAttachment } from "../member/metadata.ts";
import type { MemberActions } from "../member/actions.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";

interface ReinitialiseContext {
  readonly member: Pick<DataMember, "hasData">;
  readonly metadataFile: AgentMetadataFile;
  readonly actions: Pick<
    MemberActions,
    | "offer"
    | "reinitialiseResultOf"
    | "clonesBesideData"
    | "failedClones"
    | "finalRefusalOf"
    | "cloneProgress"
  >;
  readonly decisions: Pick<DecisionLoop, "state">;
  readonly clock: Pick<Clock, "nowMs">;
  readonly proof: (what: string) => StepProof;
  readonly until: (condition: (state: FailoverState) => StepOutcome | null) => Promise<StepOutcome>;
}

/** A site without data retries its clone for ever, but the workflow would block every other one meanwhile. */
const CLONE_ATTEMPTS = 3;
/** How long it waits during a failover while no clone runs. The operator may need another workflow to finish that failover. */
const SOURCE_WAIT_MS = 60_000;

export function reinitialiseStepPerformers({
  member,
  metadataFile,
  actions,
  decisions,
  clock,
  proof,
  until,
}: ReinitialiseContext) {
  const emptiedProof = (workflow: WorkflowRecord) =>
    metadataFile.current().emptiedFor === workflow.id
      ? proof("the site's data was discarded, and it is not in the synchronous set")
      : null;
  function seededProof({ id }: WorkflowRecord, { member: memberReport }: FailoverState): StepProof | null {
    const result = actions.reinitialiseResultOf(id);
    const replaced = result !== null && "what" in result ? result : null;
    const attached = replaced?.attached ?? metadataFile.current().attached;
    if (metadataFile.current().emptiedFor !== id || attached === null || memberReport.role === "down")
      return null;
    const oldDataNote = replaced === null ? "" : `; ${replaced.what}`;
    return proof(`${describeAttachment(attached)}${oldDataNote}`);
  }
  let earlierFailures = { workflowId: "", count: 0 };
  function repeatedFailureRefusal({ id }: WorkflowRecord): StepOutcome | null {
    const failedClones = actions.clonesBesideData ? actions.failedClones() : null;
    if (earlierFailures.workflowId !== id)
      earlierFailures = { workflowId: id, count: failedClones?.count ?? 0 };
    if (failedClones === null || failedClones.count - earlierFailures.count < CLONE_ATTEMPTS) return null;
    const { code, what, next } = failedClones.last;
    return {
      refused: `the clone failed ${CLONE_ATTEMPTS} times; the site has no data, and keeps trying: ${code}: ${what}; ${next}`,
    };
  }
  let lastActive = { workflowId: "", atMs: 0 };
  function missingSourceRefusal({ id }: WorkflowRecord, { view }: FailoverState): StepOutcome | null {
    if (
      lastActive.workflowId !== id ||
      view?.epoch?.value.phase === "opened" ||
      actions.cloneProgress() !== null
    )
      lastActive = { workflowId: id, atMs: clock.nowMs() };
    if (clock.nowMs() - lastActive.atMs < SOURCE_WAIT_MS) return null;
    return {
      refused:
        "a failover is in progress, and the site has no primary to clone; it does so by itself once there is one",
    };
  }
  function seed(workflow: WorkflowRecord, state: FailoverState): StepOutcome | null {
    if (metadataFile.current().emptiedFor === workflow.id)
      return (
        seededProof(workflow, state) ??
        repeatedFailureRefusal(workflow) ??
        missingSourceRefusal(workflow, state)
      );
    const result = actions.reinitialiseResultOf(workflow.id);
    if (result !== null && "failure" in result) {
      const { code, what, next } = result.failure;
      return { refused: `the clone failed, and the site keeps its old data: ${code}: ${what}; ${next}` };
    }
    const reason = actions.finalRefusalOf(workflow.id) ?? reinitialiseRefusal(state);
    if (reason !== null) return { refused: reason };
    actions.offer({ do: "reseed", flow: workflow.id });
    return null;
  }
  return {
    "extract-divergent": {
      perform: async (): Promise<StepOutcome> => {
        const state = decisions.state();
        if (!(await member.hasData())) return proof("the site has no data");
        if (isPlainStandby(state))
          return proof(
            `the site is a standby of ${state.view?.epoch?.value.primary} and has no divergent writes`,
          );
        return proof(
          "the site may have divergent writes, so its whole data directory will be kept, unless it rejoins as an ordinary standby first",
        );
      },
    },
    empty: {
      proofOfCompletion: emptiedProof,
      perform: async (workflow: WorkflowRecord): Promise<StepOutcome> => {
        const reason = reinitialiseRefusal(decisions.state());
        if (reason !== null) return { refused: reason };
        if (actions.clonesBesideData)
          return proof("the old data is kept until the clone is complete, if there is space for both");
        if (decisions.state().view?.epoch?.value.phase !== "opened")
          return { refused: "a failover is in progress" };
        actions.offer({ do: "empty", flow: workflow.id });
        return await until(() => {
          const refused = actions.finalRefusalOf(workflow.id);
          return emptiedProof(workflow) ?? (refused === null ? null : { refused });
        });
      },
    },
    seed: {
      proofOfCompletion: (workflow: WorkflowRecord) => seededProof(workflow, decisions.state()),
      perform: (workflow: WorkflowRecord) => until((state) => seed(workflow, state)),
    },
  };
}
