// Supervises the site's front-end and polls its readiness. A front-end left by an earlier agent process is adopted
// unless its binary or plan has changed: the database outlives an upgrade, and an old front-end may not understand the
// new release's data.
import { agentSiteReportSchema } from "../../core/api/agent.ts";
import type { ProbeTarget } from "../../core/api/client-path.ts";
import type { SiteHealthReport } from "../../core/routing/health.ts";
import { done } from "../../core/outcome.ts";
import { requestJsonBody } from "../../platform/protocols/http/client.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { orDiskFailure } from "../../platform/runtime/files/disk-failure.ts";
import { fileCtimeMs, readText, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import {
  adoptSupervisedProcess,
  asInherited,
  startSupervisedProcess,
  type SupervisedProcess,
  restartDelayMs,
} from "./member/supervise.ts";

export interface FrontendSupervisorOptions {
  readonly argv: readonly string[];
  readonly identityFile: string;
  readonly readyUrl: string;
  /** The process that the previous agent of this process has detached from. */
  readonly inherited?: SupervisedProcess | null | undefined;
  /** Resolves when a new front-end may start. It does not affect one that is already running. */
  readonly untilStartAllowed?: (signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

export interface FrontendSupervisor extends AsyncDisposable {
  pid(): number | null;
  /** The latest report, or null if the last poll failed. */
  report(): SiteHealthReport | null;
  /** Polls the front-end once. */
  poll(signal: AbortSignal): Promise<void>;
  /** Ends the supervision, and returns the process, which keeps running. */
  detach(): Promise<SupervisedProcess | null>;
}

/** Returns the front-end's port while the front-end reports that it can commit. */
export const frontendTargets = (
  { pid, report }: { readonly pid: number | null; readonly report: SiteHealthReport | null },
  port: number,
  epoch: number,
): ProbeTarget[] =>
  report?.ableToCommit === true ? [{ service: "front-end", port, epoch, token: `${epoch} ${pid}` }] : [];

const STOP_GRACE_MS = 300;
const POLL_TIMEOUT_MS = 400;

/** Fingerprints the command line and the modification time of each file that it names. */
async function fingerprintOf(argv: readonly string[]): Promise<string> {
  return JSON.stringify(
    await Promise.all(argv.map(async (argument) => [argument, await fileCtimeMs(argument)])),
  );
}

export function superviseFrontend(options: FrontendSupervisorOptions): FrontendSupervisor {
  const { argv, identityFile, readyUrl, clock, log } = options;
  const stop = new AbortController();
  let running: SupervisedProcess | null = null;
  let report: SiteHealthReport | null = null;
  let failedStarts = 0;
  const detached = Promise.withResolvers<null>();
  let isDetached = false;

  // The record includes the PID, because an agent can die between starting a front-end and recording it.
  const originFile = `${identityFile}.from`;

  async function adoptRunningProcess(): Promise<SupervisedProcess | null> {
    const adopted = await adoptSupervisedProcess(identityFile, clock);
    if (adopted === null) return null;
    if ((await readText(originFile)) === `${adopted.pid} ${await fingerprintOf(argv)}`) return adopted;
    log.info("restarting the front-end: its binary or its plan has changed");
    await adopted.stop(STOP_GRACE_MS);
    return null;
  }

  async function startFrontend(): Promise<SupervisedProcess> {
    const fingerprint = await fingerprintOf(argv);
    const started = await startSupervisedProcess({
      argv,
      env: {},
      identityFile,
      stdio: ["ignore", "inherit", "inherit"],
    });
    try {
      await writeFileAtomic(originFile, `${started.pid} ${fingerprint}`);
    } catch (cause) {
      await started.stop(STOP_GRACE_MS);
      throw cause;
    }
    return started;
  }

  async function supervise(): Promise<void> {
    let attached = options.inherited ?? (await adoptRunningProcess());
    if (attached === null) await options.untilStartAllowed?.(stop.signal);
    while (!stop.signal.aborted) {
      const startOutcome = attached === null ? await orDiskFailure(startFrontend()) : done(attached);
      attached = null;
      if (startOutcome.kind !== "done") {
        failedStarts += 1;
        log.warning(`the front-end cannot be started: ${startOutcome.failure.what}`);
        await clock.sleep(restartDelayMs(failedStarts), stop.signal);
        continue;
      }
      running = startOutcome.value;
      log.emit({ event: "frontend-started", pid: running.pid });
      failedStarts += 1; // reset once it responds
      if (stop.signal.aborted && !isDetached) await running.stop(STOP_GRACE_MS);
      const exit = await Promise.race([running.exited, detached.promise]);
      if (exit === null) return;
      const { code, signal } = exit;
      running = null;
      report = null;
      log.emit({ event: "frontend-exited", code, signal });
      if (!stop.signal.aborted) await clock.sleep(restartDelayMs(failedStarts), stop.signal);
    }
  }
  const supervision = supervise();

  return {
    pid: () => running?.pid ?? null,
    report: () => report,
    async poll(signal) {
      try {
        report = agentSiteReportSchema.parse(
          await withTimeout(POLL_TIMEOUT_MS, signal, (timeoutSignal) =>
            requestJsonBody(readyUrl, timeoutSignal),
          ),
        );
        failedStarts = 0;
        // oxlint-disable-next-line outlast/no-discarded-error -- A missing or malformed response means not ready.
      } catch {
        report = null;
      }
    },
    async detach() {
      isDetached = true;
      stop.abort();
      detached.resolve(null);
      await supervision;
      const process = asInherited(running);
      running = null;
      return process;
    },
    [Symbol.asyncDispose]: async () => {
      stop.abort();
      await running?.stop(STOP_GRACE_MS);
      await supervision;
    },
  };
}
