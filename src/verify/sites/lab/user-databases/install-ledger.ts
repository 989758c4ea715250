// Installs the ledger in a lab's new user databases, as an administrator would: its roles and tables at the primary, and
// its access rules at every site.
import type { LedgerInstaller } from "../../../../engines/contracts/engine.ts";
import { engineDirectoryOnVolume } from "../../../../storage/volumes/member/layout.ts";
import { strategyOf } from "../../../../strategies/table.ts";
import { hostDiskPath } from "../../../lab/supervisor/supervisor.ts";
import { labHostOf, labSitesNetwork, type LabTopology } from "../../../lab/topology.ts";
import { type LabWatcher, waitUntilServing } from "../../engine/watch.ts";
import type { LabDrillContext } from "../request.ts";

const INSTALLED_WITHIN_MS = 30_000;

export const memberDirectoryOnHost = (topology: LabTopology, site: string): string =>
  `${hostDiskPath(labHostOf(topology, site))}/agent/member`;

/** A volume is mounted only in its host's mount namespace, so the path leads through the agent's process. */
async function directoryOnVolume({ lab, topology, signal }: LabDrillContext, site: string): Promise<string> {
  const { places } = await lab.call("status", {}, signal);
  const pid = places.find(({ name }) => name === site)?.processes.find(({ name }) => name === "agent")?.pid;
  if (pid == null) throw new RangeError(`the agent of ${site} is not running`);
  return lab.pathOf(`/proc/${pid}/root${engineDirectoryOnVolume(memberDirectoryOnHost(topology, site))}`);
}

/** Resolves to the primary's site once the lab serves. */
export async function installLedger(
  installer: LedgerInstaller,
  watch: LabWatcher,
  context: LabDrillContext,
): Promise<string> {
  const { lab, topology, plan, signal, onProgress } = context;
  const memberDirectoryOf = (site: string) => lab.pathOf(memberDirectoryOnHost(topology, site));
  await waitUntilServing(watch, context, () => watch.currentView().leader !== null);
  const primary = watch.currentView().leader ?? "";
  onProgress({ kind: "phase", phase: "creating the databases" });
  const deadline = AbortSignal.any([signal, AbortSignal.timeout(INSTALLED_WITHIN_MS)]);
  const { drillRules, hostRequirements } = strategyOf(plan);
  const isOnVolume = hostRequirements.mountsBlockDevices;
  const directory = isOnVolume ? await directoryOnVolume(context, primary) : memberDirectoryOf(primary);
  await installer.install?.(directory, labSitesNetwork(plan), deadline);
  await waitUntilServing(watch, context);
  // The standbys exist by now. Cold sites get the rules with the backup, and a volume holds them.
  for (const standby of isOnVolume ? [] : drillRules.replicaSites(primary))
    await installer.addAccessRules?.(memberDirectoryOf(standby), labSitesNetwork(plan));
  return primary;
}
