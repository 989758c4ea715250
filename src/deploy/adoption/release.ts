// Releases a site's PostgreSQL, whether adopted or created by Outlast, as a standalone server.
import { rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { reportedEpochOf } from "../../core/api/agent.ts";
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
import { APPLIED_SETTINGS_FILE } from "../../failover/agent/operations/shared-settings.ts";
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

const STOP_TIMEOUT_MS = 5_000;

/** Returns the other sites whose agents respond, each with the primary that it reports. */
async function respondingSites(plan: Plan, site: string, signal: AbortSignal) {
  const responses = await querySites(plan, { timeoutMs: ADOPTION_STATUS_TIMEOUT_MS, clock, signal });
  return responses.flatMap(({ site: other, status }) =>
    other === site || status.kind === "unknown"
      ? []
      : [{ site: other, primary: reportedEpochOf(status.value)?.primary ?? null }],
  );
}

/** The agent's state belongs to the workload that the site has left, so a later adoption must start from scratch. */
async function archiveAgentState(agentData: string): Promise<string | null> {
  const store = storeDirectory(agentData);
  const storeProcess = await adoptSupervisedProcess(join(store, "member.process"), clock);
  await storeProcess?.stop(STOP_TIMEOUT_MS);
  for (const name of ["recovery.json", APPLIED_SETTINGS_FILE])
    await rm(join(agentData, name), { force: true });
  if ((await fileSize(store)) === null) return null;
  const archiveDirectory = `${store}-released-${clock.wall().replaceAll(":", "-")}`;
  await rename(store, archiveDirectory);
  return archiveDirectory;
}

/** An installed service would start an agent at the next boot, which would clone or bootstrap new data. */
async function refuseInstalled(agentData: string): Promise<void> {
  const record = await loadInstallRecord();
  if (record === null || record.services.length === 0 || record.dataDirectory !== agentData) return;
  throwIfRefused({
    code: "AGENT_INSTALLED",
    definite: true,
    what: `the services of ${record.target.name} are installed on this machine and would start its agent at the next boot`,
    where: agentData,
    next: "run 'outlast uninstall', which removes the services and keeps the data, then run the command again",
  });
}

async function seriesOf(memberDirectory: string, adopted: AdoptionRecord | null): Promise<string | null> {
  for (const directory of [join(memberDirectory, "data"), adopted?.dataPath, adopted?.home]) {
    const versionText = directory == null ? null : await readText(join(directory, "PG_VERSION"));
    if (versionText !== null) return versionText.trim();
  }
  return null;
}

export async function releaseServer(
  plan: Plan,
  options: ReleaseServerOptions,
  { print, confirm }: AdoptionDialogue,
  signal: AbortSignal,
): Promise<void> {
  const { site, follow: followTarget = null, reason = null } = options;
  rejectUnknownSites(plan, { "--site": site });
  const agentData = resolveAgentDirectory(options.agentData, plan.name);
  const memberDirectory = memberDirectoryOf(agentData);
  const adoptionRecord = await readAdoptionRecord(memberDirectory);
  const hasData = await hasPostgresqlData(memberDirectory);
  await refuseInstalled(agentData);
  await using lock = adoptionRecord === null && !hasData ? null : await lockAgentDirectory(agentData, site);
  const metadata = (await openAgentMetadata(join(agentData, "recovery.json"))).current();
  const request = {
    site,
    memberDirectory,
    adoptionRecord,
    hasUserDatabases: hasUserDatabases(plan),
    isDataComplete: hasData,
    agentState: metadata,
    followTarget,
    reason,
  };
  const targetRole = decideRelease({ ...request, otherSites: await respondingSites(plan, site, signal) });
  if (targetRole.kind === "refused") throw adoptionRefusalError(targetRole.refusal);
  if (lock === null) throw new RangeError("released without data");
  const engine = await createEngine("postgresql", {
    cacheDirectory: defaultCacheDirectory(),
    progress: printProgress,
  });
  const series = await seriesOf(memberDirectory, adoptionRecord);
  const installed = adoptionResultOrThrow(await engine.provision(series, signal));
  const isBootstrapped = adoptionRecord === null || adoptionRecord.isBootstrapped;
  const locationRequest = {
    plan,
    site,
    agentData,
    dataFolder: memberDirectory,
    installed,
    targetDirectory: options.to,
    targetRole,
  };
  const bootstrapped = isBootstrapped
    ? await chooseReleaseLocation({
        ...locationRequest,
        series: series ?? "",
        interruptedRelease: adoptionRecord,
      })
    : null;
  const record = bootstrapped === null ? adoptionRecord : adoptionRecordFor(bootstrapped);
  if (record === null) throw new RangeError("released without a record");
  if (bootstrapped !== null) for (const line of describeDataMove(bootstrapped)) print(line);
  for (const line of describeRelease({
    site,
    memberDirectory,
    adoptionRecord: record,
    releasedRole: targetRole,
  }))
    print(line);
  if (options.dryRun === true) return;
  await confirm();
  const notes =
    bootstrapped === null
      ? []
      : adoptionResultOrThrow(await moveBootstrappedServer(bootstrapped, clock, signal));
  const release = {
    installed,
    site,
    memberDirectory,
    adoptionRecord: record,
    releasedRole: targetRole,
    lockFd: lock.fd,
  };
  adoptionResultOrThrow(await releasePostgresql(release, clock, signal));
  const outerPath = (path: string) =>
    record.home === null ? path : pathOutsideSubdirectory(record.home, path);
  const verify = async (configFile: string, editablePath: string) =>
    adoptionResultOrThrow(
      await verifyReleasedStart(
        { installed, dataPath: outerPath(record.dataPath), configFile, editablePath },
        clock,
        signal,
      ),
    );
  const originalSettings =
    bootstrapped === null
      ? outerPath(record.settings)
      : (await readUserConfigPaths(memberDirectory)).settings;
  await verify(outerPath(record.settings), dirname(originalSettings));
  const debianCluster =
    bootstrapped === null
      ? null
      : adoptionResultOrThrow(
          await registerDebianCluster(
            series ?? "",
            debianClusterName(plan.name),
            bootstrapped.dataPath,
            signal,
          ),
        );
  if (debianCluster !== null) await verify(debianCluster.configFile, dirname(debianCluster.configFile));
  for (const line of notes) print(line);
  await removeSiteFence(plan.name, agentData, defaultCacheDirectory(), signal);
  const archiveDirectory = await archiveAgentState(agentData);
  await removeMemberDirectory(memberDirectory);
  if (archiveDirectory !== null)
    print(`This site's consensus store was moved to ${archiveDirectory} and can be deleted.`);
  print(
    bootstrapped === null
      ? "Released. Start the server as you did before it was adopted."
      : `Released. ${startInstructions(debianCluster, bootstrapped.dataPath)}`,
  );
}

function startInstructions(cluster: NewDebianCluster | null, dataDirectory: string): string {
  if (cluster === null)
    return `Start the server as the user postgres: pg_ctl -D ${shellQuote(dataDirectory)} start`;
  const { startCommand, configFile, port } = cluster;
  const portNote =
    port === "5432" ? "" : ` It listens on port ${port}, because another cluster on this machine uses 5432.`;
  return `Its configuration is in ${configFile}.${portNote} Start the server: ${startCommand}`;
}
