// Decides from the other sites' probes whether clients can reach an application's address. Pure.
import type { ApplicationProbes } from "../../../core/api/application-offer.ts";
import {
  type ConditionState,
  falseCondition,
  OPERATOR_ANNOTATIONS,
  unknownCondition,
} from "../kubernetes-object.ts";

export interface ProberResponse {
  readonly prober: string;
  /** A string explains why the site's DNS server did not probe. */
  readonly response: ApplicationProbes | string;
}

export interface Reachability {
  /** The rounds of probes that have failed since the last success, up to FAILURES_MAX. */
  readonly failures: number;
  readonly problem: ConditionState | null;
  /** The problem concerns only some of the addresses. */
  readonly isPartial?: true;
}

/** One lost probe moves no clients. */
const FAILURES_MAX = 2;

const notProbed = (detail: string): ConditionState =>
  unknownCondition(
    "AddressNotProbed",
    `no other site has confirmed that the address is reachable (${detail})`,
  );

export const NOT_PROBED_YET: Reachability = { failures: 0, problem: notProbed("no probe yet") };

/** For each address, one site that connects is enough, because the others may be partitioned. Only a success ends a failure. */
export function nextReachability(
  previous: Reachability,
  hostname: string,
  responses: readonly ProberResponse[],
): Reachability {
  const results = responses.map(({ prober, response }) => {
    if (typeof response === "string") return { probe: undefined, text: `${prober}: ${response}` };
    const probe = response.probes.find((each) => each.hostname === hostname);
    return { probe, text: `${prober}: ${probe?.problem ?? "no result"}` };
  });
  const connected = results.flatMap(({ probe }) => (probe?.problem === null ? probe : []));
  const unreached = [...new Set(connected.flatMap((probe) => probe.unreached ?? []))].filter((address) =>
    connected.every((probe) => [probe.unreached, probe.skipped].flat().includes(address)),
  );
  const isPartial = unreached.length > 0;
  if (connected.length > 0 && !isPartial) {
    const skipped = (connected[0]?.skipped ?? []).filter((address) =>
      connected.every((probe) => probe.skipped?.includes(address)),
    );
    const detail = `no DNS server has a route to ${skipped.join(", ")}: give one connectivity in that address family, or list the other addresses in ${OPERATOR_ANNOTATIONS.addresses}`;
    return { failures: 0, problem: skipped.length === 0 ? null : notProbed(detail) };
  }
  const hasFailed = results.some(({ probe }) => probe !== undefined);
  if (!hasFailed && previous.failures === FAILURES_MAX) return previous;
  const failures = Math.min(FAILURES_MAX, previous.failures + (hasFailed ? 1 : 0));
  const detail = isPartial ? unreached.join(", ") : results.map(({ text }) => text).join("; ");
  if (failures < FAILURES_MAX) return { failures, problem: notProbed(detail) };
  if (isPartial)
    return {
      failures,
      isPartial,
      problem: falseCondition(
        "AddressPartlyUnreachable",
        `no other site can connect to ${detail}, so clients prefer other clusters: check the load balancer and its firewall, or list the working addresses in ${OPERATOR_ANNOTATIONS.addresses}`,
      ),
    };
  return {
    failures,
    problem: falseCondition(
      "AddressUnreachable",
      `no other site can connect to the address (${detail}), so the application is advertised as not ready: check its load balancer, and that its firewall admits the other clusters`,
    ),
  };
}
