// Frees space in a workload's etcd cluster, unless a failover or workflow depends on it at the moment.
import { definiteError, type ExitCode, OutlastError } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { addressedSites } from "../../core/plan/site-address.ts";
import { freeEtcdSpace } from "../../engines/etcd/cluster/free-space.ts";
import { readEtcdSpace } from "../../engines/etcd/cluster/space.ts";
import type { EtcdPorts } from "../../engines/etcd/ports.ts";
import { ownUserName } from "../../platform/certificates/client-authorization.ts";
import { scopedClock as clock } from "../../platform/runtime/clock.ts";
import { buildWorkloadStatus } from "../status/aggregate.ts";
import { querySites } from "./query-sites.ts";
import type { StatusAssessment } from "../status/conditions.ts";
import type { SiteResponse } from "../status/site-response.ts";
import { linkTimeoutMs, planDelay } from "../../core/failover/link-timings.ts";

const STATUS_TIMEOUT_MS = 1_000;

const EXIT_CODES: Readonly<Record<string, ExitCode>> = { STORE_FULL_OF_DATA: 1, INTERRUPTED: 130 };

/** What the plan's strategy supplies. */
interface EtcdCluster {
  readonly ports: EtcdPorts;
  readonly assess: (responses: readonly SiteResponse[]) => StatusAssessment;
}

export async function freeStoreSpace(
  plan: Plan,
  { ports, assess }: EtcdCluster,
  progress: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  refuseUserCertificate();
  const members = addressedSites(plan.sites);
  const isFull = (await readEtcdSpace(members, signal, ports)).some(({ isQuotaExceeded }) => isQuotaExceeded);
  if (!isFull) await refuseWhileBusy(plan, assess, signal);
  const outcome = await freeEtcdSpace({ members, ports, progress, clock, signal });
  if (outcome.kind === "done") return;
  if (signal.aborted)
    throw new OutlastError(
      {
        code: "INTERRUPTED",
        definite: false,
        what: "interrupted before all members were processed",
        where: "outlast store free-space",
        next: "run the command again to continue",
      },
      130,
    );
  throw new OutlastError(outcome.failure, EXIT_CODES[outcome.failure.code] ?? 3);
}

/** Checked in advance, because etcd would only report a certificate from an unknown authority. */
function refuseUserCertificate(): void {
  const userName = ownUserName();
  if (userName === null) return;
  throw definiteError(
    "NEEDS_MACHINE",
    4,
    `this command connects to etcd directly, and etcd does not accept user certificates such as that of ${userName}`,
    "outlast store free-space",
    "run the command on a site, with that site's certificate",
  );
}

/**
 * A member does not respond while it is defragmented. A full store skips this check, because it already rejects writes.
 */
async function refuseWhileBusy(
  plan: Plan,
  assess: EtcdCluster["assess"],
  signal: AbortSignal,
): Promise<void> {
  const responses = await querySites(plan, {
    timeoutMs: linkTimeoutMs(STATUS_TIMEOUT_MS, "request", planDelay(plan)),
    clock,
    signal,
  });
  const { phase, running } = buildWorkloadStatus(plan, responses, assess(responses), { wall: clock.wall() });
  if (running === null && phase !== "taking-over") return;
  throw definiteError(
    "WORKFLOW_RUNS",
    4,
    running === null ? "a failover is in progress" : `a ${running.workflow} is in progress`,
    `plan ${plan.name}`,
    "wait until 'outlast status' shows that it has finished, then run the command again",
  );
}
