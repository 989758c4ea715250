// Keeps the store's only vote at the primary's site in a two-site plan, so that losing the other site stops nothing.
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { isSteadyState } from "./local-member.ts";

const POLL_MS = 900;
const STEP_MS = 100;

export async function keepSoleVote(context: AgentContext): Promise<void> {
  const { site, decisions, storeMember, clock, log, signal } = context;
  const isServing = () => {
    const { view } = decisions.state();
    return isSteadyState(view) && view?.epoch?.value.primary === site;
  };
  let isSoleVoter = false;
  while (!signal.aborted) {
    await coalescedSleep(clock, POLL_MS, signal);
    if (!isServing()) isSoleVoter = false;
    while (isServing() && !isSoleVoter && !signal.aborted) {
      const step = await storeMember.voteAlone(signal);
      isSoleVoter = step.kind === "done" && step.value;
      if (isSoleVoter) log.info("this site now has the only voting member of the consensus store");
      await clock.sleep(step.kind === "done" ? STEP_MS : POLL_MS, signal);
    }
  }
}
