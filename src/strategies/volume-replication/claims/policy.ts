// Adapts the failover agent to an application in other pods: it fences them, and reports whether they serve or are waiting to.
import { failing, impairmentProblem, type Problem } from "../../../core/problem.ts";
import type { OutlastError } from "../../../core/outcome.ts";
import type { FailoverPolicy } from "../../../failover/agent/loop/policy.ts";
import { probeHalfOpen } from "../../../platform/protocols/tcp/half-open-probe.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import {
  isCurrentRecord,
  queryExport,
  readDriverRecord,
  type ServingPod,
  servingPods,
  SITE_POD_PATHS,
  writeSiteRecord,
} from "../../../storage/volumes/claims/site-directory.ts";
import { withFencedPods } from "./fenced-pods.ts";

export interface ReplicatedClaims {
  readonly site: string;
  readonly claims: readonly string[];
  readonly volumeBytes: number;
  readonly port: number;
}

const STORAGE_CODES = [
  "DISK_FULL",
  "INODES_EXHAUSTED",
  "DISK_ERROR",
  "DISKS_NEED_ROOT",
  "PROMOTION_ABANDONED",
];

const notReady = (cause: string, remedy: string): Problem[] => [
  impairmentProblem("CLAIMS_NOT_READY", cause, remedy),
];

async function driverProblems(directory: string): Promise<Problem[]> {
  const driver = await readDriverRecord(directory);
  if (driver === null || !isCurrentRecord(driver))
    return notReady(
      "the CSI driver does not report on this site's node, so no pod can start on a claim",
      "ask an administrator to check the pods of DaemonSet outlast-csi",
    );
  return driver.problems.flatMap(({ cause, remedy }) => notReady(cause, remedy));
}

/** Probes the application as the exporter reaches it. Returns null if that is inconclusive. */
async function applicationProblems(
  pods: readonly ServingPod[],
  claims: readonly string[],
  port: number,
  signal: AbortSignal,
): Promise<Problem[] | null> {
  const unused = claims.find((name) => !pods.some((pod) => pod.claims.includes(name)));
  if (unused !== undefined)
    return [
      failing(
        "CLAIMS_NOT_SERVED",
        `no ready pod serves claim ${unused}`,
        "if that lasts, check the application's pod",
      ),
    ];
  const results = await Promise.all(pods.map(({ address }) => probeHalfOpen(address, port, signal)));
  if (results.some(({ kind }) => kind === "connected")) return [];
  if (results.some(({ kind }) => kind === "inconclusive")) return null;
  return [
    failing(
      "CLAIMS_NOT_SERVED",
      `no ready pod with a claim accepts connections on port ${port}`,
      "if the pod is ready, check spec.workload.program.port, and that its NetworkPolicies admit the site's pod",
    ),
  ];
}

/** Throws `obstacle`, which says why this node cannot mount the volume. */
export async function openClaimsPolicy(
  { port, ...record }: ReplicatedClaims,
  obstacle: OutlastError | null,
  clock: Clock,
): Promise<Pick<FailoverPolicy, "extendFence" | "readinessCheck" | "hasApplicationStarted">> {
  const paths = SITE_POD_PATHS;
  if (obstacle !== null) {
    const { code, what: cause, next: remedy } = obstacle.failure;
    if (code !== "CLAIMS_NEED_KUBERNETES")
      await writeSiteRecord(paths.site, { ...record, storageProblem: { cause, remedy } });
    throw obstacle;
  }
  let servedEpoch: number | null = null;
  let fenceFailures: readonly string[] = [];
  const report = (failures: readonly string[]) => {
    fenceFailures = failures;
  };
  return {
    extendFence: (fence, timings) => withFencedPods(fence, { paths, timings, clock, report }),
    hasApplicationStarted: (epoch) => epoch === servedEpoch,
    readinessCheck: {
      name: "the claims",
      async run(signal, siteProblems) {
        const problem = siteProblems.find(({ code }) => STORAGE_CODES.includes(code));
        const storageProblem = problem === undefined ? null : { cause: problem.what, remedy: problem.next };
        await writeSiteRecord(paths.site, { ...record, storageProblem });
        const exported = await queryExport(paths.site, signal);
        const ofApplication =
          exported === null
            ? []
            : await applicationProblems(
                await servingPods(paths.site, exported.id),
                record.claims,
                port,
                signal,
              );
        if (exported !== null && ofApplication?.length === 0) servedEpoch = exported.epoch;
        return (
          ofApplication && [
            ...fenceFailures.flatMap((failure) =>
              notReady(
                `cannot fence the application: ${failure}`,
                "check that the node's kernel supports nftables",
              ),
            ),
            ...(await driverProblems(paths.site)),
            ...ofApplication,
          ]
        );
      },
    },
  };
}
