// Converts records to and from snapshot labels, so that listing a repository yields the catalogue without reading any
// data. Pure.
import type { BackupRecord } from "../../../core/backup.ts";
import { PRECOMPRESSED_FILES } from "../../../engines/backup/compression/precompression.ts";
import { parseBranch, formatBranch } from "../../../engines/backup/timeline-branch.ts";

/** The versions that this release reads (docs/contributing/stored-formats.md). */
const FORMATS = ["outlast-backup=1", "outlast-backup=2"] as const;
/** Only records of these files have version 2, so that release 0.1.0 does not take their data for damaged. */
const VERSION_2_FILES: readonly string[] = Object.values(PRECOMPRESSED_FILES);
/** The label prefix of a data snapshot, followed by the ID of the record that the data belongs to. */
export const DATA_LABEL_PREFIX = "data-of=";

/** Whether the labels claim to be a record, in this format or any other. */
export const hasRecordLabel = (labels: readonly string[]): boolean =>
  labels.some((label) => label.startsWith("outlast-backup="));

const TEXT_FIELDS = ["id", "workload", "engine", "version", "cluster", "at", "since"] as const;
const NUMBER_FIELDS = ["line", "from", "to", "bytes", "tookMs"] as const;
const OPTIONAL_FIELDS = [
  "name",
  "admin",
  "of",
  "file",
  "on",
  "manifest",
  "mark",
  "config",
  "failed",
] as const;
/** A record has these only if they have a value. */
const OMITTED_NUMBER_FIELDS = [
  "lastStatement",
  "lastTimeZoneStatement",
  "lastGeneratedWrite",
  "serverStartSecond",
  "restoredBytes",
] as const;
const OMITTED_TEXT_FIELDS = ["systemTimeZone", "storedTables", "examinedTables", "writtenBy"] as const;
/** Not a comma, because commas separate labels. */
const PART_SEPARATOR = "+";

/**
 * `snapshot` is set if the record is stored apart from its data. Otherwise the data is in the snapshot that carries the
 * labels.
 */
export function recordToLabels(
  record: Omit<BackupRecord, "snapshot"> & { readonly snapshot?: string },
): string[] {
  const fields = [
    "kind",
    ...TEXT_FIELDS,
    ...NUMBER_FIELDS,
    ...OPTIONAL_FIELDS,
    "brought",
    "rows",
    ...OMITTED_NUMBER_FIELDS,
    ...OMITTED_TEXT_FIELDS,
    "verifiesByDefault",
    "snapshot",
  ] as const;
  return [
    FORMATS[record.kind !== "proof" && VERSION_2_FILES.includes(record.file ?? "") ? 1 : 0],
    ...fields.flatMap((field) => {
      const value = record[field] ?? null;
      return value === null ? [] : [`${field}=${value}`];
    }),
    ...(record.generatedTable === undefined
      ? []
      : [`generatedTable=${Buffer.from(record.generatedTable).toString("base64url")}`]),
    ...(record.expendable === undefined
      ? []
      : [`expendable=${Buffer.from(record.expendable.join("\n")).toString("base64url")}`]),
    ...(record.parts == null ? [] : [`parts=${record.parts.join(PART_SEPARATOR)}`]),
    ...(record.branch == null ? [] : [`branch=${formatBranch(record.branch)}`]),
  ];
}

/** Returns null if the labels are not a record that this release understands. */
export function labelsToRecord(labels: readonly string[], snapshot: string): BackupRecord | null {
  if (!FORMATS.some((format) => labels.includes(format))) return null;
  const fields = new Map(
    labels.map((label) => {
      const at = label.indexOf("=");
      return [label.slice(0, at), label.slice(at + 1)];
    }),
  );
  const kind = fields.get("kind");
  if (kind !== "whole" && kind !== "log" && kind !== "proof") return null;
  const texts = TEXT_FIELDS.map((field) => [field, fields.get(field)] as const);
  const numbers = NUMBER_FIELDS.map((field) => [field, Number(fields.get(field) ?? Number.NaN)] as const);
  if (texts.some(([, value]) => value === undefined)) return null;
  if (numbers.some(([, value]) => !Number.isFinite(value))) return null;
  if (["at", "since"].some((field) => Number.isNaN(Date.parse(fields.get(field) ?? "")))) return null;
  const branch = parseBranch(fields.get("branch") ?? "");
  if (fields.has("branch") && branch === null) return null;
  const presentFields = <Field extends string, Value>(
    names: readonly Field[],
    parse: (text: string) => Value,
  ) =>
    Object.fromEntries(
      names.filter((name) => fields.has(name)).map((name) => [name, parse(fields.get(name) ?? "")]),
    ) as Partial<Record<Field, Value>>;
  return {
    ...(Object.fromEntries([...texts, ...numbers]) as Pick<
      BackupRecord,
      (typeof TEXT_FIELDS)[number] | (typeof NUMBER_FIELDS)[number]
    >),
    kind,
    name: fields.get("name") ?? null,
    admin: fields.get("admin") ?? null,
    of: fields.get("of") ?? null,
    file: fields.get("file") ?? null,
    parts: fields.get("parts")?.split(PART_SEPARATOR) ?? null,
    on: fields.get("on") ?? null,
    brought: Number(fields.get("brought") ?? Number.NaN) || null,
    rows: /^\d+$/.test(fields.get("rows") ?? "") ? Number(fields.get("rows")) : null,
    manifest: fields.get("manifest") ?? null,
    branch,
    mark: fields.get("mark") ?? null,
    ...presentFields(OMITTED_NUMBER_FIELDS, Number),
    ...presentFields(OMITTED_TEXT_FIELDS, String),
    ...presentFields(["generatedTable"], (text) => Buffer.from(text, "base64url").toString()),
    ...presentFields(["expendable"], (text) => Buffer.from(text, "base64url").toString().split("\n")),
    ...presentFields(["verifiesByDefault"], () => true as const),
    failed: fields.get("failed") ?? null,
    config: fields.get("config") ?? null,
    snapshot: fields.get("snapshot") ?? snapshot,
  };
}
