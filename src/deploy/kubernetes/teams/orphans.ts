// Deletes the objects of deleted plans from the site namespace, where Kubernetes cannot do so: an owner reference does
// not cross namespaces. Claims are never deleted. A finalizer is not used, because it would block the deletion of a
// team's namespace whenever the operator is down.
import * as z from "zod";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { type KubernetesClient, type ResourceKind, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import type { Informer, NamespaceList } from "../informer.ts";
import { FIELD_MANAGER, OPERATOR_LABELS } from "../kubernetes-object.ts";
import { passScheduler } from "../../../platform/runtime/alarm.ts";
import { isConfirmedAbsent } from "./confirmed-absent.ts";
import { PLAN_NAMESPACE_LABEL, planKeyOf } from "./placement.ts";

export interface OrphanCollectorOptions {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly log: Log;
  /** The namespaces whose plans this operator watches, or null for all. */
  readonly namespace: NamespaceList | null;
  readonly siteNamespace: string;
  readonly plans: Informer;
}

export interface OrphanCollector extends AsyncDisposable {
  planDeleted(): void;
}

/**
 * Every site has a copy of the tunnel's Secret, which is created first and deleted last. The Secrets therefore show all
 * plans that have objects left, even after an interrupted pass.
 */
const KINDS: readonly ResourceKind[] = [
  "StatefulSet",
  "Service",
  "PodDisruptionBudget",
  "NetworkPolicy",
  "ConfigMap",
  "Secret",
];
const INTERVAL_MS = 60_000;

const list = z.object({
  items: z.array(
    z.object({
      metadata: z.object({
        name: z.string(),
        uid: z.string(),
        labels: z.record(z.string(), z.string()).default({}),
      }),
    }),
  ),
});

export function startOrphanCollector(options: OrphanCollectorOptions): OrphanCollector {
  const { api, clock, log, siteNamespace, plans } = options;
  const stop = new AbortController();
  const { signal } = stop;
  const scheduler = passScheduler(clock);
  const managed = `${OPERATOR_LABELS.manager}=${FIELD_MANAGER}`;

  const listPath = (kind: ResourceKind, selector: string): string =>
    `${resourcePath(kind, siteNamespace)}?labelSelector=${encodeURIComponent(`${managed},${selector}`)}`;

  async function deleteObjects(namespace: string, plan: string): Promise<void> {
    const selector = `${PLAN_NAMESPACE_LABEL}=${namespace},${OPERATOR_LABELS.plan}=${plan}`;
    for (const kind of KINDS) {
      const listed = await api.get(listPath(kind, selector), signal);
      if (listed.status !== 200) throw new Error(apiErrorCondition(`listing ${kind}s`, listed).message);
      for (const { metadata } of list.parse(listed.body).items) {
        if (plans.objects.has(`${namespace}/${plan}`)) return; // The plan has been applied again.
        const { name, uid } = metadata;
        const deleted = await api.delete(resourcePath(kind, siteNamespace, name), signal, { uid });
        if (deleted.status >= 300 && deleted.status !== 404)
          throw new Error(apiErrorCondition(`deleting ${kind} ${name}`, deleted).message);
      }
    }
    log.info(
      `${namespace}/${plan}: the plan was deleted, so its site was removed; its claim remains in ${siteNamespace}`,
    );
  }

  async function collect(): Promise<void> {
    const watched =
      PLAN_NAMESPACE_LABEL + (options.namespace === null ? "" : ` in (${options.namespace.names.join()})`);
    const listed = await api.get(listPath("Secret", watched), signal);
    // Without deploy/site-namespace.yaml there are no such sites. A plan that needs one reports the permission.
    if (listed.status === 403) return;
    if (listed.status !== 200) throw new Error(apiErrorCondition("listing Secrets", listed).message);
    for (const key of new Set(list.parse(listed.body).items.map(planKeyOf))) {
      if (plans.objects.has(key)) continue;
      const [namespace = "", plan = ""] = key.split("/");
      // The cache may be stale, and stopping a database needs proof.
      const response = await api.get(resourcePath("RecoveryPlan", namespace, plan), signal);
      if (isConfirmedAbsent(response, plan)) await deleteObjects(namespace, plan);
    }
  }

  async function run(): Promise<void> {
    let lastProblem = "";
    while (!signal.aborted) {
      scheduler.begin(INTERVAL_MS);
      const problem = await collect().then(
        () => "",
        (cause: unknown) => errorMessage(cause),
      );
      if (signal.aborted) return;
      if (problem !== "" && problem !== lastProblem)
        log.warning(`cannot remove the sites of deleted plans: ${problem}`);
      lastProblem = problem;
      await scheduler.wait(signal);
    }
  }
  const running = run();

  return {
    planDeleted: () => scheduler.scheduleWithin(0),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}
