// The safety invariants of states and of transitions.
import type { ClusterView } from "../../../src/failover/state-machine/cluster-view.ts";
import { siteName } from "./model.ts";
import { at, isOpen, type World, type WorldSite } from "./world.ts";

/** Checks that a step neither lowers the epoch nor gives it a second primary. Returns null if both hold. */
export function epochRegression(before: ClusterView, after: ClusterView): string | null {
  const was = before.epoch?.value;
  const is = after.epoch?.value;
  if (was === undefined || is === undefined || was === is) return null;
  if (is.epoch < was.epoch) return `the store went back from epoch ${was.epoch} to epoch ${is.epoch}`;
  if (is.epoch === was.epoch && was.primary !== null && is.primary !== was.primary)
    return `epoch ${is.epoch} has two primaries: ${was.primary}, then ${is.primary ?? "nobody"}`;
  return null;
}

/** Returns null if all invariants hold. */
export function invariantViolation(world: World): string | null {
  let serving: { readonly index: number; readonly epoch: number } | null = null;
  for (let index = 0; index < world.sites.length; index += 1) {
    const site = at(world.sites, index);
    const { unpromotable, role, named } = site.member;
    if (unpromotable !== undefined && role === "primary")
      return `${siteName(index)} is promoted, although it must not be`;
    if (
      role === "primary" &&
      world.sites[1]?.member.unpromotable === "by plan" &&
      named.standbys.includes("b")
    )
      return `${siteName(index)} waits for b, which the plan excludes`;
    for (const { epoch } of site.fence) {
      if (!isOpen(site, epoch)) continue;
      if (serving !== null)
        return `two epochs served at once: ${siteName(serving.index)} epoch ${serving.epoch}, ${siteName(index)} epoch ${epoch}`;
      serving = { index, epoch };
      const wrong = servedWrongly(world, site, index, epoch);
      if (wrong !== null) return wrong;
    }
  }
  const confined = confinedWrite(world);
  if (confined !== null) return `write ${confined} is acknowledged, but exists in one region only`;
  const late = world.writes.findIndex(({ acknowledged, overtaken }) => acknowledged && overtaken);
  return late < 0
    ? null
    : `a late acknowledgement: write ${late + 1} is acknowledged after a newer epoch has served`;
}

/** With enforced regions, returns an acknowledged write that the failure of one region would lose. */
function confinedWrite({ sites, writes }: World): number | null {
  const regions = sites.find(({ agent }) => agent !== null)?.agent?.settings.regions;
  if (regions === undefined) return null;
  const regionsWith = (write: number) =>
    new Set(
      sites.flatMap(({ member }, index) => (member.log.includes(write) ? [regions[siteName(index)]] : [])),
    );
  const index = writes.findIndex(({ acknowledged }, each) => acknowledged && regionsWith(each + 1).size < 2);
  return index < 0 ? null : index + 1;
}

function servedWrongly(world: World, site: WorldSite, index: number, epoch: number): string | null {
  const { role, promotedEpoch, log } = site.member;
  if (role !== "primary" || promotedEpoch !== epoch) return null;
  for (let write = 1; write <= world.writes.length; write += 1)
    if (world.writes[write - 1]?.acknowledged === true && !log.includes(write))
      return `an acknowledged write is lost: write ${write} is not at ${siteName(index)}, which serves epoch ${epoch}`;
  // Epoch 1 was opened before the exploration began.
  if (epoch === 1 || world.sites.some(({ member }, other) => other !== index && member.log.includes(-epoch)))
    return null;
  return `${siteName(index)} serves epoch ${epoch} unprotected: no standby has followed it`;
}
