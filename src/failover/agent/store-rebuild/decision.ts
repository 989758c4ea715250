// Defines the decision on a request to rebuild the consensus store, and the rules that hold for any number of sites. Pure.
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { StoreRebuildResponse } from "../../../core/api/agent-workflows.ts";
import { lastOpenedEpochAt } from "../../status/current-epoch.ts";
import type { RebuildRefusal } from "../api/server.ts";
import type { StoreReplacement } from "./replacement.ts";

export type RebuildDecision =
  | RebuildRefusal
  | {
      readonly response: Omit<StoreRebuildResponse, "site">;
      /** Absent if nothing changes. */
      readonly rebuild?: { readonly replacement: StoreReplacement; readonly warning: string };
    };

/** A store that has not been read for this long has no quorum. An election takes a fraction of it. */
export const STORE_DOWN_MS = 3_000;

export const isStoreUp = (readAtMs: number | null, nowMs: number): boolean =>
  readAtMs !== null && nowMs - readAtMs < STORE_DOWN_MS;

export const describeLastContact = (readAgeMs: number | null): string =>
  readAgeMs === null ? "before its agent started" : `${Math.round(readAgeMs / 1_000)} s ago`;

/** Compares only what the status shows, because the client took `lastEpoch` from there. */
export function newerEpochRefusal(lastEpoch: number | undefined, status: AgentStatus): RebuildRefusal | null {
  const epoch = lastOpenedEpochAt(status);
  if (lastEpoch === undefined || epoch <= lastEpoch) return null;
  return {
    code: "WORKFLOW_REFUSED",
    refused: `the workload's state has changed since the data loss was estimated: ${status.site} is at epoch ${epoch}, not ${lastEpoch}; nothing was changed`,
  };
}
