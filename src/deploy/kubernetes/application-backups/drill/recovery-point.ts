// Decides which backup a drill's writes are checked against, when it restores several applications.
import type { ApplicationSpec } from "../resources.ts";

/**
 * Returns the time of the backup of the application that lists the target's Service, in milliseconds since the epoch.
 * If none lists it, the latest backup counts: an earlier one would excuse writes that the target's own backup lost. Pure.
 */
export function recoveryPointMsOf(
  target: string,
  specs: Readonly<Record<string, Pick<ApplicationSpec, "services">>>,
  restores: readonly { readonly application: string; readonly pointInTime?: string | undefined }[],
): number {
  const service = new URL(target).hostname;
  const own = restores.filter(({ application }) => specs[application]?.services.includes(service));
  return Math.max(
    ...(own.length > 0 ? own : restores).map(({ pointInTime = "" }) => Date.parse(pointInTime)),
  );
}
