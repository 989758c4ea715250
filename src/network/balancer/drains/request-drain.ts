// Asks a DNS server to drain or enable a site, and then checks the result on every balancer.
import { apiErrorSchema, BALANCER_ROUTES, balancerStatusSchema } from "../../../core/api/balancer.ts";
import { drainRecordSchema, type DrainRequest, drainRequestSchema } from "../../../core/api/drains.ts";
import { definiteError, externalCode, OutlastError, usageError } from "../../../core/outcome.ts";
import { rejectUnknownSites } from "../../../core/plan/known-sites.ts";
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import type { DrainRecord } from "../../../core/routing/drain-log.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { newId } from "../../../platform/runtime/random.ts";
import {
  type BalancerLocation,
  type BalancerReply,
  callBalancer,
  callBalancers,
  describeFailures,
  noBalancerError,
} from "../balancer-client.ts";
import { type DrainProgress, drainProgress } from "./drain-progress.ts";
import { describeDrain } from "./format-drains.ts";

const SUBMIT_TIMEOUT_MS = 5_000;
const POLL_MS = 100;
/** How long a state may take to resolve: a write to disk, three exchanges of the log, or a DNS provider's propagation. */
const STATE_TIMEOUT_MS: Readonly<Partial<Record<DrainProgress["state"], number>>> = {
  unsaved: 5_000,
  unreceived: 6_000,
  applying: 90_000,
};

export interface DrainOrder {
  readonly action: DrainRequest["action"];
  readonly site: string;
  readonly by: string;
  readonly reason?: string | undefined;
  readonly force?: boolean | undefined;
}

export interface DrainResult {
  readonly record: DrainRecord;
  readonly balancers: readonly (DrainProgress & { readonly name: string })[];
}

/** Returns the accepted record. Throws OutlastError: exit 2, 3, 4 (refused) or 5 (it may have been recorded). */
export async function requestDrain(
  plan: RoutingPlan,
  servers: readonly BalancerLocation[],
  order: DrainOrder,
): Promise<DrainRecord> {
  const body = validRequest(plan, order);
  const failures: BalancerReply<unknown>[] = [];
  for (const server of await rankServers(servers, order.site)) {
    const reply = await callBalancer(server, BALANCER_ROUTES.drain.path, drainRecordSchema, {
      body,
      timeoutMs: SUBMIT_TIMEOUT_MS,
    });
    const where = `DNS server of ${server.name}`;
    if (reply.kind === "answered") {
      if (!reply.value.refused) return reply.value;
      if (failures.length === 0) throw refusal(plan, reply.value, where);
      // A server that did not respond may have accepted the request, so "nothing was changed" would be a guess.
      throw unconfirmedRequest(
        `the ${where} refused the request (${reply.value.objection}), but another`,
        failures,
      );
    }
    const error = apiErrorSchema.safeParse(reply.response?.body).data?.error;
    if (error !== undefined && failures.length === 0)
      throw definiteError(externalCode(error.code), 4, error.what, where, error.next);
    failures.push(reply);
  }
  throw unconfirmedRequest("no DNS server confirmed the request, but one", failures);
}

function unconfirmedRequest(subject: string, failures: readonly BalancerReply<unknown>[]): OutlastError {
  return new OutlastError(
    {
      code: "DRAIN_UNCONFIRMED",
      definite: false,
      what: `${subject} may have recorded it`,
      where: describeFailures(failures).join("; "),
      next: "check with 'outlast route', or repeat the command",
    },
    5,
  );
}

function validRequest(plan: RoutingPlan, { action, site, by, reason, force }: DrainOrder): DrainRequest {
  rejectUnknownSites(plan, { [`outlast route ${action}`]: site });
  if (force === true && reason === undefined)
    throw usageError("--force requires --reason", "--force", "give the reason to record in the history");
  const parsed = drainRequestSchema.safeParse({
    plan: plan.name,
    id: newId(),
    action,
    site,
    by,
    reason,
    force,
  });
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const option = `--${issue?.path.join(".")}`;
  throw usageError(`${option} ${issue?.message}`, option, "correct the value");
}

/** Prefers a server with current health reports, then one outside the site, which may be about to fail. */
async function rankServers(servers: readonly BalancerLocation[], site: string): Promise<BalancerLocation[]> {
  const replies = await callBalancers(servers, BALANCER_ROUTES.status.path, balancerStatusSchema);
  const answered = replies.filter((reply) => reply.kind === "answered");
  if (answered.length === 0) throw noBalancerError(replies);
  const rank = ({ balancer, value }: (typeof answered)[number]) =>
    value.rows.filter(({ fresh }) => fresh).length * 2 + Number(balancer.name !== site);
  return answered.toSorted((a, b) => rank(b) - rank(a)).map(({ balancer }) => balancer);
}

function refusal(plan: RoutingPlan, { site, objection }: DrainRecord, where: string): OutlastError {
  const switchover = hasWorkload(plan)
    ? `if it is a primary, run 'outlast switchover' first; otherwise `
    : "";
  return definiteError(
    "DRAIN_REFUSED",
    4,
    `cannot drain ${site}: ${objection}`,
    where,
    `${switchover}enable or repair another site ('outlast route' shows their state), or move the other clients with --force`,
  );
}

/** Waits until the record is in effect on each balancer, or is not expected to be. */
export async function confirmDrain(
  record: DrainRecord,
  balancers: readonly BalancerLocation[],
  clock: Clock,
): Promise<DrainResult> {
  const startMs = clock.nowMs();
  const pollProgress = async (balancer: BalancerLocation) => {
    for (;;) {
      const reply = await callBalancer(balancer, BALANCER_ROUTES.status.path, balancerStatusSchema);
      const progress: DrainProgress =
        reply.kind === "answered"
          ? drainProgress(record, reply.value)
          : { state: "unknown", because: reply.reason };
      const waitedMs = clock.nowMs() - startMs;
      if (waitedMs >= (STATE_TIMEOUT_MS[progress.state] ?? 0)) return { name: balancer.name, ...progress };
      await clock.sleep(Math.max(POLL_MS, waitedMs / 20));
    }
  };
  return { record, balancers: await Promise.all(balancers.map(pollProgress)) };
}

/** The result as JSON and YAML output spell it. */
export const drainResultJson = ({ record, balancers }: DrainResult) => ({
  record,
  balancers: balancers.map(({ name, ...progress }) => ({ place: name, ...progress })),
});

export function formatDrainResult(plan: RoutingPlan, { record, balancers }: DrainResult): string[] {
  return [
    `${record.site}: ${describeDrain(record)}`,
    ...balancers.map(
      ({ name, state, because }) => `  ${name}: ${state === "unknown" ? "unknown: " : ""}${because}`,
    ),
    record.action === "drain"
      ? `Existing connections stay open, and resolvers may cache the previous answer for ${plan.balancer.dnsTtlSeconds} s.`
      : "The site gets clients whenever its health checks and the routing policy allow.",
  ];
}

/**
 * Throws DRAIN_UNCONFIRMED unless the record is in effect on every balancer and saved on at least one, which can pass it
 * on after a restart. The exit code is 1 if a balancer contradicts the request or none saved it, and otherwise 5.
 */
export function requireConfirmedDrain({ record, balancers }: DrainResult): void {
  if (balancers.every(({ state }) => state === "unsaved"))
    throw new OutlastError(
      {
        code: "DRAIN_UNCONFIRMED",
        definite: false,
        what: `the request to ${record.action} ${record.site} is in effect, but no balancer has saved it, so it is lost if they all restart`,
        where: balancers.map(({ name }) => name).join(", "),
        next: "give each balancer a writable --state directory, and repeat the command",
      },
      1,
    );
  const unconfirmed = balancers.filter(({ state }) => state !== "confirmed" && state !== "unsaved");
  if (unconfirmed.length === 0) return;
  const isIneffective = unconfirmed.some(({ state }) => state === "ineffective");
  throw new OutlastError(
    {
      code: "DRAIN_UNCONFIRMED",
      definite: false,
      what: `the request to ${record.action} ${record.site} is recorded, but only ${balancers.length - unconfirmed.length} of ${balancers.length} balancers confirm its effect`,
      where: unconfirmed.map(({ name }) => name).join(", "),
      next:
        isIneffective || unconfirmed.some(({ state }) => state === "applying")
          ? "see the reason for each balancer, and 'outlast route --from BALANCER'"
          : "a balancer applies the request as soon as it reaches another one; repeat the command to check again",
    },
    isIneffective ? 1 : 5,
  );
}
