// Maintains the DNSEndpoint of each plan that requests one (dns-endpoint.ts), from the answers of this cluster's DNS
// server.
import type { DnsNamesResponse } from "../../../core/api/balancer.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { KubernetesClient } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { objectKey } from "../informer.ts";
import { OPERATOR_ANNOTATIONS, type KubernetesObject, type ConditionState } from "../kubernetes-object.ts";
import { delegationHold } from "./delegation-hold.ts";
import {
  answerEndpoints,
  delegationEndpoints,
  delegationRefusal,
  buildDnsEndpoint,
  DNS_PUBLISH_MODES,
} from "./dns-endpoint.ts";
import { passScheduler } from "../../../platform/runtime/alarm.ts";
import { publishedCondition, type UnreadPeriod } from "./published-condition.ts";

/** Returns the answers of the DNS server of `site`, or an error message. `key` identifies the plan's resource. Never rejects. */
export type QueryRoutedNames = (
  plan: RoutingPlan,
  site: string,
  signal: AbortSignal,
  key: string,
) => Promise<DnsNamesResponse["names"] | string>;

export interface DnsPublication {
  readonly resource: KubernetesObject;
  readonly plan: RoutingPlan;
  readonly site: string;
}

export interface DnsEndpointPublisher extends AsyncDisposable {
  /** Sets the plans of which this cluster is a site, keyed by "namespace/name". */
  setPlans(all: ReadonlyMap<string, DnsPublication>): void;
  /** Returns null if the plan requests no DNSEndpoint, or has not been processed yet. */
  condition(key: string): ConditionState | null;
}

/** The interval between passes, which is lengthened for many plans. */
const INTERVAL_MS = 2_000;
const PER_PLAN_MS = 20;
/** The delay after a change, to batch related changes. */
const DEBOUNCE_MS = 250;
const REQUEST_TIMEOUT_MS = 2_000;
const CONCURRENCY = 16;
/** An unchanged DNSEndpoint is reapplied periodically, in case it was modified. */
const REAPPLY_MS = 300_000;
/** Applies until external-dns has read the object. The response has its status, so the operator needs no right to read it. */
const UNREAD_REAPPLY_MS = 5_000;

interface Publication {
  readonly text: string;
  readonly atMs: number;
  readonly condition: ConditionState;
  readonly unread?: UnreadPeriod | null;
}

export function startDnsEndpointPublisher(options: {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly siteNamespace: string;
  readonly queryNames: QueryRoutedNames;
  readonly onChange: (key: string) => void;
}): DnsEndpointPublisher {
  const { api, clock, queryNames, onChange } = options;
  const stop = new AbortController();
  const { signal } = stop;
  let publications: ReadonlyMap<string, DnsPublication> = new Map();
  const published = new Map<string, Publication>();
  const scheduler = passScheduler(clock);

  const notPublished = (
    status: ConditionState["status"],
    reason: string,
    message: string,
  ): Omit<Publication, "atMs"> => ({
    text: "",
    condition: { status, reason, message },
  });

  async function publish(
    { resource, plan, site }: DnsPublication,
    last: Publication | undefined,
  ): Promise<Omit<Publication, "atMs">> {
    const annotation = resource.metadata.annotations?.[OPERATOR_ANNOTATIONS.externalDns];
    const mode = DNS_PUBLISH_MODES.find((each) => each === annotation);
    if (mode === undefined)
      return notPublished(
        "False",
        "WordUnknown",
        `${OPERATOR_ANNOTATIONS.externalDns} must be ${DNS_PUBLISH_MODES.join(" or ")}, not ${JSON.stringify(annotation)}`,
      );
    const refusal = mode === "delegation" ? delegationRefusal(plan) : null;
    if (refusal !== null) return { text: "", condition: refusal };
    const names =
      mode === "delegation"
        ? []
        : await withTimeout(REQUEST_TIMEOUT_MS, signal, (timeoutSignal) =>
            queryNames(plan, site, timeoutSignal, objectKey(resource)),
          );
    if (typeof names === "string")
      return notPublished(
        "Unknown",
        "NameServerSilent",
        `cannot read the records from the DNS server of ${site}: ${names}. The DNSEndpoint is left unchanged`,
      );
    const object = buildDnsEndpoint(
      resource,
      site,
      mode === "delegation" ? delegationEndpoints(plan) : answerEndpoints(plan, names),
    );
    const text = JSON.stringify(object);
    const unread = last?.unread ?? null;
    const reapplyMs = unread === null ? REAPPLY_MS : UNREAD_REAPPLY_MS;
    if (last?.text === text && clock.nowMs() - last.atMs < reapplyMs) return last;
    const hold =
      mode === "delegation" ? await delegationHold(options, { resource, plan, site }, signal) : null;
    if (hold !== null) return { text: "", condition: hold };
    const response = await api.apply(object, signal);
    return response.status < 300
      ? { text, ...publishedCondition(response.body as KubernetesObject, mode, unread, clock.nowMs()) }
      : { text: "", condition: apiErrorCondition(`DNSEndpoint ${object.metadata.name}`, response) };
  }

  async function publishOne(key: string, each: DnsPublication): Promise<void> {
    const last = published.get(key);
    const result = await publish(each, last).catch((cause: unknown) =>
      notPublished("Unknown", "NotApplied", `the DNSEndpoint is left unchanged: ${errorMessage(cause)}`),
    );
    if (signal.aborted || result === last) return;
    published.set(key, { ...result, atMs: clock.nowMs() });
    if (JSON.stringify(result.condition) !== JSON.stringify(last?.condition)) onChange(key);
  }

  async function run(): Promise<void> {
    while (!signal.aborted) {
      scheduler.begin(Math.max(INTERVAL_MS, publications.size * PER_PLAN_MS));
      for (const key of published.keys()) if (!publications.has(key)) published.delete(key);
      const plans = [...publications];
      for (let offset = 0; offset < plans.length && !signal.aborted; offset += CONCURRENCY)
        await Promise.all(
          plans.slice(offset, offset + CONCURRENCY).map(([key, each]) => publishOne(key, each)),
        );
      await scheduler.wait(signal);
    }
  }
  const running = run();

  return {
    setPlans(all) {
      publications = new Map(
        [...all].filter(
          ([, { resource }]) =>
            resource.metadata.annotations?.[OPERATOR_ANNOTATIONS.externalDns] !== undefined,
        ),
      );
      if (publications.size > 0) scheduler.scheduleWithin(DEBOUNCE_MS);
    },
    condition: (key) => published.get(key)?.condition ?? null,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}
