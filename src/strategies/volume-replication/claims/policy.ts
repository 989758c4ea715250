// Adapts the failover agent to an application in other pods: it fences them, and reports whether they serve or are waiting to.
import { impairmentProblem, type SiteProblem } from "../../../core/failover/site-problem.ts";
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

/** Returns null if that is unknown. */
export async function claimProblems(
  directory: string,
  port: number,
  signal: AbortSignal,
): Promise<SiteProblem[] | null> {
  const driver = await readDriverRecord(directory);
  if (driver === null || !isCurrentRecord(driver))
    return notReady(
      "the CSI driver does not report on this site's node, so no pod can start on a claim",
      "ask an administrator to check the pods of DaemonSet outlast-csi",
    );
  if (driver.problems.length > 0)
    return driver.problems.flatMap(({ cause, remedy }) => notReady(cause, remedy));
  const exported = await queryExport(directory, signal);
  if (exported === null) return [];
  const addresses = await servingAddresses(directory, exported.id);
  const results = await Promise.all(addresses.map((address) => probeHalfOpen(address, port, signal)));
  if (results.some(({ kind }) => kind === "connected")) return [];
  if (results.some(({ kind }) => kind === "inconclusive")) return null;
  return notReady(
    `no ready pod with a claim accepts connections on port ${port}`,
    "check spec.workload.program.port, and that the pod's NetworkPolicies admit the site's pod",
  );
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
        return fenceFailures.length > 0
          ? notReady(
              `cannot fence the application: ${fenceFailures.join("; ")}`,
              "check that the node's kernel supports nftables",
            )
          : await claimProblems(paths.site, port, signal);
      },
    },
  };
}
