// Converts the doubts about a log to and from the flags in stored seals and in an agent's status. Agents of earlier
// releases read and write both during an upgrade, so the flags must not change.
import type { AgentStatus } from "../../core/api/agent.ts";
import { type LogDoubt, type LogTrust, logTrustOf } from "../../core/failover/log-doubts.ts";

type Flags<Name extends string> = { readonly [Flag in Name]?: true | undefined };

export const toSealFlags = ({ doubts = [] }: LogTrust): Flags<LogDoubt> =>
  Object.fromEntries(doubts.map((doubt) => [doubt, true]));

export const fromSealFlags = (flags: Flags<LogDoubt>): LogTrust =>
  logTrustOf((doubt) => flags[doubt] === true);

/** A status does not say whether a failover waits for a restarted primary's voters. Its reader has that setting too. */
const STATUS_FLAGS = {
  incomplete: "logIncomplete",
  reverted: "logReverted",
  shortened: "logShortened",
  restarted: "primaryRestarted",
  restartedWithoutWait: "primaryRestarted",
  restartedVoter: "voterRestarted",
} as const satisfies Record<LogDoubt, keyof NonNullable<AgentStatus["recovery"]>>;

type StatusFlags = Flags<(typeof STATUS_FLAGS)[LogDoubt]>;

export const toStatusFlags = ({ doubts = [] }: LogTrust): StatusFlags =>
  Object.fromEntries(doubts.map((doubt) => [STATUS_FLAGS[doubt], true]));

export const fromStatusFlags = (flags: StatusFlags): LogTrust =>
  logTrustOf((doubt) => doubt !== "restartedWithoutWait" && flags[STATUS_FLAGS[doubt]] === true);
