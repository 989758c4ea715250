// Computes how many simultaneous failures of one level a plan tolerates (the n of HA-n), whichever units fail and
// whichever site is the primary. Pure.
//
// Trying every subset would take 2^n steps. A property fails as soon as one count falls below its bound
// (src/strategies/availability.ts), and the fastest way to lower one count is to take the largest units first. The
// smallest fatal set is therefore a prefix of one of a few orders: with or without the primary's unit, with or without the
// repository's, and then the other units by descending count. If regions matter, there is one more count for each region: the
// promotable sites outside it.
import type { GroupCapability } from "../../../strategies/availability.ts";
import {
  capabilityAfter,
  type FailureUnit,
  possiblePrimaries,
  type SiteLayout,
  failureUnits,
} from "./layout.ts";

export interface FailuresTolerated {
  /** Writes continue or resume without an operator. This is the n of HA-n. */
  readonly automatically: number;
  /** Writes resume, if necessary after an operator's command. */
  readonly withOperator: number;
  /** The remaining sites hold every acknowledged write, even if they cannot serve it. */
  readonly withoutDataLoss: number;
}

export const writesAutomatically = ({ writes }: GroupCapability): boolean =>
  writes === "continue" || writes === "failover";

export function failuresTolerated(layout: SiteLayout, units: readonly FailureUnit[]): FailuresTolerated {
  const orders = (["siteCount", "dataSiteCount", "promotableCount"] as const).map((kind) =>
    units.toSorted((a, b) => b[kind] - a[kind]),
  );
  if (layout.strategy.distinguishesRegions === true)
    for (const region of failureUnits(layout, "region")) {
      const countOutside = ({ members, promotableCount }: FailureUnit) =>
        members.some((site) => region.members.includes(site)) ? 0 : promotableCount;
      orders.push(units.toSorted((a, b) => countOutside(b) - countOutside(a)));
    }
  const repository = units.filter(({ holdsRepository }) => holdsRepository);

  function tolerated(holds: (capability: GroupCapability) => boolean): number {
    let maxTolerated = units.length;
    for (const primary of possiblePrimaries(layout)) {
      const primaryUnits = units.filter(({ members }) => primary !== null && members.includes(primary));
      for (const first of [[], primaryUnits, repository, [...primaryUnits, ...repository]])
        for (const order of orders) {
          const failing = [...new Set([...first, ...order])];
          // Further failures never help, so only prefixes that would improve on `maxTolerated` need to be tried.
          while (maxTolerated > 0 && !holds(capabilityAfter(layout, failing.slice(0, maxTolerated), primary)))
            maxTolerated -= 1;
        }
    }
    return maxTolerated;
  }

  return {
    automatically: tolerated(writesAutomatically),
    withOperator: tolerated(({ writes }) => writes !== "none"),
    withoutDataLoss: tolerated(({ dataLoss }) => dataLoss === "none"),
  };
}
