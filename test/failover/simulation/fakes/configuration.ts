// The settings of the simulated database. Every value is valid, and none needs a restart.
import type { SettingChanges } from "../../../../src/core/failover/setting-changes.ts";
import { done } from "../../../../src/core/outcome.ts";
import type { EngineConfiguration } from "../../../../src/engines/contracts/engine.ts";
import { queryDatabase } from "./database-engine.ts";
import type { Machine } from "./machine.ts";
import type { Caller } from "./store-client.ts";

const TIMEOUT_MS = 1_000;
const PATH = "/outlast/database-settings";

export const settingsAt = ({ files }: Machine): Readonly<Record<string, string>> =>
  (files.get(PATH) ?? {}) as Record<string, string>;

export function simulatedConfiguration(caller: Caller): EngineConfiguration {
  const { machine } = caller.process;
  const query: EngineConfiguration["reload"] = (signal) =>
    queryDatabase(caller, machine.address, { signal, timeoutMs: TIMEOUT_MS }, (_server, reply) =>
      reply(done(undefined)),
    );
  return {
    reservedReason: () => null,
    check: async () => done({}),
    async write(changes: SettingChanges) {
      if (machine.diskError !== null) throw new Error(machine.diskError);
      const entries = Object.entries({ ...settingsAt(machine), ...changes });
      machine.files.set(PATH, Object.fromEntries(entries.filter(([, value]) => value !== null)));
    },
    writtenSettings: async () => settingsAt(machine),
    reload: query,
    values: async () => done(settingsAt(machine)),
    async current(signal) {
      const outcome = await query(signal);
      return outcome.kind === "done"
        ? done({ set: settingsAt(machine), room: {}, broken: null, version: "17.0" })
        : outcome;
    },
    installedVersion: async () => done("17.0"),
  };
}
