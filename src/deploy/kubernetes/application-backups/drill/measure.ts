// Measures an application's failover through its backups. This process runs in the network of the drill's lab.
//
//    deploy, protect ─► load ─► back up ─► delete the cluster ─► restore in the second ─► back up there ─► read back
import { writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import type { DrillResult } from "../../../../core/results/drill-result.ts";
import { startSocketServer } from "../../../../platform/protocols/tcp/listen.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { waitUntil } from "../../../../platform/runtime/poll.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import { runDrill } from "../../../../verify/drills/run-drill.ts";
import { connectLabSupervisor } from "../../../../verify/lab/supervisor-client.ts";
import { liveOutput } from "../../../../verify/sessions/live-output.ts";
import { openTargets } from "../../../../verify/sessions/open-targets.ts";
import { describeThisMachine, newRunName } from "../../../../verify/sessions/run-identity.ts";
import {
  type DrillCriteria,
  NO_OBJECTIVES,
  type OpenDrillSites,
  type RestoredBackup,
} from "../../../../verify/sites/contract.ts";
import type { Exercise } from "../../../../verify/sites/external/exercise.ts";
import { externalSites } from "../../../../verify/sites/external/external-sites.ts";
import { clientKindsFor } from "../../../../verify/sites/external/start-clients.ts";
import { isSelected } from "../claims.ts";
import { durationMsOf } from "../resources.ts";
import { LOAD_BALANCER_PORT } from "./lab-objects.ts";
import { recoveryPointMsOf } from "./recovery-point.ts";
import { APPLICATION_SCENARIO, type ApplicationDrill } from "./start.ts";
import { openLabTeam } from "./team.ts";

const PROXY = { host: "127.0.0.1", port: LOAD_BALANCER_PORT };
/** A ready pod is behind its load balancer a little later, and one without a readiness probe may still be starting. */
const SERVED = { clock, intervalMs: 500, timeoutMs: 120_000 };
const INSPECT_TIMEOUT_MS = 5_000;
const FAULT_MAX_MS = 3_600_000;
const NOTES = [
  "the lab has no volume snapshots, so the claims were copied directly",
  "the drill takes a backup shortly before the fault, so a real failure can lose up to a whole interval of the schedule",
  "the claims hold only the drill's data, and the RTO includes neither a person's decision nor a change of DNS",
];

/** The strictest objectives apply. Whatever the RPO objective allows, no write before the backup may be lost. Pure. */
function restoreCriteria(
  { specs }: ApplicationDrill,
  restored: Omit<RestoredBackup, "rpoObjectiveMs">,
): Partial<DrillCriteria> {
  const rtos = Object.values(specs).flatMap(({ rto }) => (rto === undefined ? [] : durationMsOf(rto)));
  const rpoObjectiveMs = Math.min(...Object.values(specs).map(({ rpo }) => durationMsOf(rpo)));
  const loss = { unit: "ms", most: rpoObjectiveMs } as const;
  return {
    objectives: { ...NO_OBJECTIVES, loss, recoveryTimeMs: rtos.length === 0 ? null : Math.min(...rtos) },
    restoredBackup: { ...restored, rpoObjectiveMs, checksOtherWrites: true },
  };
}

export async function measureApplicationDrill(
  drill: ApplicationDrill,
  signal: AbortSignal,
): Promise<DrillResult> {
  const { options, specs, manifests, application, evidenceRoot, seed } = drill;
  const [firstCluster, secondCluster] = drill.clusters;
  const lab = connectLabSupervisor(drill.name, drill.supervisorPid);
  const onProgress = liveOutput(options);
  const announce = (phase: string): void => onProgress({ kind: "phase", phase });
  await using stack = new AsyncDisposableStack();
  const first = stack.use(await openLabTeam(lab, firstCluster, specs, signal));
  const second = stack.use(await openLabTeam(lab, secondCluster, specs, signal));
  let serving = firstCluster;
  // It stands in for the application's name. The client records a connection that fails.
  stack.use(
    await startSocketServer(
      PROXY,
      (client) =>
        void pipeline(
          client,
          connect({ host: serving.address, port: LOAD_BALANCER_PORT, noDelay: true }),
          client,
          () => client.destroy(),
        ),
    ),
  );
  const url = Object.assign(new URL(drill.target), { host: `${PROXY.host}:${PROXY.port}` }).href;
  const run = newRunName(clock);
  const { target, replicas } = await openTargets({ target: url, replicas: [], run, application }, stack);
  /** The step after this wait reports a target that still fails. */
  const waitForTarget = (): Promise<boolean> =>
    waitUntil(
      async () =>
        (await withTimeout(INSPECT_TIMEOUT_MS, signal, (bounded) => target.inspect(bounded))).kind === "done",
      { ...SERVED, signal },
    );
  const clients = clientKindsFor(target, options.clients);
  const pace = { ratePerSecond: options.rate, deadlineMs: options.deadline };
  const fault = { scenario: APPLICATION_SCENARIO, site: firstCluster.name };

  async function deploy(): Promise<void> {
    announce(`starting the application in ${firstCluster.name}, and taking its first backup`);
    await first.apply(manifests);
    await first.waitForWorkloads();
    await first.protect();
    announce(`preparing the standby in ${secondCluster.name}`);
    await second.protect();
    // The admission policy would refuse these claims.
    await second.apply(
      manifests.filter(
        (object) =>
          object.kind !== "PersistentVolumeClaim" ||
          !Object.values(specs).some((spec) => isSelected(object, spec)),
      ),
    );
    await first.waitForWorkloads();
    await waitForTarget();
  }

  const openSites: OpenDrillSites = (originNs) => {
    const nowNs = (): number => Number(clock.nowNs() - originNs);
    const originMs = Date.parse(clock.wall()) - nowNs() / 1e6;
    const notes = [...NOTES];
    let criteria: Partial<DrillCriteria> = {};
    const failOver: Exercise["run"] = async (onMarker) => {
      await clock.sleep(options.before * 1_000, signal);
      const backupRequestedAtNs = nowNs();
      await first.backUp();
      if (Object.values(specs).some(({ standby }) => standby === "Warm")) await second.backUp();
      await first.waitForWorkloads();
      await waitForTarget();
      await clock.sleep(options.before * 1_000, signal);
      onMarker({ kind: "fault", atNs: clock.nowNs(), source: "drill", injectedFault: fault });
      await lab.call(
        "apply",
        {
          id: run,
          fault: fault.scenario,
          target: fault.site,
          changes: [{ kind: "lose-host", host: fault.site, wipeDisks: true }],
          deadlineMs: FAULT_MAX_MS,
        },
        signal,
      );
      serving = secondCluster;
      const requestedAtNs = nowNs();
      let confirmedMs = 0;
      const restores = await second.restore(() => {
        confirmedMs = clock.nowMs();
        announce(`restoring in ${secondCluster.name}`);
      });
      notes.push(
        `the requests succeeded ${Math.round((clock.nowMs() - confirmedMs) / 1_000)} s after their confirmation; 'outlast check' predicts ${drill.predictions.join("; ")}`,
      );
      const reportedNs = (recoveryPointMsOf(drill.target, specs, restores) - originMs) * 1e6;
      // If an older backup was restored, what it lacks must count as lost.
      const recoveryPointNs = Math.max(reportedNs, backupRequestedAtNs);
      criteria = restoreCriteria(drill, {
        backupId: restores.map(({ backup }) => backup).join(", "),
        recoveryPointNs,
        requestedAtNs,
      });
      await waitForTarget();
      await clock.sleep(options.after * 1_000, signal);
    };
    const sites = externalSites({
      settings: {
        ...pace,
        target: target.displayUrl,
        run,
        location: "lab",
        clients,
        seed,
        replicas: [],
        application,
        asked: NO_OBJECTIVES,
      },
      settingsText: drill.text,
      target,
      replicas,
      exercise: { instructions: "taking a backup under load", run: failOver },
      otherLocations: null,
      isDisposable: true,
      machine: describeThisMachine(),
      clock,
      signal,
      onProgress,
      announce: () => Promise.resolve(),
    })(originNs);
    return {
      ...sites,
      name: Object.keys(specs).join(", "),
      requestedSpec: { ...fault, load: { ...pace, profiles: clients }, seed },
      async waitUntilReady() {
        await deploy();
        return { ...(await sites.waitUntilReady()), ...fault };
      },
      async runFault(files) {
        await sites.runFault(files);
        announce(`taking a backup in ${secondCluster.name}`);
        await second.backUp();
        const redundancyRestoredAtMs = nowNs() / 1e6;
        await second.waitForWorkloads();
        await waitForTarget();
        return { redundancyRestoredAtMs };
      },
      async saveLogs(directory) {
        if (serving === firstCluster)
          await writeFile(join(directory, `${firstCluster.name}-objects.log`), await first.describe());
        await writeFile(join(directory, `${secondCluster.name}-objects.log`), await second.describe());
        return await sites.saveLogs(directory);
      },
      criteria: () => ({
        ...sites.criteria(),
        ...criteria,
        targetSite: fault.site,
        faultMayBeUnmarked: false,
        reportNotes: [...sites.criteria().reportNotes, ...notes],
      }),
    };
  };
  return await runDrill(openSites, { evidenceRoot, series: null, clock, signal, onProgress });
}
