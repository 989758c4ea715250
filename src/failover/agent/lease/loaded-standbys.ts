// Tracks from which log position on the engine certainly applies its configured synchronous standbys. A changed setting
// reaches the WAL senders first, and the backends later.
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { sendersUseConfiguredNames } from "./synchronous-set-decision.ts";

export interface LoadedStandbys {
  /**
   * Takes each observation. If `needsBackends`, the setting counts only once all backends know it. Until then no step
   * may be planned, because only a position from a later observation is usable.
   */
  observe(replication: ReplicationView, needsBackends: boolean): "plan" | "wait" | "checkpoint";
  /**
   * PostgreSQL's checkpointer informs the backends, and it reloads its settings before starting a requested checkpoint, so
   * they know the setting once that checkpoint has completed.
   */
  recordCheckpoint(): void;
  /** The primary's position when the setting was first seen to apply, or null if it does not yet. */
  position(): number | null;
}

/** Start a new tracker whenever the agent changes the setting. */
export function trackLoadedStandbys(): LoadedStandbys {
  /** The engine's synchronous set as text, and the primary's position when all WAL senders were first seen using it. */
  let loadedConfig: { readonly config: string; readonly position: number } | null = null;
  /** The set that all WAL senders used at the previous observation, or null if they disagreed. */
  let senderConfig: string | null = null;
  /** The set that all backends certainly use, because a checkpoint completed after the senders had loaded it. */
  let backendConfig: string | null = null;

  return {
    position: () => loadedConfig?.position ?? null,
    recordCheckpoint() {
      backendConfig = senderConfig;
    },
    observe(replication, needsBackends) {
      const engineConfig = JSON.stringify(replication.acknowledgement);
      const previousSenderConfig = senderConfig;
      senderConfig = sendersUseConfiguredNames(replication) ? engineConfig : null;
      if (senderConfig === null) loadedConfig = null;
      else if (loadedConfig?.config !== engineConfig) {
        if (needsBackends && backendConfig !== engineConfig)
          return previousSenderConfig === engineConfig ? "checkpoint" : "wait";
        loadedConfig = { config: engineConfig, position: replication.flushed };
      }
      return "plan";
    },
  };
}
