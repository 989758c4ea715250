// Decides whether a primary whose storage has failed has a better site to hand over to (docs/adr/0095). Pure.
import type { Problem } from "../../../core/problem.ts";
import { ignoringSharedImpairments, type SwitchoverCandidate } from "./switchover-target.ts";

/** Takes the problems of one site. */
export const hasStorageFailed = (problems: readonly Pick<Problem, "code">[]): boolean =>
  problems.some(({ code }) => code === "STORAGE_DAMAGED" || code === "CANNOT_STORE");

/** What a site's probes have shown while it was the primary. A standby writes nothing, so its own probes do not vouch for it. */
export interface ServiceRecord {
  /** The last probe found a failure of the storage. */
  readonly hasFailed: boolean;
  /** The latest series of probes that found none; null if this term as the primary has had no such probe. */
  readonly sound: { readonly sinceMs: number; readonly untilMs: number } | null;
}

export const NO_SERVICE: ServiceRecord = { hasFailed: false, sound: null };

export function recordService(
  previous: ServiceRecord,
  probe: "sound" | "failed" | "not primary",
  nowMs: number,
): ServiceRecord {
  if (probe === "not primary") return { ...previous, sound: null };
  if (probe === "failed") return { ...previous, hasFailed: true };
  const sinceMs = previous.hasFailed ? nowMs : (previous.sound?.sinceMs ?? nowMs);
  return { hasFailed: false, sound: { sinceMs, untilMs: nowMs } };
}

/** A primary that has worked for this long has a new fault, and not the one for which its predecessor gave up. */
const SEPARATE_FAULT_AFTER_MS = 10 * 60_000;

export interface HandoverCandidate extends SwitchoverCandidate {
  /** All of its readiness checks have a recent result. */
  readonly isVerified: boolean;
  /** Its `ServiceRecord.hasFailed`. */
  readonly hasFailedAsPrimary: boolean;
}

export interface FailedPrimary {
  readonly problems: readonly Problem[];
  readonly service: ServiceRecord;
  /** How many standbys besides the target must be able to follow it. The failed primary may never do so. */
  readonly requiredStandbyCount: number;
}

/** Returns the standbys that may take over, if they also pass `bestSwitchoverTarget` and open the damaged databases. */
export function handoverCandidates(
  { problems, service: { sound }, requiredStandbyCount }: FailedPrimary,
  standbys: readonly HandoverCandidate[],
): SwitchoverCandidate[] {
  const isSeparateFault = sound !== null && sound.untilMs - sound.sinceMs >= SEPARATE_FAULT_AFTER_MS;
  const followerCount = (target: string) =>
    standbys.filter(
      (each) =>
        each.name !== target &&
        each.lagBytes !== null &&
        each.promote !== "never" &&
        (each.applyDelayMs ?? 0) === 0 &&
        each.problems?.every(({ peer }) => peer?.site !== target || peer.part !== "engine") === true,
    ).length;
  return standbys
    .filter(({ isVerified, hasFailedAsPrimary }) => isVerified && (isSeparateFault || !hasFailedAsPrimary))
    .filter(({ name }) => followerCount(name) >= requiredStandbyCount)
    .map((standby) => ignoringSharedImpairments(standby, problems));
}
