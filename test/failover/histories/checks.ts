// The checks after each step, when all faults are healed:
//
//   1. The cluster becomes healthy, by itself or by the remedy that status prints.
//   2. Every acknowledged write is present, unless its loss was announced.
//   3. Every site holds the same data and metadata as the model.
import type { WorkloadStatusJson } from "../../../src/failover/client/status-view.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import type { RigSiteName } from "../../support/rig/sites.ts";
import { lineDifferences, type SiteData, writeLines, writeViolations } from "./oracle.ts";
import { advisedCommands, findingsOf } from "./remedies.ts";
import { operate, Violation, type World } from "./world.ts";

export const STATUS_INTERVAL_MS = 1_500;
const HEALTHY_WITHIN_MS = 180_000;
/** How long a remedy must have been printed before the operator runs it, or runs it again. */
const PATIENCE_MS = 20_000;
/** How long standbys may differ, or writes may fail, while status is healthy. */
const CONVERGES_WITHIN_MS = 30_000;

const describeStatus = (status: WorkloadStatusJson): string =>
  [
    `${status.phase}, primary ${status.primary}, epoch ${status.epoch}`,
    ...status.conditions
      .filter((each) => each.status !== "True")
      .map(({ type, message }) => `${type}: ${message}`),
    ...findingsOf(status),
  ].join("\n    ");

export const isHealthy = (status: WorkloadStatusJson): boolean =>
  status.asPromised === true && status.running === null && status.operations.length === 0;

/** Notes whether status names the step's hazard, which may announce a loss. */
export function noteHazard(world: World, status: WorkloadStatusJson): void {
  const { hazard } = world;
  const line = [...findingsOf(status), status.rpo.basis].find((each) => hazard?.named.test(each));
  if (hazard === null || hazard.isNamed || line === undefined) return;
  hazard.isNamed = true;
  world.trace(`status names the hazard: ${line}`);
}

export async function removeHazard(world: World, primary: RigSiteName): Promise<void> {
  await world.hazard?.remove(primary);
  world.hazard = null;
}

/** Returns the operator, who is shown each unhealthy status and follows the advice that has lasted. */
function patientOperator(world: World): (status: WorkloadStatusJson) => Promise<void> {
  let advisedSinceMs = new Map<string, number>();
  return async (status) => {
    if (world.hazard?.isNamed === true && status.phase === "serving")
      return await removeHazard(world, status.primary as RigSiteName);
    const advised = advisedCommands(status).map((args) => args.join(" "));
    advisedSinceMs = new Map(advised.map((text) => [text, advisedSinceMs.get(text) ?? clock.nowMs()]));
    const [due] = [...advisedSinceMs].find(([, sinceMs]) => clock.nowMs() - sinceMs > PATIENCE_MS) ?? [];
    if (due === undefined) return;
    world.trace(`following the advice of status: ${describeStatus(status)}`);
    world.counts.remedies += 1;
    advisedSinceMs.delete(due);
    await operate(world, due.split(" "));
  };
}

/** A server may be restarting although status has not noticed yet, so the error is a difference that must not last. */
const readSite = ({ client }: World, site: RigSiteName, isPrimary: boolean): Promise<SiteData | string> =>
  client.read(site, isPrimary).catch((cause: unknown) => `${site} cannot be read: ${String(cause)}`);

/** Checks a site that accepts writes during a fault, so that a loss is reported even if the cluster never becomes healthy again. */
export async function checkServingSite(world: World, site: RigSiteName): Promise<void> {
  const { writers } = world;
  const acknowledged = [...writers.acknowledged];
  const found = await readSite(world, site, true);
  if (typeof found === "string") return world.trace(found);
  const violations = writeViolations({ ...world, acknowledged, attempted: writers.attempted }, found.writes);
  // If the site has been demoted meanwhile, it may rightly lack writes.
  if (violations.length > 0 && (await writers.writeOnce(site)) === null)
    throw new Violation(`${site} accepts writes, but ${violations.join("; ")}`);
}

/** Returns the differences between the sites and the model. If there are none, the model advances. */
async function compareSites(world: World, primary: RigSiteName): Promise<string[]> {
  const { client, writers, counts } = world;
  const { acknowledged, attempted } = writers;
  const found = await readSite(world, primary, true);
  if (typeof found === "string") return [found];
  const violations = writeViolations({ ...world, acknowledged, attempted }, found.writes);
  if (violations.length > 0) throw new Violation(`on the primary ${primary}, ${violations.join("; ")}`);

  const allowed = world.lossAnnouncedFromMs === Number.POSITIVE_INFINITY ? [] : world.earlierContents;
  const contents =
    allowed.find((each) => lineDifferences("", each, found.contents).length === 0) ?? world.contents;
  const differences = lineDifferences(`the primary ${primary}`, contents, found.contents);
  const otherLines = ({ writes, records = [] }: SiteData) => [...writeLines(writes), ...records];
  const expected = [...(client.onStandby?.(contents) ?? contents), ...otherLines(found)];
  for (const site of world.dataSites.filter((each) => each !== primary)) {
    const copy = await readSite(world, site, false);
    if (typeof copy === "string") differences.push(copy);
    else differences.push(...lineDifferences(site, expected, [...copy.contents, ...otherLines(copy)]));
  }
  if (differences.length > 0) return differences;

  counts.acknowledged += acknowledged.length;
  counts.announcedLosses += acknowledged.filter(({ id }) => !found.writes.has(id)).length;
  writers.forget();
  world.primary = primary;
  world.replicated = new Set(found.writes.keys());
  world.contents = contents;
  world.earlierContents = [];
  world.lossAnnouncedFromMs = Number.POSITIVE_INFINITY;
  return [];
}

/** Throws a Violation unless all three checks pass. Stops the writers once status is healthy. */
export async function checkCluster(world: World): Promise<void> {
  const followAdvice = patientOperator(world);
  const beganMs = clock.nowMs();
  let healthySinceMs: number | null = null;
  let hasWritten = false;
  for (;;) {
    const status = await world.cluster.status();
    const polledMs = clock.nowMs();
    noteHazard(world, status);
    if (isHealthy(status)) {
      healthySinceMs ??= polledMs;
      await world.writers.stop();
      const primary = status.primary as RigSiteName;
      // One write shows that healthy means writable. More would keep an asynchronous standby behind.
      const refusal: string | null = hasWritten ? null : await world.writers.writeOnce(primary);
      hasWritten = refusal === null;
      const differences = hasWritten
        ? await compareSites(world, primary)
        : [`${primary} accepts no write: ${refusal}`];
      if (differences.length === 0) return world.trace(`checked: ${describeStatus(status)}`);
      if (polledMs - healthySinceMs > CONVERGES_WITHIN_MS)
        throw new Violation(`status is healthy, but ${differences.join("; ")}`);
    } else {
      healthySinceMs = null;
      hasWritten = false;
      if (polledMs - beganMs > HEALTHY_WITHIN_MS)
        throw new Violation(`not healthy after ${HEALTHY_WITHIN_MS / 1_000} s: ${describeStatus(status)}`);
      await followAdvice(status);
    }
    await clock.sleep(STATUS_INTERVAL_MS);
  }
}
