// Finds files that a pgBackRest backup needs and the repository lacks, by comparing its manifest with a listing.
// `pgbackrest info` reads only backup.info, and so shows a backup whose files are all gone.
import * as z from "zod";
import { OutlastError } from "../../../core/outcome.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { type PgbackrestStanza, runPgbackrest } from "./command.ts";
import { listStanzaPath, readStanzaInventory, type StanzaBackup } from "./inventory.ts";

/** A line of the manifest's section [target:file]. `bni` and `bno` are a bundle's number and the offset in it. */
const fileSchema = z.object({
  size: z.number(),
  "repo-size": z.number().optional(),
  reference: z.string().optional(),
  bni: z.number().optional(),
  bno: z.number().optional(),
});

export interface NeededFile {
  /** The backup whose directory has the file. */
  readonly label: string;
  /** One of these must exist. A file of a block incremental backup has its own suffix. */
  readonly paths: readonly string[];
  readonly minimumBytes: number;
}

/** Returns null if the text is not a complete manifest, which ends with its checksum. Pure. */
export function neededFiles(label: string, manifest: string): NeededFile[] | null {
  if (!/^backrest-checksum="[0-9a-f]{40}"\s*$/m.test(manifest)) return null;
  const compression = /^option-compress-type="(\w+)"$/m.exec(manifest)?.[1] ?? "gz";
  const suffix = compression === "none" || /^option-compress=false$/m.test(manifest) ? "" : `.${compression}`;
  const needed: NeededFile[] = [];
  let section = "";
  for (const line of manifest.split("\n")) {
    if (line.startsWith("[")) section = line;
    const [, path, json = ""] = (section === "[target:file]" ? /^(.+?)=(\{".*\})$/.exec(line) : null) ?? [];
    if (path === undefined) continue;
    const file = fileSchema.safeParse(parseJsonOrNull(json)).data;
    if (file === undefined) return null;
    const { size, "repo-size": storedBytes = size, reference = label, bni, bno = 0 } = file;
    // An empty file is restored from the manifest alone.
    if (size > 0)
      needed.push({
        label: reference,
        paths: bni === undefined ? [path + suffix, `${path}.pgbi`] : [`bundle/${bni}`],
        minimumBytes: bno + storedBytes,
      });
  }
  return needed;
}

type Listing = Awaited<ReturnType<typeof listStanzaPath>>;

async function damageOf(
  pgbackrest: PgbackrestStanza,
  { label, repo }: StanzaBackup,
  list: (repo: number, label: string) => Promise<Listing>,
  signal: AbortSignal,
): Promise<string | null> {
  const backupListing = await list(repo, label);
  let needed: NeededFile[] | null = null;
  let unreadable = "its manifest is missing or incomplete";
  // pgBackRest too falls back to the copy.
  for (const name of ["backup.manifest", "backup.manifest.copy"].filter((each) => each in backupListing)) {
    const path = `backup/${pgbackrest.stanza}/${label}/${name}`;
    try {
      needed ??= neededFiles(
        label,
        await runPgbackrest(pgbackrest, ["repo-get", `--repo=${repo}`, path], { signal }),
      );
    } catch (cause) {
      if (!(cause instanceof OutlastError) || cause.failure.code !== "PGBACKREST_FAILED") throw cause;
      unreadable = cause.failure.what;
    }
  }
  if (needed === null) return unreadable;
  for (const { label: holder, paths, minimumBytes } of needed) {
    const listing = await list(repo, holder);
    const foundPath = paths.find((path) => path in listing);
    if (foundPath === undefined) return `${holder}/${paths[0]} is missing`;
    if ((listing[foundPath]?.size ?? minimumBytes) < minimumBytes)
      return `${holder}/${foundPath} is truncated`;
  }
  return null;
}

/** Checks the newest backup first. Returns the first damage as a message, or null if there is none. */
export async function findMissingStanzaFile(
  pgbackrest: PgbackrestStanza,
  signal: AbortSignal,
): Promise<string | null> {
  const readBackups = async () =>
    (await readStanzaInventory(pgbackrest, signal)).clusters.flatMap(({ backups }) => backups);
  const listings = new Map<string, Listing>();
  async function list(repo: number, label: string): Promise<Listing> {
    const path = `backup/${pgbackrest.stanza}/${label}`;
    const listing =
      listings.get(`${repo} ${label}`) ??
      (await listStanzaPath(pgbackrest, repo, ["--recurse", path], signal));
    listings.set(`${repo} ${label}`, listing);
    return listing;
  }
  for (const backup of (await readBackups()).sort((a, b) => b.timestamp.stop - a.timestamp.stop)) {
    const { label, repo, reference } = backup;
    const damage = await damageOf(pgbackrest, backup, list, signal);
    if (reference === null) listings.clear(); // Older backups do not refer to a full backup's successors.
    // A running `expire` may have removed the whole backup since it was listed.
    if (damage !== null && (await readBackups()).some((each) => each.label === label && each.repo === repo))
      return `backup ${label} in repo${repo} cannot be restored: ${damage}`;
  }
  return null;
}
