// Reads a Barman Cloud repository on S3, which CloudNativePG also writes; docs/how-to/backup.md.
import { createHash } from "node:crypto";
import { createWriteStream } from "node:fs";
import { mkdtemp, readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { definiteError, usageError } from "../../../core/outcome.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import type { BackupContext } from "../../../engines/backup/contract.ts";
import { timelineHistoryFile } from "../../../engines/postgresql/wal/timeline-history.ts";
import { makeDirectory, OWNER_ONLY, removeTree } from "../../../platform/runtime/files/files.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { addHistoryFile } from "../external/branches.ts";
import { type ArchivedSegment, DamagedSegment, type ExternalArchive } from "../external/contract.ts";
import { fetchEachSegment } from "../external/fetch-segments.ts";
import { scanCacheOf, withScanDirectory } from "../external/scan-directory.ts";
import { openBucket } from "../s3/bucket.ts";
import { barmanFailure, type BarmanLocation, findBarmanServer, INSTALL_BARMAN } from "./command.ts";
import {
  backupListSchema,
  type BarmanBackup,
  describeBarmanServer,
  segmentsHiddenByPartials,
} from "./inventory.ts";
import { readRestoredParts, saveRestoredParts } from "./restored-parts.ts";
import { segmentDamage } from "./segment-damage.ts";

const DOWNLOAD_WITHIN_MS = 1_800_000;

export async function openBarmanArchive(
  location: BarmanLocation,
  { cacheDirectory, env, progress, signal: openingSignal }: Omit<BackupContext, "repository">,
  stateDirectory: string,
): Promise<ExternalArchive<BarmanBackup>> {
  const server = await findBarmanServer(location, progress);
  const bucket = await openBucket({ ...location, kind: "s3" }, env);
  const scanCacheDirectory = scanCacheOf(cacheDirectory, "barman");
  const walRestoreHelp = await server.run("wal-restore", ["--help"], [], openingSignal);
  const canSkipPartials = walRestoreHelp.includes("--no-partial");
  const testRecordDirectory = join(
    stateDirectory,
    "barman",
    createHash("sha256").update(location.address).digest("hex"),
  );
  /** Of the cluster in the latest inventory, from which every segment to fetch comes. */
  let systemId = "";
  /** The keys in the latest inventory that this version of Barman cannot fetch. */
  let hiddenSegments: ReadonlySet<string> = new Set();

  /** `stage` is a private directory. `name` is that of a segment or history file. Returns the path of the file. */
  async function download(name: string, stage: string, signal: AbortSignal): Promise<string> {
    const options = [
      ...(canSkipPartials ? ["--no-partial"] : []),
      // Barman would take files away from the default spool, in which a standby on this host may have prefetched them.
      ...(walRestoreHelp.includes("--spool-dir") ? [`--spool-dir=${join(stage, "spool")}`] : []),
    ];
    await server.run("wal-restore", options, [name, join(stage, name)], signal);
    return join(stage, name);
  }

  /** A partial segment has the size and the header of a whole one, so it would pass for it and end the WAL early. */
  async function downloadHidden({ path, compression }: ArchivedSegment, file: string, signal: AbortSignal) {
    if (compression !== "")
      throw definiteError(
        "BARMAN_FAILED",
        1,
        `this version of barman-cloud-wal-restore would return a .partial file instead of ${path}`,
        server.location,
        `install a version that has the option --no-partial: ${INSTALL_BARMAN}`,
      );
    const unreadable = (reason: string) =>
      barmanFailure(server.location, `${path} cannot be read: ${reason}`);
    const limit = AbortSignal.any([signal, AbortSignal.timeout(DOWNLOAD_WITHIN_MS)]);
    const response = await bucket
      .read({ key: bucket.prefix + path }, { method: "GET", range: undefined }, limit)
      .then(async (answer) => {
        if ("body" in answer && answer.body !== null)
          await pipeline(answer.body, createWriteStream(file, { mode: OWNER_ONLY }), { signal: limit });
        return answer;
      })
      .catch((cause: unknown) => {
        throw signal.aborted ? cause : unreadable(errorMessage(cause));
      });
    if ("code" in response) throw unreadable(response.code);
    return file;
  }

  async function downloadSegment(
    segment: ArchivedSegment,
    stage: string,
    signal: AbortSignal,
  ): Promise<string> {
    // A segment may be wanted under the name of an earlier timeline.
    const name = basename(segment.path).slice(0, segment.name.length);
    const file = hiddenSegments.has(segment.path)
      ? await downloadHidden(segment, join(stage, name), signal)
      : await download(name, stage, signal);
    const damage = await segmentDamage(file, name, systemId);
    if (damage === null) return file;
    throw new DamagedSegment(name, {
      code: "BARMAN_FAILED",
      definite: true,
      what: `WAL segment ${name} is unusable: ${damage}`,
      where: server.location,
      next: "restore an earlier point; check that only one cluster archives under this name, and take a new backup",
    });
  }

  async function withStage<T>(parent: string, body: (stage: string) => Promise<T>): Promise<T> {
    const stage = await mkdtemp(join(await makeDirectory(parent, 0o700), "download-"));
    try {
      return await body(stage);
    } finally {
      await removeTree(stage);
    }
  }

  return {
    name: server.name,
    location: server.location,
    errorCode: "BARMAN_FAILED",
    scanCacheDirectory,
    testRecordDirectory,
    progress,
    async readInventory(signal) {
      // The backups are listed first, so that the listing of objects has all that they need.
      const list = backupListSchema.safeParse(
        parseJsonOrNull(await server.run("backup-list", ["--format=json"], [], signal)),
      ).data;
      if (list === undefined)
        throw barmanFailure(server.location, "the output of barman-cloud-backup-list cannot be parsed");
      const objects = (await bucket.objects("", signal)).map((object) => ({
        ...object,
        key: object.key.slice(bucket.prefix.length),
      }));
      const { cluster, historyTimelines, ...found } = describeBarmanServer(
        list,
        objects,
        await readRestoredParts(testRecordDirectory),
      );
      systemId = cluster?.systemId ?? "";
      if (!canSkipPartials) hiddenSegments = segmentsHiddenByPartials(objects);
      const problems = [...found.problems];
      for (const timeline of historyTimelines) {
        const name = timelineHistoryFile(timeline);
        const text = await withScanDirectory(
          scanCacheDirectory,
          async (stage) => await readFile(await download(name, stage, signal), "utf8"),
        );
        if (cluster !== null && !addHistoryFile(cluster, timeline, text))
          problems.push(`${name} is malformed`);
      }
      return { ...found, repos: [1], clusters: cluster === null ? [] : [cluster], unreadable: [], problems };
    },
    hasWal: async () => false,
    fetchSegments: (segments, directory, signal) =>
      withStage(directory, (stage) =>
        fetchEachSegment(segments, directory, async (segment, install) =>
          install(await downloadSegment(segment, stage, signal)),
        ),
      ),
    async restore({ label, tablespaces }, paths, signal) {
      // Barman restores a tablespace without a mapping to its path in production.
      const mappings = tablespaces.map(
        ({ name, oid }) => `--tablespace=${name}:${join(paths.tablespaces, String(oid))}`,
      );
      await server.run("restore", mappings, [label, paths.data], signal);
    },
    confirmComplete: (backup) => saveRestoredParts(testRecordDirectory, backup),
    // The inventory reports missing parts and segments.
    findMissingFiles: async () => null,
    verify: () =>
      Promise.reject(
        usageError(
          "Barman Cloud records no checksums, so its backups can be verified only by restoring them",
          server.location,
          "run 'outlast rehearse' with this repository",
        ),
      ),
  };
}
