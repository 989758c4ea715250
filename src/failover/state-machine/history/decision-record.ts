// Defines what the decision loop shows to those who only watch it.
import type { FailoverEvent, FailoverState } from "../site-state.ts";

export interface DecisionRecord {
  readonly previous: FailoverState;
  readonly event: FailoverEvent;
  readonly state: FailoverState;
  readonly nowMs: number;
  /** For how long a tick was overdue, which means that the agent did not run. */
  readonly lateMs: number;
}
