import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { seededRandom } from "../../../platform/runtime/random.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import { compressArchive } from "./compress-archive.ts";
import { decompressPieces } from "./zstd-pieces.ts";
import { splitArchive, type WantedMember, type ArchiveFormat } from "./split-archive.ts";

const LARGE = 2_500_000;
const BLOCK = 512;

/** Builds a tar member with a minimal header, and content that varies with the offset. */
function member(name: string, bytes: number): Buffer {
  const header = Buffer.alloc(BLOCK);
  header.write(name);
  header.write(`${bytes.toString(8).padStart(11, "0")}\0`, 124);
  const content = Buffer.alloc(Math.ceil(bytes / BLOCK) * BLOCK);
  for (let at = 0; at + 4 <= bytes; at += 4) content.writeUInt32LE((at * 2_654_435_761) >>> 0, at);
  return Buffer.concat([header, content]);
}
async function* inChunks(content: Buffer, bytes: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < content.length; at += bytes) yield content.subarray(at, at + bytes);
}
async function all<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const one of stream) found.push(one);
  return found;
}
function split(tar: Buffer, readBytes: number, wanted?: WantedMember, format: ArchiveFormat = "tar") {
  let at = 0;
  return splitArchive(
    format,
    (into) => {
      const count = tar.subarray(at, at + readBytes).copy(into);
      at += count;
      return count;
    },
    wanted,
  );
}
const pieces = (...input: Parameters<typeof split>) =>
  Array.from(split(...input), ({ bytes }) => Buffer.from(bytes));
function packedInParts(tar: Buffer, partBytes: number): Buffer[] {
  const parts: Uint8Array[][] = [[]];
  for (const bytes of compressArchive(split(tar, 70_000), partBytes))
    if (bytes === "next-part") parts.push([]);
    else parts.at(-1)?.push(bytes);
  return parts.map((part) => Buffer.concat(part));
}
const packed = (tar: Buffer) => Buffer.concat(packedInParts(tar, LARGE / 2));
const unpacked = async (stream: Buffer, bytes: number) =>
  Buffer.concat(await all(decompressPieces(inChunks(stream, bytes))));

const TAR = Buffer.concat([
  member("small", 10),
  member("none", 0),
  member("large", LARGE),
  member("last", 700),
  Buffer.alloc(2 * BLOCK),
]);

test("compressed data is restored, however the stream is chunked", async () => {
  const stream = packed(TAR);
  for (const bytes of [997, 4_096, stream.length])
    assert.ok((await unpacked(stream, bytes)).equals(TAR), `${bytes} at a time`);
  assert.equal(packed(Buffer.alloc(0)).length, 0);
  const noTar = Buffer.from("not a tar at all".repeat(100_000));
  assert.ok((await unpacked(packed(noTar), 4_096)).equals(noTar));
});

test("a truncated or invalid stream is refused", async () => {
  const stream = packed(TAR);
  for (const length of [5, 300, stream.length - 1])
    await assert.rejects(unpacked(stream.subarray(0, length), 4_096), /truncated/);
  await assert.rejects(unpacked(TAR, 4_096), /invalid header/);
});

test("a large file yields the same pieces, whatever precedes it", () => {
  const later = Buffer.concat([member("new", 3_000), member("longer", 61_000), TAR]);
  const before = new Set(pieces(TAR, 70_000).map((piece) => piece.toString("hex")));
  const after = pieces(later, 9_999).map((piece) => piece.toString("hex"));
  assert.equal(
    after.filter((chunk) => !before.has(chunk)).length,
    1,
    "only the small ones before it are new",
  );
});

test("a member is captured while the tar stream passes through unchanged", () => {
  for (const [name, bytes] of [
    ["last", 700],
    ["large", LARGE],
  ] as const) {
    const found: Buffer[] = [];
    const passed = pieces(TAR, 997, { name, onContent: (part) => void found.push(Buffer.from(part)) });
    assert.ok(Buffer.concat(passed).equals(TAR));
    assert.ok(Buffer.concat(found).equals(member(name, bytes).subarray(BLOCK, BLOCK + bytes)));
  }
});

test("members of any sizes pass through unchanged, also if the stream ends early", () => {
  const edges = [0, 512, 2 ** 16, 2 ** 20, 2 ** 21];
  for (let seed = 1; seed <= 40; seed += 1) {
    const random = seededRandom(seed);
    const near = () => Math.max(0, random.pick(edges) + random.pick([-513, -512, -1, 0, 1]));
    const sizes = Array.from({ length: 30 }, () => (random.next() < 0.8 ? 2 ** 16 - 512 : near()));
    const tar = Buffer.concat(sizes.map((bytes) => member("file", bytes)));
    for (const whole of [tar, tar.subarray(0, Math.floor(random.next() * tar.length))])
      assert.ok(Buffer.concat(pieces(whole, 9_999)).equals(whole), `seed ${seed}`);
  }
});

function xbstreamChunk(type: string, path: string, payload?: Buffer): Buffer {
  const [start, fields] = [Buffer.from(`XBSTCK01\0${type}\0\0\0\0${path}`), Buffer.alloc(20)];
  start.writeUInt32LE(path.length, 10);
  fields.writeUInt32LE(payload?.length ?? 0);
  return Buffer.concat(payload === undefined ? [start] : [start, fields, payload]);
}

test("an xbstream's pieces do not depend on what precedes them, and unknown chunks pass through", () => {
  const split = (stream: Buffer) => pieces(stream, 9_999, undefined, "xbstream");
  const [table, end] = [xbstreamChunk("P", "t.ibd", member("", LARGE)), xbstreamChunk("E", "t.ibd")];
  const log = xbstreamChunk("P", "log", Buffer.alloc(777));
  const later = Buffer.concat([log, end, table, end, xbstreamChunk("R", "t.ibd"), table]);
  assert.deepEqual(split(later).slice(1, 4), split(table));
  for (const length of [5, 16, 25, 900, LARGE, later.length])
    assert.ok(
      Buffer.concat(split(later.subarray(0, length))).equals(later.subarray(0, length)),
      String(length),
    );
});

test("each part is a valid tar, even if a long name has a header of its own", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "outlast-packed-"));
  t.after(() => removeTree(root));
  const names = ["a", "b", "c", "d"].map((letter) => letter.repeat(150));
  for (const name of names) await writeFile(join(root, name), Buffer.alloc(LARGE, name));
  await runCommandOk(["tar", "--create", "--file", "all.tar", ...names], { cwd: root });
  const parts = packedInParts(await readFile(join(root, "all.tar")), 1);
  const listed: string[] = [];
  for (const part of parts) {
    await writeFile(join(root, "part.tar"), await unpacked(part, 4_096));
    listed.push((await runCommandOk(["tar", "--list", "--file", "part.tar"], { cwd: root })).stdout.trim());
  }
  assert.deepEqual(listed, [...names, ""]);
});

test("parts grow with the backup, so their number stays small", () => {
  const tar = Buffer.concat(Array.from({ length: 400 }, (_, at) => member(`file ${at}`, 70_000)));
  const { length } = packedInParts(tar, 70_000);
  assert.ok(length > 10 && length < 50, String(length));
});

test("headers written by tar are parsed", async () => {
  const root = await mkdtemp(join(tmpdir(), "outlast-packed-"));
  try {
    await mkdir(join(root, "in"));
    await writeFile(join(root, "in", "large"), Buffer.alloc(LARGE, "x"));
    await runCommandOk(["tar", "--create", "--file", join(root, "a.tar"), "--directory", root, "in"]);
    const chunks = pieces(await readFile(join(root, "a.tar")), LARGE);
    assert.equal(chunks.length, 1 + Math.ceil(LARGE / 2 ** 20) + 1, "its folder, it, and the end");
  } finally {
    await removeTree(root);
  }
});
