// Derives the condition BackedUp of a site on the host network from the metrics of `outlast backup status --listen`, which
// runs in the site's pod. That pod is in the plan's own namespace, where the operator may not run commands.
import { isHealthy, PROBLEM_SEVERITIES, severityField } from "../../../../core/problem.ts";
import { componentUrl } from "../../../../platform/certificates/tls-identity.ts";
import { requestComponent, requestErrorMessage } from "../../../../platform/protocols/http/client.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import { type ConditionState, falseCondition, unknownCondition } from "../../kubernetes-object.ts";

export const BACKUP_EXPORTER = { container: "backup-status", port: 7430 } as const;

export const BACKED_UP: ConditionState = {
  status: "True",
  reason: "BackedUp",
  message: "the backups meet their objectives",
};

/** The exporter's first response waits for the catalogue and for a search of the repository. */
const SCRAPE_TIMEOUT_MS = 45_000;

/** Metrics carry no causes, so the message names the command that prints them. Pure. */
export function conditionFromMetrics(metrics: string, pod: string): ConditionState {
  const problems = [...metrics.matchAll(/^outlast_problem\{.*\bcode="(\w+)",severity="(\w+)"/gm)].map(
    ([, code, label]) => ({
      code,
      ...severityField(PROBLEM_SEVERITIES.find((each) => each === label) ?? "unknown"),
    }),
  );
  const healthy = isHealthy(problems);
  if (healthy === true)
    return /^outlast_backups\b/m.test(metrics)
      ? BACKED_UP
      : unknownCondition(
          "CheckFailed",
          `port ${BACKUP_EXPORTER.port} of pod ${pod} serves no backup metrics`,
        );
  const codes = new Set(problems.filter(({ severity }) => severity !== "warning").map(({ code }) => code));
  const message = `${[...codes].join(", ")}. For the cause, run: kubectl exec ${pod} -c backup -- outlast backup status`;
  return healthy === false
    ? falseCondition("BackupProblem", message)
    : unknownCondition("CheckFailed", message);
}

/** Never rejects. */
export async function queryBackupExporter(
  address: string,
  pod: string,
  signal: AbortSignal,
): Promise<ConditionState> {
  const url = `${componentUrl(address, BACKUP_EXPORTER.port)}/metrics`;
  return await withTimeout(SCRAPE_TIMEOUT_MS, signal, async (timeoutSignal) => {
    try {
      const { status, text } = await requestComponent(url, { signal: timeoutSignal });
      return status === 200
        ? conditionFromMetrics(text, pod)
        : unknownCondition("CheckFailed", `${url} responded with HTTP ${status}: ${text.trim()}`);
    } catch (cause) {
      const errorText = timeoutSignal.aborted ? "timed out" : requestErrorMessage(cause);
      return unknownCondition(
        "NotChecked",
        `cannot read ${url}: ${errorText}. Let the operator connect to that port of the site's node`,
      );
    }
  });
}
