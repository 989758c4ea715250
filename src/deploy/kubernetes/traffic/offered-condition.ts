// Computes a plan's `Offered` condition: whether all its DNS servers know this cluster's applications, and why any
// were rejected. Pure.
import { PORTS } from "../../../core/plan/plan.ts";
import { type ConditionState, falseCondition, unknownCondition } from "../kubernetes-object.ts";
import { type ObjectCondition, describeAnnotatedObject } from "./offers.ts";
import type { OfferDelivery } from "./offer-sender.ts";

const SHOWN_MAX = 5;

/**
 * Returns null if nothing in this cluster depends on the plan. `unsyncedReason` explains why the objects could not be listed;
 * the previous offer then stays in effect.
 */
export function offeredCondition(
  conditions: readonly ObjectCondition[],
  deliveries: readonly OfferDelivery[],
  unsyncedReason: ConditionState | null,
): ConditionState | null {
  // A missing permission is reported on every plan, because it is unknown which ones have applications.
  if (unsyncedReason?.status === "False" || (unsyncedReason !== null && conditions.length > 0))
    return { ...unsyncedReason, status: "Unknown" };
  if (conditions.length === 0) return null;
  const undelivered = deliveries.filter(({ error: reason }) => reason !== null);
  const nameCount = conditions.reduce(
    (count, { object, condition }) => count + (condition.status === "True" ? object.hostnames.length : 0),
    0,
  );
  const summary = [
    `${nameCount} ${nameCount === 1 ? "name is" : "names are"} advertised from this cluster without a problem`,
    ...undelivered.map(
      ({ site, error: reason }) =>
        `the DNS server of ${site} has not been updated: ${reason || "not contacted yet"}`,
    ),
  ];
  const rejected = (["False", "Unknown"] as const).flatMap((status) =>
    conditions.filter(({ condition }) => condition.status === status),
  );
  const [first] = rejected;
  if (first !== undefined) {
    const shown = rejected
      .slice(0, SHOWN_MAX)
      .map(({ object, condition }) => `${describeAnnotatedObject(object)}: ${condition.message}`);
    const more = rejected.length - shown.length;
    return {
      ...first.condition,
      message: [...shown, ...(more > 0 ? [`and ${more} more`] : []), ...summary].join("; "),
    };
  }
  const message = summary.join("; ");
  if (undelivered.length === 0) return { status: "True", reason: "Offered", message };
  if (undelivered.every(({ error }) => error === "")) return unknownCondition("OfferPending", message);
  const withRemedy = `${message}. Check that the pods of those sites run, and that the operator reaches their port ${PORTS.balancer}`;
  // A resolver may query any of the servers, so one that lacks the offer is enough to misdirect clients.
  return undelivered.length === deliveries.length
    ? unknownCondition("NameServersSilent", withRemedy)
    : falseCondition("PartlyOffered", withRemedy);
}
