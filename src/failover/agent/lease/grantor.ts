// Answers the primary's requests for grants (src/failover/state-machine/grants.ts), and remembers them for the data loss estimate: a
// primary that has served on grants has acknowledged writes after the time that it published in the store.
import type { GrantRequestBody } from "../../../core/api/agent-routes.ts";
import type { PublishedLogPositions } from "../../state-machine/data-loss/primary-log.ts";
import { mayGrant } from "../../state-machine/grants.ts";
import type { DecisionRecord } from "../../state-machine/history/decision-record.ts";
import { SAFETY_RULES } from "../../state-machine/safety-rules.ts";
import type { Certainty } from "../../status/workload-status.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";

export interface Grantor {
  observe(decision: Pick<DecisionRecord, "previous" | "state">): void;
  grant(request: GrantRequestBody): boolean;
  /** Gives no further grant until this lease is renewed, so that an estimate which is based on it stays true. */
  withhold(leaseRevision: number): void;
  /** Whether the primary has had a grant from this site after it published these positions. */
  grantsAfter(published: PublishedLogPositions): Certainty;
}

/**
 * An agent does not know what it granted before a restart. The second renewal after its first read was sent after that
 * read, and so after all of those grants.
 */
const LEASES_SEEN_MIN = 3;

export function newGrantor(decisions: () => Pick<DecisionLoop, "state" | "dispatch">): Grantor {
  /** The last opened epoch that this agent has seen. */
  let term = { epoch: 0, leasesSeen: 0, grantedNonce: 0 };
  let withheldRevision = 0;
  const knowsAllGrants = (epoch: number) => term.epoch === epoch && term.leasesSeen >= LEASES_SEEN_MIN;
  return {
    observe({ previous, state: { view } }) {
      if (view?.epoch?.value.phase !== "opened") return;
      const { epoch } = view.epoch.value;
      if (term.epoch !== epoch) term = { epoch, leasesSeen: 1, grantedNonce: 0 };
      else if (view.lease?.revision !== previous.view?.lease?.revision) term.leasesSeen += 1;
    },
    grant({ nonce, ...request }) {
      const state = decisions().state();
      const isWithheld = (state.view?.lease?.revision ?? 0) <= withheldRevision;
      if (isWithheld || !knowsAllGrants(request.epoch) || !mayGrant(SAFETY_RULES, state, request))
        return false;
      term.grantedNonce = Math.max(term.grantedNonce, nonce);
      decisions().dispatch({ kind: "grant", request });
      return true;
    },
    withhold(leaseRevision) {
      withheldRevision = Math.max(withheldRevision, leaseRevision);
    },
    grantsAfter({ epoch, grants }) {
      if (grants === undefined) return "no";
      if (!knowsAllGrants(epoch)) return "unknown";
      return term.grantedNonce > grants.afterNonce ? "yes" : "no";
    },
  };
}
