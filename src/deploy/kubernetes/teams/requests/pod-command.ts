// Carries out requests by running `outlast` in the site's pod, which has the tunnel, the agent's token and the
// repository's keys.
import * as z from "zod";
import type { ErrorCode } from "../../../../core/errors/catalogue.ts";
import { CERTIFICATES_DIRECTORY, CERTIFICATES_VARIABLE } from "../../../../platform/runtime/directories.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { ENABLE_TLS_GUIDE } from "../../safe-defaults-condition.ts";
import { runningPlan } from "../../site/observed-pod.ts";
import { awaitClientPath, thenAwaitClientPath } from "./client-path.ts";
import {
  type DetachedCommand,
  type DetachedState,
  detachedArgv,
  parseDetachedState,
} from "./detached-command.ts";
import type { RequestSpec } from "./request-kinds.ts";
import { expired, progress, type RequestProgress } from "./request-status.ts";
import { blocked, readSitePod, type RequestTask } from "./request-task.ts";

export interface PodCommand {
  readonly container: "agent" | "backup";
  /** The words after `outlast` that name the command. */
  readonly verb: string;
  readonly argv: readonly string[];
  readonly timeoutS: number;
  /** The exit codes that show that the operation did not take place. Any other leaves the outcome open. */
  readonly failureCodes: readonly number[];
  /** How to find out what happened if the outcome is unknown. */
  readonly checkAdvice: string;
  /** Follows the command's error, whose remedy is meant for servers. */
  readonly failureAdvice?: string;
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

export const outlastAsUser = (...args: readonly string[]): readonly string[] => [
  "sh",
  "-c",
  AS_USER,
  "sh",
  CERTIFICATES_DIRECTORY,
  "outlast",
  ...args,
];

/** Outlast's exit codes for "no", "usage", "could not run" and "refused". */
const FAILURE_CODES = [1, 2, 3, 4];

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
    argv: outlastAsUser("switchover", ...options),
    timeoutS: 3_600,
    failureCodes: FAILURE_CODES,
    checkAdvice: "The agents complete or cancel a switchover by themselves: check which site is the primary",
  });
}

export const stepBackup = (task: RequestTask<RequestSpec<"BackupRequest">>): Promise<RequestProgress> =>
  stepPodCommand(task, {
    container: "backup",
    verb: "backup now",
    argv: ["outlast", "backup", "now", ...flag("name", task.spec.name)],
    timeoutS: 72 * 3_600,
    failureCodes: FAILURE_CODES,
    checkAdvice: "Do not rely on this backup: request another",
  });

export function stepReview(task: RequestTask<RequestSpec<"ReviewRequest">>): Promise<RequestProgress> {
  const { namespace, name } = task.request.metadata;
  const options = [...flag("reason", task.spec.reason), ...flag("by", `ReviewRequest ${namespace}/${name}`)];
  return stepPodCommand(task, {
    container: "agent",
    verb: "review",
    argv: outlastAsUser("review", ...options),
    timeoutS: 300,
    failureCodes: FAILURE_CODES,
    checkAdvice: "If the plan still reports the loss, repeat the request",
  });
}

export const stepSecure = (task: RequestTask<RequestSpec<"SecureRequest">>): Promise<RequestProgress> =>
  stepPodCommand(task, {
    container: "agent",
    verb: "secure",
    argv: ["outlast", "secure"],
    timeoutS: 3_600,
    failureCodes: FAILURE_CODES,
    checkAdvice: "Repeat the request, which continues where this one stopped",
    failureAdvice: `On Kubernetes, follow ${ENABLE_TLS_GUIDE}`,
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

const withBackups = z.object({ spec: z.object({ backup: z.object({ repository: z.string() }) }) });

/** Pure. Chooses the pod for a pending request. */
export function choosePod(
  pod: KubernetesObject | null,
  container: PodCommand["container"],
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

type ExitedState = Extract<DetachedState, { kind: "exited" }>;

/** Pure. */
export function exitMessage({ code, output }: ExitedState, { verb }: PodCommand): string {
  const error = output.slice(Math.max(0, output.lastIndexOf("outlast: "))).replaceAll("\n", "; ");
  return `outlast ${verb} exited with code ${code}: ${error}`;
}

/** Pure. */
function exitProgress(state: ExitedState, command: PodCommand): RequestProgress {
  const { code, output } = state;
  const { verb, failureCodes, checkAdvice, failureAdvice } = command;
  if (code === 0) return { ...progress("Succeeded", "Succeeded", `outlast ${verb} succeeded`), output };
  const message = exitMessage(state, command);
  if (output.includes("SHUTDOWN_UNCONFIRMED" satisfies ErrorCode))
    return { ...progress("Unknown", "ShutdownUnconfirmed", message), output };
  return failureCodes.includes(code)
    ? {
        ...progress(
          "Failed",
          "CommandFailed",
          failureAdvice === undefined ? message : `${message}. ${failureAdvice}`,
        ),
        output,
      }
    : { ...progress("Unknown", "Interrupted", `${message}. ${checkAdvice}`), output };
}

/** Returns the command's state, or the request's progress if the pod is out of reach. */
export async function runDetached(
  task: RequestTask<unknown>,
  { metadata: { name } }: KubernetesObject,
  { container, argv, timeoutS }: PodCommand,
  start: Pick<DetachedCommand, "id" | "mayStart">,
): Promise<DetachedState | RequestProgress> {
  const target = { namespace: task.placement.namespace, pod: name, container };
  const result = await task.api.exec(target, detachedArgv({ ...start, argv, timeoutS }), task.signal);
  if ("status" in result) return blocked(task, apiErrorCondition(`running a command in pod ${name}`, result));
  const state = result.failure === null ? parseDetachedState(result.stdout) : null;
  if (state !== null) return state;
  const message = `cannot run a command in pod ${name}: ${result.failure ?? result.stdout} ${result.stderr}`;
  return blocked(task, { reason: "PodNotRunning", message: message.trim() });
}

export async function advancePodCommand(
  task: RequestTask<unknown>,
  pod: KubernetesObject | null,
  command: PodCommand,
): Promise<RequestProgress> {
  const { request, runningStatus, plan, isLate } = task;
  const { container, verb, checkAdvice } = command;
  if (runningStatus === null) return choosePod(pod, container, plan);
  const interrupted = (cause: string) =>
    progress("Unknown", "Interrupted", `${cause} before outlast ${verb} reported a result. ${checkAdvice}`);
  if (pod === null || pod.metadata.uid !== runningStatus.podUid)
    return interrupted("the site's pod was replaced");
  const isStarting = runningStatus.reason === "Starting";
  const start = { id: request.metadata.uid ?? "", mayStart: isStarting && !isLate };
  const state = await runDetached(task, pod, command, start);
  if ("phase" in state) return state;
  switch (state.kind) {
    case "running":
      return progress("Running", "Running", `outlast ${verb} is running in pod ${pod.metadata.name}`);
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

async function stepPodCommand(task: RequestTask<unknown>, command: PodCommand): Promise<RequestProgress> {
  const lookup = await readSitePod(
    task,
    `kubectl exec ${task.placement.name}-0 -c ${command.container} -- outlast ${command.verb}`,
  );
  if ("phase" in lookup) return lookup;
  const { pod } = lookup;
  if (task.runningStatus?.reason === "Recovering")
    return await awaitClientPath(task, "switchover", pod, task.runningStatus);
  const next = await advancePodCommand(task, pod, command);
  // The gateways reach an application on claims only some time after the command has seen it serve.
  const startsLater =
    command.verb === "switchover" &&
    runningPlan(undefined, pod ?? undefined)?.workload.program?.claims !== undefined;
  return startsLater ? thenAwaitClientPath(next, task.now) : next;
}
