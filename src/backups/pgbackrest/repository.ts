// An existing pgBackRest stanza as a read-only repository, so that the catalogue, restores and restore tests work on it; docs/pgbackrest.md.
import { join } from "node:path";
import type { BackupRecord } from "../../domain/backup.ts";
import { OutlastError } from "../../domain/outcome.ts";
import { sizeOf } from "../../runtime/files.ts";
import type { Repository } from "../repository.ts";
import { type Pgbackrest, pgbackrestFailure, runPgbackrest } from "./command.ts";
import { fetchBackupFiles } from "./fetch-backup.ts";
import { fetchSegments } from "./fetch-segments.ts";
import { type Inventory, readInventory, type StanzaBackup, type StanzaCluster } from "./inventory.ts";
import { backupId, clusterRecords, segmentsBetween } from "./records.ts";
import { segmentTimes } from "./segment-times.ts";
import { keepTestRecord, readTestRecords } from "./test-records.ts";

/** initdb's default. It is assumed only if the archive is empty. */
const DEFAULT_SEGMENT_BYTES = 16 * 2 ** 20;

export const readOnlyStanza = (stanza: string): OutlastError =>
  new OutlastError(
    {
      code: "REPOSITORY_READ_ONLY",
      definite: true,
      what: "Outlast never writes to a pgBackRest repository",
      where: `pgbackrest:${stanza}`,
      next: `take backups with 'pgbackrest --stanza=${stanza} backup'; 'outlast backup run --prove-every 1d' tests them`,
    },
    2,
  );

export function openPgbackrest(
  pgbackrest: Pgbackrest,
  stateFolder: string,
): Repository & {
  readonly postgresql: {
    fetchBackup(record: BackupRecord, directory: string, signal: AbortSignal): Promise<void>;
    fetchWal(
      record: BackupRecord,
      range: { from: number; to: number },
      directory: string,
      signal: AbortSignal,
    ): Promise<void>;
  };
} {
  const { stanza, progress } = pgbackrest;
  const tests = join(stateFolder, "pgbackrest", stanza);
  const refuse = () => Promise.reject(readOnlyStanza(stanza));
  /** The inventory that the latest records were made from. */
  let latest: Inventory | null = null;

  async function read(workload: string, signal: AbortSignal) {
    const inventory = await readInventory(pgbackrest, signal);
    latest = inventory;
    const problems = [...inventory.problems];
    const problem = (text: string) => void problems.push(text);
    const records: BackupRecord[] = [];
    for (const cluster of inventory.clusters)
      records.push(
        ...(await clusterRecords({
          workload,
          cluster,
          segmentBytes: await segmentBytesOf(pgbackrest, cluster, signal),
          times: (scan) => segmentTimes(pgbackrest, scan, signal),
          hasWal: (backup) => hasWal(pgbackrest, backup, signal),
          problem,
        })),
      );
    for (const test of await readTestRecords(tests, problem))
      if (inventory.clusters.some(({ systemId }) => systemId === test.cluster))
        records.push({ ...test, workload });
    return { records, problems, repos: inventory.repos };
  }

  const expired = (what: string) =>
    pgbackrestFailure(
      stanza,
      "PGBACKREST_FAILED",
      `${what} is no longer in the repository`,
      "check with 'outlast backup list' what can be restored now",
    );

  async function clusterOf({ cluster, id }: BackupRecord, signal: AbortSignal): Promise<StanzaCluster> {
    latest ??= await readInventory(pgbackrest, signal);
    const found = latest.clusters.find(({ systemId }) => systemId === cluster);
    if (found === undefined) throw expired(id);
    return found;
  }

  /** Segments that are in the directory already are not fetched again. */
  async function fetchWal(
    record: BackupRecord,
    { from, to }: { readonly from: number; readonly to: number },
    directory: string,
    signal: AbortSignal,
  ): Promise<void> {
    const cluster = await clusterOf(record, signal);
    const segmentBytes = await segmentBytesOf(pgbackrest, cluster, signal);
    const [start, end] = [Math.max(from, record.from), Math.min(to, record.to)];
    const wanted = [];
    for (const name of segmentsBetween(record.branch ?? [], start, end, segmentBytes)) {
      if ((await sizeOf(join(directory, name))) === segmentBytes) continue;
      const segment = cluster.segments.get(name);
      if (segment === undefined) throw expired(`WAL segment ${name}`);
      wanted.push(segment);
    }
    await fetchSegments(pgbackrest, wanted, directory, signal);
  }

  return {
    place: `pgbackrest:${stanza}`,
    async records(workload, signal) {
      const { records, problems } = await read(workload ?? stanza, signal);
      for (const text of problems) progress(`warning: ${text}`);
      return records;
    },
    postgresql: {
      async fetchBackup(record, directory, signal) {
        const backup = (await clusterOf(record, signal)).backups.find((each) => backupId(each) === record.id);
        if (backup === undefined) throw expired(`backup ${record.id}`);
        await fetchBackupFiles(pgbackrest, backup, directory, signal);
        await fetchWal(record, record, join(directory, "pg_wal"), signal);
      },
      fetchWal,
    },
    keepRecord: (record) => (record.kind === "proof" ? keepTestRecord(tests, record) : refuse()),
    async check(part, signal) {
      if (part !== "100%") progress("pgbackrest verify cannot read a part: it reads all data");
      const { problems, repos } = await read(stanza, signal);
      for (const repo of repos) problems.push(...(await verifyRepo(pgbackrest, repo, signal)));
      if (problems.length > 0)
        throw pgbackrestFailure(
          stanza,
          "REPOSITORY_DAMAGED",
          problems.join("; "),
          `find the cause, then take a new backup: 'pgbackrest --stanza=${stanza} --type=full backup'`,
        );
    },
    found: refuse,
    keepStream: refuse,
    keepPacked: refuse,
    keepText: refuse,
    keepFolder: refuse,
    keepFiles: refuse,
    restoreFolder: refuse,
    stream: refuse,
    drop: refuse,
  };
}

/** pgBackRest does not record the segment size, so it is taken from the newest segment, which is read anyway. */
async function segmentBytesOf(pgbackrest: Pgbackrest, { segments }: StanzaCluster, signal: AbortSignal) {
  const segment = segments.get([...segments.keys()].reduce((a, b) => (a > b ? a : b), ""));
  if (segment === undefined) return DEFAULT_SEGMENT_BYTES;
  const scan = { segment, next: null, until: Number.POSITIVE_INFINITY };
  return (await segmentTimes(pgbackrest, scan, signal)).segmentBytes;
}

async function hasWal(pgbackrest: Pgbackrest, { label, repo }: StanzaBackup, signal: AbortSignal) {
  const path = `backup/${pgbackrest.stanza}/backup.info`;
  const info = await runPgbackrest(pgbackrest, ["repo-get", `--repo=${repo}`, path], { signal });
  return info
    .split("\n")
    .some((line) => line.startsWith(`${label}=`) && line.includes('"option-archive-copy":true'));
}

/** `pgbackrest verify` exits with 0 also when it finds damaged files, so its report decides. */
async function verifyRepo(pgbackrest: Pgbackrest, repo: number, signal: AbortSignal): Promise<string[]> {
  const report = await runPgbackrest(pgbackrest, ["verify", `--repo=${repo}`, "--output=text", "--verbose"], {
    signal,
  });
  if (/^status: ok$/m.test(report)) return [];
  return [
    `pgbackrest verify reports for repo${repo}: ${report.replaceAll(/\s+/g, " ").trim().slice(0, 2_000)}`,
  ];
}
