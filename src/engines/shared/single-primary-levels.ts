// Lists the documented behaviour of a single-primary engine during a network partition. The product documents what a
// commit waits for and what a standby has, and Outlast which site becomes the primary. Pure.
import { hasSingleVoter } from "../../core/plan/plan.ts";
import type { ConsistencyLevelsOf } from "../contracts/consistency-levels.ts";

const FAILOVER_SOURCE = "Outlast, docs/explanation/failover.md";

/** `pages` cites the product's documentation, with its version. */
export const singlePrimaryLevels =
  (pages: { readonly commits: string; readonly standbys: string }): ConsistencyLevelsOf =>
  (plan) => {
    const { strategy } = plan;
    const { acknowledgements, whenReplicaLost = "block" } = strategy;
    if (acknowledgements === undefined) throw new RangeError("expected a strategy with a primary");
    const isSynchronous = acknowledgements > 0;
    const byThePrimary = {
      // With two sites, only the primary's site votes.
      majority: !hasSingleVoter(plan),
      members: whenReplicaLost === "continue" ? 1 : acknowledgements + 1,
      primary: true as const,
      source: `${pages.commits}; ${FAILOVER_SOURCE}`,
    };
    return [
      {
        name: isSynchronous ? "synchronous" : "asynchronous",
        claims: {
          write: byThePrimary,
          // Without a standby's acknowledgement, a partitioned primary cannot know that it has been replaced.
          read: { ...byThePrimary, ...(isSynchronous ? { fresh: true as const } : {}) },
          "read-here":
            strategy.readOnlyWithoutQuorumMs === undefined
              ? { majority: false, members: 1, source: pages.standbys }
              : {
                  majority: false,
                  members: 1,
                  standby: isSynchronous && strategy.trigger === "automatic" ? "automatic" : "manual",
                  source: "Outlast, spec.strategy.readOnlyWithoutQuorum",
                },
        },
      },
    ];
  };
