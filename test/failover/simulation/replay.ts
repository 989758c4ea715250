// Prints the whole trace of one seed: sh scripts/run-node test/failover/simulation/replay.ts SEED
import { simulate } from "./simulate.ts";

const seed = Number(process.argv[2]);
if (!Number.isInteger(seed)) throw new RangeError("usage: replay.ts SEED");
const { trace, violation } = await simulate(seed);
console.log(trace.join("\n"));
process.exitCode = violation === null ? 0 : 1;
