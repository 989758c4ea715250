// Determines whether a plan, and a drill's clients, can run in a lab's Kubernetes clusters. Pure.
import type { Failure } from "../../../core/outcome.ts";
import { dataSites, hasUserDatabases, type Plan } from "../../../core/plan/plan.ts";
import { engineFacts } from "../../../engines/table.ts";
import { drillNeedsBackups } from "../lab/backups/needs-backups.ts";
import type { LabFault } from "../lab/faults/fault.ts";

const unsupported = (what: string, next: string): Failure => ({
  code: "NOT_FOR_CLUSTERS",
  definite: true,
  what,
  where: "Kubernetes lab",
  next,
});

/** Returns null if the plan is supported. */
export function checkClusterPlanSupport(plan: Plan): Failure | null {
  const { workload, backup, balancer, eastWest, regions } = plan;
  const [unsupportedKey] = [
    ...(engineFacts(workload.engine).imagePackages === undefined && workload.program?.claims === undefined
      ? [`engine: ${workload.engine}`]
      : []),
    ...(drillNeedsBackups(plan, {}) ? [`kind: ${plan.strategy.kind}`] : []),
    // Only user databases can have a role for backups.
    ...(backup === undefined || hasUserDatabases(plan) ? [] : ["backup' but not 'databases: yours"]),
    ...(balancer.dnsProviders === undefined ? [] : ["dns.providers"]),
  ];
  if (unsupportedKey !== undefined)
    return unsupported(
      `plans with '${unsupportedKey}' are not supported with --kubernetes`,
      "run the lab without --kubernetes, or use examples/east-west.yaml or examples/etcd.yaml",
    );
  const regionWithoutSite = regions.find(({ name }) =>
    dataSites(plan).every(({ region }) => region !== name),
  );
  if (eastWest === undefined || regionWithoutSite === undefined) return null;
  return unsupported(
    `the client region ${regionWithoutSite.name} has no data site, but with eastWest the clients run in the sites' clusters`,
    "drill a copy of the plan without that region, or run the lab without --kubernetes",
  );
}

/** Returns null if a lab of this plan's clusters can inject the fault. */
export function checkClusterFaultSupport(
  { eastWest, workload }: Pick<Plan, "eastWest" | "workload">,
  {
    kind,
    needs,
    movesPod,
    domain,
    takesProcess,
  }: Pick<LabFault, "takesProcess" | "kind" | "needs" | "movesPod" | "domain">,
): Failure | null {
  if (needs === "backups" || domain !== undefined)
    return unsupported(`${kind} is not supported with --kubernetes`, "run the drill without --kubernetes");
  const { program } = workload;
  if (program?.claims !== undefined && takesProcess === true)
    return unsupported(
      `${kind} needs a process that Outlast runs, but Kubernetes runs this application`,
      "run lose-site instead",
    );
  // The site accepts connections without a pod, so a probe would miss part of the outage.
  if (program?.claims !== undefined && program.clients === undefined)
    return unsupported(
      "a drill of claims needs commands that write and read",
      "add spec.workload.program.clients, as in examples/replicated-claims/plan.yaml",
    );
  if (program === undefined && hasUserDatabases({ workload }))
    return {
      code: "DRILL_NEEDS_THE_LEDGER",
      definite: true,
      what: "with --kubernetes, the lab cannot install its sample application in user databases",
      where: "spec.workload.databases",
      next: "run the drill without --kubernetes, or drill a copy of the plan without this key",
    };
  return movesPod === true && eastWest === undefined
    ? unsupported(
        `${kind} moves a site to another node, but a site on the host network is bound to its node`,
        "add spec.eastWest to the plan, as in examples/east-west.yaml",
      )
    : null;
}

/** Returns null if clients of these profiles can reach the workload. `inClusters` means that they use its Service. */
export function checkProfileSupport(profiles: readonly string[], inClusters: boolean): Failure | null {
  const unsupportedProfile = profiles.find((profile) => (profile === "service") !== inClusters);
  if (unsupportedProfile === undefined) return null;
  return unsupported(
    inClusters
      ? `the client profile ${unsupportedProfile} cannot reach sites in pod networking, whose clients use the plan's Service`
      : "the client profile service needs --kubernetes and a plan with eastWest",
    "omit --profiles",
  );
}
