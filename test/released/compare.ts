// Compares what an earlier release printed or served with what this one does. Additions are allowed; removals and changes are reported.

/** What a command or an HTTP request produced. */
export interface Observation {
  readonly name: string;
  /** The exit code or the HTTP status. */
  readonly status: number | null;
  /** The error code on standard error. */
  readonly errorCode?: string;
  readonly json?: unknown;
  readonly metrics?: string;
  /** The raw output, for failure messages only. */
  readonly output: string;
}

/** Fields that hold messages for people. Their wording may change. */
const MESSAGES = new Set([
  "amiss",
  "because",
  "complaint",
  "description",
  "error",
  "fenceLeavesOpen",
  "message",
  "next",
  "routeFrom",
  "summary",
  "what",
  "where",
  "words",
]);

/** Times, identifiers and paths differ from run to run. So does the site that leads the store, or that is the most advanced standby. */
const VARIES = /[\d/]|^(?:paris|frankfurt|london)$/;

/**
 * Measurements that the releases declare as "number or null". Which one a run sees depends on timing: PostgreSQL, for example, resets
 * `flush_lag` to NULL when a standby is idle.
 */
const SOMETIMES_NULL = /^(?:lagMs|lagBytes|ms|ageMs|\w+AgeMs)$/;

/** The error of the store's latest read, which the releases declare as "string or null". One slow read sets it. */
const LATEST_STORE_ERROR = ".store.complaint";

function typeOf(value: unknown, path: string, key: string): string {
  if (value === null && path.endsWith(LATEST_STORE_ERROR)) return "string";
  if (value === null) return SOMETIMES_NULL.test(key) ? "number" : "null";
  return Array.isArray(value) ? "array" : typeof value;
}

const isStable = (key: string, text: string): boolean => !MESSAGES.has(key) && !VARIES.test(text);

/** Maps each path to the types and the enumerated values found there. The items of an array share the path `[]`. */
function shapeOf(value: unknown, path = "$", key = "", shape = new Map<string, Set<string>>()) {
  const found = shape.get(path) ?? new Set<string>();
  shape.set(path, found);
  found.add(typeOf(value, path, key));
  if (typeof value === "boolean" || (typeof value === "string" && isStable(key, value)))
    found.add(JSON.stringify(value));
  if (Array.isArray(value)) for (const item of value) shapeOf(item, `${path}[]`, key, shape);
  else if (typeof value === "object" && value !== null)
    for (const [name, item] of Object.entries(value)) shapeOf(item, `${path}.${name}`, name, shape);
  return shape;
}

export function jsonDifferences(released: unknown, current: unknown): string[] {
  const now = shapeOf(current);
  return [...shapeOf(released)].flatMap(([path, before]) => {
    const after = now.get(path);
    if (after === undefined) return [`${path} is missing`];
    const lost = [...before].filter((each) => !after.has(each));
    return lost.length === 0 ? [] : [`${path} was ${lost.join(" ")}, is ${[...after].join(" ")}`];
  });
}

/** Returns the `# TYPE` lines, and each series without its value. */
const seriesOf = (text: string): string[] =>
  text.split("\n").flatMap((line) => {
    if (line.startsWith("# TYPE ")) return [line];
    return line === "" || line.startsWith("#") ? [] : [line.slice(0, line.lastIndexOf(" "))];
  });

/** The changelog names what replaces these metrics of the last release. */
export const REMOVED_METRICS = /\boutlast_(site_problem|last_proof)\b/;

export function metricDifferences(released: string, current: string): string[] {
  const now = new Set(seriesOf(current));
  return seriesOf(released).flatMap((series) =>
    now.has(series) || REMOVED_METRICS.test(series) ? [] : [`${series} is missing`],
  );
}

function differencesOf(released: Observation, current: Observation | undefined): string[] {
  if (current === undefined) return ["was not run with this release"];
  const outcome = ({ status, errorCode = "" }: Observation) => `${status} ${errorCode}`.trim();
  if (outcome(released) !== outcome(current))
    return [`returned ${outcome(released)}, returns ${outcome(current)}: ${current.output}`];
  return [
    ...(released.json === undefined ? [] : jsonDifferences(released.json, current.json)),
    ...metricDifferences(released.metrics ?? "", current.metrics ?? ""),
  ];
}

/** Returns one line for each incompatibility. Observations are matched by name. */
export const differences = (released: readonly Observation[], current: readonly Observation[]): string[] =>
  released.flatMap((before) =>
    differencesOf(
      before,
      current.find(({ name }) => name === before.name),
    ).map((difference) => `${before.name}: ${difference}`),
  );
