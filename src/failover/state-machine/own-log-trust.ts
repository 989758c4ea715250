// Collects the doubts about the local member's log, for its seal and for its status. Pure.
import { type LogDoubt, type LogTrust, logTrustOf } from "../../core/failover/log-doubts.ts";
import { restartDoubt } from "./restarted-primary.ts";
import { isKnownReverted, isKnownShortened, isReverted, isShortened } from "./reverted.ts";
import type { FailoverState } from "./site-state.ts";

function ownLogTrust(state: FailoverState, reverted: boolean, shortened: boolean): LogTrust {
  const found: (LogDoubt | false | null)[] = [
    state.member.logDoubt === "incomplete" && "incomplete",
    reverted && "reverted",
    shortened && "shortened",
    restartDoubt(state),
  ];
  return logTrustOf((doubt) => found.includes(doubt));
}

/** Exact, because a sealed log no longer grows. */
export const sealedLogTrust = (state: FailoverState): LogTrust =>
  ownLogTrust(state, isReverted(state), isShortened(state));

/** For any member. The report on one that is replicating can be older than what the primary has published. */
export const knownLogTrust = (state: FailoverState): LogTrust =>
  ownLogTrust(state, isKnownReverted(state), isKnownShortened(state));
