// `outlast drill run isolate-site --on servers`: deliberately isolates one site of a plan's live servers;
// docs/how-to/drills.md.
import { hostname } from "node:os";
import { definiteError } from "../../core/outcome.ts";
import { hasUserDatabases, type Plan, SERVER_DRILLS, siteOf } from "../../core/plan/plan.ts";
import { siteAddress } from "../../core/plan/site-address.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { agentUrl } from "../../failover/client/call-agent.ts";
import { localAddresses } from "../../platform/runtime/local-addresses.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { runDrill } from "../drills/run-drill.ts";
import { prepareEvidenceRoot } from "../evidence/prepare-root.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { readUserText } from "../../platform/runtime/files/files.ts";
import { newSeed } from "../../platform/runtime/random.ts";
import { LEDGER_APPLICATION, serverSites } from "../sites/servers/server-sites.ts";
import { openDrillAgentConnection } from "../sites/servers/agent-connection.ts";
import type { MeasurementClientKind } from "../sites/external/measurement.ts";
import { querySites } from "../../failover/client/query-sites.ts";
import { evidenceDirectory } from "../../platform/runtime/directories.ts";
import type { DrillCommandOptions } from "./drill-series.ts";
import { isolateSite } from "../sites/lab/faults/partitions.ts";
import { chooseHold } from "./hold.ts";
import { liveOutput } from "./live-output.ts";
import { describeThisMachine, newRunName, normaliseLocationName } from "./run-identity.ts";
import { readApplicationFile } from "../../plan/application/read-file.ts";
import { openTargets } from "./open-targets.ts";
import { strategyOf } from "../../strategies/table.ts";
import { linkTimeoutMs, planDelay } from "../../core/failover/link-timings.ts";

export interface ServerDrillOptions extends DrillCommandOptions {
  readonly target?: string;
  readonly application?: string;
  readonly clients: readonly MeasurementClientKind[];
}

const STATUS_TIMEOUT_MS = 2_000;

export function requireDrillAllowed({ drills }: Plan, file: string, scenario: string): void {
  if (!(SERVER_DRILLS as readonly string[]).includes(scenario))
    throw definiteError(
      "SCENARIO_UNKNOWN",
      2,
      `${scenario} runs only in a lab; the scenarios for servers are: ${SERVER_DRILLS.join(", ")}`,
      "--on servers",
      "omit --on to run the drill in a lab with the same plan",
    );
  if ((drills?.allowed as readonly string[] | undefined)?.includes(scenario) === true) return;
  throw definiteError(
    "DRILL_NOT_ALLOWED",
    4,
    `the plan does not allow ${scenario} on its servers`,
    `${file}: spec.drills`,
    `to allow it, add 'drills: { allowed: [${scenario}], failedClientTime: 30s }' under spec, and install the plan on every site`,
  );
}

/** Clients on the target site would be isolated along with it. */
export function refuseOwnSite(plan: Plan, site: string): void {
  if (!localAddresses().includes(siteAddress(plan, site))) return;
  throw definiteError(
    "DRILL_FROM_WITHIN",
    2,
    `this machine is site ${site}, so the drill's clients would be isolated with it`,
    `--site ${site}`,
    "run the drill from a client machine, or choose another site",
  );
}

/** Returns the URL with the host name that applications use. */
export function defaultDrillTarget(plan: Plan): string {
  const { hostname: name, port } = plan.balancer;
  if (plan.workload.program !== undefined)
    throw definiteError(
      "TARGET_NOT_KNOWN",
      2,
      "Outlast does not know the client protocol of this application",
      "--target",
      `give its URL as for 'outlast measure', such as --target redis://${name}:${port}`,
    );
  return hasUserDatabases(plan)
    ? `${plan.workload.engine === "mariadb" ? "mariadb" : "postgres"}://${name}:${port}`
    : `http://${name}:${port}`;
}

/** Who runs the drill, and how it is authorised. */
interface DrillOperator {
  readonly by: string;
  readonly token: string | null;
  /** Throws unless the operator agrees to the announced drill. */
  readonly confirm: () => Promise<void>;
}

export async function drillOnServers(
  plan: Plan,
  url: string,
  options: ServerDrillOptions,
  { by, token, confirm }: DrillOperator,
  signal: AbortSignal,
): Promise<DrillResult> {
  const evidenceRoot = options.evidence ?? evidenceDirectory();
  const run = newRunName(clock);
  const applicationText = await readApplicationFile(options.application);
  const application =
    applicationText ?? (!hasUserDatabases(plan) && /^https?:/.test(url) ? LEDGER_APPLICATION : null);
  await using stack = new AsyncDisposableStack();
  const { target, replicas } = await openTargets({ target: url, replicas: [], run, application }, stack);
  await prepareEvidenceRoot(evidenceRoot);
  // The isolation of live servers is never longer than the user asked for.
  const { notice } = await chooseHold(plan, isolateSite, { hold: options.hold, profiles: [] });
  if (notice !== null) printProgress(notice);
  const onProgress = liveOutput(options);
  return await runDrill(
    serverSites({
      plan,
      planText: await readUserText(options.file),
      site: options.site ?? null,
      by,
      phasesMs: { before: options.before * 1_000, hold: options.hold * 1_000, after: options.after * 1_000 },
      predictRecovery: await strategyOf(plan).loadPredictor(),
      queryAllSites: (querySignal) =>
        querySites(plan, {
          timeoutMs: linkTimeoutMs(STATUS_TIMEOUT_MS, "request", planDelay(plan)),
          clock,
          signal: querySignal,
        }),
      openConnection: (site) => openDrillAgentConnection(site, agentUrl(siteOf(plan, site)), token),
      refuseLocalSite: (site) => refuseOwnSite(plan, site),
      settings: {
        target: target.displayUrl,
        run,
        location: normaliseLocationName(hostname()),
        clients: options.clients,
        ratePerSecond: options.rate,
        deadlineMs: options.deadline,
        seed: options.seed ?? newSeed(),
        replicas: [],
        application,
      },
      settingsText: "",
      target,
      replicas,
      machine: describeThisMachine(),
      clock,
      signal,
      onProgress,
      announce: async (lines) => {
        for (const line of lines) printProgress(line);
        await confirm();
      },
    }),
    { evidenceRoot, series: null, clock, signal, onProgress },
  );
}
