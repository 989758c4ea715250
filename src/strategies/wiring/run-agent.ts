// Runs one site's agent until it is stopped: provisions the engine, and starts the agent of the plan's strategy.
import { flushCompileCache } from "node:module";
import { join, resolve } from "node:path";
import { CLOCK_SKEW_MS } from "../../core/clock-skew.ts";
import { startHealthEndpoints } from "../../failover/agent/health/health-endpoints.ts";
import { startRoleChangeHook } from "../../failover/agent/hooks/role-change-hook.ts";
import type { FailoverAgent } from "../../failover/agent/failover-agent.ts";
import { newProblemBoard, type ProblemBoard } from "../../failover/agent/readiness/problem-board.ts";
import type { EngineInstallation } from "../../engines/contracts/engine.ts";
import { hasUserDatabases, type Plan, usesEnginePassword } from "../../core/plan/plan.ts";
import { versionForData } from "../../engines/shared/data-version.ts";
import { whenAborted } from "../../platform/runtime/aborted.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { listDirectory } from "../../platform/runtime/files/files.ts";
import { type Log, logStarted } from "../../platform/runtime/log.ts";
import { outlastCommand, runCommand } from "../../platform/runtime/process.ts";
import { type ServiceManager, serviceManager } from "../../platform/runtime/service-manager.ts";
import { latestBackupRestorer } from "./backup-restorer.ts";
import { wireSiteDrills } from "./site-drills.ts";
import { defaultCacheDirectory } from "../../platform/runtime/directories.ts";
import {
  type CertificatesOption,
  loadTlsIdentity,
  reloadTlsIdentity,
} from "../../platform/certificates/load-identity.ts";
import { ownTlsIdentity } from "../../platform/certificates/tls-identity.ts";
import { enginePasswordFile } from "../../platform/runtime/files/file-owner.ts";
import { ledgerPasswordProblems, withSiteLedgerPassword } from "./ledger-password.ts";
import { checkExistingData, holdsMember } from "./check-existing-data.ts";
import { wireWitnessAgent, requireProvisioned } from "../shared/start-failover-agent.ts";
import { createPlanEngine } from "./engine-drivers.ts";
import { strategyOf } from "../table.ts";
import type { Problem } from "../../core/problem.ts";
import { findRunningSites } from "../../failover/client/find-running-sites.ts";
import { missingJoinToken } from "../../platform/certificates/token-directory.ts";
import { fetchFailoverHistory } from "../../failover/client/history.ts";
import { startFailoverRecorder } from "./failover-recorder.ts";
import { awaitRollout } from "../../failover/agent/plan/await-rollout.ts";
import { type PlanFile, removedError, type RunningPlan } from "../../failover/agent/plan/contract.ts";
import { startSuccessiveAgents } from "../../failover/agent/plan/successive-agents.ts";
import type { SiteAgentOptions } from "../contract.ts";
import { supportsApply } from "../supports-apply.ts";
import { type SiteNotifier, startSiteNotifier } from "./site-notifier.ts";

export interface AgentSettings extends CertificatesOption {
  readonly file: string;
  readonly site: string;
  readonly data: string;
  readonly engine?: EngineInstallation;
  readonly frontend?: boolean;
  readonly tokenFile?: string;
  readonly switchoverOnStop?: boolean;
  /** The Kubernetes operator owns the plan. */
  readonly isInPod?: boolean;
  readonly unsafeNoFsync?: boolean;
  readonly unsafeStaleReads?: boolean;
  readonly unsafeClockApart?: boolean;
  readonly unsafeNoHints?: boolean;
}

/** Each plan has a watcher that reports later changes to its host names. */
interface WatchedPlanFile extends PlanFile {
  current(): RunningPlan & {
    watch(report: (problems: readonly Problem[]) => void): Promise<AsyncDisposable>;
  };
}

const followsAppliedPlans = (plan: Plan, { isInPod }: AgentSettings): boolean =>
  supportsApply(plan) && isInPod !== true;

/** Runs the agent, and restarts it whenever it has to switch to a new consensus store. Throws OutlastError. */
export async function runSiteAgent(
  options: AgentSettings,
  planFile: WatchedPlanFile,
  log: Log,
  signal: AbortSignal,
): Promise<void> {
  const manager = serviceManager();
  const { plan } = planFile.current();
  const tlsOptions = {
    ...options,
    certificateCopy: resolve(options.data, "certificates"),
    stageDirectory: options.data,
    agent: { hasRunBefore: await holdsMember(options.data) },
  };
  await loadTlsIdentity(plan, tlsOptions, options, clock);
  if (ownTlsIdentity() === null && !tlsOptions.agent.hasRunBefore)
    await refuseUnaskedClearText(plan, options, signal);
  await using _tlsReloader = reloadTlsIdentity(plan, tlsOptions, options, { clock, log });
  const isAddedSite =
    followsAppliedPlans(plan, options) &&
    !tlsOptions.agent.hasRunBefore &&
    (await awaitRollout({ plan, site: options.site, onWaiting: () => manager.ready(), clock, log, signal }));
  while (
    !signal.aborted &&
    (await runUntilStopped(options, planFile, isAddedSite, log, signal, manager)) === "again"
  );
}

/** A new site runs in clear text only if the plan says so, or if it joins a workload that does. Throws JOIN_TOKEN_MISSING. */
async function refuseUnaskedClearText(
  plan: Plan,
  { site, file, data, certificates }: AgentSettings,
  signal: AbortSignal,
): Promise<void> {
  if (plan.certificates === "none" || plan.eastWest !== undefined) return;
  if ((await listDirectory(data)).includes("member")) return;
  if ((await findRunningSites(plan, site, null, signal)).some(({ kind }) => kind === "clear text")) return;
  throw missingJoinToken(
    "a new site needs a join token, unless it joins sites that run in clear text",
    certificates,
    `run 'outlast certificates token --create -f ${file}' once, and copy the file join-token to this directory at every site; or write 'certificates: none' in the plan`,
  );
}

async function runUntilStopped(
  options: AgentSettings,
  planFile: WatchedPlanFile,
  isAddedSite: boolean,
  log: Log,
  signal: AbortSignal,
  manager: ServiceManager,
): Promise<"over" | "again"> {
  const planAtSite = () => withSiteLedgerPassword(planFile.current().plan, resolve(options.data));
  const plan = await planAtSite();
  const followed = followsAppliedPlans(plan, options) ? planFile : undefined;
  let notifier = null as SiteNotifier | null;
  const told = () => notifier?.told() ?? null;
  await using agents = await startSuccessiveAgents(
    async (predecessor) =>
      await startSite(
        options,
        await planAtSite(),
        { planFile: followed, predecessor, isAddedSite, told },
        log,
        signal,
      ),
  );
  const failoverAgent = () => agents.current() as FailoverAgent;
  const isFailoverSite = "failed" in agents.current();
  // These outlast the agent of one plan.
  const reported = new Map<string, readonly Problem[]>();
  const otherBoard = newProblemBoard(log);
  const problems: Pick<ProblemBoard, "report"> = {
    report(source, found) {
      reported.set(source, found);
      (isFailoverSite ? failoverAgent().problems : otherBoard).report(source, found);
    },
  };
  // Health endpoints and hooks outlast the signal, so that they see a switchover on stop.
  const stopping = new AbortController();
  await using integrations = new AsyncDisposableStack();
  if (isFailoverSite) {
    const { healthPort: port, roleChangeHook: hook } = plan;
    const agent = {
      status: () => failoverAgent().status(),
      report: () => failoverAgent().report(),
      observed: () => failoverAgent().observed(),
      problems,
    };
    const common = { site: options.site, agent, clock, log, signal: stopping.signal };
    if (port !== undefined)
      integrations.use(await startHealthEndpoints({ ...common, plan: () => planFile.current().plan, port }));
    if (hook !== undefined) integrations.use(startRoleChangeHook({ ...common, plan, hook }));
    if (plan.proof !== undefined) integrations.use(recordFailovers(options, plan, problems));
  }
  problems.report("ledger", ledgerPasswordProblems(planFile.current().plan, plan, ownTlsIdentity() !== null));
  const watchHostNames = () => planFile.current().watch((found) => problems.report("host names", found));
  let hostNames = await watchHostNames();
  integrations.defer(async () => await hostNames[Symbol.asyncDispose]());
  const notify = ({ plan: current } = planFile.current()) =>
    current.notify === undefined
      ? null
      : startSiteNotifier({
          ...options,
          plan: current,
          stateFile: resolve(options.data, "notifications.json"),
          problems,
          clock,
          log,
        });
  notifier = notify();
  integrations.defer(async () => await notifier?.[Symbol.asyncDispose]());
  logStarted(log);
  await manager.ready();
  const ended = await agents.run(whenAborted(signal), async () => {
    await hostNames[Symbol.asyncDispose]();
    reported.delete("host names");
    for (const [source, found] of reported) problems.report(source, found);
    hostNames = await watchHostNames();
    await notifier?.[Symbol.asyncDispose]();
    notifier = notify();
  });
  if (ended === "interrupted" && options.switchoverOnStop === true && isFailoverSite)
    await failoverAgent().switchOverOnStop();
  if (signal.aborted) stopping.abort(signal.reason);
  const error =
    ended === "removed" ? removedError("this site", plan.name) : typeof ended === "string" ? null : ended;
  const reason = ended === "again" ? "switching to a new consensus store" : error?.failure.what;
  log.emit({ event: "stopping", because: reason ?? String(signal.reason) });
  if (error !== null) throw error;
  return ended === "again" ? "again" : "over";
}

const RECORD_TIMEOUT_MS = 120_000;

function recordFailovers(
  { file, site, certificates }: AgentSettings,
  plan: Plan,
  problems: Pick<ProblemBoard, "report">,
): AsyncDisposable {
  const identity = ["--certificates", certificates, "--as-site", site];
  const argv = outlastCommand("history", "--record", "-f", file, "--via", site, ...identity);
  return startFailoverRecorder({
    readHistory: async (signal) => (await fetchFailoverHistory(plan, site, signal))?.items ?? [],
    async store(signal) {
      const { code, stderr } = await runCommand(argv, { signal, timeoutMs: RECORD_TIMEOUT_MS });
      return code === 0 ? null : stderr.trim().replaceAll(/\s+/g, " ").slice(0, 500);
    },
    problems,
    clock,
  });
}

async function startSite(
  options: AgentSettings,
  plan: Plan,
  succession: Pick<SiteAgentOptions, "planFile" | "predecessor" | "isAddedSite" | "told">,
  log: Log,
  signal: AbortSignal,
): Promise<AsyncDisposable> {
  const { site, tokenFile: tokenFileOverride = null } = options;
  const dataDirectory = resolve(options.data);
  const isWitness = plan.sites.some(({ name, witness }) => name === site && witness === true);
  const drills = await wireSiteDrills(
    { plan, site, dataDirectory, tokenFile: tokenFileOverride, log },
    signal,
  );
  if (isWitness)
    return await wireWitnessAgent(
      { ...succession, plan, site, dataDirectory, tokenFileOverride, drills, clock, log },
      signal,
    );
  await checkExistingData(plan, dataDirectory);
  const engine = await createPlanEngine(plan, {
    cacheDirectory: defaultCacheDirectory(),
    progress: (line) => log.info(line),
  });
  flushCompileCache(); // For the driver, which was imported after the command.
  const provision = async () => {
    const memberDirectory = join(dataDirectory, "member");
    const versionOutcome = await versionForData(engine, memberDirectory, plan.workload.version);
    return requireProvisioned(
      versionOutcome.kind === "done"
        ? await engine.provision(versionOutcome.value, signal, memberDirectory)
        : versionOutcome,
    );
  };
  const installation = options.engine ?? (await provision());
  const frontendArgs = ["ledger", "-f", options.file, "--site", options.site];
  // A front-end that starts in clear text needs the directory too, so that it can follow 'outlast secure'.
  if (plan.certificates !== "none") frontendArgs.push("--certificates", options.certificates);
  if (usesEnginePassword(plan))
    frontendArgs.push("--password-file", enginePasswordFile(join(dataDirectory, "member")));
  if (options.unsafeStaleReads === true) frontendArgs.push("--unsafe-stale-reads");
  const agentOptions = {
    ...succession,
    site,
    dataDirectory,
    engine,
    installed: installation,
    tokenFileOverride,
    frontendArgv: outlastCommand(...frontendArgs),
    runsFrontend: options.frontend !== false && !hasUserDatabases(plan),
    unsafeNoFsync: options.unsafeNoFsync === true,
    ...(options.unsafeClockApart === true && site === plan.sites[0]?.name
      ? { unsafeClockSkewMs: CLOCK_SKEW_MS }
      : {}),
    ...(options.unsafeNoHints === true ? { unsafeNoHints: true } : {}),
    drills,
    restoreBackup: latestBackupRestorer(plan, { dataDirectory, log }) ?? undefined,
    clock,
    log,
  };
  return await strategyOf(plan).startAgent(agentOptions, signal);
}
