// Determines whether a drill can start from a backup, and which of a rehearsal's databases the sites get. Pure.
import { definiteError, type OutlastError, usageError } from "../../../../core/outcome.ts";
import { hasUserDatabases, type Plan } from "../../../../core/plan/plan.ts";
import type { ResolvedSource } from "../../../rehearsal/sources.ts";
import { drillNeedsBackups } from "../backups/needs-backups.ts";
import { diskFull } from "../faults/degrade.ts";
import type { LabFault } from "../faults/fault.ts";
import { REHEARSAL_ENGINES } from "../../../../engines/table.ts";
import { isSameMajorVersion } from "../../../../storage/proof/assess.ts";
import { strategyOf } from "../../../../strategies/table.ts";

const OPTION = "--from-backup";

const notBuiltError = (what: string, next: string): OutlastError =>
  definiteError("DRILL_NOT_BUILT", 2, what, OPTION, next);

/** Throws USAGE or DRILL_NOT_BUILT (exit 2). */
export function requireDrillFromBackup(plan: Plan, fault: LabFault): void {
  if (!hasUserDatabases(plan))
    throw usageError(
      `the plan ${plan.name} runs the sample ledger, not your databases`,
      OPTION,
      "set 'databases: yours' in spec.workload",
    );
  if (!REHEARSAL_ENGINES.some(({ engine }) => engine === plan.workload.engine))
    throw notBuiltError(
      `only a lab of PostgreSQL or MariaDB can start from a backup, and the plan's engine is ${plan.workload.engine}`,
      `drill the plan without ${OPTION}, and test the backup with 'outlast restore'`,
    );
  if (plan.eastWest !== undefined)
    throw notBuiltError(
      "a lab with a tunnel needs root's privileges, which a lab with user data must not have",
      "drill a copy of the plan without spec.eastWest and the endpoints",
    );
  if (strategyOf(plan).hostRequirements.mountsBlockDevices)
    throw notBuiltError(
      "a replicated volume cannot be initialised from a backup",
      `drill the plan without ${OPTION}, and test the backup with 'outlast rehearse'`,
    );
  if (drillNeedsBackups(plan, fault))
    throw notBuiltError(
      `with this plan, ${fault.kind} recovers by a restore, and not by a failover`,
      "measure the restore of your data with 'outlast rehearse'",
    );
  if (fault.disks !== undefined || fault.kind === diskFull.kind)
    throw notBuiltError(
      `${fault.kind} needs disks of its own, but the sites of this drill share a disk with the machine`,
      `run this scenario without ${OPTION}`,
    );
}

/** MariaDB presents one certificate to everybody. With TLS between the sites, it would not be the one that the application trusts. */
export const withApplicationCertificate = (plan: Plan): Plan =>
  plan.workload.engine === "mariadb" ? { certificates: "none", ...plan } : plan;

export type DrilledSource = ResolvedSource & { readonly server: NonNullable<ResolvedSource["server"]> };

/** Throws USAGE (exit 2). */
export function drilledSource({ name, workload }: Plan, sources: readonly ResolvedSource[]): DrilledSource {
  const candidates = sources.filter(
    (source): source is DrilledSource => source.engine === workload.engine && source.server !== null,
  );
  const drilled =
    candidates.length === 1
      ? candidates[0]
      : candidates.find(({ spec }) => spec.name === name || spec.workload === name);
  if (drilled === undefined)
    throw usageError(
      candidates.length === 0
        ? `none of the backups is of ${workload.engine}, the plan's engine`
        : `several backups are of ${workload.engine}, and none is named after the plan`,
      OPTION,
      `list the plan's database under spec.databases of the rehearsal file, with the name ${name}`,
    );
  return drilled;
}

/** Whether the source's server is of the plan's version, if it names one. */
export const hasPlanVersion = ({ workload }: Plan, { server }: DrilledSource): boolean =>
  workload.version === null ||
  isSameMajorVersion(workload.engine, workload.version, server.installation.version);

export const wrongVersionError = ({ workload }: Plan, { spec, server }: DrilledSource): OutlastError =>
  usageError(
    `the plan is for ${workload.engine} ${workload.version}, but the backup of ${spec.name} needs the series of ${server.installation.version}`,
    "spec.workload.version",
    "correct the version, or choose a backup of that version",
  );
