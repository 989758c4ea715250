// Builds what a data site's pod needs in addition if its plan has claims. Pure.
import { type Plan, siteOf } from "../../../core/plan/plan.ts";
import { NODE_SITES_DIRECTORY, SITE_POD_PATHS } from "../../../storage/volumes/claims/site-directory.ts";
import { type PlanName, siteDirectoryName } from "./names.ts";

export const servesClaims = (plan: Plan, site: string): boolean =>
  plan.workload.program?.claims !== undefined && siteOf(plan, site).witness !== true;

export const claimVolumes = (name: PlanName): readonly object[] => [
  {
    name: "claims",
    hostPath: { path: `${NODE_SITES_DIRECTORY}/${siteDirectoryName(name)}`, type: "DirectoryOrCreate" },
  },
  { name: "node-proc", hostPath: { path: "/proc" } },
  // A container's own /dev lacks the loop devices that the kernel creates later.
  { name: "node-dev", hostPath: { path: "/dev" } },
];

export const CLAIM_MOUNTS: readonly object[] = [
  { name: "claims", mountPath: SITE_POD_PATHS.site, mountPropagation: "Bidirectional" },
  { name: "node-proc", mountPath: SITE_POD_PATHS.proc, readOnly: true },
  { name: "node-dev", mountPath: "/dev" },
];

/** The default path would leave a file in the node's /dev. */
export const CLAIM_CONTAINER_FIELDS = { terminationMessagePath: "/run/termination-log" } as const;
