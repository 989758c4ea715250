// `outlast status` for a rehearsal file, a recipe's plan or --tests-only: shows whether the tests have passed and are up to date;
// docs/how-to/schedule.md.
import { isHealthy, problemsExitCode, withJsonProblems } from "../../../core/problem.ts";
import { API_VERSION } from "../../../core/results/drill-result.ts";
import { formatStatus, type StatusOutput, watchStatus } from "../../../failover/client/status-view.ts";
import { serveMetrics } from "../../../platform/protocols/metrics-server.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import {
  formatProofStatus,
  pollProofs,
  proofSamples,
  proofStatusOf,
  readProofsOf,
} from "../../../storage/proof/status.ts";
import { loadProofSubject } from "../../../verify/proof/load-subject.ts";

interface Options {
  readonly file: string;
  readonly output: StatusOutput;
  readonly watch?: boolean;
  readonly listen?: string;
  readonly allowAnonymous?: boolean;
}

export async function showTestStatus(
  { file, output, watch, listen, allowAnonymous }: Options,
  signal: AbortSignal,
): Promise<void> {
  const load = async () => ({ ...(await loadProofSubject(file)), isOnlyEvidence: true });
  const subject = await load();
  const { name, type } = subject;
  const title = type === "rehearsal" ? `rehearsal ${name}` : `tests of ${name}`;
  const reading = pollProofs(
    await readProofsOf(() => subject, signal),
    () => readProofsOf(load, signal),
    clock,
  );
  function currentStatus() {
    const current = reading();
    if (current === null) throw new RangeError("a file with records has no reading");
    return proofStatusOf(current, null, clock);
  }
  function view(status = currentStatus()) {
    const healthy = isHealthy(status.problems);
    const text = [
      `${title}: ${healthy === null ? "health unknown" : healthy ? "healthy" : "NOT healthy"}`,
      ...formatProofStatus(status),
    ].join("\n");
    const document = {
      apiVersion: API_VERSION,
      kind: type === "rehearsal" ? "RehearsalStatus" : "TestStatus",
      metadata: { name },
      status: withJsonProblems(status),
    };
    return { text, document, changeKey: text };
  }
  if (listen !== undefined)
    return await serveMetrics(title, listen, () => Promise.resolve(proofSamples(currentStatus())), signal, {
      allowAnonymous,
    });
  if (watch === true) return await watchStatus(() => Promise.resolve(view()), output, signal);
  const status = currentStatus();
  printLine(formatStatus(view(status), output, false));
  process.exitCode = signal.aborted ? 130 : problemsExitCode(status.problems);
}
