// Groups the files of a listing into the things that can be dumps: a file, the pieces of a split file, or a dump's directory. Pure.
import { basename } from "node:path";
import {
  dateInName,
  isAuxiliary,
  isHidden,
  splitPieceOf,
  withoutCompanionSuffix,
  withoutUploadMark,
} from "./names.ts";
import { leadingPaths, type NamePattern } from "./pattern.ts";

export interface StoredEntry {
  /** Relative to the directory that was listed. */
  readonly name: string;
  readonly isDirectory: boolean;
  readonly bytes: number;
  readonly modifiedMs: number;
}

export interface BackupItem {
  readonly name: string;
  /** An `empty` item is a dated directory without a dump. A `gapped` one is a split file that lacks a piece. */
  readonly kind: "file" | "pieces" | "directory" | "unfinished" | "gapped" | "empty";
  /** The pieces of a split file are in order. */
  readonly entries: readonly StoredEntry[];
}

/** The files at the top of what pg_dump, pg_basebackup and mongodump write. */
const DIRECTORY_MARKER =
  /^(?:toc\.dat|PG_VERSION|backup_manifest|base\.tar(?:\.\w+)*|oplog\.bson|prelude\.json(?:\.gz)?)$/;
const COLLECTION = /\.bson(?:\.gz)?$/;

const parentOf = (name: string): string => name.slice(0, Math.max(0, name.lastIndexOf("/")));

/** Returns the dump's directory that this file shows, or null. */
function directoryMarkedBy(name: string, pattern: NamePattern): string | null {
  const parent = parentOf(name);
  const match = pattern.matchOf(name);
  if (match === name) return null;
  if (DIRECTORY_MARKER.test(basename(name))) return parent;
  if (!COLLECTION.test(name)) return null;
  // mongodump writes DUMP/DATABASE/COLLECTION.bson.
  return parent === match || dateInName(parent)?.path === parent ? parent : parentOf(parent);
}

function fileItems(files: readonly StoredEntry[]): BackupItem[] {
  const names = new Set(files.map(({ name }) => name));
  const exists = (name: string) => names.has(name);
  const described = files.map((entry) => {
    const finished = withoutUploadMark(entry.name);
    const owner = withoutCompanionSuffix(entry.name);
    const piece = splitPieceOf(finished, exists);
    return {
      entry,
      piece,
      isUnfinished: finished !== entry.name,
      name: piece?.stem ?? (exists(owner) ? withoutUploadMark(owner) : finished),
    };
  });
  return [...Map.groupBy(described, ({ name }) => name)].map(([name, group]): BackupItem => {
    const members = group.toSorted((a, b) => (a.piece?.index ?? 0) - (b.piece?.index ?? 0));
    const entries = members.map(({ entry }) => entry);
    if (members.some(({ isUnfinished }) => isUnfinished)) return { name, kind: "unfinished", entries };
    const pieces = members.filter(({ piece }) => piece !== null);
    // The whole file may have been kept beside its pieces.
    if (pieces.length < members.length)
      return {
        name,
        kind: "file",
        entries: members.filter(({ piece }) => piece === null).map(({ entry }) => entry),
      };
    return {
      name,
      kind: pieces.every(({ piece }, index) => piece?.index === index) ? "pieces" : "gapped",
      entries,
    };
  });
}

export function backupItems(listing: readonly StoredEntry[], pattern: NamePattern): BackupItem[] {
  const matched = listing.filter(({ name }) => pattern.matchOf(name) !== null);
  const files = matched.filter(({ isDirectory }) => !isDirectory);
  // A file that the user names is a backup, whatever its name is.
  if (!pattern.hasWildcards && files.some(({ name }) => name === pattern.text))
    return [{ name: pattern.text, kind: "file", entries: files }];

  // The names that the user has typed do not make what is below them auxiliary.
  const typed = pattern.hasWildcards ? 0 : pattern.text.length;
  const isIgnored = (name: string) => isAuxiliary(name.slice(typed));
  const marked = new Set(files.flatMap(({ name }) => directoryMarkedBy(name, pattern) ?? []));
  const byDirectory = Map.groupBy(matched, ({ name }) =>
    ["", ...leadingPaths(name)].find((path) => marked.has(path)),
  );
  const items = [...byDirectory].flatMap(([name, entries]): BackupItem[] => {
    if (name === undefined)
      return fileItems(entries.filter((each) => !each.isDirectory && !isIgnored(each.name)));
    if (isHidden(name.slice(typed))) return [];
    return [
      {
        name: withoutUploadMark(name),
        kind: withoutUploadMark(name) === name ? "directory" : "unfinished",
        entries,
      },
    ];
  });

  // On S3, only the names of objects show a directory.
  const used = new Set(items.flatMap(({ entries }) => entries.flatMap(({ name }) => leadingPaths(name))));
  const inUnused = Map.groupBy(
    listing,
    ({ name, isDirectory }) => dateInName(isDirectory ? name : parentOf(name))?.path,
  );
  const empty = [...inUnused].flatMap(([name, entries]): BackupItem[] =>
    name === undefined ||
    used.has(name) ||
    isIgnored(name) ||
    !pattern.enters(name) ||
    pattern.text.includes("**/")
      ? []
      : [{ name, kind: "empty", entries }],
  );
  return [...items, ...empty];
}
