// The reference page of Prometheus metrics and alerts, from the table of metrics and the alert rules.
import { readFileSync } from "node:fs";
import { parse } from "yaml";
import { type MetricDefinition, METRICS } from "../../src/core/api/metric-table.ts";
import { table } from "./markdown.ts";

const EXPORTERS = {
  status: [
    "Problems",
    "`outlast status --listen` and `outlast backup status --listen` serve the complete lists. The other endpoints serve the problems that their own process knows of.",
  ],
  agent: ["Agent", "Each agent serves these at `GET /metrics`. All have the label `site`."],
  workload: ["Workload", "`outlast status --listen` serves these at `GET /metrics`."],
  backup: ["Backups", "`outlast backup status --listen` serves these at `GET /metrics`."],
  proof: [
    "Proof records",
    "`outlast status --listen` serves these for a plan or a rehearsal file with `spec.proof`.",
  ],
  watch: ["Watcher", "`outlast watch --listen` serves these at `GET /metrics`."],
  balancer: ["Load balancer", "Each DNS server and gateway serves these at `GET /metrics` on port 7500."],
  tunnel: [
    "Tunnel",
    "Each member of the tunnel serves these at `GET /metrics` on port 7421 of its overlay address.",
  ],
} as const satisfies Record<MetricDefinition["exporter"], readonly [title: string, introduction: string]>;

interface AlertRule {
  readonly alert: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string; readonly next: string };
}

const withPlaceholders = (template: string): string =>
  template
    .replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, (_, label: string) => label.toUpperCase())
    .replaceAll(/\{\{ \$value[^}]*\}\}/g, "VALUE");

function alertRows(): string[][] {
  const { groups } = parse(readFileSync("alerts/outlast.rules.yaml", "utf8")) as {
    groups: readonly { readonly rules: readonly AlertRule[] }[];
  };
  return groups
    .flatMap(({ rules }) => rules)
    .map(({ alert, labels, annotations: { summary, next } }) => [
      `\`${alert}\``,
      labels.severity,
      withPlaceholders(summary),
      withPlaceholders(next),
    ]);
}

const metricRows = (exporter: string): string[][] =>
  Object.entries(METRICS)
    .filter(([, { exporter: by }]) => by === exporter)
    .map(([name, { labels, help }]) => [
      `\`${name}\``,
      labels.map((label) => `\`${label}\``).join(", "),
      help,
    ]);

export const metricsReference = (): string =>
  [
    "# Metrics and alerts",
    "Names that end in `_total` are counters, and all others are gauges. A value that is unknown is left out. [Monitoring](../how-to/monitoring.md) shows how to scrape them.",
    ...Object.entries(EXPORTERS).flatMap(([exporter, [title, introduction]]) => [
      `## ${title}`,
      introduction,
      table(["Metric", "Labels", "Meaning"], metricRows(exporter)),
    ]),
    "## Alerts",
    "These rules are in [alerts/outlast.rules.yaml](../../alerts/outlast.rules.yaml).",
    table(["Alert", "Severity", "Summary", "What to do"], alertRows()),
  ].join("\n\n");
