// Delivers an input to one site's agent and executes the resulting actions at once, unless the agent freezes or crashes
// after some number of them. No other site is involved.
import { decideFailover } from "../../../src/failover/state-machine/decide.ts";
import type { FailoverEvent } from "../../../src/failover/state-machine/site-state.ts";
import type { ClusterView } from "../../../src/failover/state-machine/cluster-view.ts";
import { executeAction } from "./execute-action.ts";
import { type Model, namesIn, siteName } from "./model.ts";
import { applySiteChange, advanceClock } from "./site-change.ts";
import { replyTo } from "./store.ts";
import { type LinkName, nowMs, reportOf, STORE_ID, type WorldSite } from "./world.ts";

/** The inputs that an agent receives in one step, in this order: report, answer, release, grants, tick, view. */
export interface AgentInput {
  /** Bit mask of the sites that have flushed the start of this site's branch. */
  readonly flushed: number;
  readonly report: boolean;
  /** The link whose message is answered. The link is free afterwards. */
  readonly answer: LinkName | null;
  /** The outcome of an immediate reply. A late reply is stored on the link. */
  readonly swapped: boolean;
  readonly releaseTo: number | null;
  /** The epoch whose primary asks for a grant, or 0. */
  readonly grantFor: number;
  /** The site's own request for grants has succeeded. */
  readonly isGranted: boolean;
  /** How far the site's clock has advanced since its last tick, or null if this is no tick. */
  readonly ticks: number | null;
  readonly reads: boolean;
}

export const NO_INPUT: AgentInput = {
  flushed: 0,
  report: false,
  answer: null,
  swapped: false,
  releaseTo: null,
  grantFor: 0,
  isGranted: false,
  ticks: null,
  reads: false,
};

export interface InterruptionPoint {
  readonly kind: "freeze" | "crash";
  /** The number of actions executed before the interruption. */
  readonly after: number;
}

export interface InputResult {
  readonly site: WorldSite;
  /** The number of actions executed. */
  readonly actions: number;
}

/** The end of the log at a handover, or null if the engine cannot be queried. */
const logAtClose = ({ member }: WorldSite): number | null =>
  member.role === "primary" ? member.log.length : null;

export function deliverInput(
  model: Model,
  start: WorldSite,
  index: number,
  input: AgentInput,
  store: ClusterView,
  stop: InterruptionPoint | null,
): InputResult {
  const { flushed, ticks, answer } = input;
  let site = ticks === null ? start : advanceClock(start, ticks);
  const late = answer === null ? null : site[answer];
  if (answer !== null) site = { ...site, [answer]: null };
  let queue = site.queue;
  const dispatch = (event: FailoverEvent) => {
    if (site.agent === null) return;
    const { state, actions } = decideFailover(site.agent, event, nowMs(site), model.rules);
    site = { ...site, agent: state, nextNonce: state.nextNonce };
    if (actions.length > 0) queue = [...queue, ...actions];
  };
  /** A member that has just been promoted has no followers yet. */
  const report = () => {
    const { promotedEpoch } = site.member;
    const followers = promotedEpoch === start.member.promotedEpoch ? flushed : 0;
    dispatch({ kind: "member", member: reportOf(site.member, namesIn(followers, model.bounds.sites)) });
  };
  if (input.report) report();
  if (late !== null && late.message.kind !== "quorum") {
    const { kind, nonce } = late.message;
    const { swapped, revision, lease } = late.reply ?? replyTo(store, input.swapped, index);
    if (kind === "renewal")
      dispatch({
        kind,
        nonce,
        response: swapped ? { kind: "swapped", revision } : { kind: "refused", lease },
      });
    else dispatch({ kind, nonce, response: swapped ? { kind: "swapped" } : { kind: "refused", lease } });
  }
  if (input.releaseTo !== null) dispatch({ kind: "release", successor: siteName(input.releaseTo) });
  // A primary that says that it serves only postpones a failover, so the other case is the harder one.
  if (input.grantFor > 0)
    dispatch({ kind: "grant", request: { storeId: STORE_ID, epoch: input.grantFor, isServing: false } });
  if (input.isGranted && site.grants !== undefined) {
    dispatch({ kind: "granted", nonce: site.grants.nonce });
    site = { ...site, grants: undefined };
  }
  if (ticks !== null) dispatch({ kind: "tick" });
  if (input.reads) {
    const settled = site.member.unsettled && site.swaps?.message.kind !== "quorum";
    if (settled) site = { ...site, member: { ...site.member, unsettled: false } };
    // A watch reports writes. The read at every tick also shows that nothing was written.
    if (ticks === null) dispatch({ kind: "watch-update", view: store });
    else dispatch({ kind: "store-read", view: store, minimumRevision: 0 });
  }
  for (let actions = 0; ; actions += 1) {
    if (stop?.after === actions)
      return {
        site:
          stop.kind === "freeze"
            ? { ...site, frozen: true, queue }
            : applySiteChange(model, site, index, "kill agent", 0),
        actions,
      };
    const [action, ...rest] = queue;
    if (action === undefined) return { site: { ...site, queue: [] }, actions };
    queue = rest;
    const before = site;
    site = executeAction(model, site, action);
    if (action.do === "close")
      dispatch({ kind: "closed", epoch: action.epoch, finalPosition: logAtClose(site) });
    else if (site.member !== before.member) report();
  }
}
