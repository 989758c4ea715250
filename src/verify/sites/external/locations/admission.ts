// Decides whether a machine may join a measurement. Pure.
import { versionSeries } from "../../../../core/text/version-number.ts";
import { type JoinRequest, LOCATIONS_MAX, type CoordinatorRefusal } from "./messages.ts";

export interface JoinAdmission {
  readonly phase: "preparing" | "running" | "ended";
  readonly version: string;
  /** The location of the first machine's own clients. */
  readonly ownLocation: string;
  readonly attemptByLocation: ReadonlyMap<string, string>;
}

/** Returns null if the machine may join. */
export function joinRefusal(
  { phase, version, ownLocation, attemptByLocation }: JoinAdmission,
  request: JoinRequest,
): CoordinatorRefusal | null {
  if (versionSeries(request.version) !== versionSeries(version))
    return {
      code: "VERSION_DIFFERS",
      what: `the first machine runs Outlast ${version}, but this machine runs ${request.version}`,
      next: `install Outlast ${version} on this machine`,
    };
  if (phase === "ended")
    return {
      code: "MEASUREMENT_ENDED",
      what: "the measurement has ended",
      next: "start a new measurement on the first machine and join it",
    };
  if (phase === "preparing")
    return {
      code: "NOT_BEGUN",
      what: "the measurement has not started: the first machine's clients have had no successful request yet",
      next: "join after the first machine prints the join command",
    };
  const { location } = request;
  const knownAttempt = attemptByLocation.get(location);
  if (location === ownLocation || (knownAttempt !== undefined && knownAttempt !== request.attempt))
    return {
      code: "PLACE_TAKEN",
      what: `the location name ${location} is already in use`,
      next: "choose another name with --place NAME",
    };
  if (knownAttempt === undefined && attemptByLocation.size >= LOCATIONS_MAX)
    return {
      code: "PLACES_FULL",
      what: `the limit of ${LOCATIONS_MAX} joined machines has been reached`,
      next: "measure from fewer machines",
    };
  return null;
}
