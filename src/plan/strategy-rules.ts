// Rules that join engine, strategy and objectives: which engine has which strategy, which versions there are, and whether
// what is left after the loss that an objective names can still commit, or lose nothing.
import { schemesOf } from "../backups/table.ts";
import {
  dataSites,
  isEventual,
  isPromotable,
  isYours,
  oneSiteVotes,
  strategyName,
  type FailureDomain,
  type Plan,
  type TransactionReplication,
} from "../domain/plan.ts";
import { leaseMs, leaseOf, timingProblems } from "../domain/lease-timings.ts";
import { factsOf } from "../engines/table.ts";
import type { Remark } from "./name-rules.ts";
import type { PlanDocument } from "./schema.ts";
import { formatDurationMs as show } from "./units.ts";
import { programRules } from "./program-rules.ts";
import { volumeRules } from "./volume-rules.ts";

const error = (path: Remark["path"], message: string): Remark => ({ level: "error", path, message });
const warning = (path: Remark["path"], message: string): Remark => ({ level: "warning", path, message });

export function strategyRules(plan: Plan, spec: PlanDocument["spec"]): Remark[] {
  const { engine } = plan.workload;
  const facts = factsOf(plan);
  const remarks = programRules(plan, spec);
  if (remarks.some(({ level }) => level === "error")) return remarks;
  if (plan.strategy.kind !== facts.strategy)
    return [
      error(
        ["spec", "strategy", "kind"],
        `${engine} replicates by ${facts.strategy}, not by ${strategyName(plan.strategy)}${isEventual(plan) && engine === "postgresql" ? "; two that both take writes are the engine postgresql-pair" : ""}`,
      ),
    ];
  if (plan.workload.version !== null && !facts.version.test(plan.workload.version))
    remarks.push(
      error(
        ["spec", "workload", "version"],
        `expected a version of ${engine} ${facts.versions}, got "${plan.workload.version}"`,
      ),
    );
  remarks.push(...yoursRules(plan));
  if (plan.strategy.kind !== "transaction-replication" || facts.strategy !== plan.strategy.kind)
    return remarks;
  for (const key of ["heartbeat", "electionTimeout"] as const)
    if (spec.workload[key] !== undefined)
      remarks.push(error(["spec", "workload", key], `${engine} elects nobody: leave it out`));
  if (
    spec.strategy.kind === "transaction-replication" &&
    spec.strategy.mode === "asynchronous" &&
    spec.strategy.acknowledgements !== undefined
  )
    remarks.push(
      error(["spec", "strategy", "acknowledgements"], "an asynchronous commit waits for none: leave it out"),
    );
  const most = facts.acknowledgementsMax;
  if (most !== null && plan.strategy.acknowledgements > most)
    remarks.push(
      error(
        ["spec", "strategy", "acknowledgements"],
        `a commit of ${engine} waits for ${counted(most)} at most, any one of those that stream: write ${most}, or use another engine`,
      ),
    );
  const { whenReplicaLost, whenBehind } = plan.strategy;
  for (const [key, value, asked] of [
    ["whenReplicaLost", whenReplicaLost, "continue"],
    ["whenBehind", whenBehind, "throttle"],
  ] as const)
    if (value === asked && !facts.changesWaiting && plan.strategy.volume === undefined)
      remarks.push(
        error(
          ["spec", "strategy", key],
          `${asked} turns waiting commits off and on, which is not built for ${engine}: write block`,
        ),
      );
  return [
    ...remarks,
    ...volumeRules(plan, spec),
    ...leaseRules(plan.strategy),
    ...replicationRules(plan, plan.strategy),
  ];
}

/** Clients come to the database itself: at its port, and the agent says whether its site can serve them. */
function yoursRules(plan: Plan): Remark[] {
  if (!isYours(plan) || isEventual(plan)) return []; // eventual-rules.ts
  const { engine } = plan.workload;
  const facts = factsOf(plan);
  const port =
    plan.workload.program?.port ?? (facts.strategy === "transaction-replication" ? facts.yoursAt : undefined);
  if (port === undefined)
    return [
      error(
        ["spec", "workload", "databases"],
        `${engine} holds the ledger's data only: leave it out, or use postgresql`,
      ),
    ];
  const remarks: Remark[] = [];
  if (plan.balancer.port !== port)
    remarks.push(
      error(
        ["spec", "balancer", "port"],
        `clients connect to ${engine} itself, at ${port} on every site: leave the port out`,
      ),
    );
  if (plan.balancer.check.kind === "tcp")
    remarks.push(
      error(
        ["spec", "balancer", "health", "tcp"],
        "a port that is open does not say whether the site can commit, and the agents do: leave tcp out",
      ),
    );
  return remarks;
}

const counted = (count: number): string => (count === 1 ? "1 site" : `${count} sites`);

const promotableNames = (plan: Plan): string[] =>
  dataSites(plan)
    .filter(isPromotable)
    .map(({ name }) => name);

/** What the worst loss of such a failure domain leaves, of each kind. */
function left(domain: FailureDomain, plan: Plan) {
  const groups = new Map<string, { voters: number; data: number }>();
  for (const site of plan.sites) {
    const { name, region } = site;
    const key = domain === "region" ? region : name;
    const group = groups.get(key) ?? { voters: 0, data: 0 };
    group.voters += 1;
    if (site.witness !== true && isPromotable(site)) group.data += 1;
    groups.set(key, group);
  }
  const all = [...groups.values()];
  return {
    voters: plan.sites.length - Math.max(...all.map(({ voters }) => voters)),
    data: promotableNames(plan).length - Math.max(...all.map(({ data }) => data)),
  };
}

/**
 * An agent may promote any promotable site, so all of them are candidates; the list says in which order. Names that are wrong have
 * an error of their own.
 */
function candidateRules(plan: Plan, { candidates }: TransactionReplication): Remark[] {
  const holders = promotableNames(plan);
  const missing = holders.filter((name) => !candidates.includes(name));
  if (missing.length === 0 || candidates.some((name) => !holders.includes(name))) return [];
  return [
    error(
      ["spec", "strategy", "candidates"],
      `${missing.join(" and ")} ${missing.length === 1 ? "has" : "have"} data and may become primary, too: name every site with data, the preferred one first, or leave the key out`,
    ),
  ];
}

/** What is said of a replica's loss, and of one that is behind, where it means something. */
function replicaRules(plan: Plan, strategy: TransactionReplication): Remark[] {
  const at = (key: string) => ["spec", "strategy", key];
  const { acknowledgements, whenReplicaLost, whenBehind } = strategy;
  const remarks: Remark[] = [];
  if (acknowledgements === 0 && whenReplicaLost !== undefined)
    remarks.push(
      error(
        at("whenReplicaLost"),
        "an asynchronous commit waits for no replica: leave it out, or whenBehind",
      ),
    );
  if (whenBehind === undefined) return remarks;
  if (acknowledgements > 0)
    return [
      ...remarks,
      error(
        at("whenBehind"),
        "a synchronous commit has a replica's acknowledgement, however far others are behind: leave it out, or whenReplicaLost",
      ),
    ];
  const lifeMs = leaseMs(leaseOf(strategy));
  const leastMs = 2 * lifeMs;
  if (!plan.objectives.some(({ survive }) => survive === "site"))
    remarks.push(error(at("whenBehind"), "no objective says how far: write one with survive: site"));
  for (const [index, { survive, recoveryPointMs }] of plan.objectives.entries())
    if (survive === "site" && recoveryPointMs > 0 && recoveryPointMs < leastMs)
      remarks.push(
        error(
          ["spec", "objectives", index, "recoveryPoint"],
          `${show(recoveryPointMs)} can't be kept by whenBehind: ${whenBehind}; a lost primary acknowledges for up to ${show(lifeMs)} more, so write ${show(leastMs)} or more`,
        ),
      );
  return remarks;
}

const leaseRules = (strategy: TransactionReplication): Remark[] =>
  timingProblems(leaseOf(strategy), strategy.storeDisk === "own").map((problem) =>
    error(["spec", "strategy", "lease"], problem),
  );

function replicationRules(plan: Plan, strategy: TransactionReplication): Remark[] {
  const { acknowledgements: count, trigger, whenReplicaLost } = strategy;
  const others = promotableNames(plan).length - 1;
  const excluded = others + 1 < dataSites(plan).length;
  if (excluded && others < 1) return []; // standby-rules.ts
  const withData = excluded
    ? " without promote: never or applyDelay"
    : others + 1 < plan.sites.length
      ? " with data"
      : "";
  if (count > others)
    return [
      error(
        ["spec", "strategy", "acknowledgements"],
        `a commit can't wait for ${count} other ${count === 1 ? "site" : "sites"}: there ${others === 1 ? "is" : "are"} ${others}${withData}`,
      ),
    ];
  const objectives = plan.objectives.flatMap((objective, index): Remark[] => {
    const at = (key: string) => ["spec", "objectives", index, key];
    const remarks: Remark[] = [];
    const rest = left(objective.survive, plan);
    if (count === 0 && objective.recoveryPointMs === 0)
      remarks.push(
        error(
          at("recoveryPoint"),
          "an asynchronous commit is acknowledged before any other site has it, so its loss can't be excluded: write a time over 0s, or mode: synchronous",
        ),
      );
    if (rest.data < 1)
      remarks.push(
        error(
          at("survive"),
          `after the loss of one ${objective.survive} no site${excluded ? withData : " with data"} is left to be primary`,
        ),
      );
    if (rest.data - 1 < count && whenReplicaLost !== "continue") {
      const what = `after the loss of one ${objective.survive} ${counted(rest.data)}${withData} ${rest.data === 1 ? "is" : "are"} left, and a commit waits for ${count} besides the primary: nothing could be committed`;
      remarks.push(
        whenReplicaLost === "block"
          ? warning(at("recoveryTime"), `${what} until a replica is back, as whenReplicaLost: block asks for`)
          : error(
              at("survive"),
              `${what}; write whenReplicaLost: continue (commits wait for those that are left, if need be for nobody), whenReplicaLost: block (they wait), or add a site`,
            ),
      );
    }
    const majority = Math.floor(plan.sites.length / 2) + 1;
    // Of two sites the one that is left goes on when a person says so.
    const person = trigger === "human" && oneSiteVotes(plan);
    if (rest.voters < majority && !person)
      remarks.push(
        error(
          at("survive"),
          `after the loss of one ${objective.survive} ${rest.voters} of ${counted(plan.sites.length)} ${rest.voters === 1 ? "is" : "are"} left, and ${trigger === "automatic" ? `only a majority (${majority}) decides by itself` : `without a majority of the store (${majority}) nobody serves, and no person can decide either`}: add a site that only votes (witness: true), or one with data${oneSiteVotes(plan) ? ", or let a person decide (trigger: human)" : ""}`,
        ),
      );
    if (trigger === "human" && objective.recoveryTimeMs < HUMAN_MS)
      remarks.push(
        warning(
          at("recoveryTime"),
          `${show(objective.recoveryTimeMs)} counts from the decision of a human, who is not as quick`,
        ),
      );
    return remarks;
  });
  return [
    ...candidateRules(plan, strategy),
    ...replicaRules(plan, strategy),
    ...coldRules(plan, strategy),
    ...objectives,
  ];
}

/** Where the other sites have nothing until a backup is restored there. */
function coldRules(
  { workload: { engine }, backup, objectives }: Plan,
  { copies }: TransactionReplication,
): Remark[] {
  if (copies !== "backups") return [];
  const kind = ["spec", "strategy", "kind"];
  if (backup === undefined)
    return [error(kind, "there is nothing to restore: write spec.backup (docs/backup.md)")];
  const schemes = schemesOf(engine);
  if (!schemes.some((scheme) => backup.source.trim().toLowerCase().startsWith(`${scheme}:`)))
    return [
      error(
        ["spec", "backup", "source"],
        `the cold site runs ${engine} and needs backups of that: write ${schemes[0]}://…`,
      ),
    ];
  return objectives.flatMap(({ recoveryPointMs }, index) =>
    recoveryPointMs >= backup.recoveryPointMs
      ? []
      : [
          error(
            ["spec", "objectives", index, "recoveryPoint"],
            `what has left the site may be ${show(backup.recoveryPointMs)} old (spec.backup.recoveryPoint): write that or more, or use transaction-replication`,
          ),
        ],
  );
}

/** Nobody is called, looks and decides in less. */
const HUMAN_MS = 60_000;
