// Bugs that Outlast once had, each as a change to today's source, with the incident that finds it. simulation.test.ts runs the
// incidents on the unchanged source, and slow/planted-bugs.test.ts shows that they still find their bugs.
import type { IncidentName } from "./incidents.ts";

export interface PlantedBug {
  readonly incident: IncidentName;
  /** Each text must occur once in its file, which is relative to `src/`. */
  readonly edits: readonly (readonly [file: string, text: string, replacement: string])[];
}

const FAILOVER_STEPS = "failover/agent/workflow/failover-steps.ts";

export const PLANTED_BUGS: Readonly<Record<string, PlantedBug>> = {
  /** `failover --depose-primary` always lost to the renewals of a distant primary. */
  "endless-deposition": {
    incident: "distant-deposition",
    edits: [
      ["failover/state-machine/decide.ts", "mustYieldLease(state)", "false"],
      [FAILOVER_STEPS, "await isPrimaryServing(decisions.state, clock, signal)", "false"],
    ],
  },
  /** With two data sites, nobody finished a switchover whose target was silent. */
  "orphaned-switchover": {
    incident: "target-lost-in-switchover",
    edits: [
      [
        "failover/state-machine/workflows/orphaned-step.ts",
        'if (record.request.kind !== "failover" || !isServing)',
        'if (record.request.kind !== "failover") return "wait"; if (!isServing)',
      ],
    ],
  },
  /** The restart of a failover always lost to the renewals of its distant leader. */
  "endless-restart": {
    incident: "distant-restart",
    edits: [["failover/state-machine/workflows/yield-lease.ts", 'epochRecord.phase === "sealing"', "false"]],
  },
  /** A failover waited ten minutes for a standby whose database hung. */
  "hung-standby": {
    incident: "distant-restart",
    edits: [["failover/agent/workflow/lost-sites.ts", "observed.isSilent === true", "false"]],
  },
  /** A failover waited ten minutes for a chosen primary whose database hung. */
  "hung-promotion": {
    incident: "successor-hangs-in-promotion",
    edits: [["failover/agent/workflow/lost-sites.ts", "broken.includes(primary)", "false"]],
  },
  /** A coordinator that returned with an empty disk named itself by its old seal, and kept the lease for ever. */
  "emptied-coordinator": {
    incident: "coordinator-loses-disk",
    edits: [["failover/state-machine/reverted.ts", '!== "named")', '!== "named" || member.role === "down")']],
  },
  /** A switchover waited an hour for the checkpoint of a database that hung, and blocked the failover. */
  "hung-checkpoint": {
    incident: "primary-hangs-in-switchover",
    edits: [["failover/agent/workflow/step-performers.ts", "holder.lastCommitAtMs !== null", "false"]],
  },
  /** A primary that hung before its first test commit kept its lease. */
  "hung-at-opening": {
    incident: "successor-hangs-at-opening",
    edits: [["failover/agent/member/commit-probe.ts", "holder.lastCommitAtMs === null", "false"]],
  },
  /** A partitioned agent reported for ever that an ended workflow was running. */
  "outdated-progress": {
    incident: "reporter-isolated-in-switchover",
    edits: [["failover/agent/workflow/requests.ts", "const running = isCurrent", "const running = true"]],
  },
  /** A failover began although no site had a log of the last epoch, and promoted none. */
  "earlier-log": {
    incident: "epoch-destroyed",
    edits: [[FAILOVER_STEPS, "assessment.lacksEpoch === true", "false"]],
  },
  /** Two agents took a slow step over from each other for ever (b7769385). */
  "discarded-step": {
    incident: "loss-accepted-before-hang-is-noticed",
    edits: [["failover/agent/workflow/driver.ts", "workflow = afterTakeover(workflow, step);", ""]],
  },
  /** A failover that accepted a loss took an automatic epoch for its own (f6948375). */
  "foreign-epoch": {
    incident: "loss-accepted-early",
    edits: [[FAILOVER_STEPS, 'return !complete && epochRecord?.phase === "sealing"', "return false"]],
  },
  /** A rewind from a source that hangs outlasted the failover (30d9e5a5). */
  "endless-rewind": {
    incident: "source-lost-in-rewind",
    edits: [["failover/agent/standby/rewrite-data.ts", "hasNewerEpoch,", "() => false,"]],
  },
  /** An asynchronous primary served on grants whatever its standbys lacked. */
  "unbounded-loss-on-grants": {
    incident: "standbys-fall-behind-on-grants",
    edits: [["failover/agent/lease/lease.ts", "lossMs > (grantedLossMs ?? Infinity)", "false"]],
  },
  /** The loss estimate overlooked what the primary had acknowledged on grants. */
  "forgotten-grants": {
    incident: "standbys-fall-behind-on-grants",
    edits: [["failover/state-machine/data-loss/failover-loss.ts", 'hasGranted === "no"', "true"]],
  },
  /** A primary that could not open a database kept its role. */
  "ignored-damage": {
    incident: "damaged-primary",
    edits: [
      ["failover/agent/readiness/engine-check.ts", "checks.databases?.damage(process) ?? null", "null"],
    ],
  },
  /** Sites that could not store a write passed the primary role back and forth. */
  "endless-handover": {
    incident: "no-site-can-write",
    edits: [["failover/state-machine/workflows/storage-handover.ts", "|| !hasFailedAsPrimary", "|| true"]],
  },
  /** Two sites joined a store of two voters at once, and took its quorum (2f23e0ae). */
  "concurrent-joins": {
    incident: "four-sites-return",
    edits: [["engines/etcd/cluster/membership.ts", ".length <= siteCount / 2", ".length === 1"]],
  },
};
