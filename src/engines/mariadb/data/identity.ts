// Stores a cluster's identity in a file in the data directory, so that it can be read while the server is stopped. The
// positions in the file may be older than the data.
import * as z from "zod";
import { listDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { GtidTimeline } from "../replication/gtid.ts";
import { BINLOG_NAME, mariadbLayout } from "../layout.ts";

export interface ClusterIdentity {
  readonly system: string;
  readonly timelines: readonly GtidTimeline[];
}

const identitySchema = z.object({
  system: z.string(),
  timelines: z.array(z.object({ timeline: z.number(), began: z.number(), server: z.number() })),
});

export async function readClusterIdentity(memberDirectory: string): Promise<ClusterIdentity | null> {
  const text = await readText(mariadbLayout(memberDirectory).identityFile);
  return text === null ? null : identitySchema.parse(JSON.parse(text));
}

/** Writes into `datadir`, which may be a staging directory. */
export const writeClusterIdentity = (
  datadir: string,
  { system, timelines }: ClusterIdentity,
): Promise<void> => writeFileAtomic(`${datadir}/outlast.json`, `${JSON.stringify({ system, timelines })}\n`);

/** Returns the binlog state that MariaDB writes only on a clean shutdown; null after any other exit. */
export const readCleanShutdownState = (datadir: string): Promise<string | null> =>
  readText(`${datadir}/${BINLOG_NAME}.state`);

/** Returns the binlog files, oldest first. */
export const listBinlogFiles = async (datadir: string): Promise<readonly string[]> =>
  (await listDirectory(datadir))
    .filter((name) => new RegExp(`^${BINLOG_NAME}\\.\\d+$`).test(name))
    .toSorted((a, b) => a.localeCompare(b))
    .map((name) => `${datadir}/${name}`);
