// Plans the load of a backup's dumps into one server, and judges the backup's age.
import { stat } from "node:fs/promises";
import { basename } from "node:path";
import type { BackupIdentity } from "../../core/api/proof-record.ts";
import { usageError } from "../../core/outcome.ts";
import { failing, type Problem, unverified, warning } from "../../core/problem.ts";
import { formatLongDuration } from "../../core/text/quantities.ts";
import { compareVersions } from "../../core/text/version-number.ts";
import type { DumpHeader, DumpPart } from "../../engines/backup/rehearsal-contract.ts";
import { rehearsalDriverFor } from "../../engines/table.ts";
import { treeBytes } from "../../platform/runtime/files/tree-bytes.ts";
import type { DumpContext } from "../../storage/backup/dumps/contract.ts";
import { seriesOf } from "../../storage/backup/dumps/names.ts";
import type { ObtainedBackup } from "../../storage/backup/dumps/obtain.ts";
import type { UnpackedDump } from "../../storage/backup/dumps/unpack.ts";
import { summariseList } from "./report/wording.ts";
import type { SourceSpec } from "./spec.ts";

export interface DumpBackup extends DumpPart {
  readonly kind: "dump";
  readonly following: readonly DumpPart[];
  readonly identity: BackupIdentity;
  /** What the names and times of the files show. */
  readonly problems: readonly Problem[];
  readonly hasAgeLimit: boolean;
  /** The last dump of each database that the job used to write, and that this backup lacks. */
  readonly discontinuedDumps: readonly string[];
  /** The time that it took to find, fetch and unpack. */
  readonly fetchMs: number;
}

export interface AgeLimits {
  readonly rpoMs: number | null;
  readonly expectsRecentDumps: boolean;
}

/** A nightly job may be late, and the clocks change twice a year. */
const DEFAULT_AGE_MIN_MS = 26 * 3_600_000;
const INTERVALS_ALLOWED = 1.5;
/** The files of a server or of one database, in the order of loading. Any other file is named after its database. */
const FIRST_NAMES = [/(?:^|[-_.])(?:globals?|roles)$/i, /^(?:schema|structure)$/i, /^data$/i];
const LAST_NAME = /(?:^|[-_.])grants$/i;

/** The file's name without its date and extensions, or else that of its directory. */
const stemOf = ({ name }: UnpackedDump): string => basename(seriesOf(name));

function rankOf(dump: UnpackedDump): number {
  const index = FIRST_NAMES.findIndex((pattern) => pattern.test(stemOf(dump)));
  return index >= 0 ? index : FIRST_NAMES.length + Number(LAST_NAME.test(stemOf(dump)));
}

/** Pure. */
function partsOf(dumps: readonly UnpackedDump[], { name, dump }: SourceSpec): DumpPart[] {
  const named = dumps.filter((each) => rankOf(each) === FIRST_NAMES.length);
  function databaseOf(each: UnpackedDump): string {
    const own = each.header.database;
    if (dumps.length === 1) return dump.database ?? own ?? name;
    // The globals need no database, and every PostgreSQL server has this one.
    if (rankOf(each) === 0 && each.engine === "postgresql") return own ?? "postgres";
    const stem = named.includes(each) ? stemOf(each) || name : name;
    return named.length > 1 ? (own ?? stem) : (dump.database ?? own ?? stem);
  }
  return dumps
    .toSorted((a, b) => rankOf(a) - rankOf(b))
    .map((each) => ({ file: each.file, header: each.header, database: databaseOf(each) }));
}

/** Pure. Null if the backup may have any age, or if its files do not show one. */
function ageLimitMs(
  { latestMs, intervalMs, isOfDatedSeries }: ObtainedBackup,
  { maxAgeMs, rpoMs, expectsRecentDumps }: AgeLimits & Pick<SourceSpec, "maxAgeMs">,
): number | null {
  if (latestMs === null) return null;
  const usualMs =
    intervalMs !== null || isOfDatedSeries || expectsRecentDumps
      ? Math.max(DEFAULT_AGE_MIN_MS, INTERVALS_ALLOWED * (intervalMs ?? 0))
      : null;
  return maxAgeMs === undefined ? (rpoMs ?? usualMs) : Math.min(maxAgeMs, rpoMs ?? maxAgeMs);
}

/** Pure. A file's time can show that its data is too old, but never that it is new enough. */
function staleDumpProblems(
  obtained: ObtainedBackup,
  limits: AgeLimits & Pick<SourceSpec, "maxAgeMs">,
  nowMs: number,
): Problem[] {
  const { identity, latestMs, intervalMs } = obtained;
  const { maxAgeMs, rpoMs } = limits;
  const limitMs = ageLimitMs(obtained, limits);
  if (latestMs === null || limitMs === null || nowMs - latestMs <= limitMs) return [];
  const origin =
    limitMs === maxAgeMs
      ? "the limit is"
      : limitMs === rpoMs
        ? "the RPO objective is"
        : intervalMs === null
          ? "the default limit is"
          : "the intervals of the earlier backups allow";
  return [
    failing(
      "REHEARSAL_BACKUP_STALE",
      `the newest backup, ${identity.name}, is at least ${formatLongDuration(nowMs - latestMs)} old, and ${origin} ${formatLongDuration(limitMs)}`,
      `check that backups are still being taken; if this age is acceptable, raise ${limitMs === rpoMs ? "spec.objectives.rpo" : "--max-age or maxAge"}`,
    ),
  ];
}

/** Pure. */
const omittedDumpProblems = (omitted: ObtainedBackup["omitted"]): Problem[] =>
  [...Map.groupBy(omitted, ({ mayBelong }) => mayBelong)].map(([mayBelong, dumps]) => {
    const names = summariseList(dumps.map(({ name }) => name));
    return mayBelong
      ? unverified(
          "DUMP_OMITTED",
          `recent dumps were not loaded, and may belong to the newest backup: ${names}`,
          "repeat the command after the next whole backup, or select the dumps of one run or database with a pattern or --workload",
        )
      : warning(
          "DUMP_OMITTED",
          `the newest backup has no successor of ${names}`,
          "check the job that takes the backups, unless that database was dropped on purpose",
        );
  });

/** A copy of a server's files needs that very version. */
export async function provideDumpServer(
  { dump, port }: SourceSpec,
  engine: string,
  header: DumpHeader,
  context: Omit<DumpContext, "workDirectory">,
) {
  const driver = await rehearsalDriverFor(engine);
  if (driver === undefined) throw new RangeError(`${engine} cannot be rehearsed`);
  const wanted = {
    ...header,
    version: dump.version ?? header.version,
    orLater: dump.version === undefined && header.format !== "physical",
  };
  return {
    installation: await driver.provision(wanted, context.signal, context),
    port: port ?? driver.defaultPort,
  };
}

async function dumpBytes(path: string): Promise<number> {
  const stats = await stat(path);
  return stats.isFile() ? stats.size : await treeBytes(path);
}

export async function resolveDumps(
  spec: SourceSpec,
  obtained: ObtainedBackup,
  { fetchMs, ...limits }: AgeLimits & { readonly fetchMs: number },
  context: DumpContext,
) {
  const { dumps, identity, latestMs, omitted } = obtained;
  const [first, ...following] = partsOf(dumps, spec);
  const [engine, otherEngine] = new Set(dumps.map((each) => each.engine));
  if (first === undefined || engine === undefined) throw new RangeError("the backup has no dump");
  if (otherEngine !== undefined)
    throw usageError(
      `the backup has dumps of both ${engine} and ${otherEngine}`,
      identity.name,
      "give a pattern that matches the dumps of one server",
    );
  if (spec.maxAgeMs !== undefined && latestMs === null)
    throw usageError(
      "standard input and a fetch command do not show when a backup without a date in its name was written, so its age cannot be limited",
      "--max-age, maxAge",
      "set dump.timeQuery and spec.objectives.rpo in a rehearsal file instead",
    );
  const ageLimits = { ...limits, maxAgeMs: spec.maxAgeMs };
  const problems = [
    ...staleDumpProblems(obtained, ageLimits, Date.parse(context.clock.wall()) - fetchMs),
    ...omittedDumpProblems(omitted),
  ];
  // The globals do not state a version.
  const { header } = following.reduce(
    (newest, part) =>
      compareVersions(part.header.version ?? "0", newest.header.version ?? "0") > 0 ? part : newest,
    first,
  );
  const discontinuedDumps = omitted.flatMap((each) => (each.wasRegular && !each.mayBelong ? each.name : []));
  const backup: DumpBackup = {
    kind: "dump",
    ...first,
    following,
    identity,
    problems,
    hasAgeLimit: ageLimitMs(obtained, ageLimits) !== null,
    discontinuedDumps,
    fetchMs,
  };
  let bytes = 0;
  for (const { file } of dumps) bytes += await dumpBytes(file.path);
  return { spec, engine, backup, bytes, server: await provideDumpServer(spec, engine, header, context) };
}
