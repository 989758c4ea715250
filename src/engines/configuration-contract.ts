// How the configuration of one site's server is checked, changed and reloaded.
import type { Outcome } from "../domain/outcome.ts";
import type { SettingChanges } from "../domain/setting-changes.ts";
import type { SiteSettings } from "./member-contract.ts";

export interface EngineConfiguration {
  /** Why this setting cannot be changed; null: it can. */
  whyReserved(name: string): string | null;
  /**
   * Checks that the server would accept its files with these changes, and would start with them. Changes nothing, and works while the server
   * is down. Returns the values that unset settings would fall back to.
   */
  check(changes: SettingChanges, signal: AbortSignal): Promise<Outcome<SettingChanges>>;
  /** Writes the changes for the next reload or start. Idempotent. */
  write(changes: SettingChanges): Promise<void>;
  /** What `write`, or the user by the same means, has written. */
  written(): Promise<Readonly<Record<string, string>>>;
  /** Done when the server has read its files again. */
  reload(signal: AbortSignal): Promise<Outcome>;
  /** The values in effect; null: there is no such setting. */
  values(names: readonly string[], signal: AbortSignal): Promise<Outcome<SettingChanges>>;
  /** As `Observation.settings`, but not cached; and the version of the running server. */
  current(signal: AbortSignal): Promise<Outcome<SiteSettings & { readonly version: string }>>;
  /** The version that the next start would run. */
  installedVersion(signal: AbortSignal): Promise<Outcome<string>>;
}
