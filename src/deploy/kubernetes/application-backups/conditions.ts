// Decides the conditions of an ApplicationBackup. Pure.
import { CLOCK_SKEW_MS } from "../../../core/clock-skew.ts";
import {
  type ConditionState,
  falseCondition,
  firstUnmet,
  type KubernetesObject,
  trueCondition,
  unknownCondition,
} from "../kubernetes-object.ts";
import { claimIdentity, isSelected, isUnprotected, namesOf, standbyBackupOf } from "./claims.ts";
import { type ClaimBackup, claimsWithOtherOwners, historyRefusal } from "./history.ts";
import {
  type ApplicationSpec,
  type ApplicationState,
  durationMsOf,
  type StatusProblem,
} from "./resources.ts";
import { testedCondition } from "./restore-tests/result.ts";

export interface ApplicationFacts {
  readonly spec: ApplicationSpec;
  /** Those of all ApplicationBackups in the namespace. */
  readonly allSpecs: readonly ApplicationSpec[];
  /** All claims of the namespace. */
  readonly claims: readonly KubernetesObject[];
  readonly state: ApplicationState;
  readonly now: string;
}

const failed = ({ reason, message }: StatusProblem): ConditionState => falseCondition(reason, message);

function activeCondition({ spec, claims, state }: ApplicationFacts): ConditionState {
  const warm = claims.filter(
    (claim) => standbyBackupOf(claim) !== undefined && state.heldClaims?.includes(claim.metadata.name),
  );
  const heldClaims = (state.heldClaims ?? []).filter(
    (name) => !warm.some(({ metadata }) => metadata.name === name),
  );
  if (heldClaims.length > 0)
    return falseCondition(
      "RestoreIncomplete",
      `the restore of ${heldClaims.join(", ")} is incomplete, so their workloads stay scaled down. If no ApplicationRestoreRequest is running, create one with overwrite: true`,
    );
  if (state.freeze?.thawFailure !== undefined)
    return falseCondition(
      "ThawFailed",
      `the application may still be frozen, and backups wait until the thaw hook succeeds: ${state.freeze.thawFailure}. Correct the hook, or thaw the application yourself and remove the hook`,
    );
  const failure = state.failure ?? state.readFailure;
  if (failure !== undefined) return failed(failure);
  if (state.repository !== spec.repository)
    return unknownCondition("RepositoryNotRead", "the repository has not been read yet");
  if (state.unrecordedRestore !== undefined)
    return unknownCondition("NotRecorded", "the repository has yet to record the restore");
  const selected = claims.filter((claim) => isSelected(claim, spec)).map(claimIdentity);
  const refusal = historyRefusal(state.latestBackup, selected, spec.ignoredClaims);
  if (refusal?.reason === "Standby" && warm.length > 0) {
    const id = state.latestBackup?.id;
    const isFilled =
      warm.length === state.latestBackup?.claims.length &&
      warm.every((claim) => standbyBackupOf(claim) === id);
    return falseCondition(
      "Standby",
      `the claims here ${isFilled ? "hold" : "have yet to receive"} backup ${id}. To start the application on them, create an ApplicationRestoreRequest`,
    );
  }
  return refusal === null ? trueCondition("Active", "this cluster takes the backups") : failed(refusal);
}

function rpoCondition({ spec, now }: ApplicationFacts, latest: ClaimBackup | undefined): ConditionState {
  if (latest === undefined) return falseCondition("NoBackup", "no backup has completed yet");
  const ageMs = Date.parse(now) - Date.parse(latest.time);
  const description = `the latest backup is from ${latest.time}`;
  if (!(ageMs >= -CLOCK_SKEW_MS))
    return unknownCondition("ClockSkew", `${description}, which is in the future: check the clocks`);
  return ageMs <= durationMsOf(spec.rpo)
    ? trueCondition(
        latest.consistency,
        latest.consistency === "LiveFiles"
          ? `${description}. It is a copy of live files, which is not safe for a database`
          : description,
      )
    : falseCondition(
        "RpoMissed",
        `${description}, more than ${spec.rpo} ago: check the cluster that takes the backups, or back up more often`,
      );
}

function coverageCondition(
  { spec, allSpecs, claims }: ApplicationFacts,
  latest: ClaimBackup | undefined,
): ConditionState {
  const unprotected = claims.filter((claim) => isUnprotected(claim, [spec, ...allSpecs])).map(claimIdentity);
  if (unprotected.length > 0)
    return falseCondition(
      "ClaimsNotSelected",
      `no ApplicationBackup selects ${namesOf(unprotected).join(", ")}: label them, or list them in spec.ignoredClaims`,
    );
  if (latest === undefined) return falseCondition("NoBackup", "no backup has completed yet");
  const added = claims
    .filter(
      (claim) => isSelected(claim, spec) && !latest.claims.some(({ uid }) => uid === claim.metadata.uid),
    )
    .map(claimIdentity);
  if (added.length > 0)
    return falseCondition("ClaimsNotBackedUp", `the latest backup lacks ${namesOf(added).join(", ")}`);
  const foreign = claimsWithOtherOwners(latest, spec.job.runAsUser);
  return foreign.length === 0
    ? trueCondition("Covered", `the latest backup has ${namesOf(latest.claims).join(", ")}`)
    : falseCondition(
        "OtherOwners",
        `files on ${foreign.join(", ")} are backed up, but user ${spec.job.runAsUser} could not restore their owners: set spec.job.runAsUser to the owner, or to 0`,
      );
}

export function applicationConditions(facts: ApplicationFacts): Record<string, ConditionState> {
  const { repository, latestBackup } = facts.state;
  const maintenanceFailure = facts.state.dataLoss ?? facts.state.maintenanceFailure;
  const latest = repository === facts.spec.repository ? latestBackup : undefined;
  const conditions = {
    Active: activeCondition(facts),
    RpoMet: rpoCondition(facts, latest),
    ClaimsCovered: coverageCondition(facts, latest),
    Maintained:
      maintenanceFailure === undefined
        ? trueCondition("NoFailure", "retention has not failed")
        : failed(maintenanceFailure),
    ...(facts.spec.restoreTest && {
      Tested: testedCondition(facts.spec, facts.spec.restoreTest, facts.state, facts.now),
    }),
  };
  return { Ready: firstUnmet(Object.values(conditions)) ?? conditions.RpoMet, ...conditions };
}
