// Generates the plan reference, docs/reference/plan.md, from the plan's schema and descriptions.
import { describeKey } from "../../src/plan/descriptions/table.ts";
import { plainPlanSchema, type SchemaNode } from "../../src/plan/schema/json-schema.ts";
import { ADDED_BY_KUBERNETES } from "../../src/plan/schema/document.ts";
import {
  DURATION_PATTERN,
  POSITIVE_DURATION_PATTERN,
  PADDED_POSITIVE_DURATION_PATTERN,
} from "../../src/core/text/units.ts";

const INTRODUCTION = `# Plan reference

A plan is one YAML file that describes a workload, its sites and its recovery objectives. This is a complete plan for PostgreSQL with
synchronous replication and automatic failover; \`examples/\` has more.

\`\`\`yaml
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: eu-west, address: 10.0.1.10 }
    - { name: frankfurt, region: eu-central, address: 10.0.2.10 }
    - { name: london, region: eu-north, address: 10.0.3.10 }
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [frankfurt, london], roundTrip: 14ms }
  workload: { engine: postgresql, databases: yours }
  strategy: { kind: transaction-replication, mode: synchronous }
  objectives:
    - { survive: site, rto: 5s, rpo: 0s }
  balancer: { hostname: shop.example.test, dns: { ttl: 1s } }
\`\`\`

\`outlast check -f plan.yaml\` reports all errors and warnings, each with its position. Warnings do not reject a plan.

\`\`\`text
plan.yaml:11:46 spec.links[1].roundTrip: expected a duration such as "10ms", got "10"
\`\`\`

- Durations (\`250ms\`, \`5s\`, \`1m30s\`, \`2 min\`, \`1h\`, \`7d\`), percentages (\`0.1%\`), sizes (\`20GiB\`) and bandwidths (\`100Mbit/s\`) need a unit.
- A file holds one plan, in UTF-8. It may be JSON, or use YAML merge keys (\`<<: *name\`). The output of \`kubectl get\` is
  accepted too, including a list that contains exactly one plan.
- For completion in an editor, put \`# yaml-language-server: $schema=PATH/plan.schema.json\` on the first line. The
  [JSON Schema](../plan.schema.json) is in \`docs/\`.
- A plan with \`engine: recipe\` runs only in a lab. It has \`sites\`, \`regions\`, \`links\`, \`clientRoundTrip\` and
  \`objectives\` as below, no strategy or balancer, and [its own workload keys](../how-to/recipes.md#use-a-recipe).
- A plan without \`workload\` and \`strategy\` is [a balancer alone](../how-to/balancer.md), for an application that Outlast does not
  run. It has \`sites\`, \`regions\`, \`links\`, \`clientRoundTrip\`, \`certificates\` and \`balancer\`, without \`virtualAddress\` or readers. Only the policy \`latency\`
  requires \`links\`. A site with an \`address\` runs a DNS server, which also checks the sites' health; a site without one needs \`balancer.targets\`. A witness
  runs only a DNS server. Gateways are optional, and only check health.
- A key marked as required in an optional section is required only if that section is present.`;

/** A key is listed under the first section that has a prefix of its path; "" matches every path. */
const SECTIONS: readonly { readonly title: string; readonly prefixes: readonly string[] }[] = [
  { title: "Sites", prefixes: ["spec.sites"] },
  { title: "Regions and links", prefixes: ["spec.regions", "spec.links", "spec.clientRoundTrip"] },
  { title: "Workload", prefixes: ["spec.workload"] },
  { title: "Strategy", prefixes: ["spec.strategy"] },
  { title: "Objectives", prefixes: ["spec.objectives"] },
  { title: "Balancer", prefixes: ["spec.balancer"] },
  { title: "Backups", prefixes: ["spec.backup"] },
  { title: "TLS, drills, health endpoints and hooks", prefixes: ["spec."] },
  { title: "Document and metadata", prefixes: [""] },
];

interface Key {
  readonly path: string;
  /** The key's schema in each variant of its parent that has it. */
  readonly nodes: readonly SchemaNode[];
  readonly required: boolean;
  /** The values of the parent's `kind` that allow the key; empty if all do. */
  readonly kinds: readonly string[];
}

const variantsOf = (node: SchemaNode): readonly SchemaNode[] => node.oneOf ?? node.anyOf ?? [node];
const unique = (texts: readonly string[]): string[] => [...new Set(texts)];
const code = (value: unknown): string => `\`${String(value)}\``;

function keysOf(node: SchemaNode, parent: string): Key[] {
  if (node.items !== undefined) return keysOf(node.items, `${parent}[]`);
  const variants = variantsOf(node);
  const names = unique(variants.flatMap(({ properties = {} }) => Object.keys(properties)));
  return names.flatMap((name) => {
    const path = parent === "" ? name : `${parent}.${name}`;
    const owners = variants.filter(({ properties }) => properties?.[name] !== undefined);
    const nodes = owners.map(({ properties }) => properties?.[name]).filter((each) => each !== undefined);
    const kinds = owners.flatMap(({ properties }) => {
      const kind = properties?.["kind"]?.["const"];
      return owners.length < variants.length && typeof kind === "string" ? [kind] : [];
    });
    // The keys of a union without a `kind` are alternatives, so none of them is required.
    const required =
      node.anyOf === undefined && owners.every((owner) => owner.required?.includes(name) === true);
    return [{ path, nodes, required, kinds }, ...keysOf(nodes[0] ?? {}, path)];
  });
}

const DURATIONS = [DURATION_PATTERN, POSITIVE_DURATION_PATTERN, PADDED_POSITIVE_DURATION_PATTERN].map(
  ({ source }) => source,
);

function typesOf(node: SchemaNode): string[] {
  if (node.oneOf !== undefined || node.anyOf !== undefined) return variantsOf(node).flatMap(typesOf);
  if (node["const"] !== undefined) return [code(node["const"])];
  if (Array.isArray(node["enum"])) return node["enum"].map(code);
  if (DURATIONS.includes(String(node["pattern"]))) return ["duration"];
  if (node.type === "integer") return [`integer (${String(node["minimum"])}–${String(node["maximum"])})`];
  if (node.items === undefined) return [node.type === "object" ? "map" : (node.type ?? "any")];
  const items = typesOf(node.items).map((type) => (type.startsWith("`") ? type : `${type}s`));
  return [`list of ${items.join(", ")}`];
}

function defaultOf({ path, nodes, required }: Key): string {
  if (required) return "required";
  const literal = nodes[0]?.["default"];
  return (
    describeKey(path).default ?? (literal === undefined || typeof literal === "object" ? "" : code(literal))
  );
}

function rowOf(key: Key): string {
  const { path, nodes, kinds } = key;
  const description = [
    describeKey(path).text,
    ...(kinds.length === 0 ? [] : [`Applies to: ${kinds.map(code).join(", ")}.`]),
  ];
  const cells = [
    code(path),
    unique(nodes.flatMap(typesOf)).join(", "),
    defaultOf(key),
    description.join(" "),
  ];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}

export function planReference(): string {
  const hidden = new Set(ADDED_BY_KUBERNETES.map((name) => `metadata.${name}`));
  const keys = keysOf(plainPlanSchema(), "").filter(({ path }) => !hidden.has(path));
  const sectionOf = ({ path }: Key) =>
    SECTIONS.find(({ prefixes }) => prefixes.some((prefix) => path.startsWith(prefix)));
  const sections = SECTIONS.map((section) =>
    [
      `## ${section.title}`,
      "",
      "| Key | Type | Default | Description |",
      "|---|---|---|---|",
      ...keys.filter((key) => sectionOf(key) === section).map(rowOf),
    ].join("\n"),
  );
  return `${[INTRODUCTION, ...sections].join("\n\n")}\n`;
}
