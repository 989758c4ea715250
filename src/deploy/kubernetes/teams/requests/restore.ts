// Carries out a restore: creates its Job (restore-job.ts), and reports the Job's progress and outcome.
import * as z from "zod";
import { resourcePath } from "../../api-client.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import { type KubernetesObject, OPERATOR_ANNOTATIONS } from "../../kubernetes-object.ts";
import { parsePlanResource } from "../../plan-cache.ts";
import { invalidPlanCondition } from "../../site/admission.ts";
import { latestWarning } from "../../site/warning-events.ts";
import { localServiceAccount } from "../site-permissions.ts";
import type { RequestSpec } from "./request-kinds.ts";
import { expired, progress, type RequestProgress } from "./request-status.ts";
import { blocked, type RequestTask } from "./request-task.ts";
import { buildRestoreObjects, restoreJobName } from "./restore-job.ts";

type RestoreTask = RequestTask<RequestSpec<"RestoreRequest">>;

const cause = { reason: z.string().default(""), message: z.string().default("") };
const conditions = z.array(z.object({ type: z.string(), status: z.string(), ...cause })).default([]);
const jobStatus = z.object({ conditions });
const containers = z
  .array(
    z.object({
      name: z.string(),
      state: z
        .object({
          running: z.object({}).optional(),
          terminated: z.object({ exitCode: z.number(), ...cause }).optional(),
        })
        .prefault({}),
    }),
  )
  .default([]);
const podStatus = z.object({ conditions, initContainerStatuses: containers, containerStatuses: containers });

/** Returns the objects to create, or why the plan cannot be restored. Pure. */
function restoreObjects(task: RestoreTask): readonly KubernetesObject[] | RequestProgress {
  const { request, spec, image } = task;
  const parsed = parsePlanResource(task.plan);
  if (!("plan" in parsed)) return blocked(task, invalidPlanCondition(parsed.errors));
  const { plan } = parsed;
  const { backup } = plan;
  if (backup === undefined) return progress("Failed", "NoBackups", `plan ${plan.name} has no spec.backup`);
  if (backup.storage.kind === "folder")
    return progress(
      "Failed",
      "NoBackups",
      `the repository ${backup.storage.path} is a directory in the site's pod, which a restore cannot reach. Use S3 or SFTP`,
    );
  const { annotations = {} } = task.plan.metadata;
  const storage = {
    size: spec.storage ?? annotations[OPERATOR_ANNOTATIONS.storage] ?? task.storage.size,
    className: annotations[OPERATOR_ANNOTATIONS.storageClass] ?? task.storage.className,
  };
  const serviceAccountName = localServiceAccount(task.plan, task.site);
  return buildRestoreObjects({
    request,
    spec,
    plan: { ...plan, backup },
    image,
    storage,
    serviceAccountName,
  });
}

async function createJob(task: RestoreTask, jobName: string): Promise<RequestProgress> {
  const objects = restoreObjects(task);
  if ("phase" in objects) return objects;
  if (localServiceAccount(task.plan, task.site) !== undefined) {
    const permitted = await task.checkPermission(task.plan, task.signal);
    if (permitted.status !== "True") return blocked(task, permitted);
  }
  if (task.runningStatus === null)
    return { ...progress("Running", "Starting", `creating Job ${jobName}`), jobName };
  for (const object of objects) {
    const response = await task.api.create(object, task.signal);
    if (response.status < 300 || response.status === 409) continue;
    const problem = apiErrorCondition(`${object.kind} ${jobName}`, response);
    return problem.reason === "Refused"
      ? progress("Failed", "Refused", problem.message)
      : blocked(task, problem);
  }
  return progress("Running", "Running", `created Job ${jobName}`);
}

/** Describes a Job that has not completed. `failure` is the message of its Failed condition. */
async function describeJob(
  task: RestoreTask,
  job: KubernetesObject,
  failure: string | null,
): Promise<RequestProgress> {
  const { api, spec, signal } = task;
  const { name, namespace = "default", uid } = job.metadata;
  const selector = encodeURIComponent(`batch.kubernetes.io/controller-uid=${uid}`);
  const listed = await api.get(`${resourcePath("Pod", namespace)}?labelSelector=${selector}`, signal);
  if (listed.status !== 200)
    return blocked(task, apiErrorCondition(`listing the pods of Job ${name}`, listed));
  const [pod] = (listed.body as { items: KubernetesObject[] }).items;
  const status = podStatus.parse(pod?.["status"] ?? {});
  const containerStatuses = [...status.initContainerStatuses, ...status.containerStatuses];
  if (failure !== null) {
    const failed = containerStatuses.find(({ state }) => (state.terminated?.exitCode ?? 0) !== 0);
    const { exitCode = -1, reason = "", message = "" } = failed?.state.terminated ?? {};
    const error = message
      .slice(Math.max(0, message.lastIndexOf("outlast: ")))
      .trim()
      .replaceAll("\n", "; ");
    const failureText =
      failed === undefined ? failure : `${failed.name} exited with code ${exitCode}: ${error || reason}`;
    const mayHaveWritten =
      spec.rows !== undefined && spec.rows.dryRun !== true && (failed?.name ?? "rows") === "rows";
    return mayHaveWritten && (exitCode < 1 || exitCode > 4)
      ? progress(
          "Unknown",
          "Interrupted",
          `${failureText}. The rows were copied completely or not at all: repeat the request as a dry run`,
        )
      : progress("Failed", "CommandFailed", failureText);
  }
  if (
    containerStatuses.some(({ state }) => state.running !== undefined) ||
    status.containerStatuses[0]?.state.terminated !== undefined
  )
    return progress(
      "Running",
      "Running",
      `restoring; follow it with: kubectl logs --follow --all-containers job/${name}`,
    );
  const unscheduled = status.conditions.find(
    (each) => each.type === "PodScheduled" && each.status === "False",
  );
  const warning = unscheduled ?? (await latestWarning(api, pod ?? job, signal));
  // The image's user is outside the range that OpenShift assigns to a namespace.
  const remedy = /security context constraint/.test(warning?.message ?? "")
    ? `. On OpenShift, an administrator must run: oc adm policy add-scc-to-user nonroot-v2 -z default -n ${namespace}`
    : "";
  return progress(
    "Running",
    "Running",
    `waiting for the pod of Job ${name}${warning === null ? " to start" : `: ${warning.message}`}${remedy}`,
  );
}

export async function stepRestore(task: RestoreTask): Promise<RequestProgress> {
  const { api, request, spec, runningStatus, signal } = task;
  const name = restoreJobName(request);
  if (runningStatus === null) return await createJob(task, name);
  const response = await api.get(resourcePath("Job", request.metadata.namespace ?? "default", name), signal);
  if (response.status === 404) {
    if (runningStatus.reason !== "Starting")
      return progress("Unknown", "Interrupted", `Job ${name} was deleted before it reported a result`);
    return task.isLate ? expired(runningStatus.message) : await createJob(task, name);
  }
  if (response.status !== 200) return blocked(task, apiErrorCondition(`Job ${name}`, response));
  const job = response.body as KubernetesObject;
  const trueCondition = (type: string) =>
    jobStatus
      .parse(job["status"] ?? {})
      .conditions.find((each) => each.type === type && each.status === "True");
  if (trueCondition("Complete") === undefined)
    return await describeJob(task, job, trueCondition("Failed")?.message ?? null);
  const rows =
    spec.rows === undefined || spec.rows.dryRun === true
      ? ""
      : " Any missing rows were copied, and their undo record is in undo/.";
  return progress(
    "Succeeded",
    "Succeeded",
    `the restored database is in data/ on PersistentVolumeClaim ${name}, until this request is deleted.${rows} See: kubectl logs --all-containers job/${name}`,
  );
}
