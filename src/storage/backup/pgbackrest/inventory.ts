// Reads what the repositories of a stanza contain: backups from `pgbackrest info`, WAL segments and history files from `repo-ls`.
import * as z from "zod";
import { addHistoryFile, initialBranches } from "../external/branches.ts";
import type { ArchivedSegment, ExternalCluster, ExternalInventory } from "../external/contract.ts";
import { type PgbackrestStanza, pgbackrestFailure, runPgbackrest } from "./command.ts";

export type StanzaBackup = z.output<typeof backupSchema> & { readonly repo: number };

/** Each `stanza-upgrade` adds a cluster to a stanza. The contents of several repositories are merged per cluster. */
type StanzaCluster = ExternalCluster<StanzaBackup>;

const databaseKey = z.object({ id: z.number(), "repo-key": z.number() });
const status = z.object({ code: z.number(), message: z.string() });
const backupSchema = z.object({
  label: z.string(),
  database: databaseKey,
  reference: z.array(z.string()).nullable(),
  /** Page checksum errors were found while the backup was taken. */
  error: z.boolean().optional(),
  /** Offline backups have neither. */
  archive: z.object({ stop: z.string().nullable() }),
  lsn: z.object({ start: z.string().nullable(), stop: z.string().nullable() }).optional(),
  /** Seconds since 1970, rounded down, by the primary's clock. */
  timestamp: z.object({ start: z.number(), stop: z.number() }),
  info: z.object({ size: z.number() }),
});
const stanzaSchema = z.object({
  backup: z.array(backupSchema),
  db: z.array(databaseKey.extend({ "system-id": z.string(), version: z.string() })),
  repo: z.array(z.object({ key: z.number(), status })),
});
const listingSchema = z.record(
  z.string(),
  z.object({ type: z.string(), time: z.number().optional(), size: z.number().optional() }),
);

const STATUS = { ok: 0, noStanza: 1, noBackup: 2 } as const;
const SEGMENT = /^[0-9A-F]{16}\/([0-9A-F]{24})-([0-9a-f]{40})(?:\.(\w+))?$/;
const HISTORY = /^([0-9A-F]{8})\.history$/;

function parseOutput<T>(schema: z.ZodType<T>, json: string, stanza: string): T {
  try {
    return schema.parse(JSON.parse(json));
  } catch (cause) {
    throw pgbackrestFailure(
      stanza,
      "PGBACKREST_FAILED",
      `cannot parse the output of pgbackrest: ${String(cause).replaceAll(/\s+/g, " ").slice(0, 300)}`,
      "use pgBackRest 2.45 or later",
    );
  }
}

/** Throws PGBACKREST_STANZA_MISSING, or PGBACKREST_FAILED if no repository can be read. */
async function readInfo(pgbackrest: PgbackrestStanza, signal: AbortSignal) {
  const { stanza } = pgbackrest;
  const json = await runPgbackrest(pgbackrest, ["info", "--output=json"], { signal });
  // A system identifier has 64 bits, which exceeds the precision of a number.
  const quotedJson = json.replaceAll(/(?<="system-id":)\d+/g, '"$&"');
  // With a wrong cipher, a status message can quote random bytes without escaping them.
  const [info] = parseOutput(z.tuple([stanzaSchema]), quotedJson.replaceAll(/\p{Cc}/gu, " "), stanza);
  const isReadable = (code: number) => code === STATUS.ok || code === STATUS.noBackup;
  const repos = info.repo.filter(({ status }) => isReadable(status.code)).map(({ key }) => key);
  const unreadable = info.repo
    .filter(({ status }) => !isReadable(status.code))
    .map(
      ({ key, status }) =>
        `repo${key} cannot be read: ${status.message.replaceAll(/\s+/g, " ").slice(0, 400)}`,
    );
  if (repos.length > 0) return { ...info, repos, unreadable };
  if (info.repo.every(({ status }) => status.code === STATUS.noStanza))
    throw pgbackrestFailure(
      stanza,
      "PGBACKREST_STANZA_MISSING",
      `the stanza "${stanza}" does not exist in any repository of pgBackRest's configuration`,
      "list the stanzas with 'pgbackrest info'; set PGBACKREST_CONFIG if the configuration is not in /etc/pgbackrest",
    );
  throw pgbackrestFailure(
    stanza,
    "PGBACKREST_FAILED",
    unreadable.join("; "),
    "check repo-cipher-type and repo-cipher-pass in pgBackRest's configuration, and that this user may read the repository",
  );
}

/** `args` is a path in the repository, after any options of `repo-ls`. */
export async function listStanzaPath(
  pgbackrest: PgbackrestStanza,
  repo: number,
  args: readonly string[],
  signal: AbortSignal,
): Promise<z.output<typeof listingSchema>> {
  const json = await runPgbackrest(pgbackrest, ["repo-ls", `--repo=${repo}`, "--output=json", ...args], {
    signal,
  });
  return parseOutput(listingSchema, json, pgbackrest.stanza);
}

export async function readStanzaInventory(
  pgbackrest: PgbackrestStanza,
  signal: AbortSignal,
): Promise<ExternalInventory<StanzaBackup>> {
  const { stanza } = pgbackrest;
  const { backup: backups, db: databases, repos, unreadable } = await readInfo(pgbackrest, signal);
  const problems: string[] = [];
  const list = (repo: number, ...args: string[]) => listStanzaPath(pgbackrest, repo, args, signal);
  const clusters = new Map<string, StanzaCluster>();
  for (const { id, "repo-key": repo, "system-id": systemId, version } of databases) {
    if (!repos.includes(repo)) continue;
    const cluster: StanzaCluster = clusters.get(systemId) ?? {
      systemId,
      version,
      backups: [],
      segments: new Map(),
      branches: initialBranches(),
    };
    clusters.set(systemId, cluster);
    const backupDirectories = await list(repo, `backup/${stanza}`);
    for (const backup of backups) {
      if (backup.database.id !== id || backup.database["repo-key"] !== repo) continue;
      const missingLabel = [backup.label, ...(backup.reference ?? [])].find(
        (label) => !(label in backupDirectories),
      );
      if (missingLabel === undefined) cluster.backups.push({ ...backup, repo });
      else
        problems.push(`backup ${backup.label} cannot be restored: ${missingLabel} is missing in repo${repo}`);
    }
    const archive = `archive/${stanza}/${version}-${id}`;
    for (const [file, { time = 0, size }] of Object.entries(await list(repo, "--recurse", archive))) {
      const path = `${archive}/${file}`;
      const [, name, checksum, compression = ""] = SEGMENT.exec(file) ?? [];
      const timeline = Number.parseInt(HISTORY.exec(file)?.[1] ?? "", 16);
      if (name !== undefined && size === 0) problems.push(`WAL segment ${name} in repo${repo} is empty`);
      else if (name !== undefined && checksum !== undefined)
        addSegment(cluster, { name, repo, path, checksum, compression, archivedMs: time * 1_000 }, stanza);
      else if (timeline > 1) {
        const history = await runPgbackrest(pgbackrest, ["repo-get", `--repo=${repo}`, path], { signal });
        if (!addHistoryFile(cluster, timeline, history)) problems.push(`${path} in repo${repo} is malformed`);
      }
    }
  }
  return { repos, clusters: [...clusters.values()], unreadable, problems };
}

function addSegment({ segments }: StanzaCluster, segment: ArchivedSegment, stanza: string): void {
  const first = segments.get(segment.name) ?? segment;
  segments.set(segment.name, first);
  if (first.checksum !== segment.checksum)
    throw pgbackrestFailure(
      stanza,
      "PGBACKREST_WAL_CONFLICT",
      `WAL segment ${segment.name} was archived twice with different contents: ${first.path} in repo${first.repo} and ${segment.path} in repo${segment.repo}`,
      "find out which two servers archived to this stanza; PGBACKREST_REPO selects a single repository",
    );
}
