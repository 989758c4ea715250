// Gives a benchmark's three sites other round trips. Pure.
import { healthTimingFor, linkTimeoutMs, planDelay } from "../../src/core/failover/link-timings.ts";
import type { Plan } from "../../src/core/plan/plan.ts";

/** `text` has the round trips in ms, in the order of the plan's links, such as "10/280/280". */
export function withLinks(plan: Plan, text: string): Plan {
  if (!/^\d+\/\d+\/\d+$/.test(text))
    throw new RangeError(`expected round trips such as 10/280/280, got ${text}`);
  const roundTripsMs = text.split("/").map(Number);
  const links = plan.links.map((link, index) => ({ ...link, roundTripMs: roundTripsMs[index] ?? 0 }));
  const timing = healthTimingFor({ ...plan, links }, plan.balancer.timing);
  return { ...plan, links, balancer: { ...plan.balancer, timing } };
}

/** A distant client needs time to connect, and its commit may wait for a distant standby. */
export const clientDeadlineMs = (plan: Plan): number => linkTimeoutMs(200, "storeRequest", planDelay(plan));
