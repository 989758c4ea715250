// Prints the whole trace of one seed: sh scripts/run-node test/failover/simulation/replay.ts SEED [INCIDENT]
import { type IncidentName, INCIDENTS } from "./incidents.ts";
import { simulate } from "./simulate.ts";

const seed = Number(process.argv[2]);
const incidentName = process.argv[3] as IncidentName | undefined;
if (!Number.isInteger(seed) || (incidentName !== undefined && !Object.hasOwn(INCIDENTS, incidentName)))
  throw new RangeError(`usage: replay.ts SEED [${Object.keys(INCIDENTS).join("|")}]`);
const { trace, violation } = await simulate(seed, incidentName);
console.log(trace.join("\n"));
process.exitCode = violation === null ? 0 : 1;
