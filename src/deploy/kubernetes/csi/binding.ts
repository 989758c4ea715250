// Decides whether a claim can be bound to a plan's volume, and builds its PersistentVolume. Pure.
import { formatSize } from "../../../core/text/units.ts";
import type { ClaimProblem } from "../../../storage/volumes/claims/site-directory.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import {
  CSI_DRIVER,
  persistentVolumeName,
  type PlanName,
  primaryLabel,
  REPLICATED_CLASS,
  volumeHandle,
} from "./names.ts";
import type { ClaimSummary } from "./summaries.ts";

const ACCESS_MODES = ["ReadWriteOnce", "ReadWriteOncePod"];

export const isBoundTo = (name: PlanName, claim: ClaimSummary): boolean =>
  claim.volumeName === persistentVolumeName(name, claim.uid);

/** `directory` is on the volume. Deleting this object deletes no data. */
export const buildVolume = (
  site: PlanName,
  { namespace, name, uid, accessModes, resources }: ClaimSummary,
  directory = name,
): KubernetesObject => ({
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: { name: persistentVolumeName(site, uid) },
  spec: {
    storageClassName: REPLICATED_CLASS,
    capacity: resources.requests,
    accessModes,
    persistentVolumeReclaimPolicy: "Retain",
    claimRef: { namespace, name, uid },
    csi: { driver: CSI_DRIVER, volumeHandle: volumeHandle(site, directory) },
    nodeAffinity: {
      required: {
        nodeSelectorTerms: [{ matchExpressions: [{ key: primaryLabel(site), operator: "Exists" }] }],
      },
    },
  },
});

export const modeRefusal = ({ name, volumeMode, accessModes }: ClaimSummary): ClaimProblem | null =>
  volumeMode === "Filesystem" && accessModes.every((mode) => ACCESS_MODES.includes(mode))
    ? null
    : {
        cause: `claim ${name} asks for ${volumeMode} with ${accessModes.join(" and ")}`,
        remedy: `create it as Filesystem with ${ACCESS_MODES.join(" or ")}`,
      };

export function bindingRefusal(
  site: PlanName,
  claim: ClaimSummary,
  requestedBytes: number,
  volumeBytes: number,
): ClaimProblem | null {
  if (isBoundTo(site, claim)) return null;
  const refusal = (cause: string, remedy: string) => ({ cause: `claim ${claim.name} ${cause}`, remedy });
  if (claim.storageClassName !== REPLICATED_CLASS)
    return refusal(
      `is not replicated, because its storage class is ${claim.storageClassName || "not set"}`,
      `create a claim with storageClassName: ${REPLICATED_CLASS}, and copy the data into it`,
    );
  if (claim.volumeName !== undefined)
    return refusal(
      `is bound to ${claim.volumeName}, which is not its volume in plan ${site.plan}`,
      "list the claim in only one plan, and create it without volumeName",
    );
  const unsupported = modeRefusal(claim);
  if (unsupported !== null) return unsupported;
  if (claim.dataSourceRef != null)
    return refusal(
      "has a data source, but a listed claim always gets its replica",
      "create it without one, and restore a snapshot to a claim with another name",
    );
  return requestedBytes <= volumeBytes
    ? null
    : refusal(
        `does not fit: the plan's claims together request more than its volume of ${formatSize(volumeBytes)}`,
        "request less, or create a plan with a larger spec.strategy.size",
      );
}
