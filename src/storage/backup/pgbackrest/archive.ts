// Reads an existing pgBackRest stanza; docs/how-to/backup.md.
import { join } from "node:path";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { ExternalArchive } from "../external/contract.ts";
import { scanCacheOf } from "../external/scan-directory.ts";
import { type PgbackrestStanza, pgbackrestFailure, runPgbackrest } from "./command.ts";
import { fetchPgbackrestSegments } from "./fetch-segments.ts";
import { readStanzaInventory, type StanzaBackup } from "./inventory.ts";
import { findMissingStanzaFile } from "./missing-files.ts";

/** Settings in the user's configuration that would restore only a part, or restore to the paths of production. */
const OVERRIDDEN = [
  "--no-delta",
  "--no-link-all",
  "--reset-link-map",
  "--reset-tablespace-map",
  "--reset-db-include",
  "--reset-db-exclude",
  "--reset-pg1-host",
];

export function pgbackrestArchive(
  pgbackrest: PgbackrestStanza,
  stateDirectory: string,
): ExternalArchive<StanzaBackup> {
  const { stanza, progress } = pgbackrest;
  return {
    name: stanza,
    location: `pgbackrest:${stanza}`,
    errorCode: "PGBACKREST_FAILED",
    scanCacheDirectory: scanCacheOf(pgbackrest.cacheDirectory, "pgbackrest"),
    testRecordDirectory: join(stateDirectory, "pgbackrest", stanza),
    progress,
    readInventory: (signal) => readStanzaInventory(pgbackrest, signal),
    hasWal: (backup, signal) => hasWal(pgbackrest, backup, signal),
    fetchSegments: (segments, directory, signal) =>
      fetchPgbackrestSegments(pgbackrest, segments, directory, signal),
    async restore({ label, repo }, { stage, data, tablespaces }, signal) {
      await runPgbackrest(
        pgbackrest,
        [
          "restore",
          `--repo=${repo}`,
          `--set=${label}`,
          "--type=none",
          `--pg1-path=${data}`,
          `--tablespace-map-all=${tablespaces}`,
          // A restore takes the stanza's lock and empties its spool, which would disturb archiving on a production host.
          `--lock-path=${join(stage, "lock")}`,
          `--spool-path=${join(stage, "spool")}`,
          ...OVERRIDDEN,
        ],
        { signal },
      );
    },
    async verify(inventory, part, signal) {
      if (part !== "100%") progress("pgbackrest verify cannot check a subset: it reads all data");
      const problems = [...inventory.problems, ...inventory.unreadable];
      for (const repo of inventory.repos) problems.push(...(await verifyRepo(pgbackrest, repo, signal)));
      // `pgbackrest verify` takes a newest backup without a manifest for one that is in progress.
      const missing = await findMissingStanzaFile(pgbackrest, signal);
      if (missing !== null) problems.push(missing);
      if (problems.length > 0)
        throw pgbackrestFailure(
          stanza,
          "REPOSITORY_DAMAGED",
          problems.join("; "),
          "find the cause, take a new full backup with pgBackRest, and expire the backups that are affected",
        );
    },
    // Missing WAL shows in `records` and `defects`.
    findMissingFiles: (limitMs, signal) =>
      withTimeout(limitMs, signal, async (timeoutSignal) => {
        try {
          const damage = await findMissingStanzaFile(pgbackrest, timeoutSignal);
          if (damage === null) return null;
          const next =
            "find the cause, take a new full backup with pgBackRest, and expire the backups that are affected";
          return pgbackrestFailure(stanza, "BACKUP_DATA_MISSING", damage, next).failure;
        } catch (cause) {
          if (signal.aborted || !timeoutSignal.aborted) throw cause;
          return "unfinished";
        }
      }),
  };
}

async function hasWal(pgbackrest: PgbackrestStanza, { label, repo }: StanzaBackup, signal: AbortSignal) {
  const path = `backup/${pgbackrest.stanza}/backup.info`;
  const info = await runPgbackrest(pgbackrest, ["repo-get", `--repo=${repo}`, path], { signal });
  return info
    .split("\n")
    .some((line) => line.startsWith(`${label}=`) && line.includes('"option-archive-copy":true'));
}

/** `pgbackrest verify` exits with 0 even if it finds damaged files, so its report is checked instead. */
async function verifyRepo(
  pgbackrest: PgbackrestStanza,
  repo: number,
  signal: AbortSignal,
): Promise<string[]> {
  const report = await runPgbackrest(pgbackrest, ["verify", `--repo=${repo}`, "--output=text", "--verbose"], {
    signal,
  });
  if (/^status: ok$/m.test(report)) return [];
  return [
    `pgbackrest verify reports for repo${repo}: ${report.replaceAll(/\s+/g, " ").trim().slice(0, 2_000)}`,
  ];
}
