// Adapts the failover agent to an application in other pods: it fences them, and reports whether they serve or are waiting to.
import { blockingProblem, impairmentProblem, type SiteProblem } from "../../../core/failover/site-problem.ts";
import type { FailoverPolicy } from "../../../failover/agent/loop/policy.ts";
import { probeHalfOpen } from "../../../platform/protocols/tcp/half-open-probe.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import {
  isCurrentRecord,
  queryExport,
  readDriverRecord,
  servingAddresses,
  SITE_POD_PATHS,
  writeSiteRecord,
} from "../../../storage/volumes/claims/site-directory.ts";
import { withFencedPods } from "./fenced-pods.ts";

export interface ReplicatedClaims {
  readonly claims: readonly string[];
  readonly volumeBytes: number;
  readonly port: number;
}

const notReady = (cause: string, remedy: string): SiteProblem[] => [
  impairmentProblem("CLAIMS_NOT_READY", cause, remedy),
];

async function driverProblems(directory: string): Promise<SiteProblem[]> {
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
  directory: string,
  port: number,
  signal: AbortSignal,
): Promise<SiteProblem[] | null> {
  const exported = await queryExport(directory, signal);
  if (exported === null) return [];
  const addresses = await servingAddresses(directory, exported.id);
  const results = await Promise.all(addresses.map((address) => probeHalfOpen(address, port, signal)));
  if (results.some(({ kind }) => kind === "connected")) return [];
  if (results.some(({ kind }) => kind === "inconclusive")) return null;
  return [
    blockingProblem(
      "CLAIMS_NOT_SERVED",
      `no ready pod with a claim accepts connections on port ${port}`,
      "if the pod is ready, check spec.workload.program.port, and that its NetworkPolicies admit the site's pod",
    ),
  ];
}

export function claimsPolicy(
  { port, ...record }: ReplicatedClaims,
  clock: Clock,
): Pick<FailoverPolicy, "extendFence" | "readinessCheck"> {
  const paths = SITE_POD_PATHS;
  let fenceFailures: readonly string[] = [];
  const report = (failures: readonly string[]) => {
    fenceFailures = failures;
  };
  return {
    extendFence: (fence, timings) => withFencedPods(fence, { paths, timings, clock, report }),
    readinessCheck: {
      name: "the claims",
      async run(signal) {
        await writeSiteRecord(paths.site, record);
        const ofApplication = await applicationProblems(paths.site, port, signal);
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
