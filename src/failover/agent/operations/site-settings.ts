// Keeps this site's server in step with the shared settings, and reports its values and pending restarts.
import { HIDDEN_SETTING_VALUE, isSensitiveSetting } from "../../../core/failover/setting-changes.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { settingsPendingRestart } from "../../state-machine/operations/restart-rules.ts";
import { type ClusterState, readClusterState } from "./cluster-state.ts";
import {
  NO_CONFIGURATION_MESSAGE,
  type OperationRequestsOptions,
  STORE_UNAVAILABLE_MESSAGE,
} from "./requests.ts";
import { type SharedSettingsOptions, startSharedSettings } from "./shared-settings.ts";
import type { OperationStore, SharedSettings } from "./store.ts";

export type SiteSettingsOptions = Omit<OperationRequestsOptions, "store"> &
  Omit<SharedSettingsOptions, "configuration"> & { readonly observed: () => Reading<MemberObservation> };

const POLL_MS = 1_000;

export function startSiteSettings(
  options: SiteSettingsOptions,
  store: OperationStore,
  latest: () => SharedSettings | null,
) {
  const { site, configuration, clock, signal } = options;
  const apply =
    configuration === null ? async () => null : startSharedSettings({ ...options, configuration }, latest);
  let peerLimits: ClusterState["peerLimits"] = [null];

  function ownSettings() {
    const reading = options.observed();
    return reading.kind === "known" ? reading.value.settings : undefined;
  }

  /** The pending restarts that `outlast status` currently shows. */
  function reportedPendingRestart(): readonly string[] | null {
    const settings = ownSettings();
    return settings === undefined ? null : settingsPendingRestart(settings, peerLimits);
  }

  async function run(): Promise<void> {
    while (configuration !== null && !signal.aborted) {
      await apply();
      const exceedsOwnLimits = Object.values(ownSettings()?.room ?? {}).some(
        ({ has: running, wants: configured }) => running > configured,
      );
      peerLimits = exceedsOwnLimits ? (await readClusterState(options)).peerLimits : [null];
      await coalescedSleep(clock, POLL_MS, signal);
    }
  }

  async function describe(requestedNames: readonly string[], includeSecrets: boolean) {
    if (configuration === null) return { refused: NO_CONFIGURATION_MESSAGE };
    const shared = (await store.read(signal))?.settings;
    if (shared === undefined) return { refused: STORE_UNAVAILABLE_MESSAGE };
    const names =
      requestedNames.length > 0
        ? requestedNames
        : Object.keys(shared).filter((name) => shared[name]?.value !== null);
    const values = await configuration.values(names, signal);
    if (values.kind !== "done") return { refused: values.failure.what };
    const displayValue = (name: string, value: string | null = null) =>
      value !== null && !includeSecrets && isSensitiveSetting(name) ? HIDDEN_SETTING_VALUE : value;
    const pending = reportedPendingRestart()?.map((name) => name.toLowerCase()) ?? [];
    return {
      site,
      settings: names.toSorted().map((name) => ({
        name,
        value: displayValue(name, values.value[name]),
        configured: displayValue(name, shared[name]?.value),
        pendingRestart: pending.includes(name),
      })),
    };
  }

  return { apply, reportedPendingRestart, describe, run };
}
