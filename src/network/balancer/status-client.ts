// Queries a running balancer for its route and the reasons for it, and formats them.
import {
  BALANCER_ROUTES,
  type BalancerStatus,
  balancerStatusSchema,
  balancerNameOf,
} from "../../core/api/balancer.ts";
import { hasWorkload, type RoutingPlan } from "../../core/plan/plan.ts";
import { planeLabel } from "../../core/results/profile-label.ts";
import type { SiteHealth } from "../../core/routing/health.ts";
import { type BalancerLocation, callBalancers, noBalancerError } from "./balancer-client.ts";
import { formatDrains } from "./drains/format-drains.ts";

/** Returns the status of the first of these balancers that responds. Throws BALANCER_SILENT (exit 3). */
export async function fetchBalancerStatus(balancers: readonly BalancerLocation[]): Promise<BalancerStatus> {
  const replies = await callBalancers(balancers, BALANCER_ROUTES.status.path, balancerStatusSchema);
  const status = replies.find((reply) => reply.kind === "answered")?.value;
  if (status === undefined) throw noBalancerError(replies);
  return status;
}

function healthLine({ site, reachable, ableToCommit, because }: SiteHealth, plan: RoutingPlan): string {
  if (!hasWorkload(plan)) return `  ${site}: ${ableToCommit ? "up" : "down"} from here: ${because}`;
  return `  ${site}: ${reachable ? "reachable" : "unreachable"}, ${ableToCommit ? "able to commit" : "unable to commit"}: ${because.replace(/^cannot commit: /, "")}`;
}

export function formatBalancerStatus(status: BalancerStatus, plan: RoutingPlan): string[] {
  const { route } = status;
  const drains = formatDrains(status.drains);
  const health = status.health.map((each) => healthLine(each, plan));
  if (route === null)
    return [`${balancerNameOf(status)}: no route (${status.routeFrom})`, ...drains, ...health];
  const epoch = hasWorkload(plan) ? `epoch ${route.epoch ?? "unknown"}, ` : "";
  const head = `${balancerNameOf(status)}: serial ${route.serial}, ${epoch}${route.held ? "held, " : ""}${status.routeFrom}`;
  const groups = route.groups.map(({ region, weights, because }) => {
    const sites = Object.entries(weights).map(([site, weight]) =>
      weight === 1 ? site : `${site} (${weight})`,
    );
    return `  ${region} → ${sites.join(", ") || "no site"}: ${because}`;
  });
  const readers =
    status.readers === undefined
      ? []
      : [`  readers → ${status.readers.sites?.join(", ") ?? "same as writers"}: ${status.readers.because}`];
  const rows = status.rows.map(
    ({ region, ageMs, fresh, row }) =>
      `  health report from ${row.observer ?? region}: ${ageMs} ms old${fresh ? "" : ", stale"}`,
  );
  const offers = (status.offers ?? []).map(
    ({ site, ageMs, applications }) =>
      `  ${site} offers ${applications} ${applications === 1 ? "application" : "applications"}: reported ${Math.round(ageMs / 1_000)} s ago`,
  );
  const planes = status.planes.flatMap(({ plane, state, serial, problem }) => [
    `  ${planeLabel(plane)}: ${state}, serial ${serial ?? "none"}`,
    ...(plane === "kernel"
      ? [
          "    forwarding is tested only within this host; on a cloud VM, also turn off the source/destination check",
        ]
      : []),
    ...(problem == null ? [] : [`  ${problem.code} ${problem.what}`, `    do: ${problem.next}`]),
  ]);
  return [head, ...groups, ...readers, ...drains, ...health, ...rows, ...offers, ...planes];
}
