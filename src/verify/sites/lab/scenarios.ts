// The table of scenarios, named after their fault.
import { definiteError } from "../../../core/outcome.ts";
import type { LabFault } from "./faults/fault.ts";
import { deleteCluster, forceDeletePod, freezeApiServer, replaceNode } from "./faults/clusters.ts";
import { partitionOneWay, partitionPair, isolateSite } from "./faults/partitions.ts";
import { diskFull, lossyLink, slowClientLink, slowLink } from "./faults/degrade.ts";
import { loseEverything, loseMajority, loseRegion, loseSite, loseSiteWithDisks } from "./faults/lose-site.ts";
import { corruptPage, deleteBackups, deleteEverything, overwriteEverything } from "./faults/mistakes.ts";
import { powerLoss, powerLossAll } from "./faults/power-loss.ts";
import { freezeAgent, freezeMember, killAgent, killMember } from "./faults/processes.ts";
import { loseShard } from "./faults/shards.ts";

const ALL: readonly LabFault[] = [
  loseSite,
  loseSiteWithDisks,
  loseRegion,
  loseMajority,
  loseEverything,
  powerLoss,
  powerLossAll,
  isolateSite,
  partitionPair,
  partitionOneWay,
  slowLink,
  slowClientLink,
  lossyLink,
  diskFull,
  killMember,
  freezeMember,
  loseShard,
  killAgent,
  freezeAgent,
  deleteEverything,
  overwriteEverything,
  deleteBackups,
  corruptPage,
  deleteCluster,
  freezeApiServer,
  replaceNode,
  forceDeletePod,
];

export const DRILL_SCENARIOS: ReadonlyMap<string, LabFault> = new Map(
  ALL.map((fault) => [fault.kind, fault]),
);

/** Throws SCENARIO_UNKNOWN (exit 2). */
export function scenarioNamed(name: string): LabFault {
  const scenario = DRILL_SCENARIOS.get(name);
  if (scenario !== undefined) return scenario;
  throw definiteError(
    "SCENARIO_UNKNOWN",
    2,
    `unknown scenario "${name}"`,
    "outlast drill run SCENARIO",
    `choose one of: ${[...DRILL_SCENARIOS.keys()].join(", ")}`,
  );
}
