// Locates a plan's balancers and sends requests to their control API.
import type { z } from "zod";
import { apiErrorSchema } from "../../core/api/balancer.ts";
import { TOO_OLD_REMEDY } from "../../core/api/oldest-release.ts";
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import { PORTS, type RoutingPlan } from "../../core/plan/plan.ts";
import { componentUrl } from "../../platform/certificates/tls-identity.ts";
import { type JsonResponse, requestErrorMessage, requestJson } from "../../platform/protocols/http/client.ts";

const TIMEOUT_MS = 2_000;

export interface BalancerLocation {
  readonly kind: "dns" | "gateway";
  /** A DNS server's site, or "gateway/REGION". */
  readonly name: string;
  readonly address: string;
  readonly port: number;
}

const namedBalancers = ({ sites, regions }: RoutingPlan) => [
  ...sites.map(({ name, address }) => ({ kind: "dns" as const, name, address })),
  ...regions.map(({ name, gateway }) => ({
    kind: "gateway" as const,
    name: `gateway/${name}`,
    address: gateway,
  })),
];

/** Returns the balancers that have an address, DNS servers first. */
export const planBalancers = (plan: RoutingPlan, port: number = PORTS.balancer): BalancerLocation[] =>
  namedBalancers(plan).flatMap(({ address, ...balancer }) =>
    address === null ? [] : [{ ...balancer, address, port }],
  );

/** Returns the balancer that `from` names, or by default all DNS servers. Throws BALANCER_UNKNOWN (exit 2). */
export function selectBalancers(plan: RoutingPlan, from: string | undefined): BalancerLocation[] {
  const isSelected = ({ kind, name }: Pick<BalancerLocation, "kind" | "name">) =>
    from === undefined ? kind === "dns" : name === from;
  const selected = planBalancers(plan).filter(isSelected);
  if (selected.length > 0) return selected;
  const balancers = namedBalancers(plan);
  throw definiteError(
    "BALANCER_UNKNOWN",
    2,
    balancers.some(isSelected)
      ? "the plan has no address for the balancer"
      : `no balancer ${from} in plan ${plan.name}`,
    "outlast route",
    `use a plan file with addresses; --from takes one of ${balancers.map(({ name }) => name).join(", ")}`,
  );
}

/** A route is missing, or a response lacks a required field. Release 0.1.0 lacks only the route for `outlast secure`. */
const UNSUPPORTED = "it runs a version of Outlast that is too old; upgrade it";

/** Describes an error response. */
const describeRefusal = ({ status, body }: JsonResponse): string =>
  status === 404 ? UNSUPPORTED : (apiErrorSchema.safeParse(body).data?.error.what ?? `HTTP ${status}`);

export type BalancerReply<T> = { readonly balancer: BalancerLocation } & (
  | { readonly kind: "answered"; readonly value: T }
  /** `response` is null unless the balancer rejected the request, which then had no effect. */
  | { readonly kind: "failed"; readonly reason: string; readonly response: JsonResponse | null }
);

interface CallOptions {
  /** If given, the request is a POST. */
  readonly body?: unknown;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** Never rejects. */
export async function callBalancer<T>(
  balancer: BalancerLocation,
  path: string,
  schema: z.ZodType<T>,
  { body, timeoutMs = TIMEOUT_MS, signal }: CallOptions = {},
): Promise<BalancerReply<T>> {
  const url = componentUrl(balancer.address, balancer.port) + path;
  const timeout = AbortSignal.timeout(timeoutMs);
  try {
    const response = await requestJson(
      url,
      signal === undefined ? timeout : AbortSignal.any([signal, timeout]),
      body,
    );
    if (response.status !== 200)
      return {
        balancer,
        kind: "failed",
        reason: describeRefusal(response),
        response: response.status < 500 ? response : null,
      };
    const parsed = schema.safeParse(response.body);
    return parsed.success
      ? { balancer, kind: "answered", value: parsed.data }
      : { balancer, kind: "failed", reason: UNSUPPORTED, response: null };
  } catch (cause) {
    return {
      balancer,
      kind: "failed",
      reason: timeout.aborted ? `no response within ${timeoutMs} ms` : requestErrorMessage(cause),
      response: null,
    };
  }
}

export const callBalancers = <T>(
  balancers: readonly BalancerLocation[],
  path: string,
  schema: z.ZodType<T>,
): Promise<BalancerReply<T>[]> =>
  Promise.all(balancers.map((balancer) => callBalancer(balancer, path, schema)));

/** Formats each failed reply as "BALANCER: REASON". */
export const describeFailures = (replies: readonly BalancerReply<unknown>[]): string[] =>
  replies.flatMap((reply) => (reply.kind === "failed" ? [`${reply.balancer.name}: ${reply.reason}`] : []));

/** Builds BALANCER_SILENT (exit 3), or BALANCER_TOO_OLD (exit 4). */
export function noBalancerError(replies: readonly BalancerReply<unknown>[]): OutlastError {
  const failures = describeFailures(replies).join("; ");
  const hosts = replies
    .map(({ balancer }) => new URL(componentUrl(balancer.address, balancer.port)).host)
    .join(", ");
  return replies.some((reply) => reply.kind === "failed" && reply.reason === UNSUPPORTED)
    ? definiteError("BALANCER_TOO_OLD", 4, failures, hosts, TOO_OLD_REMEDY)
    : definiteError(
        "BALANCER_SILENT",
        3,
        `no balancer responded: ${failures}`,
        hosts,
        "run the command on a host that can reach these addresses ('outlast lab exec SITE -- …'), or start 'outlast balancer'",
      );
}
