// Presents the status of a plan that consists of a balancer alone as text, JSON, an exit code and metrics. Pure.
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import type { ExitCode } from "../../../core/outcome.ts";
import { problemSamples, problemsExitCode, problemJson } from "../../../core/problem.ts";
import { textTable } from "../../../core/text/text-table.ts";
import type { BalancerOnlyStatus, DnsProbeResult } from "./assess.ts";

export const balancerStatusExitCode = ({ problems }: BalancerOnlyStatus): ExitCode =>
  problemsExitCode(problems);

export const describeDnsAnswer = (dns: DnsProbeResult | null): string =>
  dns === null ? "" : dns.kind === "answered" ? dns.targets.join(", ") : `none: ${dns.because}`;

const table = (titles: readonly string[], rows: readonly (readonly string[])[]): string =>
  textTable(
    titles.map((title) => ({ title })),
    rows,
  ).trimEnd();

export function balancerStatusText(status: BalancerOnlyStatus): string {
  const { name, healthy, sites, balancers, routes, problems } = status;
  return [
    `${name}: ${healthy === null ? "health unknown" : healthy ? "healthy" : "not healthy"}`,
    table(
      ["site", "state", "targets", "check"],
      sites.map(({ site, state, targets, because }) => [site, state, targets.join(", "), because]),
    ),
    table(
      ["balancer", "responds", "DNS answer for this machine"],
      balancers.map(({ name: balancerName, responds, dns }) => [
        balancerName,
        responds ? "yes" : "no",
        describeDnsAnswer(dns),
      ]),
    ),
    routes
      .map(({ region, weights }) => `${region} → ${Object.keys(weights).join(", ") || "no site"}`)
      .join("\n"),
    problems
      .map(
        ({ code, severity, where, what, next }) =>
          `${severity === "unknown" ? "unknown" : "problem"} ${where}: ${what} (${code})\n  do: ${next}`,
      )
      .join("\n"),
  ]
    .filter((section) => section !== "")
    .join("\n\n");
}

/** The status as JSON and YAML output spell it. */
export const balancerStatusJson = (status: BalancerOnlyStatus) => ({
  ...status,
  problems: status.problems.map((each) => ({ ...problemJson(each), definite: each.severity !== "unknown" })),
  balancers: status.balancers.map(({ name, ...fields }) => ({ place: name, ...fields })),
});

/** The fields that count as a change of status. Reasons are excluded, because they count probes. */
export const balancerStatusChangeKey = (status: BalancerOnlyStatus): string =>
  JSON.stringify([
    status.healthy,
    status.sites.map(({ state }) => state),
    status.balancers.map(({ responds, dns }) => [responds, dns?.kind]),
    status.routes.map(({ weights }) => weights),
    status.problems.map(({ where, next }) => [where, next]),
  ]);

export const balancerStatusSamples = ({ healthy, problems }: BalancerOnlyStatus): MetricSample[] => [
  ...Object.entries({ yes: true, no: false, unknown: null }).map(
    ([answer, value]): MetricSample => ({
      name: "outlast_as_promised",
      labels: { answer },
      value: healthy === value,
    }),
  ),
  ...problemSamples("balancer", problems),
];
