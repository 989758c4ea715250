// Compares each database's inventory with its baseline, which is that of the last rehearsal that passed, and stores the next baseline.
//
// The file NAME/SERIES.inventory is beside the proof records, so that all hosts share it. Without records, it is under OUTLAST_STATE.
import { join } from "node:path";
import * as z from "zod";
import type { RecordsLocation } from "../../../core/api/proof-record.ts";
import { formatRepositoryLocation } from "../../../core/backup.ts";
import { failing, type Problem, unverified, warning } from "../../../core/problem.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { fileSize, makeDirectory } from "../../../platform/runtime/files/files.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { STANDARD_INPUT } from "../../../storage/backup/dumps/location.ts";
import { withoutTimes } from "../../../storage/backup/dumps/names.ts";
import { digestOf } from "../../../storage/proof/encoding.ts";
import { STORE_TIMEOUT_MS } from "../../../storage/proof/record.ts";
import { readRemedy, writeRemedy } from "../../../storage/proof/remedies.ts";
import { openRecordFiles } from "../../../storage/proof/store.ts";
import { summariseList } from "../report/wording.ts";
import type { ResolvedSource } from "../sources.ts";
import { updateSource } from "../journal.ts";
import type { StepContext } from "../steps.ts";
import { comparedTables, findLosses, isExempt, qualifiedName, withEarlierCounts } from "./compare.ts";
import { isOlderBackup } from "./series.ts";

export interface BaselineOptions {
  /** Null: the baselines are in `stateDirectory`. */
  readonly records: RecordsLocation | null;
  readonly stateDirectory: string;
  /** What makes two backups a series: the user's `--name`, an entry of a rehearsal file, or else the backups' own names. */
  readonly namedBy: "option" | "file" | "backup";
  readonly acceptsLosses: boolean;
  /** Qualified names, which are added to the baseline's. */
  readonly exemptTables: readonly string[];
}

/** Stores a new baseline. Returns a warning if that fails. */
export type SaveBaseline = () => Promise<Problem[]>;

const baselineSchema = z.object({
  /** The ID of the rehearsal that passed. */
  rehearsal: z.string(),
  backup: z.object({ name: z.string(), time: z.string().nullable() }).nullable(),
  exemptTables: z.array(z.string()).readonly(),
  databases: z.array(z.string()).readonly(),
  tables: z
    .array(
      z.object({
        database: z.string(),
        table: z.string(),
        partitionOf: z.string().nullable(),
        rows: z.number().nullable(),
      }),
    )
    .readonly(),
});
type Baseline = z.output<typeof baselineSchema>;

const LOSS_REMEDY =
  "check the job that takes the backup; if the change is intended, repeat this command once with --accept-inventory, or with --exempt-table DATABASE.TABLE for a table such as a queue";

const FILTER_REMEDY =
  "take the dump with all data; if a recovery does not need these rows, repeat this command once with --exempt-table DATABASE.TABLE for each";

const locationOf = ({ records, stateDirectory }: BaselineOptions): RecordsLocation =>
  records ?? { kind: "folder", path: join(stateDirectory, "inventories") };

/** Returns null for standard input without a name, which could be any backup. */
function baselineFile(
  name: string,
  { spec, engine, backup }: ResolvedSource,
  { namedBy }: BaselineOptions,
): string | null {
  const location = formatRepositoryLocation(spec.repository.storage);
  if (location === STANDARD_INPUT && namedBy === "backup") return null;
  const workload = backup.kind === "repository" ? backup.choice.backup.workload : spec.workload;
  const selection = [workload, withoutTimes(spec.snapshotPath ?? ""), spec.fetch?.directory ?? null];
  const series = namedBy === "option" ? [] : [namedBy, spec.name, withoutTimes(location), ...selection];
  return `${name}/${digestOf([engine, ...series]).slice(-32)}.inventory`;
}

async function readBaseline(
  file: string,
  options: BaselineOptions,
  outer: AbortSignal,
): Promise<Baseline | null> {
  const location = locationOf(options);
  const isLocal = options.records === null && location.kind === "folder";
  if (isLocal && (await fileSize(location.path).catch(ifMissingOrForbidden(null))) === null) return null;
  return await withTimeout(STORE_TIMEOUT_MS, outer, async (signal) => {
    const files = await openRecordFiles(location, signal);
    if (!(await files.has(file))) return null;
    const { data } = baselineSchema.safeParse(parseJsonOrNull(await files.read(file)));
    if (data === undefined) throw new RangeError("the file is damaged");
    return data;
  });
}

async function writeBaseline(file: string, baseline: Baseline, options: BaselineOptions): Promise<void> {
  const location = locationOf(options);
  if (options.records === null && location.kind === "folder") await makeDirectory(location.path, 0o700);
  await withTimeout(STORE_TIMEOUT_MS, null, async (signal) =>
    (await openRecordFiles(location, signal)).write(file, `${JSON.stringify(baseline)}\n`),
  );
}

/** Records the comparison in the journal. Returns null if this backup must not become the baseline. `id` is the rehearsal's. */
export async function compareWithBaseline(
  source: ResolvedSource,
  id: string,
  options: BaselineOptions,
  { spec, journal, signal }: StepContext,
): Promise<SaveBaseline | null> {
  const { name } = source.spec;
  const {
    inventory = null,
    identity = null,
    omittedTables = [],
  } = journal.sources.find((each) => each.name === name) ?? {};
  if (inventory === null) return null;
  const file = baselineFile(spec.name, source, options);
  const path = `${formatRepositoryLocation(locationOf(options))}/${file}`;
  const report = (problem: Problem) => journal.addProblems([problem], name);
  const state = (title: string, text: string) => journal.limitations.push(`${title} (${name}): ${text}.`);

  let isUnreadable = false;
  const before =
    file === null
      ? null
      : await readBaseline(file, options, signal).catch((cause: unknown) => {
          signal.throwIfAborted();
          isUnreadable = true;
          const what = `the last passing inventory cannot be read from ${path}: ${errorMessage(cause)}`;
          const remedy = `${readRemedy(locationOf(options))}; --accept-inventory replaces a damaged file`;
          report((options.acceptsLosses ? warning : unverified)("INVENTORY_NOT_COMPARED", what, remedy));
          return null;
        });
  const known = new Set([inventory, before ?? inventory].flatMap(comparedTables).map(qualifiedName));
  const exemptTables = [
    ...new Set([...(before?.exemptTables ?? []), ...options.exemptTables.filter((each) => known.has(each))]),
  ];
  // Without a baseline, only the names of the earlier dumps can show that a database is missing.
  const discontinued = source.backup.kind === "dump" && !isUnreadable ? source.backup.discontinuedDumps : [];
  const losses =
    before === null
      ? discontinued.map((dump) => `the database of ${dump} has vanished`)
      : findLosses(before, inventory, exemptTables);
  const backup = identity && { name: identity.name, time: identity.time };
  const isOlder = backup !== null && before?.backup != null && isOlderBackup(backup, before.backup);

  updateSource(journal, name, { comparedWith: before?.rehearsal ?? null });
  if (before === null)
    state(
      "Not compared",
      `${file === null ? "standard input needs --name" : "no earlier inventory of this backup is known"}, so a missing table would go unnoticed`,
    );
  if (exemptTables.length > 0) state("Exempt from the comparison", summariseList(exemptTables));
  const excused = new Set(
    inventory.tables.filter((table) => isExempt(table, exemptTables)).map(qualifiedName),
  );
  const omitted = omittedTables.filter((table) => !excused.has(table));
  if (omitted.length > 0)
    report(
      failing("DUMP_FILTERED", `the dump leaves out the rows of ${summariseList(omitted)}`, FILTER_REMEDY),
    );
  if (losses.length > 0) {
    const what = `since ${before === null ? "the earlier backups" : `the rehearsal ${before.rehearsal}`}, ${summariseList(losses)}`;
    if (options.acceptsLosses) state("Accepted with --accept-inventory", what);
    else if (isOlder) state("Older than the backup that passed last", what);
    else report(failing("INVENTORY_SHRANK", what, LOSS_REMEDY));
  }
  if (file === null || (isOlder && !options.acceptsLosses)) return null;
  const next = { rehearsal: id, backup, exemptTables, ...withEarlierCounts(inventory, before ?? inventory) };
  return () =>
    writeBaseline(file, next, options).then(
      () => [],
      (cause: unknown) => {
        const what = `the next rehearsal cannot be compared with this one, because ${path} was not written: ${errorMessage(cause)}`;
        const remedy =
          options.records === null
            ? "set OUTLAST_STATE to a writable directory"
            : writeRemedy(options.records);
        return [{ ...warning("INVENTORY_NOT_COMPARED", what, remedy), where: name }];
      },
    );
}
