// Describes what a plan or a rehearsal file expects of its proof records. Pure.
import {
  DEFAULT_GRACE_MS,
  type ProofSchedule,
  type ProofSpec,
  type RecordsLocation,
  type TestKind,
} from "../../core/api/proof-record.ts";
import { type BackupSpec, formatRepositoryLocation, type RestoreTestSpec } from "../../core/backup.ts";
import { digestOf } from "./encoding.ts";

export interface ScheduledTest {
  readonly type: TestKind;
  readonly scope: { readonly name: string; readonly subject: string | null };
  readonly schedule: ProofSchedule;
  readonly configuration: string;
  /** A drill's `--from-backup`. It is not stored. */
  readonly fromBackup?: string | true | undefined;
}

export interface ProofSubject {
  readonly name: string;
  readonly location: RecordsLocation;
  /** The test that the file describes: "drill" for a plan, which also schedules the restore tests. */
  readonly type: "drill" | "rehearsal";
  /** The digest of the file's settings. */
  readonly configuration: string;
  readonly scheduled: readonly ScheduledTest[];
  /** The status consists of the tests alone, so it is not healthy unless they have passed. */
  readonly isOnlyEvidence?: boolean;
  /** An objective of the plan allows no data loss. */
  readonly hasZeroRpo?: boolean;
  /** The sites of a plan. */
  readonly sites?: readonly string[];
}

/** An overview has no file, and so no configuration. */
export type AssessedSubject = Omit<ProofSubject, "configuration"> & { readonly configuration: string | null };

/** `name` is the plan's, and `subject` is the workload's name in the repository. */
export function scheduledRestoreTest(
  name: string,
  subject: string,
  { source, storage }: Pick<BackupSpec, "source" | "storage">,
  testSpec: RestoreTestSpec,
): ScheduledTest {
  return {
    type: "restore-test",
    scope: { name, subject },
    schedule: {
      timing: { kind: "every", ms: testSpec.everyMs },
      graceMs: Math.min(DEFAULT_GRACE_MS, testSpec.everyMs),
    },
    configuration: digestOf([source, formatRepositoryLocation(storage), testSpec.queries]),
  };
}

/** The subject of a plan, without its restore tests. `settings` are those that affect a drill's result. */
export function drillProofSubject(
  { name, sites }: { readonly name: string; readonly sites: readonly { readonly name: string }[] },
  { location, schedule, scenario, fromBackup }: ProofSpec,
  settings: unknown,
): ProofSubject {
  const configuration = digestOf(settings);
  const scope = { name, subject: scenario };
  return {
    name,
    location,
    type: "drill",
    configuration,
    sites: sites.map((site) => site.name),
    scheduled: schedule === null ? [] : [{ type: "drill", scope, schedule, configuration, fromBackup }],
  };
}
