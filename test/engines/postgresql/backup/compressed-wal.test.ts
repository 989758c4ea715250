// A batch's way from the spool through a real repository to a restore, also with little space and with damage.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { mkdtempDisposable, readdir, readFile, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "node:test";
import {
  createSpool,
  fillSpool,
  contiguousRange,
  stageBatch,
  trimSpool,
} from "../../../../src/engines/postgresql/backup/archiver/spool.ts";
import { fetchWalBatch } from "../../../../src/engines/postgresql/backup/restore/fetch-wal.ts";
import { parseSegmentFiles, walSegmentName } from "../../../../src/engines/postgresql/backup/wal/segments.ts";
import { openResticRepository } from "../../../../src/storage/backup/repository/restic-repository.ts";
import { createQuickRepository } from "../../../storage/backup/quick-repository.ts";
import { mountSmallDisk } from "../../../storage/backup/small-disk.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../support/example-backup-record.ts";
import { systemTool } from "../../../support/provisioning.ts";
import { rerunInPrivateNamespaces } from "../../../support/rerun-in-namespaces.ts";

const SEGMENT = 2 ** 21;
const signal = AbortSignal.timeout(120_000);
const name = (number: number) => walSegmentName(1, number * SEGMENT, SEGMENT);
const digest = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");
const failsWith = (code: string) => (cause: { failure?: { code: string } }) => cause.failure?.code === code;

/** The spool gets `segments` of WAL that compresses to half its size. */
async function setUp(segments: number, spoolParent?: string) {
  const root = await mkdtempDisposable(join(tmpdir(), "outlast-wal-"));
  const [path, passwordFile] = [join(root.path, "repository"), join(root.path, "password")];
  await writeFile(passwordFile, "a password\n");
  await createQuickRepository(path, passwordFile);
  const options = { restic: await systemTool("restic"), cacheDirectory: join(root.path, "cache") };
  const repository = openResticRepository({ storage: { kind: "folder", path }, passwordFile }, options);
  const spool = {
    spoolDirectory: join(spoolParent ?? root.path, "spool"),
    cluster: "7",
    version: "15.1",
    admin: "postgres",
    openedUs: 0,
    comparedTo: 0,
    archivedTo: 0,
    segmentBytes: SEGMENT,
    branch: [{ timeline: 1, from: 0, tag: "" }],
  };
  const wal = Buffer.from(randomBytes((segments * SEGMENT) / 2).toString("hex"));
  await createSpool(spool);
  await fillSpool(spool, 0, Readable.from([wal]), () => undefined);
  return {
    spool,
    wal,
    stage: async () => await stageBatch(spool, (await contiguousRange(spool)) ?? assert.fail(), true, signal),
    /** Stores the staged batch, and returns the digest of its fetched segments. */
    async roundTrip(staged: string, parent = root.path) {
      const log = {
        ...EXAMPLE_BACKUP_RECORD,
        ...(await repository.storeDirectory(staged, { id: "a" }, signal)),
      };
      await fetchWalBatch({ repository, signal }, log, log, join(parent, "batch"), parent);
      const directory = join(parent, "batch", "log");
      const files = parseSegmentFiles(await readdir(directory)).map((file) =>
        readFile(join(directory, file.name)),
      );
      return digest(Buffer.concat(await Promise.all(files)));
    },
    [Symbol.asyncDispose]: () => root.remove(),
  };
}

if (await rerunInPrivateNamespaces(import.meta.url, () => systemTool("restic"))) {
  test("complete segments are stored compressed, whatever an interrupted attempt has left", async () => {
    await using rig = await setUp(2.5);
    const directory = join(rig.spool.spoolDirectory, "wal");
    await writeFile(join(directory, `${name(0)}.new`), "cut short");
    const staged = await rig.stage();
    assert.deepEqual(await readdir(staged), [`${name(0)}.zst`, `${name(1)}.zst`, `${name(2)}.partial`]);
    assert.equal(await rig.roundTrip(staged), digest(Buffer.concat([rig.wal], 3 * SEGMENT)));
    await trimSpool(rig.spool, SEGMENT);
    assert.deepEqual(await readdir(directory), [name(1), `${name(1)}.zst`, name(2)]);
  });

  test("a backlog is archived even if the disk has no room for its copies", async () => {
    await using disk = await mountSmallDisk(20);
    await using rig = await setUp(4, disk.path);
    await writeFile(join(disk.path, "other"), Buffer.alloc(5 * SEGMENT));
    assert.equal(await rig.roundTrip(await rig.stage()), digest(rig.wal));
  });

  test("a disk that fills during decompression, and a truncated segment, are named as such", async () => {
    await using disk = await mountSmallDisk(3);
    await using rig = await setUp(2);
    const staged = await rig.stage();
    await assert.rejects(rig.roundTrip(staged, disk.path), failsWith("DISK_FULL"));
    await truncate(join(staged, `${name(1)}.zst`), 1_000);
    await assert.rejects(rig.roundTrip(staged), failsWith("BACKUP_LOG_MISSING"));
  });
}
