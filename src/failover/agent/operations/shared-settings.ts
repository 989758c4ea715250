// Applies the settings in the store to this site's server. Each change is applied once, even if the site was down when
// it was made. A later ALTER SYSTEM on this site is the user's decision: it is reported, not undone.
import { join } from "node:path";
import * as z from "zod";
import { type Problem, warning } from "../../../core/problem.ts";
import type { EngineConfiguration } from "../../../engines/contracts/engine.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { DataMember } from "../member/data-member.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import type { SharedSettings } from "./store.ts";
import { currentHost } from "../../host.ts";

export interface SharedSettingsOptions {
  readonly site: string;
  readonly dataDirectory: string;
  readonly configuration: EngineConfiguration;
  readonly member: Pick<DataMember, "hasData">;
  readonly problems: ProblemBoard;
  readonly log: Log;
  readonly signal: AbortSignal;
}

/**
 * Applies the newest settings that the agent has read. Returns why the server does not have them yet, or null if it
 * does.
 */
export type ApplySettings = () => Promise<string | null>;

/** Setting name → id of the change that this site has applied. */
const appliedChanges = z.record(z.string(), z.string());

export function startSharedSettings(
  options: SharedSettingsOptions,
  latestSettings: () => SharedSettings,
): ApplySettings {
  const { site, configuration, member, problems, log, signal } = options;
  const file = join(options.dataDirectory, "settings-applied.json");
  const oneAtATime = serialQueue();

  async function apply(settings: SharedSettings): Promise<string | null> {
    const applied = appliedChanges.parse(JSON.parse((await currentHost().readText(file)) ?? "{}"));
    const pendingChanges = Object.entries(settings).filter(([name, { change }]) => applied[name] !== change);
    if (pendingChanges.length === 0) return null;
    if (!(await member.hasData())) return "the site has no data directory yet";
    // A rewind or a reseed can replace the file while the server is down, so a change counts as applied only after a reload.
    await configuration.write(Object.fromEntries(pendingChanges.map(([name, { value }]) => [name, value])));
    const reloaded = await configuration.reload(signal);
    if (reloaded.kind !== "done") return reloaded.failure.what;
    const changes = Object.fromEntries(pendingChanges.map(([name, { change }]) => [name, change]));
    await currentHost().writeFileAtomic(file, JSON.stringify({ ...applied, ...changes }));
    log.info(`applied the change of ${Object.keys(changes).join(", ")} from 'outlast config'`);
    return null;
  }

  async function overrideProblems(settings: SharedSettings): Promise<Problem[]> {
    const setEntries = Object.entries(settings).filter(([, { value }]) => value !== null);
    if (setEntries.length === 0 || !(await member.hasData())) return [];
    const written = await configuration.writtenSettings();
    const names = setEntries.filter(([name, { value }]) => written[name] !== value).map(([name]) => name);
    if (names.length === 0) return [];
    const cause = `${names.join(", ")} was changed on ${site} after 'outlast config set', for example by ALTER SYSTEM`;
    const remedy = "run 'outlast config set' or 'outlast config unset' for it again";
    return [warning("SETTING_DIFFERS", cause, remedy)];
  }

  const notApplied = (reason: string): Problem =>
    warning(
      "SETTING_NOT_APPLIED",
      `${site} has not applied a change from 'outlast config' yet: ${reason}`,
      "remove the cause; the agent retries every second",
    );

  return () =>
    oneAtATime(async () => {
      const settings = latestSettings();
      if (Object.keys(settings).length === 0) return null;
      try {
        const reason = await apply(settings);
        problems.report(
          "settings",
          reason === null ? await overrideProblems(settings) : [notApplied(reason)],
        );
        return reason;
      } catch (cause) {
        // A full or failing disk is reported, and must not stop the agent.
        problems.report("settings", [notApplied(errorMessage(cause))]);
        return errorMessage(cause);
      }
    });
}
