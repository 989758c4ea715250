// Determines how far back a server's WAL reaches, from its segment files. No log text is read.
import { open } from "node:fs/promises";
import { endianness } from "node:os";
import { join } from "node:path";
import { listDirectory } from "../../../platform/runtime/files/files.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { RecoverableReplicationError, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { bytesToLsn } from "../data/control-data.ts";
import { WAL_SEGMENT_NAME } from "./timeline-history.ts";
import { FLUSHED_SQL } from "../status/member.ts";
import type { RunningPostgresql } from "../replication/running-member.ts";

export interface RetainedWal {
  /** The server has every segment from this position to `flushedLsn`. */
  readonly oldestLsn: number;
  readonly flushedLsn: number;
  readonly segmentBytes: number;
}

export const segmentStartOf = (name: string, segmentBytes: number): number =>
  Number.parseInt(name.slice(8, 16), 16) * 2 ** 32 + Number.parseInt(name.slice(16), 16) * segmentBytes;

/**
 * Returns the start of the unbroken run of segments that ends at `flushedLsn`. Recycled files have later names and do not
 * count. Pure.
 */
export function oldestWalLsn(names: readonly string[], flushedLsn: number, segmentBytes: number): number {
  const segments = names.filter((name) => WAL_SEGMENT_NAME.test(name));
  const segmentStartLsns = new Set(segments.map((name) => segmentStartOf(name, segmentBytes)));
  let oldestLsn = flushedLsn - (flushedLsn % segmentBytes);
  while (segmentStartLsns.has(oldestLsn - segmentBytes)) oldestLsn -= segmentBytes;
  return oldestLsn;
}

/** The offset of xlp_pageaddr, the page's own position, in a WAL page header (xlog_internal.h). */
const PAGE_ADDRESS_OFFSET = 8;

/**
 * Returns the start of the newest segment that contains WAL, or 0 if none does. A recycled file has a later name, but
 * its first page still has the old position.
 */
export async function newestWrittenSegment(directory: string, segmentBytes: number): Promise<number> {
  const names = (await listDirectory(directory)).filter((name) => WAL_SEGMENT_NAME.test(name));
  for (const name of names.toSorted(
    (a, b) => segmentStartOf(b, segmentBytes) - segmentStartOf(a, segmentBytes),
  )) {
    await using file = await open(join(directory, name)).catch((cause: NodeJS.ErrnoException) => {
      if (cause.code === "ENOENT") return null; // a restartpoint has just removed it
      throw cause;
    });
    const pageAddressBytes = Buffer.alloc(8);
    await file?.read(pageAddressBytes, 0, pageAddressBytes.length, PAGE_ADDRESS_OFFSET);
    const pageLsn =
      endianness() === "LE" ? pageAddressBytes.readBigUInt64LE() : pageAddressBytes.readBigUInt64BE();
    if (Number(pageLsn) === segmentStartOf(name, segmentBytes)) return Number(pageLsn);
  }
  return 0;
}

const RETAINED_WAL_SQL = `SELECT ${FLUSHED_SQL} AS flushed, pg_size_bytes(current_setting('wal_segment_size')) AS "segmentBytes",
  ARRAY(SELECT name FROM pg_ls_waldir()) AS names`;

export async function readRetainedWal(
  server: Pick<RunningPostgresql, "sql">,
  signal: AbortSignal,
): Promise<Outcome<RetainedWal>> {
  const reply = await server.sql(RETAINED_WAL_SQL, signal);
  if (reply.kind !== "done") return reply;
  const [row = {}] = reply.value;
  const [flushedLsn, segmentBytes] = [Number(row["flushed"]), Number(row["segmentBytes"])];
  return done({
    oldestLsn: oldestWalLsn(row["names"] as string[], flushedLsn, segmentBytes),
    flushedLsn,
    segmentBytes,
  });
}

/** `name` consists of hexadecimal digits and a fixed suffix. null: the server has no such file. */
export async function readWalFile(
  server: Pick<RunningPostgresql, "sql">,
  name: string,
  offset: number,
  length: number,
  signal: AbortSignal,
): Promise<Outcome<Buffer | null>> {
  const text = `SELECT encode(pg_read_binary_file('pg_wal/${name}', ${offset}, ${length}, true), 'base64') AS content`;
  const reply = await server.sql(text, signal);
  if (reply.kind !== "done") return reply;
  const content = reply.value[0]?.["content"];
  return done(typeof content === "string" ? Buffer.from(content, "base64") : null);
}

export const walRemovedFailure = (
  member: Pick<MemberSpec, "name" | "memberDirectory">,
  source: string,
  neededLsn: number,
  oldestRetainedLsn: number,
): Outcome<never> =>
  definiteFailure(
    "WAL_REMOVED" satisfies RecoverableReplicationError,
    `${member.name} needs WAL from ${bytesToLsn(neededLsn)}, but ${source} has removed everything before ${bytesToLsn(oldestRetainedLsn)}`,
    describeMemberData(member),
    "fetch the WAL from the archive, or reseed this site",
  );
