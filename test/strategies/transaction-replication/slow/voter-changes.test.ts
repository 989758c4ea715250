// Changes the synchronous standbys of a running cluster with user databases. The rig makes the assertions.
import { test } from "node:test";
import { runRig } from "../../../support/rig/run-rig.ts";

async function runScenario(engine: "postgresql" | "mariadb", name: string): Promise<void> {
  await runRig("test/strategies/transaction-replication/rigs/voter-changes-rig.ts", [name], 600_000, engine);
}

for (const engine of ["postgresql", "mariadb"] as const)
  test(`${engine}: once acknowledgeFrom is switched on, the neighbour completes no commit`, () =>
    runScenario(engine, "block"));

test("mariadb: with continue, the primary goes on with its neighbour or alone, and the dropped voter returns", () =>
  runScenario("mariadb", "continue"));

test("mariadb: a replica whose applier is blocked still acknowledges commits when the other one fails", () =>
  runScenario("mariadb", "slow-replay"));

test("mariadb: a replica that is slow to reconnect is not added and removed forever", () =>
  runScenario("mariadb", "slow-reconnect"));
