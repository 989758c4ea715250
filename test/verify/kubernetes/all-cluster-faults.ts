// Faults of Kubernetes itself, in all clusters at once.
import { freezeApiServer } from "../../../src/verify/sites/lab/faults/clusters.ts";
import { type LabFault, labSiteNames, otherLabSites } from "../../../src/verify/sites/lab/faults/fault.ts";
import { loseSite } from "../../../src/verify/sites/lab/faults/lose-site.ts";

const everywhere = (fault: LabFault): LabFault => ({
  ...fault,
  changes: (target, topology) =>
    labSiteNames(topology).flatMap((site) => fault.changes({ ...target, site }, topology)),
});

export const freezeAllApiServers = everywhere(freezeApiServer);

/** The other clusters' API servers are frozen before the site fails. */
export const loseSiteWithoutApiServers: LabFault = {
  ...loseSite,
  changes: (target, topology) => [
    ...otherLabSites(target, topology).flatMap((site) =>
      freezeApiServer.changes({ ...target, site }, topology),
    ),
    ...loseSite.changes(target, topology),
  ],
};
