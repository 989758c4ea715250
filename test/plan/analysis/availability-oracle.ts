// A brute-force oracle for the availability analysis. It enumerates sets of sites and uses none of its formulas.
import type { Plan } from "../../../src/core/plan/plan.ts";

export function subsetsOf<T>(items: readonly T[]): T[][] {
  return items.reduce<T[][]>((all, item) => [...all, ...all.map((set) => [...set, item])], [[]]);
}

export interface OracleAnswer {
  readonly writes: "continue" | "failover" | "operator" | "none";
  readonly hasAllWrites: boolean;
}

export interface OracleSituation {
  /** The sites that reach each other. */
  readonly group: readonly string[];
  readonly primary: string | null;
  readonly reachesBackups: boolean;
}

/** The RPO for a site failure from which the generated plans may fail over with a loss. Their others are 0 or 1 ms. */
export const AMPLE_RPO_MS = 3_600_000;

/** Every set of sites whose acknowledgements complete a commit that starts at `origin`. */
function acknowledgementSets({ sites, strategy }: Plan, origin: string): string[][] {
  const regionOf = (site: string) => sites.find(({ name }) => name === site)?.region;
  const others = (strategy.candidates ?? sites.map(({ name }) => name)).filter((name) =>
    strategy.acknowledgeFrom === undefined ? name !== origin : regionOf(name) !== regionOf(origin),
  );
  const sets = subsetsOf(others).map((set) => [origin, ...set]);
  if (strategy.kind !== "distributed") return sets.filter((set) => set.length > strategy.acknowledgements);
  const needsMajority = strategy.consistency === "strong" || strategy.level === "QUORUM";
  return sets.filter((set) => !needsMajority || set.length > sites.length - set.length);
}

export function oracleFor(plan: Plan): (situation: OracleSituation) => OracleAnswer {
  const { sites, strategy, objectives } = plan;
  const names = sites.map(({ name }) => name);
  const sets = new Map(names.map((name) => [name, acknowledgementSets(plan, name)]));
  const setsOf = (origin: string) => sets.get(origin) ?? [];
  return ({ group, primary, reachesBackups }) => {
    const has = (name: string) => group.includes(name);
    const origins = primary === null ? names : [primary];
    const hasAllWrites = origins.every((origin) => setsOf(origin).every((set) => set.some(has)));
    const answer = (writes: OracleAnswer["writes"]) => ({ writes, hasAllWrites });
    const collectsAcknowledgements = (origin: string) => setsOf(origin).some((set) => set.every(has));
    if (strategy.kind === "distributed")
      return answer(group.some(collectsAcknowledgements) ? "continue" : "none");

    const commits = (origin: string) =>
      has(origin) &&
      (strategy.whenReplicaLost === "continue" || collectsAcknowledgements(origin)) &&
      (strategy.whenBehind === undefined || strategy.candidates.some((name) => name !== origin && has(name)));
    const voters = names.length === 2 ? [primary ?? ""] : names;
    const hasStore = voters.filter(has).length > voters.filter((name) => !has(name)).length;
    if (primary !== null && has(primary)) return answer(hasStore && commits(primary) ? "continue" : "none");
    // The longest log decides which site is promoted, so each of them must be able to commit.
    const successors = strategy.candidates.filter(has);
    if (successors.length === 0 || !successors.every(commits)) return answer("none");
    if (strategy.kind === "backup-restore" && !reachesBackups) return answer("none");
    if (!hasStore) return answer(names.length === 2 ? "operator" : "none");
    const mayLose = objectives.some(
      ({ survive, recoveryPointMs }) => survive === "site" && recoveryPointMs === AMPLE_RPO_MS,
    );
    return answer(strategy.trigger === "automatic" && (hasAllWrites || mayLose) ? "failover" : "operator");
  };
}
