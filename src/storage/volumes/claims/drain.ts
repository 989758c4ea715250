// Prepares a switchover of claims: has the driver stop their pods, and then flushes the volume. The agent repeats an
// attempt whose outcome is unknown, so the work continues between attempts.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { ActionProof, EngineDrain } from "../../../engines/contracts/engine.ts";
import { definiteFailure } from "../../../engines/shared/failures.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { queryExport, readDriverRecord, siteFiles } from "./site-directory.ts";

interface RunningDrain {
  readonly deadlineMs: number;
  readonly stop: AbortController;
  outcome: Outcome<ActionProof> | null;
}

const PODS_STOP_WITHIN_MS = 60_000;
const DRAINED_WITHIN_MS = 120_000;
/** Less than the agent allows for one attempt. */
const ATTEMPT_MS = 1_000;
const POLL_MS = 50;

const proof = (what: string) => done({ what, timeline: 0, position: 0 });

export function podDrain(
  siteDirectory: string,
  flush: (signal: AbortSignal) => Promise<void>,
  clock: Clock,
): EngineDrain {
  const { draining } = siteFiles(siteDirectory);
  let current: RunningDrain | null = null;
  const polling = { clock, intervalMs: POLL_MS };
  const refusal = (what: string) =>
    definiteFailure("CLAIMS_NOT_READY", what, siteDirectory, "check the site's disk and its replication");
  const havePodsStopped = async () =>
    ((await readDriverRecord(siteDirectory))?.publications ?? []).every(
      ({ sandboxPid }) => sandboxPid === null,
    );

  async function drain(signal: AbortSignal): Promise<string> {
    const id = (await queryExport(siteDirectory, signal))?.id;
    if (id === undefined) return "no pod has the volume";
    await writeFileAtomic(draining, id);
    if (signal.aborted) await removeTree(draining); // `end` has overtaken the write
    const haveStopped = await waitUntil(havePodsStopped, {
      ...polling,
      timeoutMs: PODS_STOP_WITHIN_MS,
      signal,
    });
    if (!haveStopped)
      throw new Error(
        `a pod has not stopped within ${PODS_STOP_WITHIN_MS / 1_000} s; check the kubelet, the CSI driver and the API server`,
      );
    await flush(signal); // never repeated, because the kernel reports an I/O error only once
    return "the pods have stopped, and the volume is flushed";
  }

  function start(): RunningDrain {
    const started: RunningDrain = {
      deadlineMs: clock.nowMs() + DRAINED_WITHIN_MS,
      stop: new AbortController(),
      outcome: null,
    };
    void drain(started.stop.signal)
      .then(proof, (cause: unknown) => refusal(errorMessage(cause)))
      .then((outcome) => {
        started.outcome = outcome;
      });
    return started;
  }

  function forget(): void {
    current?.stop.abort();
    current = null;
  }

  return {
    async begin(_withinMs, signal) {
      current ??= start();
      const running = current;
      await waitUntil(() => running.outcome !== null, { ...polling, timeoutMs: ATTEMPT_MS, signal });
      if (running.outcome === null && clock.nowMs() < running.deadlineMs) {
        const what = "the pods are stopping, or the volume is being flushed";
        const next = "no action is needed: the agent retries";
        return {
          kind: "unknown",
          failure: { code: "CLAIMS_NOT_READY", definite: false, what, where: siteDirectory, next },
        };
      }
      forget();
      return running.outcome ?? refusal(`the volume was not flushed within ${DRAINED_WITHIN_MS / 1_000} s`);
    },
    async end() {
      forget();
      await removeTree(draining);
      return proof("pods may use the volume");
    },
  };
}
