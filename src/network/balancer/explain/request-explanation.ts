// Asks the DNS servers to explain their answer to a client, and formats the result.
import { BALANCER_ROUTES } from "../../../core/api/balancer.ts";
import {
  type RouteExplanation,
  routeExplanationSchema,
  type SiteFacts,
  answeringSiteOf,
} from "../../../core/api/route-explanation.ts";
import { usageError } from "../../../core/outcome.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { isValidDnsName, normaliseDnsName } from "../../../core/routing/application-offer.ts";
import {
  clientNetwork,
  formatPrefix,
  type IpAddress,
  parseAddress,
} from "../../../platform/protocols/ip-address.ts";
import { callBalancers, describeFailures, noBalancerError, selectBalancers } from "../balancer-client.ts";

export interface ExplainOptions {
  readonly client: string;
  /** If given, the query comes from this address and carries the client's network as its client subnet. */
  readonly resolver?: string | undefined;
  readonly name?: string | undefined;
  readonly from?: string | undefined;
}

export interface ExplainedAnswers {
  /** One for each DNS server that responded, and at least one. */
  readonly answers: readonly RouteExplanation[];
  readonly failures: readonly string[];
}

function requireIpAddress(option: string, text: string): IpAddress {
  const address = parseAddress(text);
  if (address === null)
    throw usageError(
      `"${text}" is not an IP address`,
      option,
      "give an address such as 192.0.2.7 or 2001:db8::7",
    );
  return address;
}

/** Throws OutlastError (exit 2, 3 or 4). */
export async function requestExplanation(
  plan: RoutingPlan,
  { client, resolver, name, from }: ExplainOptions,
): Promise<ExplainedAnswers> {
  const subnet = formatPrefix(clientNetwork(requireIpAddress("--client", client)));
  if (resolver !== undefined) requireIpAddress("--resolver", resolver);
  if (name !== undefined && !isValidDnsName(normaliseDnsName(name)))
    throw usageError(`"${name}" is not a host name`, "--name", "give a host name that the balancer routes");
  const query = new URLSearchParams({
    name: name ?? plan.balancer.hostname,
    ...(resolver === undefined ? { source: client } : { source: resolver, subnet }),
  });
  const path = `${BALANCER_ROUTES.explain.path}?${query.toString()}`;
  const replies = await callBalancers(selectBalancers(plan, from), path, routeExplanationSchema);
  const answers = replies.flatMap((reply) => (reply.kind === "answered" ? [reply.value] : []));
  if (answers.length > 0) return { answers, failures: describeFailures(replies) };
  for (const reply of replies.filter((each) => each.kind === "failed")) {
    const status = reply.response?.status;
    const { name: serverName } = reply.balancer;
    if (status === 400) throw usageError(reply.reason, "--name", "give a host name that the balancer routes");
    if (status === 409)
      throw usageError(reply.reason, `--from ${serverName}`, "give a site, or use 'outlast route --from'");
  }
  throw noBalancerError(replies);
}

const describeRecords = ({ records }: RouteExplanation): string =>
  records.map(({ type, value, ttl }) => `${type} ${value} (TTL ${ttl} s)`).join(", ") || "no address";

const describeClient = ({ client }: RouteExplanation): string =>
  `${client.address} is in ${client.region}: ${client.because}`;

function describeSite({ site, healthy, because, drained, roundTrip, notes }: SiteFacts): string {
  const state = healthy === null ? "unknown" : healthy ? "can serve" : "cannot serve";
  const distance =
    roundTrip === null
      ? []
      : [`round trip ${roundTrip.ms} ms (${roundTrip.measured ? "measured" : "declared"})`];
  return `${site}: ${[`${state} (${because})`, ...distance, ...notes, ...(drained === null ? [] : [drained])].join("; ")}`;
}

/** Explains the first answer in full, and the others as far as they differ from it. */
export function formatExplanation({ answers, failures }: ExplainedAnswers): string[] {
  const [first, ...others] = answers;
  if (first === undefined) return [];
  const agreeing = others.filter((other) => describeRecords(other) === describeRecords(first));
  return [
    `${first.name}: ${describeRecords(first)}`,
    `  answered by: ${[first, ...agreeing].map(answeringSiteOf).join(", ")}`,
    `  client: ${describeClient(first)}`,
    ...first.rules.map((rule) => `  rule: ${rule}`),
    `  facts: ${first.basis}`,
    ...first.sites.map((site) => `    ${describeSite(site)}`),
    ...others
      .filter((other) => !agreeing.includes(other))
      .flatMap((other) => [
        `${answeringSiteOf(other)} answers differently: ${describeRecords(other)}`,
        `  client: ${describeClient(other)}`,
        ...other.rules.map((rule) => `  rule: ${rule}`),
      ]),
    ...failures.map((failure) => `no explanation from ${failure}`),
  ];
}
