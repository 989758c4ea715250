// Releases a site's PostgreSQL, whether adopted or created by Outlast, as a standalone server.
import { rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { rejectUnknownSites } from "../../core/plan/known-sites.ts";
import { hasUserDatabases, type Plan } from "../../core/plan/plan.ts";
import { shellQuote } from "../../core/text/shell-quote.ts";
import { memberDirectoryOf } from "../../engines/postgresql/adoption/adopt.ts";
import {
  adoptionRecordFor,
  moveBootstrappedServer,
} from "../../engines/postgresql/adoption/bootstrapped-server.ts";
import { pathOutsideSubdirectory } from "../../engines/postgresql/adoption/data-subdirectory.ts";
import {
  debianClusterName,
  type NewDebianCluster,
  registerDebianCluster,
} from "../../engines/postgresql/adoption/debian.ts";
import { decideRelease } from "../../engines/postgresql/adoption/decide-release.ts";
import { type AdoptionRecord, readAdoptionRecord } from "../../engines/postgresql/adoption/record.ts";
import {
  describeRelease,
  releasePostgresql,
  removeMemberDirectory,
} from "../../engines/postgresql/adoption/release.ts";
import { verifyReleasedStart } from "../../engines/postgresql/adoption/verify-start.ts";
import { readUserConfigPaths } from "../../engines/postgresql/config/user-config.ts";
import { hasPostgresqlData } from "../../engines/postgresql/data/initialise.ts";
import { openAgentMetadata } from "../../failover/agent/member/metadata.ts";
import { adoptSupervisedProcess } from "../../failover/agent/member/supervise.ts";
import { storeDirectory } from "../../failover/agent/store/local-member.ts";
import { querySites } from "../../failover/client/query-sites.ts";
import { removeSiteFence } from "../../failover/fence/remove-site-fence.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../platform/runtime/directories.ts";
import { fileSize, readText } from "../../platform/runtime/files/files.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { createEngine } from "../../strategies/wiring/engine-drivers.ts";
import { loadInstallRecord } from "../systemd/machine.ts";
import {
  ADOPTION_STATUS_TIMEOUT_MS,
  type AdoptionDialogue,
  adoptionRefusalError,
  adoptionResultOrThrow,
  lockAgentDirectory,
  resolveAgentDirectory,
  throwIfRefused,
} from "./agent-directory.ts";
import { chooseReleaseLocation, describeDataMove } from "./release-location.ts";

export interface ReleaseServerOptions {
  readonly site: string;
  readonly agentData?: string;
  readonly follow?: string;
  readonly to?: string;
  readonly reason?: string;
  readonly dryRun?: boolean;
}

const STOP_MS = 5_000;

/** Returns the other sites whose agents respond, each with the primary that it reports. */
async function respondingSites(plan: Plan, site: string, signal: AbortSignal) {
  const answers = await querySites(plan, { timeoutMs: ADOPTION_STATUS_TIMEOUT_MS, clock, signal });
  return answers.flatMap(({ site: other, status }) =>
    other === site || status.kind === "unknown"
      ? []
      : [{ site: other, primary: status.value.recovery?.primaryship?.primary ?? null }],
  );
}

/** The agent's state belongs to the workload that the site has left, so a later adoption must start from scratch. */
async function archiveAgentState(agentData: string): Promise<string | null> {
  const store = storeDirectory(agentData);
  const left = await adoptSupervisedProcess(join(store, "member.process"), clock);
  await left?.stop(STOP_MS);
  await rm(join(agentData, "recovery.json"), { force: true });
  if ((await fileSize(store)) === null) return null;
  const aside = `${store}-released-${clock.wall().replaceAll(":", "-")}`;
  await rename(store, aside);
  return aside;
}

/** An installed service would start an agent at the next boot, which would clone or bootstrap new data. */
async function refuseInstalled(agentData: string): Promise<void> {
  const record = await loadInstallRecord();
  if (record === null || record.services.length === 0 || record.dataFolder !== agentData) return;
  throwIfRefused({
    code: "AGENT_INSTALLED",
    definite: true,
    what: `the services of ${record.place.name} are installed on this machine and would start its agent at the next boot`,
    where: agentData,
    next: "run 'outlast uninstall', which removes the services and keeps the data, then run the command again",
  });
}

async function seriesOf(dataFolder: string, adopted: AdoptionRecord | null): Promise<string | null> {
  for (const folder of [join(dataFolder, "data"), adopted?.place, adopted?.home]) {
    const told = folder == null ? null : await readText(join(folder, "PG_VERSION"));
    if (told !== null) return told.trim();
  }
  return null;
}

export async function releaseServer(
  plan: Plan,
  options: ReleaseServerOptions,
  { print, confirm }: AdoptionDialogue,
  signal: AbortSignal,
): Promise<void> {
  const { site, follow = null, reason = null } = options;
  rejectUnknownSites(plan, { "--site": site });
  const agentData = resolveAgentDirectory(options.agentData, plan.name);
  const dataFolder = memberDirectoryOf(agentData);
  const adopted = await readAdoptionRecord(dataFolder);
  const whole = await hasPostgresqlData(dataFolder);
  await refuseInstalled(agentData);
  await using lock = adopted === null && !whole ? null : await lockAgentDirectory(agentData, site);
  const remembered = (await openAgentMetadata(join(agentData, "recovery.json"))).now();
  const asked = {
    site,
    dataFolder,
    adopted,
    yours: hasUserDatabases(plan),
    whole,
    remembered,
    follow,
    reason,
  };
  const becomes = decideRelease({ ...asked, others: await respondingSites(plan, site, signal) });
  if (becomes.kind === "refused") throw adoptionRefusalError(becomes.refusal);
  if (lock === null) throw new RangeError("released without data");
  const engine = await createEngine("postgresql", {
    cacheFolder: defaultCacheDirectory(),
    progress: printProgress,
  });
  const series = await seriesOf(dataFolder, adopted);
  const installed = adoptionResultOrThrow(await engine.provision(series, signal));
  const isFounded = adopted === null || adopted.founded;
  const where = { plan, site, agentData, dataFolder, installed, to: options.to, becomes };
  const founded = isFounded
    ? await chooseReleaseLocation({ ...where, series: series ?? "", begun: adopted })
    : null;
  const known = founded === null ? adopted : adoptionRecordFor(founded);
  if (known === null) throw new RangeError("released without a record");
  if (founded !== null) for (const line of describeDataMove(founded)) print(line);
  for (const line of describeRelease({ site, dataFolder, adopted: known, becomes })) print(line);
  if (options.dryRun === true) return;
  await confirm();
  const notes =
    founded === null ? [] : adoptionResultOrThrow(await moveBootstrappedServer(founded, clock, signal));
  const given = { installed, site, dataFolder, adopted: known, becomes, lock: lock.fd };
  adoptionResultOrThrow(await releasePostgresql(given, clock, signal));
  const outwards = (path: string) => (known.home === null ? path : pathOutsideSubdirectory(known.home, path));
  const verify = async (settings: string, editable: string) =>
    adoptionResultOrThrow(
      await verifyReleasedStart(
        { installed, place: outwards(known.place), settings, editable },
        clock,
        signal,
      ),
    );
  const original =
    founded === null ? outwards(known.settings) : (await readUserConfigPaths(dataFolder)).settings;
  await verify(outwards(known.settings), dirname(original));
  const start =
    founded === null
      ? null
      : adoptionResultOrThrow(
          await registerDebianCluster(series ?? "", debianClusterName(plan.name), founded.place, signal),
        );
  if (start !== null) await verify(start.settings, dirname(start.settings));
  for (const line of notes) print(line);
  await removeSiteFence(plan.name, agentData, defaultCacheDirectory(), signal);
  const aside = await archiveAgentState(agentData);
  await removeMemberDirectory(dataFolder);
  if (aside !== null) print(`This site's consensus store was moved to ${aside} and can be deleted.`);
  print(
    founded === null
      ? "Released. Start the server as you did before it was adopted."
      : `Released. ${startInstructions(start, founded.place)}`,
  );
}

function startInstructions(made: NewDebianCluster | null, place: string): string {
  if (made === null) return `Start the server as the user postgres: pg_ctl -D ${shellQuote(place)} start`;
  const { start, settings, port } = made;
  const elsewhere =
    port === "5432" ? "" : ` It listens on port ${port}, because another cluster on this machine uses 5432.`;
  return `Its configuration is in ${settings}.${elsewhere} Start the server: ${start}`;
}
