// The simulated database passes the conformance tests of the real engines.
import { describe } from "node:test";
import { conformanceTests } from "../../engines/conformance.ts";
import { simulatedDatabases } from "./fakes/standalone.ts";

describe("conformance of the simulated database", () =>
  conformanceTests({ ...simulatedDatabases(), version: null, net: 0, extent: "all" }));
