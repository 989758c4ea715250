// Checks a WAL segment against its own header. Barman records no checksums, and stores the WAL of any cluster under a server's name.
import { open } from "node:fs/promises";
import { segmentStartLsn } from "../external/segment-times.ts";

/** Offsets in PostgreSQL's XLogLongPageHeaderData. */
const HEADER = { pageAddress: 8, systemId: 24, segmentBytes: 32, end: 40 } as const;

/** Returns null if `file` is the whole segment `name` of that cluster. */
export async function segmentDamage(file: string, name: string, systemId: string): Promise<string | null> {
  await using handle = await open(file, "r");
  const { size } = await handle.stat();
  const { buffer: header } = await handle.read(Buffer.alloc(HEADER.end), 0, HEADER.end, 0);
  const segmentBytes = header.readUInt32LE(HEADER.segmentBytes);
  if (size < HEADER.end || size !== segmentBytes)
    return `it has ${size} bytes, and its header says ${segmentBytes}`;
  const owner = String(header.readBigUInt64LE(HEADER.systemId));
  if (owner !== systemId) return `it belongs to the cluster ${owner}, and the backups to ${systemId}`;
  return Number(header.readBigUInt64LE(HEADER.pageAddress)) === segmentStartLsn(name, segmentBytes)
    ? null
    : "its header is that of another segment";
}
