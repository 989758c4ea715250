// Persists the agent's durable state in one file: the sealed epoch, the replication source, the promotion, the known
// store and the reserved nonces. Every change is on disk before it is announced.
import * as z from "zod";
import { definiteError } from "../../../core/outcome.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { currentHost } from "../../host.ts";

/** The format version of the whole data directory. The first release wrote none, which means 1. */
const DATA_DIRECTORY_FORMAT = 1;
const versionSchema = z.object({ version: z.int().positive().default(1) });

const metadataSchema = z.object({
  /** The member never again follows a source from an older epoch. */
  sealedEpoch: z.int().nonnegative(),
  /** If null, the member must not stream from any source. */
  following: z.object({ epoch: z.int(), source: z.string() }).nullable(),
  /**
   * Applies only to the promoted process; a restarted engine is a standby. A standby has followed once it reaches
   * `flushed`.
   */
  promoted: z.object({ epoch: z.int(), process: z.string(), flushed: z.number() }).nullable(),
  /** The known store, with the highest revision and epoch seen. */
  store: z
    .object({ id: z.string(), revision: z.int(), epoch: z.int(), generation: z.int().default(1) })
    .nullable(),
  /** Two sites only: an operator has declared the other site down. Cleared when that site joins this site's store. */
  otherSiteLost: z.boolean().default(false),
  /** The site has joined a forced recovery or diverged as an unchecked voter, and not followed its primary yet, so its data may be the only copy of some writes. */
  mayHaveDivergentData: z.boolean().default(false),
  /** A rewind or clone has begun, or the data was set aside, since the last attachment or promotion. Divergent transactions may be gone without a count. */
  mayHaveDiscardedWrites: z.boolean().default(false),
  /** Database files were missing or corrupt, and the data has not been replaced since (../readiness/lost-files.ts). */
  hasLostFiles: z.literal(true).optional(),
  /** The databases to which `hasLostFiles` applies. If absent, it applies to the whole server. */
  lostDatabaseIds: z.array(z.string()).readonly().optional(),
  /** Why an operator has fenced this site, or null if it is not fenced. */
  fencedBecause: z.string().nullable().default(null),
  /** How this site attached to its current source. Null if it has had none since its data was discarded. */
  attached: z
    .object({
      epoch: z.int(),
      source: z.string(),
      how: z.string(),
      what: z.string(),
      tookMs: z.number(),
      /** The bytes copied from another member, or null if unknown. */
      copiedBytes: z.number().nullable(),
    })
    .nullable()
    .default(null),
  /** The ID of the last reinitialise workflow that discarded or replaced the data. */
  emptiedFor: z.string().nullable().default(null),
  /**
   * For engines that can discard an acknowledged log: why this member is known to hold all that it has acknowledged, or
   * null if that is not known (src/failover/agent/standby/log-integrity.ts).
   */
  intactLog: z
    .discriminatedUnion("kind", [
      z.object({ kind: z.literal("applied") }),
      z.object({ kind: z.literal("received"), process: z.string() }),
    ])
    .nullable()
    .default(null),
  /** All nonces up to this value may have been used. */
  noncesUpTo: z.int().nonnegative(),
});
export type AgentMetadata = z.infer<typeof metadataSchema>;

/** `outlast adopt` records a standby as following epoch 0, which lasts until its agent has attached it. */
export const isNewlyAdopted = ({ following }: AgentMetadata): boolean => following?.epoch === 0;

const EMPTY: AgentMetadata = {
  sealedEpoch: 0,
  following: null,
  promoted: null,
  store: null,
  otherSiteLost: false,
  mayHaveDivergentData: false,
  mayHaveDiscardedWrites: false,
  fencedBecause: null,
  attached: null,
  emptiedFor: null,
  intactLog: null,
  noncesUpTo: 0,
};

export interface AgentMetadataFile {
  current(): AgentMetadata;
  /** Resolves once the change is durable. Only then does `current` return it. */
  update(changesOf: (current: AgentMetadata) => Partial<AgentMetadata>): Promise<void>;
}

/**
 * Throws OutlastError (DATA_FOLDER_NEWER) for a file from a later release, and ZodError or SyntaxError for a malformed
 * one. The agent must not start in either case.
 */
export async function openAgentMetadata(file: string): Promise<AgentMetadataFile> {
  const text = await currentHost().readText(file);
  let current = text === null ? EMPTY : parseMetadata(JSON.parse(text), file);
  const enqueue = serialQueue();
  return {
    current: () => current,
    update: (changesOf) =>
      enqueue(async () => {
        const next = { ...current, ...changesOf(current) };
        if (JSON.stringify(next) === JSON.stringify(current)) return;
        await currentHost().writeFileAtomic(
          file,
          `${JSON.stringify({ version: DATA_DIRECTORY_FORMAT, ...next }, null, 2)}\n`,
        );
        current = next;
      }),
  };
}

function parseMetadata(stored: unknown, file: string): AgentMetadata {
  const { version } = versionSchema.parse(stored);
  if (version <= DATA_DIRECTORY_FORMAT) return metadataSchema.parse(stored);
  throw definiteError(
    "DATA_FOLDER_NEWER",
    4,
    `the data directory has format version ${version}, but this release supports only versions up to ${DATA_DIRECTORY_FORMAT}`,
    file,
    "install the release of Outlast that ran here last, or a later one; nothing was changed",
  );
}

/** Describes how the member last joined a primary. A volume's resync continues in the background, and has no byte count. */
export const describeAttachment = ({
  what,
  copiedBytes,
  tookMs,
}: NonNullable<AgentMetadata["attached"]>): string =>
  `${what}; ${copiedBytes === null || copiedBytes === 0 ? "took" : `${copiedBytes} bytes copied in`} ${tookMs} ms`;
