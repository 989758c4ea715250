// Annotates an application's Services with the epoch of its data, by which the DNS servers choose a cluster.
import { OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import type { Application } from "./application.ts";
import { ConditionError } from "./condition-error.ts";

/** Throws a ConditionError if this cluster has the data and lacks one of the Services. */
export async function publishDataEpoch({
  client,
  spec,
  state,
}: Pick<Application, "client" | "spec" | "state">): Promise<void> {
  const { unrecordedRestore, latestBackup, heldClaims = [] } = state();
  const latest = unrecordedRestore ?? latestBackup;
  if (spec.services.length === 0 || latest === undefined) return;
  const hasData = (await client.list("PersistentVolumeClaim")).some(({ metadata }) =>
    latest.claims.some(({ uid }) => uid === metadata.uid),
  );
  if (hasData && heldClaims.length > 0) return;
  const epoch = String(hasData ? latest.epoch : 0);
  const missing: string[] = [];
  for (const name of spec.services) {
    const service = await client.find("Service", name);
    if (service === null) missing.push(name);
    else if (service.metadata.annotations?.[OPERATOR_ANNOTATIONS.dataEpoch] !== epoch)
      await client.patch("Service", name, {
        metadata: { annotations: { [OPERATOR_ANNOTATIONS.dataEpoch]: epoch } },
      });
  }
  if (hasData && missing.length > 0)
    throw new ConditionError(
      "ServiceMissing",
      `the application's name does not follow its data, because these Services do not exist: ${missing.join(", ")}. Apply them, or correct spec.services`,
    );
}
