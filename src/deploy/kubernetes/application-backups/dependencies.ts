// Decides whether the applications and plans in an ApplicationBackup's `after` list are ready for it to start.
import type { KubernetesObject } from "../kubernetes-object.ts";
import { isObservedRecently, storedConditions } from "../plan-status.ts";
import { isFinished, requestStatusOf } from "../teams/requests/request-status.ts";
import type { Application } from "./application.ts";
import { claimIdentity, incompleteClaims, namesOf } from "./claims.ts";
import { ConditionError } from "./condition-error.ts";
import { historyRefusal } from "./history.ts";
import type { NamespaceClient } from "./namespace-client.ts";
import {
  applicationSpecSchema,
  applicationStateSchema,
  type Dependency,
  restoreSpecSchema,
} from "./resources.ts";
import { isWorkloadReady, workloadsUsing, workloadTitle } from "./workloads.ts";

const orderSchema = applicationSpecSchema.pick({ after: true, ignoredClaims: true });
/** A dependency's request belongs to the same recovery if it is at most this much older. */
const SAME_RECOVERY_MS = 3_600_000;
const createdMs = ({ metadata }: KubernetesObject): number => Date.parse(metadata.creationTimestamp ?? "");
const named = (objects: readonly KubernetesObject[], name: string): KubernetesObject | undefined =>
  objects.find(({ metadata }) => metadata.name === name);

const dependenciesOf = (application: KubernetesObject | undefined): Dependency[] =>
  orderSchema.parse(application?.["spec"] ?? {}).after;

/** Returns why this application could never start, or null. `all` are the ApplicationBackups of its namespace. Pure. */
export function dependencyRefusal(name: string, all: readonly KubernetesObject[]): ConditionError | null {
  const visited = new Set<string>();
  function visit(path: readonly string[], next: string): ConditionError | null {
    if (path.includes(next))
      return new ConditionError(
        "DependencyCycle",
        `spec.after forms a cycle: ${[...path, next].join(" → ")}. Remove one of these entries`,
      );
    if (visited.has(next)) return null;
    visited.add(next);
    const application = named(all, next);
    if (application === undefined)
      return new ConditionError(
        "DependencyMissing",
        `${path.at(-1)} needs ApplicationBackup ${next}, which does not exist: apply it, or correct spec.after`,
      );
    for (const dependency of dependenciesOf(application)) {
      const refusal =
        dependency.kind === "ApplicationBackup" ? visit([...path, next], dependency.name) : null;
      if (refusal !== null) return refusal;
    }
    return null;
  }
  return visit([], name);
}

/** Ready would also require redundancy, which a plan lacks after a disaster. Pure. */
export function whyPlanUnavailable(plan: KubernetesObject, now: string): string | null {
  if (!isObservedRecently(plan, now)) return "the operator has not reported on it recently";
  const available = storedConditions(plan).find(({ type }) => type === "Available");
  return available?.status === "True" ? null : "it is not available";
}

async function whyApplicationUnready(
  client: NamespaceClient,
  { metadata, spec, status }: KubernetesObject,
  sinceMs: number,
): Promise<string | null> {
  const requests = (await client.list("ApplicationRestoreRequest"))
    .filter((request) => restoreSpecSchema.parse(request["spec"]).application === metadata.name)
    .sort((a, b) => createdMs(b) - createdMs(a));
  if (requests.some((request) => !isFinished(requestStatusOf(request)?.phase)))
    return "its restore has not finished";
  // After a failed restore, the application runs on the data that was to be replaced.
  const [last] = requests;
  if (last !== undefined && createdMs(last) >= sinceMs && requestStatusOf(last)?.phase === "Failed")
    return `its request ${last.metadata.name} failed, and has been neither repeated nor deleted`;
  const { unrecordedRestore, latestBackup } = applicationStateSchema.parse(status ?? {});
  const latest = unrecordedRestore ?? latestBackup;
  const claims = await client.list("PersistentVolumeClaim");
  if (
    latest === undefined ||
    incompleteClaims(claims, metadata.name).length > 0 ||
    historyRefusal(latest, claims.map(claimIdentity), orderSchema.parse(spec).ignoredClaims) !== null
  )
    return "it has not been restored here";
  const workloads = (await workloadsUsing(client, namesOf(latest.claims))).filter(
    (workload) => workload.spec.replicas > 0,
  );
  if (workloads.length === 0) return "no Deployment or StatefulSet runs on its claims";
  const unready = workloads.find((workload) => !isWorkloadReady(workload));
  return unready === undefined ? null : `${workloadTitle(unready)} is not ready`;
}

/** Returns what the application waits for, or null. It reads the current list, so removing an entry ends the wait. */
export async function awaitedDependency(
  { name, client, clock }: Application,
  request: KubernetesObject,
): Promise<string | null> {
  for (const { kind, name: needed } of dependenciesOf(await client.get("ApplicationBackup", name))) {
    const object = await client.find(kind, needed);
    if (object === null) return `${kind} ${needed}: it does not exist`;
    const reason =
      kind === "RecoveryPlan"
        ? whyPlanUnavailable(object, clock.wall())
        : await whyApplicationUnready(client, object, createdMs(request) - SAME_RECOVERY_MS);
    if (reason !== null) return `${kind} ${needed}: ${reason}`;
  }
  return null;
}

/** Throws a ConditionError if the list has a cycle, or names something that does not exist. */
export async function checkDependencies(
  client: NamespaceClient,
  name: string,
  all: readonly KubernetesObject[],
): Promise<void> {
  const dependencies = dependenciesOf(named(all, name));
  const refusal = dependencies.length === 0 ? null : dependencyRefusal(name, all);
  if (refusal !== null) throw refusal;
  for (const plan of dependencies.filter(({ kind }) => kind === "RecoveryPlan"))
    if ((await client.find(plan.kind, plan.name)) === null)
      throw new ConditionError(
        "DependencyMissing",
        `RecoveryPlan ${plan.name} does not exist: apply it, or correct spec.after`,
      );
}
