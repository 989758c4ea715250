// Keeps track of the acknowledged writes that replication does not protect. The primary records them in the store, because only it
// can see them, and it is gone when a failover has to report its loss. Pure.
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { type Problem, unverified } from "../../../core/problem.ts";
import { expendableAdvice } from "../../../core/plan/expendable.ts";
import type { EngineKind } from "../../../core/plan/plan.ts";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { describeUnprotected } from "../../state-machine/data-loss/failover-loss.ts";
import { type BypassedCommits, trackBypassedCommits } from "./bypassed-commits.ts";

export interface UnprotectedWrites {
  /** What the store should record. */
  readonly names: readonly string[];
  readonly commits: BypassedCommits | null;
}

/**
 * `observed` is undefined until the engine has checked. The last name stays recorded until the voters have the commits that were made
 * before it disappeared.
 */
export function trackUnprotectedWrites(
  previous: UnprotectedWrites | null,
  observed: readonly string[] | undefined,
  { flushed, standbys }: Pick<ReplicationView, "flushed" | "standbys">,
  synchronousSet: SynchronousSet,
): UnprotectedWrites {
  const { unprotected: stored = [] } = synchronousSet;
  const names = observed ?? stored;
  const commits = trackBypassedCommits(
    previous?.commits ?? null,
    { flushed, standbys, bypass: { count: 0, isOngoing: names.length > 0 } },
    { ...synchronousSet, bypassed: stored.length > 0 || undefined },
  );
  return { commits, names: names.length === 0 && commits.requiredPosition !== null ? stored : names };
}

const POSTGRESQL_REMEDIES = {
  role: "run ALTER ROLE … RESET synchronous_commit, and reconnect the role's sessions",
  database: "run ALTER DATABASE … RESET synchronous_commit, and reconnect the database's sessions",
  subscription: "run ALTER SUBSCRIPTION … SET (synchronous_commit = on)",
  table: "run ALTER TABLE … SET LOGGED",
};
const MARIADB_REMEDIES = { table: "run ALTER TABLE … ENGINE=InnoDB" };

export function unprotectedProblems(
  names: readonly string[] | undefined,
  expendable: readonly string[],
  engine: EngineKind = "postgresql",
): Problem[] {
  if (names === undefined) return [];
  const remedies = Object.entries(engine === "mariadb" ? MARIADB_REMEDIES : POSTGRESQL_REMEDIES).flatMap(
    ([kind, remedy]) => (names.some((name) => name.startsWith(`${kind} `)) ? [remedy] : []),
  );
  const problem = unverified(
    "RPO_UNKNOWN",
    `the RPO is unknown, because ${describeUnprotected(names)}`,
    `${remedies.join("; ")}; or, ${expendableAdvice(expendable, names)}`,
  );
  return [problem];
}
