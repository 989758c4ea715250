// Collects what `outlast init` needs to know, from its options and by asking for the rest. An answer is parsed like the
// option that it replaces.
import { OutlastError, usageError } from "../../core/outcome.ts";
import { ENGINE_KINDS, type EngineKind, type Objective } from "../../core/plan/plan.ts";
import { didYouMean } from "../../core/text/suggest.ts";
import { parseChangeRate, parseDataSize, parseDurationMs } from "../../core/text/units.ts";
import type { DatabaseSurvey } from "../../engines/contracts/survey.ts";
import { engineFacts } from "../../engines/table.ts";
import {
  assertPossibleDistances,
  pairsOf,
  parseDistance,
  parseDistanceOptions,
  type SiteDistance,
} from "./distances.ts";

export interface RequiredSite {
  readonly name: string;
  readonly region: string;
  readonly isWitness: boolean;
}

export interface Requirements {
  readonly name: string;
  /** The first data site is the preferred primary. */
  readonly sites: readonly RequiredSite[];
  readonly distances: readonly SiteDistance[];
  readonly engine: EngineKind;
  readonly version: string | null;
  readonly objective: Objective;
  readonly dataBytes: number | null;
  readonly changeBytesPerSecond: number | null;
  /** The time that an operator needs to start a failover that is not automatic. */
  readonly decisionMs: number;
  /** The plan may have `whenReplicaLost: continue`. */
  readonly allowsUnprotectedWrites: boolean;
}

/** The options as they were typed. */
export interface RequirementOptions {
  readonly name: string;
  readonly survive: Objective["survive"];
  readonly decisionTime: string;
  readonly sites?: string;
  readonly witness?: string;
  readonly distance?: readonly string[];
  readonly engine?: string;
  readonly rto?: string;
  readonly rpo?: string;
  readonly dataSize?: string;
  readonly changeRate?: string;
  readonly allowUnprotectedWrites?: boolean;
}

export interface Interviewer {
  /** Returns one line. Throws if the user interrupts, or if the input ends. */
  prompt(question: string): Promise<string>;
  print(line: string): void;
}

export interface SurveyedEngine {
  readonly engine: EngineKind;
  readonly survey: DatabaseSurvey;
}

/** A program is described by its command line, which no question could capture. */
export const INIT_ENGINES = ENGINE_KINDS.filter((engine) => engine !== "program");
const NAME = /^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$/;
/** The most replicas that a plan allows. */
const SITES_MAX = 9;
const OBJECTIVE_MAX_MS = 365 * 86_400_000;
const ATTEMPTS_MAX = 5;

const invalid = (option: string, text: string, what: string, next: string): OutlastError =>
  usageError(`${JSON.stringify(text)} is not ${what}`, `outlast init --${option}`, next);

function parseName(option: string, text: string): string {
  if (NAME.test(text)) return text;
  throw invalid(
    option,
    text,
    "a valid name",
    'use up to 32 lower-case letters, digits and "-", starting with a letter',
  );
}

/** A site without a region is a region of its own. */
function parseSites(text: string, witness: string | undefined): RequiredSite[] {
  const refuse = (what: string, next: string) => usageError(what, "outlast init --sites", next);
  const sites = text
    .split(/[\s,]+/)
    .filter((part) => part !== "")
    .map((part): RequiredSite => {
      const [, name = "", region = name] = /^([^:]*)(?::(.*))?$/s.exec(part) ?? [];
      return {
        name: parseName("sites", name),
        region: parseName("sites", region),
        isWitness: name === witness,
      };
    });
  const names = sites.map(({ name }) => name);
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated !== undefined)
    throw refuse(`the site ${repeated} is listed twice`, "give each site its own name");
  if (witness !== undefined && !names.includes(witness))
    throw invalid("witness", witness, "one of the sites", `use one of ${names.join(", ")}`);
  if (sites.filter(({ isWitness }) => !isWitness).length < 2 || sites.length > SITES_MAX)
    throw refuse(
      `a plan needs at least 2 sites with data, and at most ${SITES_MAX} sites`,
      "list sites such as paris,frankfurt,london; automatic failover needs three",
    );
  return sites;
}

function parseEngine(text: string): EngineKind {
  const engine = INIT_ENGINES.find((each) => each === text.toLowerCase());
  if (engine !== undefined) return engine;
  throw invalid(
    "engine",
    text,
    `an engine${didYouMean(text, INIT_ENGINES)}`,
    `use one of ${INIT_ENGINES.join(", ")}`,
  );
}

function parseTime(option: string, text: string, minimumMs: number): number {
  const ms = text === "0" ? 0 : parseDurationMs(text);
  if (ms !== null && Number.isInteger(ms) && ms >= minimumMs && ms <= OBJECTIVE_MAX_MS) return ms;
  const what = `a duration ${minimumMs > 0 ? "above 0 and " : ""}of at most a year`;
  throw invalid(option, text, what, "give a number with a unit, such as 30s, 15m or 4h");
}

function parseAmount(option: "data-size" | "change-rate", text: string): number {
  const [parse, example] = option === "data-size" ? [parseDataSize, "200GiB"] : [parseChangeRate, "2MiB/s"];
  const amount = parse(text);
  if (amount !== null) return amount;
  throw invalid(
    option,
    text,
    `a ${option.replace("-", " ")}`,
    `give a number with a unit, such as ${example}`,
  );
}

/** Repeats the question after an invalid answer. An empty answer stands for `preset`. */
async function askFor<T>(
  interviewer: Interviewer,
  question: string,
  preset: string | null,
  parse: (text: string) => T,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    const answer = (await interviewer.prompt(`${question}${preset === null ? "" : ` [${preset}]`}: `)).trim();
    try {
      return parse(answer === "" ? (preset ?? "") : answer);
    } catch (cause) {
      if (!(cause instanceof OutlastError) || attempt === ATTEMPTS_MAX) throw cause;
      interviewer.print(`  ${cause.failure.what}: ${cause.failure.next}`);
    }
  }
}

/** Rounds up to two significant digits of a binary unit, because a measured amount keeps changing. */
function roundUpAmount(bytes: number): number {
  const unit = 1_024 ** Math.min(4, Math.floor(Math.log2(bytes) / 10));
  const step = bytes / unit >= 100 ? 10 * unit : unit;
  return Math.ceil(bytes / step) * step;
}

/** The higher of the sampled and the average rate counts, because a short sample can fall into a quiet period. */
function surveyedAmounts(survey: DatabaseSurvey | undefined): { size: number | null; rate: number | null } {
  const rounded = (bytes: number): number | null => (bytes > 0 ? roundUpAmount(bytes) : null);
  const rate = Math.max(survey?.sampledBytesPerSecond ?? 0, survey?.averageBytesPerSecond ?? 0);
  return { size: rounded(survey?.dataBytes ?? 0), rate: rounded(rate) };
}

/** Parses every option that was given. Call it before anything slow, so that a mistake is reported at once. */
export function parseRequirementOptions(options: RequirementOptions) {
  const parseIfGiven = <T>(text: string | undefined, parse: (text: string) => T): T | undefined =>
    text === undefined ? undefined : parse(text.trim());
  const sites = parseIfGiven(options.sites, (text) => parseSites(text, options.witness));
  if (sites !== undefined)
    parseDistanceOptions(
      options.distance ?? [],
      sites.map(({ name }) => name),
    );
  return {
    name: parseName("name", options.name),
    decisionMs: parseTime("decision-time", options.decisionTime, 0),
    sites,
    engine: parseIfGiven(options.engine, parseEngine),
    rtoMs: parseIfGiven(options.rto, (text) => parseTime("rto", text, 1)),
    rpoMs: parseIfGiven(options.rpo, (text) => parseTime("rpo", text, 0)),
    dataBytes: parseIfGiven(options.dataSize, (text) => parseAmount("data-size", text)),
    changeBytesPerSecond: parseIfGiven(options.changeRate, (text) => parseAmount("change-rate", text)),
  };
}

/** Returns the options without which `collectRequirements` must ask. `hasSurvey`: the engine comes from a database. */
export function missingOptions(options: RequirementOptions, hasSurvey: boolean): string[] {
  const names = parseRequirementOptions(options).sites?.map(({ name }) => name);
  const distanceOf = names === undefined ? null : parseDistanceOptions(options.distance ?? [], names);
  const pairs = pairsOf(names ?? []).filter((pair) => distanceOf?.(pair) === undefined);
  return [
    ...(options.sites === undefined ? ["--sites"] : []),
    ...(options.distance === undefined
      ? ["--distance"]
      : pairs.map((pair) => `--distance ${pair.join(",")}=…`)),
    ...(options.engine === undefined && !hasSurvey ? ["--engine"] : []),
    ...(options.rto === undefined ? ["--rto"] : []),
    ...(options.rpo === undefined ? ["--rpo"] : []),
  ];
}

async function collectDistances(
  values: readonly string[],
  names: readonly string[],
  interviewer: Interviewer,
): Promise<SiteDistance[]> {
  const distanceOf = parseDistanceOptions(values, names);
  const distances: SiteDistance[] = [];
  for (const between of pairsOf(names)) {
    const fromOptions = distanceOf(between);
    const possible = (distance: SiteDistance): SiteDistance => {
      assertPossibleDistances([...distances, distance], names);
      return distance;
    };
    const question = `Round trip or distance between ${between.join(" and ")} (such as 10ms or 480km)`;
    distances.push(
      fromOptions === undefined
        ? await askFor(interviewer, question, null, (text) => possible({ between, ...parseDistance(text) }))
        : possible({ between, ...fromOptions }),
    );
  }
  return distances;
}

/** Asks nothing if `missingOptions` is empty. Options take precedence over the survey. Throws USAGE (exit 2). */
export async function collectRequirements(
  options: RequirementOptions,
  surveyed: SurveyedEngine | null,
  interviewer: Interviewer,
): Promise<Requirements> {
  const fromOptions = parseRequirementOptions(options);
  const isInterview = missingOptions(options, surveyed !== null).length > 0;
  const ask = <T>(question: string, preset: string | null, parse: (text: string) => T): Promise<T> =>
    askFor(interviewer, question, preset, parse);
  const sites =
    fromOptions.sites ??
    (await ask("Sites, the primary's first (NAME or NAME:REGION, separated by commas)", null, (text) =>
      parseSites(text, options.witness),
    ));
  const distances = await collectDistances(
    options.distance ?? [],
    sites.map(({ name }) => name),
    interviewer,
  );
  const engine =
    fromOptions.engine ??
    surveyed?.engine ??
    (await ask(`Engine (${INIT_ENGINES.join(", ")})`, "postgresql", parseEngine));
  const recoveryTimeMs =
    fromOptions.rtoMs ??
    (await ask("RTO: the longest acceptable downtime", "30s", (text) => parseTime("rto", text, 1)));
  const recoveryPointMs =
    fromOptions.rpoMs ??
    (await ask("RPO: the most recent writes that may be lost", "0s", (text) => parseTime("rpo", text, 0)));
  const { size, rate } = surveyedAmounts(surveyed?.survey);
  const parseSizeOrUnknown = (text: string) => (text === "unknown" ? null : parseAmount("data-size", text));
  const dataBytes =
    fromOptions.dataBytes ??
    size ??
    (isInterview ? await ask("Data size (such as 200GiB)", "unknown", parseSizeOrUnknown) : null);
  const series = engine === surveyed?.engine ? surveyed.survey.series : null;
  return {
    name: fromOptions.name,
    sites,
    distances,
    engine,
    version: series !== null && engineFacts(engine).versionPattern.test(series) ? series : null,
    objective: { survive: options.survive, recoveryTimeMs, recoveryPointMs },
    dataBytes,
    changeBytesPerSecond: fromOptions.changeBytesPerSecond ?? rate,
    decisionMs: fromOptions.decisionMs,
    allowsUnprotectedWrites: options.allowUnprotectedWrites === true,
  };
}
