// Determines from a balancer's status whether a drain record is in effect there. Pure.
import type { BalancerStatus } from "../../../core/api/balancer.ts";
import { compareDrainRecords, type DrainRecord } from "../../../core/routing/drain-log.ts";
import { describeDrain } from "./format-drains.ts";

export interface DrainProgress {
  /** "unreceived", "applying" and "unsaved" are expected to become "confirmed". "ineffective" is not. */
  readonly state: "confirmed" | "unsaved" | "unreceived" | "applying" | "ineffective" | "unknown";
  readonly because: string;
}

export function drainProgress(record: DrainRecord, { drains, route, planes }: BalancerStatus): DrainProgress {
  const siteDrain = drains.sites.find((each) => each.record.site === record.site);
  if (siteDrain === undefined || compareDrainRecords(siteDrain.record, record) < 0)
    return { state: "unreceived", because: "has not received the request from another balancer" };
  if (siteDrain.record.action !== record.action)
    return { state: "ineffective", because: `has a newer request: ${describeDrain(siteDrain.record)}` };
  if (siteDrain.stillServes.length > 0)
    return {
      state: "ineffective",
      because: `still sends ${siteDrain.stillServes.join(" and ")} to ${record.site}`,
    };
  const laggingPlane = planes.find(({ serial }) => serial !== null && serial < (route?.serial ?? 0));
  if (laggingPlane !== undefined)
    return {
      state:
        laggingPlane.problem == null || laggingPlane.problem.code === "DNS_PROVIDER_THROTTLED"
          ? "applying"
          : "ineffective",
      because: `${laggingPlane.plane} has not applied the new route: ${laggingPlane.problem?.what ?? laggingPlane.state}`,
    };
  if (drains.saved) return { state: "confirmed", because: "in effect" };
  return {
    state: "unsaved",
    because: "in effect, but not saved; check the balancer's --state directory",
  };
}
