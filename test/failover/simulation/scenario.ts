// Chooses a run's layout, distances and settings, and writes them as a plan that the production parser accepts.
import type { FailoverStrategy, Plan } from "../../../src/core/plan/plan.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import type { Random } from "../../../src/platform/runtime/random.ts";

const LAYOUTS = {
  "three sites": { siteCount: 3, hasWitness: false },
  "five sites": { siteCount: 5, hasWitness: false },
  "two sites and a witness": { siteCount: 3, hasWitness: true },
  "two sites": { siteCount: 2, hasWitness: false },
} as const;

/** The round trip between the sites with these indexes, a < b. */
const DISTANCES = {
  near: (a: number) => (a === 0 ? 10 : 14),
  continental: (a: number, b: number) => 40 + 10 * ((a + 2 * b) % 5),
  "160 ms": () => 160,
  "one far site": (_a: number, b: number, siteCount: number) => (b === siteCount - 1 ? 280 : 10),
  intercontinental: (a: number, b: number) => [150, 200, 300][(a + b - 1) % 3] ?? 0,
} as const;

export interface Setup {
  readonly layout: keyof typeof LAYOUTS;
  readonly distance: keyof typeof DISTANCES;
  readonly strategy: Readonly<Record<string, unknown>>;
}

export interface Scenario extends Omit<Setup, "strategy"> {
  readonly plan: Plan<FailoverStrategy>;
  /** JSON. */
  readonly planText: string;
  readonly description: string;
  /** The run includes a routine operation, and the database has settings to manage. */
  readonly hasOperation: boolean;
  roundTripMs(a: string, b: string): number;
}

const SITE_NAMES = ["paris", "frankfurt", "london", "madrid", "oslo"];
export const RPO_MS = 3_000;
/** Without it, the tolerance is 5 s. */
export const SHORTEST = { tolerance: "500ms" } as const;

function chooseStrategy(random: Random, layout: Scenario["layout"]): Record<string, unknown> {
  const hasSpareStandby = layout === "three sites" || layout === "five sites";
  const replication =
    random.below(3) === 0
      ? {
          mode: "asynchronous",
          ...random.pick([{}, {}, { whenBehind: "throttle" }, { whenBehind: "block" }]),
        }
      : {
          mode: "synchronous",
          acknowledgements: layout === "five sites" ? random.pick([1, 2]) : 1,
          whenReplicaLost: random.below(hasSpareStandby ? 5 : 2) === 0 ? "continue" : "block",
        };
  return {
    ...replication,
    trigger: layout === "two sites" || random.below(10) === 0 ? "human" : "automatic",
    ...random.pick([SHORTEST, SHORTEST, {}, {}, { tolerance: "2s" }]),
  };
}

export function chooseSetup(random: Random): Setup {
  const layout = random.pick<Scenario["layout"]>([
    ...Array.from({ length: 5 }, () => "three sites" as const),
    "five sites",
    "two sites and a witness",
    "two sites and a witness",
    "two sites",
    "two sites",
  ]);
  const distance = random.pick<Scenario["distance"]>([
    ...Array.from({ length: 5 }, () => "near" as const),
    "continental",
    "continental",
    "160 ms",
    "one far site",
    "intercontinental",
  ]);
  return { layout, distance, strategy: chooseStrategy(random, layout) };
}

export function scenarioOf({ layout, distance, strategy }: Setup, hasOperation: boolean): Scenario {
  const { siteCount, hasWitness } = LAYOUTS[layout];
  const names = SITE_NAMES.slice(0, siteCount);
  const roundTripMs = (a: string, b: string) => {
    const indexes = [names.indexOf(a), names.indexOf(b)];
    return DISTANCES[distance](Math.min(...indexes), Math.max(...indexes), siteCount);
  };
  const spec = {
    sites: names.map((name, index) => ({
      name,
      region: name,
      address: `10.0.${index + 1}.1`,
      ...(hasWitness && index === siteCount - 1 && { witness: true }),
    })),
    links: names.flatMap((a, index) =>
      names.slice(index + 1).map((b) => ({ between: [a, b], roundTrip: `${roundTripMs(a, b)}ms` })),
    ),
    workload: { engine: "postgresql", databases: "yours" },
    strategy: { kind: "transaction-replication", ...strategy },
    objectives: [
      { survive: "site", rto: "15m", rpo: strategy["mode"] === "synchronous" ? "0s" : `${RPO_MS}ms` },
    ],
    probeFromSites: "never",
    balancer: {
      hostname: "shop.example.test",
      policy: { primarySecondary: hasWitness ? names.slice(0, -1) : names },
    },
  };
  const document = {
    apiVersion: "outlast.dev/v1alpha1",
    kind: "RecoveryPlan",
    metadata: { name: "shop" },
    spec,
  };
  const planText = JSON.stringify(document);
  const description = `${layout}, ${distance}, ${JSON.stringify(strategy)}`;
  return {
    layout,
    distance,
    plan: parseSimulatedPlan(planText),
    planText,
    description,
    hasOperation,
    roundTripMs,
  };
}

export function parseSimulatedPlan(text: string): Plan<FailoverStrategy> {
  const parsed = parsePlan(text, "simulation.yaml");
  if ("errors" in parsed) throw new Error(`the simulated plan is invalid: ${JSON.stringify(parsed.errors)}`);
  return parsed.plan as Plan<FailoverStrategy>;
}
