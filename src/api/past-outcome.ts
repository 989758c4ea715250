// How an entry of the history is labelled for people.
import type { PastEntry } from "./agent.ts";

/** Released programs know no outcome "failed", so JSON has "refused" with a flag for an operation that may have changed something. */
export const outcomeLabel = ({ outcome, failed }: Pick<PastEntry, "outcome" | "failed">): string =>
  failed === true ? "failed" : outcome;
