// Carries out switchovers and backups by running `outlast` in the site's pod, which has the tunnel, the agent's token
// and the repository's keys. The operator itself needs none of them.
import * as z from "zod";
import { CERTIFICATES_DIRECTORY, CERTIFICATES_VARIABLE } from "../../../../platform/runtime/directories.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { type DetachedState, detachedArgv, parseDetachedState } from "./detached-command.ts";
import type { RequestSpec } from "./request-kinds.ts";
import { expired, progress, type RequestProgress } from "./request-status.ts";
import { blocked, readSitePod, type RequestTask } from "./request-task.ts";

interface PodCommand {
  readonly container: "agent" | "backup";
  /** The words after `outlast` that name the command. */
  readonly verb: string;
  readonly argv: readonly string[];
  readonly timeoutS: number;
  /** How to find out what happened if the outcome is unknown. */
  readonly checkAdvice: string;
}

/** A value is joined to its flag, so that it can never be read as another flag. */
export const flag = (name: string, value: string | undefined): readonly string[] =>
  value === undefined ? [] : [`--${name}=${value}`];

/**
 * Once a user CA is installed, agents refuse operations from a site's certificate. The keys user.crt and user.key of
 * the certificates Secret are then presented instead.
 */
const AS_USER = `from=$1
shift
if [ -e "$from/user.crt" ]; then
  mkdir certificates && ln -s "$from"/*ca.cr[tl] certificates/ || exit 3
  ln -s "$from/user.crt" certificates/tls.crt && ln -s "$from/user.key" certificates/tls.key || exit 3
  export ${CERTIFICATES_VARIABLE}="$PWD/certificates"
fi
exec "$@"`;

export function stepSwitchover(
  task: RequestTask<RequestSpec<"SwitchoverRequest">>,
): Promise<RequestProgress> {
  const { to, reason } = task.spec;
  const { namespace, name } = task.request.metadata;
  const options = [
    ...flag("to", to),
    ...flag("reason", reason),
    ...flag("by", `SwitchoverRequest ${namespace}/${name}`),
  ];
  return stepPodCommand(task, {
    container: "agent",
    verb: "switchover",
    argv: ["sh", "-c", AS_USER, "sh", CERTIFICATES_DIRECTORY, "outlast", "switchover", ...options],
    timeoutS: 3_600,
    checkAdvice: "The agents complete or cancel a switchover by themselves: check which site is the primary",
  });
}

export const stepBackup = (task: RequestTask<RequestSpec<"BackupRequest">>): Promise<RequestProgress> =>
  stepPodCommand(task, {
    container: "backup",
    verb: "backup now",
    argv: ["outlast", "backup", "now", ...flag("name", task.spec.name)],
    timeoutS: 72 * 3_600,
    checkAdvice: "Do not rely on this backup: request another",
  });

const containers = z.object({
  spec: z.object({ containers: z.array(z.object({ name: z.string() })) }),
  status: z
    .object({
      containerStatuses: z
        .array(
          z.object({ name: z.string(), state: z.object({ running: z.object({}).optional() }).prefault({}) }),
        )
        .default([]),
    })
    .prefault({}),
});

const withBackups = z.object({ spec: z.object({ backup: z.object({}) }) });

/** Pure. Chooses the pod for a pending request. */
function choosePod(
  pod: KubernetesObject | null,
  { container }: PodCommand,
  resource: KubernetesObject,
): RequestProgress {
  const plan = resource.metadata.name;
  const waiting = progress(
    "Pending",
    "PodNotRunning",
    `the ${container} container of plan ${plan} is not running in this cluster. See the plan's Applied condition, or create the request in another cluster`,
  );
  const noBackups = progress(
    "Failed",
    "NoBackups",
    `the pod of plan ${plan} takes no backups. Add spec.backup to the plan, then run: kubectl outlast restart ${plan}`,
  );
  if (pod === null || pod.metadata.deletionTimestamp !== undefined)
    return container === "backup" && !withBackups.safeParse(resource).success ? noBackups : waiting;
  const { spec, status } = containers.parse(pod);
  if (!spec.containers.some(({ name }) => name === container)) return noBackups;
  if (!status.containerStatuses.some(({ name, state }) => name === container && state.running !== undefined))
    return waiting;
  return {
    ...progress("Running", "Starting", `starting in pod ${pod.metadata.name}`),
    podUid: pod.metadata.uid ?? "",
  };
}

/** Outlast's exit codes for "no", "usage", "could not run" and "refused". Any other leaves the outcome open. */
const FAILURE_CODES = [1, 2, 3, 4];

/** Pure. */
function exitProgress(
  { code, output }: Extract<DetachedState, { kind: "exited" }>,
  { verb, checkAdvice }: PodCommand,
): RequestProgress {
  if (code === 0) return { ...progress("Succeeded", "Succeeded", `outlast ${verb} succeeded`), output };
  const error = output.slice(Math.max(0, output.lastIndexOf("outlast: "))).replaceAll("\n", "; ");
  const message = `outlast ${verb} exited with code ${code}: ${error}`;
  return FAILURE_CODES.includes(code)
    ? { ...progress("Failed", "CommandFailed", message), output }
    : { ...progress("Unknown", "Interrupted", `${message}. ${checkAdvice}`), output };
}

async function stepPodCommand(task: RequestTask<unknown>, command: PodCommand): Promise<RequestProgress> {
  const { api, request, runningStatus, plan, placement, isLate, signal } = task;
  const { container, verb, argv, timeoutS, checkAdvice } = command;
  const lookup = await readSitePod(
    task,
    `kubectl exec ${placement.name}-0 -c ${container} -- outlast ${verb}`,
  );
  if ("phase" in lookup) return lookup;
  const { pod } = lookup;
  if (runningStatus === null) return choosePod(pod, command, plan);
  const interrupted = (cause: string) =>
    progress("Unknown", "Interrupted", `${cause} before outlast ${verb} reported a result. ${checkAdvice}`);
  if (pod === null || pod.metadata.uid !== runningStatus.podUid)
    return interrupted("the site's pod was replaced");
  const isStarting = runningStatus.reason === "Starting";
  const detached = { id: request.metadata.uid ?? "", argv, timeoutS, mayStart: isStarting && !isLate };
  const target = { namespace: placement.namespace, pod: pod.metadata.name, container };
  const result = await api.exec(target, detachedArgv(detached), signal);
  if ("status" in result)
    return blocked(task, apiErrorCondition(`running a command in pod ${target.pod}`, result));
  const state = result.failure === null ? parseDetachedState(result.stdout) : null;
  if (state === null) {
    const message = `cannot run a command in pod ${target.pod}: ${result.failure ?? result.stdout} ${result.stderr}`;
    return blocked(task, { reason: "PodNotRunning", message: message.trim() });
  }
  switch (state.kind) {
    case "running":
      return progress("Running", "Running", `outlast ${verb} is running in pod ${target.pod}`);
    case "absent":
      return isStarting ? expired(runningStatus.message) : interrupted("the pod's node restarted");
    case "killed":
      return interrupted(`the ${container} container restarted`);
    case "exited":
      return exitProgress(state, command);
    default:
      return state satisfies never;
  }
}
