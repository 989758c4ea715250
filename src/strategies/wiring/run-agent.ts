// Runs one site's agent until it is stopped: provisions the engine, and starts the agent of the plan's strategy.
import { flushCompileCache } from "node:module";
import { join, resolve } from "node:path";
import { CLOCK_SKEW_MS } from "../../core/clock-skew.ts";
import { startHealthEndpoints } from "../../failover/agent/health/health-endpoints.ts";
import { startRoleChangeHook } from "../../failover/agent/hooks/role-change-hook.ts";
import type { FailoverAgent } from "../../failover/agent/failover-agent.ts";
import { newProblemBoard } from "../../failover/agent/readiness/problem-board.ts";
import type { OutlastError } from "../../core/outcome.ts";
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
import type { WitnessAgent } from "../../failover/agent/witness-agent.ts";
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

export interface AgentSettings extends CertificatesOption {
  readonly file: string;
  readonly site: string;
  readonly data: string;
  readonly engine?: EngineInstallation;
  readonly frontend?: boolean;
  readonly tokenFile?: string;
  readonly switchoverOnStop?: boolean;
  readonly unsafeNoFsync?: boolean;
  readonly unsafeStaleReads?: boolean;
  readonly unsafeClockApart?: boolean;
  readonly unsafeNoHints?: boolean;
}

/** A plan with resolved addresses, and a watcher that reports later changes to its host names. */
interface WatchedPlan {
  readonly plan: Plan;
  watch(report: (problems: readonly Problem[]) => void): Promise<AsyncDisposable>;
}

/** Runs the agent, and restarts it whenever it has to switch to a new consensus store. Throws OutlastError. */
export async function runSiteAgent(
  options: AgentSettings,
  watchedPlan: WatchedPlan,
  log: Log,
  signal: AbortSignal,
): Promise<void> {
  const manager = serviceManager();
  const { plan } = watchedPlan;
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
  while ((await runUntilStopped(options, watchedPlan, log, signal, manager)) === "again");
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
  watchedPlan: WatchedPlan,
  log: Log,
  signal: AbortSignal,
  manager: ServiceManager,
): Promise<"over" | "again"> {
  const plan = await withSiteLedgerPassword(watchedPlan.plan, resolve(options.data));
  await using agent = await startSite(options, plan, log, signal);
  const failoverAgent = "failed" in agent ? (agent as FailoverAgent) : null;
  // Health endpoints and hooks outlast the signal, so that they see a switchover on stop.
  const stopping = new AbortController();
  await using integrations = new AsyncDisposableStack();
  if (failoverAgent !== null) {
    const { healthPort: port, roleChangeHook: hook } = plan;
    const integrationOptions = {
      plan,
      site: options.site,
      agent: failoverAgent,
      clock,
      log,
      signal: stopping.signal,
    };
    if (port !== undefined) integrations.use(await startHealthEndpoints({ ...integrationOptions, port }));
    if (hook !== undefined) integrations.use(startRoleChangeHook({ ...integrationOptions, hook }));
    if (plan.proof !== undefined) integrations.use(recordFailovers(options, plan, failoverAgent));
  }
  const problemBoard = failoverAgent?.problems ?? newProblemBoard(log);
  problemBoard.report("ledger", ledgerPasswordProblems(watchedPlan.plan, plan, ownTlsIdentity() !== null));
  await using _hostNames = await watchedPlan.watch((hostProblems) =>
    problemBoard.report("host names", hostProblems),
  );
  logStarted(log);
  await manager.ready();
  const interrupted = whenAborted(signal).then(() => null);
  const stopReasons: Promise<OutlastError | "again" | null>[] = [interrupted];
  if (failoverAgent !== null) stopReasons.push(failoverAgent.failed);
  if ("restartRequested" in agent)
    stopReasons.push((agent as WitnessAgent).restartRequested.then(() => "again"));
  const stopReason = await Promise.race(stopReasons);
  if (stopReason === null && options.switchoverOnStop === true) await failoverAgent?.switchOverOnStop();
  if (signal.aborted) stopping.abort(signal.reason);
  const reason = stopReason === "again" ? "switching to a new consensus store" : stopReason?.failure.what;
  log.emit({ event: "stopping", because: reason ?? String(signal.reason) });
  if (stopReason !== null && stopReason !== "again") throw stopReason;
  return stopReason === "again" ? "again" : "over";
}

const RECORD_TIMEOUT_MS = 120_000;

function recordFailovers(
  { file, site, certificates }: AgentSettings,
  plan: Plan,
  { problems }: FailoverAgent,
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
      { plan, site, dataDirectory, tokenFileOverride, drills, clock, log },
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
