// The reference page of recipes, from their schema, the table of placeholders and the built-in recipes.
import { z } from "zod";
import type { Recipe } from "../../src/core/plan/recipe.ts";
import { formatSize } from "../../src/core/text/units.ts";
import { PLACEHOLDERS } from "../../src/engines/recipe/format/placeholders.ts";
import { recipeSchema, stepSchema } from "../../src/engines/recipe/format/schema.ts";
import { builtInRecipeNames, loadRecipe } from "../../src/engines/recipe/load.ts";
import { escaped, table } from "./markdown.ts";

interface SchemaNode {
  readonly description?: string;
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  readonly required?: readonly string[];
  readonly items?: SchemaNode;
  readonly anyOf?: readonly SchemaNode[];
  readonly additionalProperties?: SchemaNode | boolean;
}

const INTRODUCTION = `A recipe is a YAML file that tells the lab how to run a product that manages its own failover. Each site runs one
*member*: a data directory, files and processes in the site's own network namespace, so all sites can use the same ports.
The [built-in recipes](#built-in-recipes) in \`recipes/\` are complete examples.

A member starts in this order:

1. Its \`directories\` and \`files\` are written.
2. For each process, the \`init\` steps run, and then the process starts.
3. If the cluster is new, the \`bootstrap\` steps run.
4. The \`ready\` probes are repeated until they all pass.

Commands are lists of arguments, and no shell interprets them. A recipe runs programs with your privileges, so read one
from another author as you would read a script.`;

const SELECTORS = [
  "## Sites and starts",
  "`at` selects sites in the plan's order: `all`, `first`, `others` (all but the first), `last`, or a list of numbers such as `[1, 3]`, of which the plan must have at least one. `when` selects starts:",
  table(
    ["`when`", "Starts"],
    [
      ["`always`", "Every start"],
      ["`new-cluster`", "Only the lab's first start, and never a start after a crash"],
      ["`rejoin`", "Every later start"],
      ["`new-data`", "A start with a new or erased data directory"],
    ],
  ),
];

const DRILLS = [
  "## Drills",
  "Besides the plan's objectives and the recipe's guarantee, these conditions decide a drill's result:",
  table(
    ["Condition", "Result"],
    [
      ["A member is not ready, or two sites claim to lead, `startTimeout` after the heal", "Failed"],
      [
        "A member is not ready when the fault is due, and still not after it has been postponed by 30 s",
        "Inconclusive",
      ],
      ["More than 10% of a counted client's requests failed in the second before the fault", "Inconclusive"],
      ["An emulated link is more than 10% off the plan", "Inconclusive"],
      [
        "Before a disk fault, a process at an affected site has a file open for writing outside `<<data>>`",
        "Inconclusive",
      ],
    ],
  ),
  "A drill knows a member's state only from its `ready` probes, both before the fault and after the heal. It therefore reports when all members were ready again, and does not claim that redundancy was restored. To make the two the same, let a replica's probes show that it has current data, because a status such as `streaming` can persist during a stall. The `patroni` recipe requires a standby to receive its primary's current WAL position within 1 s. The probes of `kafka`, `rabbitmq`, `consul`, `valkey-sentinel` and the MongoDB recipes do not check replication lag.",
  `The disk faults (\`power-loss\`, \`power-loss-all\`, \`lose-site-with-disks\` and \`disk-full\`) cover only \`<<data>>\`, so keep all data there.
The check for open files ignores standard output and error, \`<<tmp>>\`, \`/dev/shm\`, deleted files, and a JVM's temporary files and performance data.
It cannot see a file that the product opens only briefly, such as a periodic snapshot.`,
];

const LOOPS = `\`<<each member>>TEXT<<end>>\` repeats the text for every site and joins the results with commas. Loops cannot be nested.

${table(
  ["Form", "Effect"],
  [
    ["`<<each other>>`", "Leaves out this site"],
    ["`<<each member of PROCESS>>`", "Covers only the sites that run that process"],
    ['`<<each member join " ">>`', "Uses another separator"],
    ["Both tags alone on their lines", "Repeats the lines between them, without a separator"],
  ],
)}

A value is inserted once, and never becomes two arguments. It is percent-encoded in a URL, and escaped in a regular
expression. \`client\` cannot use directories, and \`software.path\` can use only those of the recipe and its software. Braces and
\`\${…}\` have no special meaning, and \`<<<<\` is a literal \`<<\`.`;

/** Keys whose contents have a table of their own. */
const PROBES = /(?:^|\.)(?:init|bootstrap|ready|leader)$/;
/** Keys with the same contents as one that is listed. */
const REPEATED = /^command$|\.(?:read|localRead)$/;
const SECTIONS = { software: "Software", processes: "Processes", guarantees: "Guarantees" } as const;

const code = (value: unknown): string => `\`${String(value)}\``;

function keyRows(node: SchemaNode, parent: string): string[][] {
  if (node.anyOf !== undefined) return node.anyOf.flatMap((variant) => keyRows(variant, parent));
  if (node.items !== undefined) return keyRows(node.items, `${parent}[]`);
  if (typeof node.additionalProperties === "object")
    return keyRows(node.additionalProperties, `${parent}.NAME`);
  return Object.entries(node.properties ?? {}).flatMap(([key, inner]) => {
    const path = parent === "" ? key : `${parent}.${key}`;
    if (inner.description === undefined) throw new Error(`the recipe key ${path} has no description`);
    const row = [code(path), node.required?.includes(key) === true ? "yes" : "", inner.description];
    return PROBES.test(path) || REPEATED.test(path) ? [row] : [row, ...keyRows(inner, path)];
  });
}

const rowsOf = (schema: z.ZodType) => keyRows(z.toJSONSchema(schema, { io: "input" }) as SchemaNode, "");
const keyTable = (rows: readonly string[][]) => table(["Key", "Required", "Meaning"], rows);

function builtInSection({
  name,
  title,
  version,
  description,
  sites,
  memoryBytes,
  settings,
}: Recipe): string[] {
  const rows = Object.entries(settings).map(([key, setting]) => [
    code(key),
    code(setting.default),
    code(setting.tuned),
    setting.description ?? "",
  ]);
  const count = sites.min === sites.max ? sites.min : `${sites.min} to ${sites.max}`;
  const product = version === null ? title : `${title} ${version}`;
  return [
    `### ${name}`,
    escaped(
      `${product}, at ${count} sites with ${formatSize(memoryBytes)} of memory each. ${description ?? ""}`.trim(),
    ),
    ...(rows.length === 0 ? [] : [table(["Setting", "Default", "Tuned", "Meaning"], rows)]),
  ];
}

export async function recipesReference(): Promise<string> {
  const rows = rowsOf(recipeSchema);
  const sectionOf = ([path = ""]: readonly string[]) =>
    Object.keys(SECTIONS).find((key) => new RegExp(`^\`${key}[.[]`).test(path));
  const recipes = await Promise.all((await builtInRecipeNames()).map((name) => loadRecipe(name)));
  return [
    "# Recipe reference",
    INTRODUCTION,
    "## Keys",
    keyTable(rows.filter((row) => sectionOf(row) === undefined)),
    ...Object.entries(SECTIONS).flatMap(([key, title]) => [
      `## ${title}`,
      keyTable(rows.filter((row) => sectionOf(row) === key)),
    ]),
    "## Probes and steps",
    "A probe runs inside the site and has exactly one of `tcp`, `http`, `native` and `command`. A step, in `init` or `bootstrap`, can also have the last four keys. Avoid commands that start a JVM in `ready` and `leader`, which are polled.",
    keyTable(rowsOf(stepSchema)),
    ...SELECTORS,
    "## Placeholders",
    table(
      ["Placeholder", "Value"],
      [
        ...Object.entries(PLACEHOLDERS).map(([name, { meaning }]) => [code(`<<${name}>>`), meaning]),
        ["`<<settings.NAME>>`", "The value of a setting"],
      ],
    ),
    LOOPS,
    ...DRILLS,
    "## Built-in recipes",
    "The [support matrix](support.md) says what is tested.",
    ...recipes.flatMap(builtInSection),
  ].join("\n\n");
}
