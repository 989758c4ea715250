// Adopts an existing PostgreSQL server as a site's member: runs every check, describes the changes, and makes them.
import { describeCreatedToken, prepareJoining, storeJoinToken } from "../joining/prepare-joining.ts";
import { withClientIdentity } from "../../platform/certificates/tls-identity.ts";
import { realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import { isFailing, type Problem } from "../../core/problem.ts";
import type { Failure } from "../../core/outcome.ts";
import { rejectUnknownSites } from "../../core/plan/known-sites.ts";
import type { Plan } from "../../core/plan/plan.ts";
import {
  type Adoption,
  adoptPostgresql,
  locateServerFiles,
  memberDirectoryOf,
  nearestExistingDirectory,
  refuseOccupied,
} from "../../engines/postgresql/adoption/adopt.ts";
import {
  checkDataForAdoption,
  checkPlanForAdoption,
  checkServerForAdoption,
  isFirstCandidate,
} from "../../engines/postgresql/adoption/decide-adoption.ts";
import { checkUnloggedRows } from "../../engines/postgresql/adoption/unlogged-rows.ts";
import { describeAdoptionChanges } from "../../engines/postgresql/adoption/describe-changes.ts";
import {
  inspectDataDirectory,
  type InspectedData,
  inspectServer,
} from "../../engines/postgresql/adoption/inspect-server.ts";
import { checkNamesWhileRunning } from "../../engines/postgresql/adoption/outlast-objects.ts";
import { readAdoptionRecord } from "../../engines/postgresql/adoption/record.ts";
import { findStartProblems } from "../../engines/postgresql/adoption/start-check.ts";
import { versionForData } from "../../engines/shared/data-version.ts";
import { dataMembersOf } from "../../failover/agent/loop/options.ts";
import { openAgentMetadata } from "../../failover/agent/member/metadata.ts";
import { querySites } from "../../failover/client/query-sites.ts";
import type { SiteResponse } from "../../failover/status/site-response.ts";
import { type CertificatesOption, loadTlsIdentity } from "../../platform/certificates/load-identity.ts";
import { asUnprivilegedUser } from "../../platform/linux/unprivileged-user.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../platform/runtime/directories.ts";
import { localAddresses } from "../../platform/runtime/local-addresses.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { runCommand } from "../../platform/runtime/process.ts";
import { createEngine } from "../../strategies/wiring/engine-drivers.ts";
import { readServiceStates } from "../systemd/systemctl.ts";
import {
  ADOPTION_STATUS_TIMEOUT_MS,
  type AdoptionDialogue,
  adoptionRefusalError,
  adoptionResultOrThrow,
  lockAgentDirectory,
  resolveAgentDirectory,
  throwIfRefused,
} from "./agent-directory.ts";
import { adoptionProblems } from "./readiness.ts";
import { ifMissing } from "../../platform/runtime/files/expected-errors.ts";

export interface AdoptServerOptions extends CertificatesOption {
  readonly file: string;
  readonly site: string;
  readonly data: string;
  readonly agentData?: string;
  readonly join?: string;
  readonly dryRun?: boolean;
}

/** Runs every check before anything is changed. */
async function prepareAdoption(
  options: AdoptServerOptions,
  plan: Plan,
  agentDirectory: string,
  print: (line: string) => void,
  signal: AbortSignal,
): Promise<Omit<Adoption, "lockFd"> & { readonly comparedSites: readonly string[] }> {
  const { site } = options;
  throwIfRefused(checkPlanForAdoption(plan, site, localAddresses()));
  const previousRecord = await readAdoptionRecord(memberDirectoryOf(agentDirectory));
  const serverPaths = await locateServerFiles(options.data, previousRecord, options.dryRun !== true);
  const inspectedData = await inspectDataDirectory(serverPaths.data);
  throwIfRefused(checkDataForAdoption(plan, site, options.data, inspectedData, process.getuid?.() ?? -1));
  const data = inspectedData as InspectedData & { series: string };
  throwIfRefused(await refuseOccupied(agentDirectory, data.path));
  throwIfRefused(await checkDirectoryAccess(data, agentDirectory, signal));
  const engine = await createEngine("postgresql", {
    cacheDirectory: defaultCacheDirectory(),
    progress: printProgress,
  });
  const dataSeries = async () => data.series;
  const version = await versionForData({ dataSeries }, data.path, plan.workload.version);
  if (version.kind !== "done") throwIfRefused(version.failure);
  const installed = adoptionResultOrThrow(await engine.provision(adoptionResultOrThrow(version), signal));
  const inspectedServer = await inspectServer(installed, data, serverPaths.settings, signal);
  if (typeof inspectedServer === "string")
    throw adoptionRefusalError(notReadable(data.path, inspectedServer));
  const server =
    previousRecord === null
      ? inspectedServer
      : {
          ...inspectedServer,
          primaryConninfo: previousRecord.followed ?? "",
          primarySlotName: previousRecord.slot,
        };
  const members = dataMembersOf(plan, site);
  const responses = await querySites(plan, { timeoutMs: ADOPTION_STATUS_TIMEOUT_MS, clock, signal });
  const clusters = clustersOfOthers(responses, site);
  throwIfRefused(checkServerForAdoption(server, data, clusters));
  const adoptionSite = {
    plan,
    site,
    installed,
    dataDirectory: data.path,
    agentData: agentDirectory,
    responses,
  };
  refuseBlocking(await adoptionProblems(adoptionSite, signal), site, print);
  refuseBlocking(
    await findStartProblems({ installed, site, agentDirectory, members, data, server }, signal),
    site,
    print,
  );
  if (isFirstCandidate(plan, site) && data.isRunning && previousRecord?.entries !== true)
    adoptionResultOrThrow(await checkNamesWhileRunning(installed, data.path, signal));
  adoptionResultOrThrow(
    await checkUnloggedRows(installed, data.path, plan.workload.expendable ?? [], signal),
  );
  const firstCandidate = members.find(({ name }) => isFirstCandidate(plan, name));
  const primaryAddress = isFirstCandidate(plan, site) ? null : (firstCandidate?.address ?? null);
  return {
    installed,
    site,
    agentDirectory,
    members,
    primaryAddress,
    data,
    server,
    comparedSites: clusters.map((each) => each.site),
  };
}

function refuseBlocking(problems: readonly Problem[], site: string, print: (line: string) => void): void {
  for (const problem of problems) {
    if (isFailing(problem)) throwIfRefused({ ...problem, definite: true, where: `site ${site}` });
    print(`Warning: ${problem.what}; ${problem.next}.`);
  }
}

/** Returns the system identifiers of the other sites that respond and have data. */
function clustersOfOthers(responses: readonly SiteResponse[], site: string) {
  return responses.flatMap(({ site: other, status }) => {
    const system = status.kind === "known" ? status.value.recovery?.system : null;
    return other === site || system == null ? [] : [{ site: other, system }];
  });
}

const notReadable = (path: string, message: string): Failure => ({
  code: "SERVER_NOT_READABLE",
  definite: true,
  what: `the PostgreSQL binaries cannot read this data directory: ${message}`,
  where: path,
  next: "check that the server starts with its current configuration, then run the command again",
});

const releaseInterrupted = (path: string, site: string): Failure => ({
  code: "RELEASE_BEGUN",
  definite: true,
  what: "an earlier 'outlast release' of this server was interrupted",
  where: path,
  next: `finish it with 'outlast release --site ${site}', then adopt the server again`,
});

/** The engine runs as the owner of its data, who must be able to enter the agent's directory. */
async function checkDirectoryAccess(
  { path }: InspectedData,
  agentData: string,
  signal: AbortSignal,
): Promise<Failure | null> {
  const existingParent = await nearestExistingDirectory(agentData);
  const { code } = await runCommand(asUnprivilegedUser(["test", "-x", existingParent], path), { signal });
  if (code === 0) return null;
  const { uid } = await stat(path);
  return {
    code: "FOLDER_CLOSED",
    definite: true,
    what: `the server runs as user ${uid}, who has no permission to enter this directory`,
    where: existingParent,
    next: "choose another directory with --agent-data, for example under /var/lib",
  };
}

/** Returns the command that starts the agent: as a service if systemd is running, and otherwise directly. */
async function agentStartCommand(
  { file, site }: AdoptServerOptions,
  workload: string,
  agentData: string,
): Promise<string> {
  if ((await readServiceStates([])) === null)
    return `outlast agent -f ${file} --site ${site} --data ${agentData}`;
  const dataFlag = agentData === resolveAgentDirectory(undefined, workload) ? "" : ` --data ${agentData}`;
  return `outlast install -f ${file} --site ${site}${dataFlag}`;
}

export async function adoptServer(
  writtenPlan: Plan,
  options: AdoptServerOptions,
  { print, confirm }: AdoptionDialogue,
  signal: AbortSignal,
): Promise<void> {
  const { site } = options;
  rejectUnknownSites(writtenPlan, { "--site": site });
  const agentData = resolveAgentDirectory(options.agentData, writtenPlan.name);
  const memberDirectory = memberDirectoryOf(agentData);
  const startCommand = await agentStartCommand(options, writtenPlan.name, agentData);
  const record = await readAdoptionRecord(memberDirectory);
  if (record !== null && record.leaving !== null)
    throw adoptionRefusalError(releaseInterrupted(record.dataPath, site));
  if (
    record?.adopted === true &&
    (record.home ?? record.dataPath) === (await realpath(options.data).catch(ifMissing(null)))
  ) {
    print(`${record.home ?? record.dataPath} is already adopted. Start its agent with: ${startCommand}`);
    return;
  }
  const joining = await prepareJoining(writtenPlan, { kind: "site", name: site }, agentData, options, signal);
  const plan = joining.plan as Plan;
  const adoption = await withClientIdentity(plan.certificates === "required" ? joining.identity : null, () =>
    prepareAdoption(options, plan, agentData, print, signal),
  );
  for (const line of describeAdoptionChanges({ plan, memberDirectory, ...adoption })) print(line);
  if (options.dryRun === true) return;
  await confirm();
  await using lock = await lockAgentDirectory(agentData, site);
  await storeJoinToken(options.certificates, joining.newToken, null);
  if (joining.createsToken) print(describeCreatedToken(options.certificates));
  await loadTlsIdentity(plan, options, options, clock);
  const { primaryAddress, members } = adoption;
  const primary = members.find(({ address }) => address === primaryAddress)?.name;
  if (primary !== undefined) {
    // Epoch 0 marks the standby as newly adopted, so its agent does not stop its replication at the start.
    const metadata = await openAgentMetadata(join(agentData, "recovery.json"));
    await metadata.update(() => ({ following: { epoch: 0, source: primary } }));
  }
  adoptionResultOrThrow(await adoptPostgresql({ ...adoption, lockFd: lock.fd }, print, clock, signal));
  print(`Adopted. Start its agent now: ${startCommand}`);
}
