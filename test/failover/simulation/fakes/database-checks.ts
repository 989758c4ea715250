// The readiness checks of the simulated database (src/engines/contracts/checks.ts). They see only `Machine.fileDamage`, which
// stops new sessions and leaves the open ones, those of the agent and of the run's writer, working.
import { storageDamageProblem } from "../../../../src/core/failover/storage-damage.ts";
import type { DatabaseDamage, EngineChecks } from "../../../../src/engines/contracts/engine.ts";
import { databaseAt } from "./database-server.ts";
import type { Machine } from "./machine.ts";

const DAMAGE: DatabaseDamage = {
  cause: "database shop cannot be opened",
  databases: ["shop"],
  isConfirmed: true,
  lostIds: [],
};
/** The agent looks a listener up in the real /proc, which never has this entry. */
const NO_PID = 0;

export function simulatedDatabaseChecks(machine: Machine): EngineChecks {
  let damage: DatabaseDamage | null = null;
  async function openDatabases() {
    if (databaseAt(machine) !== undefined) damage = machine.fileDamage === "database" ? DAMAGE : null;
    return damage === null ? [] : [storageDamageProblem({ cause: damage.cause, hasLostFiles: false })];
  }
  return {
    listenerPid: async () => (databaseAt(machine) === undefined ? null : NO_PID),
    async examine(write) {
      if (machine.fileDamage === "server")
        return { kind: "damaged", cause: "a shared catalog is unreadable", hasLostFiles: false };
      const writeError = write && machine.fileDamage === "writes" ? "Input/output error" : null;
      return { kind: "examined", problems: [], writeError, processes: [], walHolders: [] };
    },
    databases: {
      examine: openDatabases,
      examineAll: openDatabases,
      examineNamed: openDatabases,
      damage: () => damage,
      listedIds: () => null,
    },
    standbys: {
      logIn: async () => ({ kind: "answered", problems: [] }),
      restartProblems: async () => [],
      directories: async () => [],
    },
    testRunCommand: (program) => [program],
  };
}
