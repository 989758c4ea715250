import { dataSites } from "../../../../core/plan/plan.ts";
import { type LabFault, labSiteNames, linksBetween, sitesHit } from "./fault.ts";

/** The datacenter fails: its network goes silent and all processes stop at once. It returns with its disks. */
export const loseSite: LabFault = {
  kind: "lose-site",
  summary: "a site fails: it becomes unreachable and all its processes are killed; it returns with its data",
  changes: ({ site }) => [{ kind: "lose-host", host: site, wipeDisks: false }],
  effect: "site-unreachable",
  lastsUntilHeal: true,
};

/** Like `loseSite`, but the disks are wiped, so the member returns empty. */
export const loseSiteWithDisks: LabFault = {
  kind: "lose-site-with-disks",
  summary: "a site fails and its disks are wiped; its member is reseeded when it returns",
  changes: ({ site }) => [{ kind: "lose-host", host: site, wipeDisks: true }],
  effect: "site-unreachable",
  lastsUntilHeal: true,
};

const REGION = { domain: "region" } as const;

/**
 * The region's links slow down first, so that its last writes have not reached another region when it fails. Without that,
 * a plan that acknowledges commits within the region would usually lose nothing by luck.
 */
export const loseRegion: LabFault = {
  kind: "lose-region",
  summary:
    "a site's region fails: its links to other regions slow down, and then all its sites are lost; they return with their data",
  ...REGION,
  prelude: {
    ms: 500,
    changes(target, topology) {
      const failing = sitesHit(REGION, target, topology);
      const others = dataSites(topology.plan).flatMap(({ name }) => (failing.includes(name) ? [] : [name]));
      return [
        {
          kind: "links",
          ends: failing.flatMap((site) => linksBetween(site, others)),
          set: { delayMs: 2_000 },
        },
      ];
    },
  },
  changes: (target, topology) =>
    sitesHit(REGION, target, topology).map((host) => ({ kind: "lose-host", host, wipeDisks: false })),
  needs: "agents",
  effect: "site-unreachable",
  lastsUntilHeal: true,
};

const ALL_BUT_ONE = { sparesOneSite: true } as const;

export const loseMajority: LabFault = {
  kind: "lose-majority",
  summary:
    "all sites but one standby fail, and an operator forces a recovery there; they return together, with their data",
  ...ALL_BUT_ONE,
  changes: (target, topology) =>
    sitesHit(ALL_BUT_ONE, target, topology).map((host) => ({ kind: "lose-host", host, wipeDisks: false })),
  needs: "agents",
  effect: "site-unreachable",
  lastsUntilHeal: true,
};

/** Only the backup repository survives, and the sites return as new machines. */
export const loseEverything: LabFault = {
  kind: "lose-everything",
  summary: "all sites fail and their disks are wiped; one site is rebuilt from the backup repository",
  changes: (_, topology) =>
    labSiteNames(topology).map((host) => ({
      kind: "lose-host",
      host,
      wipeDisks: true,
      returnsBare: true,
    })),
  needs: "backups",
  effect: "workload-gone",
  lastsUntilHeal: true,
};
