// The parts of the contract that are the same for most strategies.
import { dataSites, type Plan } from "../../core/plan/plan.ts";
import type { EngineFacts, DrillRules, StrategyPorts, HostRequirements } from "../contract.ts";

/** The ports that follow from the engine alone. */
export function enginePorts(
  { workload }: Plan,
  facts: EngineFacts,
): Pick<StrategyPorts, "directClientPort" | "memberPorts" | "readerPorts" | "replication" | "reservedPorts"> {
  const purpose = `${workload.engine} replication`;
  if (facts.strategy === "distributed")
    return {
      directClientPort: null,
      memberPorts: facts.ports,
      readerPorts: [],
      replication: { ports: facts.ports, purpose },
      reservedPorts: [],
    };
  return {
    directClientPort: workload.program?.port ?? facts.userDatabasePort ?? null,
    memberPorts: [facts.replicationPort],
    readerPorts: [facts.readOnlyPort],
    replication: { ports: [facts.replicationPort], purpose },
    reservedPorts: [[facts.replicationPort, `for ${purpose}`]],
  };
}

/** The engine keeps its data in an ordinary directory. */
export const PLAIN_HOST: HostRequirements = {
  storeEngines: [],
  mountsBlockDevices: false,
  requiredTools: async () => [],
  storageObstacle: async () => null,
};

type OwnDrillRules = "guarantee" | "criteria" | "writableSites" | "redundancyGaps" | "isReportedSince";

/** Every drill applies, and every data site runs an engine with all the data. */
export function commonDrillRules(plan: Plan): Omit<DrillRules, OwnDrillRules> {
  const sites = dataSites(plan).map(({ name }) => name);
  return {
    restoresBackups: false,
    faultRefusal: () => null,
    partitionTableObstacle: null,
    regionLossObstacle: null,
    majorityLossObstacle: "the workload has no primary whose recovery could be forced",
    partitionPivotSite: (leader) => leader,
    loadSettings: {},
    hasSingleValue: () => true,
    readBackSites: () => sites,
    replicaSites: (primary) => sites.filter((site) => site !== primary),
    withReplicationPaused: () => plan,
  };
}
