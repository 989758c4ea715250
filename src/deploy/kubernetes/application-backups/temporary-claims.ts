// Creates and deletes the claims and snapshots that exist only during a backup or a restore test.
import * as z from "zod";
import type { KubernetesObject, ObjectMetadata } from "../kubernetes-object.ts";
import { planOwnerReferences } from "../teams/placement.ts";
import type { Application } from "./application.ts";
import { ConditionError } from "./condition-error.ts";
import type { ClaimDescription } from "./history.ts";
import type { NamespaceClient } from "./namespace-client.ts";
import { type ApplicationSpec, BACKUP_KEYS } from "./resources.ts";

const storageClassSchema = z.object({
  metadata: z.object({ name: z.string() }),
  provisioner: z.string(),
  reclaimPolicy: z.string().default("Delete"),
});
export type StorageClass = z.output<typeof storageClassSchema>;

export const listStorageClasses = async (client: NamespaceClient): Promise<StorageClass[]> =>
  (await client.list("StorageClass")).map((each) => storageClassSchema.parse(each));

/** Returns why a temporary copy of the claim could not be created or removed, or null. Pure. */
export function temporaryClaimRefusal(
  claim: Pick<ClaimDescription, "name" | "storageClassName">,
  { temporaryStorageClassName }: Pick<ApplicationSpec, "temporaryStorageClassName">,
  classes: readonly StorageClass[],
): ConditionError | null {
  const name = temporaryStorageClassName ?? claim.storageClassName ?? "";
  const policy = classes.find(({ metadata }) => metadata.name === name)?.reclaimPolicy;
  if (policy === undefined)
    return new ConditionError(
      "StorageClassMissing",
      `a temporary copy of claim ${claim.name} needs the storage class "${name}", which does not exist: set spec.temporaryStorageClassName to one that does`,
    );
  return policy === "Delete"
    ? null
    : new ConditionError(
        "StorageClassRetains",
        `the storage class ${name} would retain each temporary copy of claim ${claim.name}: set spec.temporaryStorageClassName to a class with the reclaim policy Delete`,
      );
}

export const temporaryMetadata = ({
  name,
  resource,
}: Application): ObjectMetadata & { readonly generateName: string } => ({
  name: "",
  generateName: `${name}-temporary-`,
  labels: { [BACKUP_KEYS.temporary]: name },
  ownerReferences: planOwnerReferences(resource),
});

/** Returns the new claim's name. */
export async function createTemporaryClaim(
  application: Application,
  claim: ClaimDescription,
  dataSource?: object,
): Promise<string> {
  const spec = {
    accessModes: claim.accessModes,
    storageClassName: application.spec.temporaryStorageClassName ?? claim.storageClassName,
    resources: { requests: { storage: claim.storage } },
    dataSource,
  };
  const metadata = temporaryMetadata(application);
  return (
    await application.client.create({ apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec })
  ).metadata.name;
}

/** A label can be copied by mistake, so the object must also belong to this ApplicationBackup. */
export async function deleteTemporaryObjects(
  client: NamespaceClient,
  { metadata: { name, uid } }: KubernetesObject,
): Promise<void> {
  for (const kind of ["PersistentVolumeClaim", "VolumeSnapshot"] as const)
    for (const { metadata } of await client.list(kind, `${BACKUP_KEYS.temporary}=${name}`))
      if (metadata.ownerReferences?.some((owner) => "uid" in owner && owner.uid === uid) === true)
        await client.delete(kind, metadata.name);
}
