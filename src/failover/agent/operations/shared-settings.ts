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
type AppliedChanges = z.infer<typeof appliedChanges>;

export const APPLIED_SETTINGS_FILE = "settings-applied.json";
const REPEAT_REMEDY = "run 'outlast config set' or 'outlast config unset' for it again";

/** A forced recovery rebuilds the store from a copy, which may lack a change that some sites have applied and others have not. */
function lostChangeProblems(site: string, settings: SharedSettings, applied: AppliedChanges): Problem[] {
  const names = Object.keys(applied).filter((name) => settings[name] === undefined);
  if (names.length === 0) return [];
  const cause = `${site} has applied a change of ${names.join(", ")} that the rebuilt consensus store lacks, so other sites may not have it`;
  return [warning("SETTING_DIFFERS", cause, REPEAT_REMEDY)];
}

export function startSharedSettings(
  options: SharedSettingsOptions,
  /** Returns null until the store has been read. */
  latestSettings: () => SharedSettings | null,
): ApplySettings {
  const { site, configuration, member, problems, log, signal } = options;
  const file = join(options.dataDirectory, APPLIED_SETTINGS_FILE);
  const oneAtATime = serialQueue();

  async function apply(settings: SharedSettings, applied: AppliedChanges): Promise<string | null> {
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
    return [warning("SETTING_DIFFERS", cause, REPEAT_REMEDY)];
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
      if (settings === null) return null;
      try {
        const applied = appliedChanges.parse(JSON.parse((await currentHost().readText(file)) ?? "{}"));
        const reason = await apply(settings, applied);
        problems.report("settings", [
          ...(reason === null ? await overrideProblems(settings) : [notApplied(reason)]),
          ...lostChangeProblems(site, settings, applied),
        ]);
        return reason;
      } catch (cause) {
        // A full or failing disk is reported, and must not stop the agent.
        problems.report("settings", [notApplied(errorMessage(cause))]);
        return errorMessage(cause);
      }
    });
}
