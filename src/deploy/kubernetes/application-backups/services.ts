// Annotates an application's Services with the epoch of its data, by which the DNS servers choose a cluster.
import { OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import type { Application } from "./application.ts";
import { ConditionError } from "./condition-error.ts";
import { claimIdentity } from "./claims.ts";
import { holdsBackupData } from "./history.ts";

/** Throws a ConditionError if this cluster has the data and lacks one of the Services. */
export async function publishDataEpoch({
  client,
  spec,
  state,
  update,
}: Pick<Application, "client" | "spec" | "state" | "update">): Promise<void> {
  const { unrecordedRestore, latestBackup, heldClaims = [], annotatedServices = [] } = state();
  /** Returns false if the Service does not exist. */
  async function annotate(name: string, epoch: string | null): Promise<boolean> {
    const service = await client.find("Service", name);
    if (
      service !== null &&
      (service.metadata.annotations?.[OPERATOR_ANNOTATIONS.dataEpoch] ?? null) !== epoch
    )
      await client.patch("Service", name, {
        metadata: { annotations: { [OPERATOR_ANNOTATIONS.dataEpoch]: epoch } },
      });
    return service !== null;
  }
  for (const name of annotatedServices) if (!spec.services.includes(name)) await annotate(name, null);
  if (annotatedServices.join() !== spec.services.join()) await update({ annotatedServices: spec.services });
  const latest = unrecordedRestore ?? latestBackup;
  if (spec.services.length === 0 || latest === undefined) return;
  const hasData = holdsBackupData(latest, (await client.list("PersistentVolumeClaim")).map(claimIdentity));
  if (hasData && heldClaims.length > 0) return;
  const epoch = String(hasData ? latest.epoch : 0);
  const missing: string[] = [];
  for (const name of spec.services) if (!(await annotate(name, epoch))) missing.push(name);
  if (hasData && missing.length > 0)
    throw new ConditionError(
      "ServiceMissing",
      `the application's name does not follow its data, because these Services do not exist: ${missing.join(", ")}. Apply them, or correct spec.services`,
    );
}
