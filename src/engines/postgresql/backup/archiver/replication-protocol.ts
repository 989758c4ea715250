// The client side of PostgreSQL's streaming replication protocol: identity, timeline history and WAL. It needs only the REPLICATION attribute.
//
// The client never reports a flush or apply position. PostgreSQL does not choose such a client as a synchronous standby, whatever
// synchronous_standby_names says (syncrep.c, SyncRepGetCandidateStandbys), so it can neither acknowledge a commit nor make one wait.
import type { TimelineHistory } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { lsnToBytes } from "../../data/control-data.ts";
import { classifyPostgresqlTargetError } from "../../target/errors.ts";
import { releaseBuffers } from "../../../../platform/runtime/pipeline/release-buffers.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import { branchFromHistoryFile, restoredBranchOf, formatLsn } from "../../../backup/timeline-branch.ts";
import { explainToolError, type KnownToolError, LOG_STALL_TIMEOUT_MS } from "../../../backup/tool-errors.ts";
import { querySourceRow, hasSqlState, type SourceSession, type PostgresqlBackupSource } from "../source.ts";

export const REPLICATION_ERRORS: readonly KnownToolError[] = [
  {
    pattern:
      /must be superuser or (?:replication role|a role with the REPLICATION)|permission denied to (?:start WAL sender|use replication slots)/i,
    code: "BACKUP_ROLE",
    next: "give the role of the connection the REPLICATION attribute: ALTER ROLE NAME REPLICATION",
  },
  {
    pattern: /no pg_hba.conf entry for replication connection/,
    code: "BACKUP_NOT_LET_IN",
    next: "allow replication connections: add 'host replication NAME ADDRESS scram-sha-256' to pg_hba.conf, then 'select pg_reload_conf()'",
  },
  {
    pattern: /number of requested standby connections exceeds max_wal_senders/,
    code: "BACKUP_NO_SENDER",
    next: "raise max_wal_senders by two",
  },
];

const QUEUED_MAX_BYTES = 4 * 2 ** 20;
const MESSAGE = { wal: 0x77, keepalive: 0x6b, status: 0x72 } as const;
const WAL_HEADER_BYTES = 25;
const STATUS_BYTES = 34;

/** The server no longer has the requested segment. */
export const isWalRemoved = (cause: unknown): boolean => hasSqlState(cause, "58P01");

const connect = (source: PostgresqlBackupSource): Promise<SourceSession> =>
  source.connect({ replication: true }).catch((cause: unknown) => {
    throw cause instanceof OutlastError
      ? explainToolError(cause, source.displayUrl, REPLICATION_ERRORS)
      : cause;
  });

/** `position` is the end of the WAL that the server can send. */
export async function identifySystem(
  source: PostgresqlBackupSource,
): Promise<{ timeline: number; position: number }> {
  using session = await connect(source);
  type Row = { systemid: string; timeline: number | string; xlogpos: string };
  const { systemid, timeline, xlogpos } = await querySourceRow<Row>(session, "IDENTIFY_SYSTEM");
  if (systemid === source.facts.cluster) return { timeline: Number(timeline), position: lsnToBytes(xlogpos) };
  throw walStreamError(
    `two connections reached different clusters, ${source.facts.cluster} and ${systemid}`,
    source.displayUrl,
    "use an address that always leads to the same server",
  );
}

/** The ancestors of `timeline` as the server knows them, without tags. */
export async function fetchTimelineHistory(
  source: PostgresqlBackupSource,
  timeline: number,
): Promise<{ history: TimelineHistory; restoredFrom: TimelineHistory }> {
  if (timeline === 1) return { history: [{ timeline, from: 0, tag: "" }], restoredFrom: [] };
  using session = await connect(source);
  const { content } = await querySourceRow<{ content: string | Buffer }>(
    session,
    `TIMELINE_HISTORY ${timeline}`,
  );
  const history = branchFromHistoryFile(timeline, content.toString());
  if (history !== null) return { history, restoredFrom: restoredBranchOf(content.toString()) };
  throw walStreamError(
    `the history file of timeline ${timeline} is malformed`,
    source.displayUrl,
    "compare it with the file of the same name in another member's pg_wal",
  );
}

export const walStreamError = (reason: string, where: string, next: string): OutlastError =>
  new OutlastError({
    code: "BACKUP_LOG_REFUSED",
    definite: false,
    what: `the WAL cannot be archived: ${reason}`,
    where,
    next,
  });

/**
 * Streams the WAL of one timeline from `from` on, without gaps, until the timeline ends or the signal aborts. Throws
 * the server's error, or CONNECTION_LOST. In every case it first yields what has arrived, because the server may be gone.
 * A yielded buffer is valid until the next one is requested.
 */
export async function* streamWal(
  source: PostgresqlBackupSource,
  timeline: number,
  from: number,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  using session = await connect(source);
  const { connection } = session.client;
  let [filling, spare] = [Buffer.alloc(0), Buffer.alloc(0)];
  const state = { received: from, yielded: from, isOver: false, failure: null as OutlastError | null };
  let wake = (): void => undefined;
  const end = (failure: OutlastError | null = null) => {
    if (!state.isOver) Object.assign(state, { isOver: true, failure });
    wake();
  };
  const abort = () => end();
  connection.on("copyData", ({ chunk }: { chunk: Buffer }) => {
    if (chunk[0] === MESSAGE.keepalive) connection.stream.write(statusMessage(state.received));
    if (chunk[0] !== MESSAGE.wal || signal.aborted) return;
    const queuedBytes = state.received - state.yielded;
    if (queuedBytes + chunk.length > filling.length)
      filling = Buffer.concat([filling], 2 * (queuedBytes + chunk.length));
    chunk.copy(filling, queuedBytes, WAL_HEADER_BYTES);
    releaseBuffers(chunk.length);
    state.received += chunk.length - WAL_HEADER_BYTES;
    if (state.received - state.yielded > QUEUED_MAX_BYTES) connection.stream.pause();
    wake();
  });
  connection.on("copyDone", () => end());
  session.client.query(`START_REPLICATION PHYSICAL ${formatLsn(from)} TIMELINE ${timeline}`).then(
    () => end(),
    (cause: unknown) =>
      end(new OutlastError(classifyPostgresqlTargetError(cause, true, source.displayUrl, "PostgreSQL"))),
  );
  signal.addEventListener("abort", abort);
  try {
    while (state.received > state.yielded || !signal.aborted) {
      if (state.received > state.yielded) {
        const bytes = filling.subarray(0, state.received - state.yielded);
        [filling, spare, state.yielded] = [spare, filling, state.received];
        connection.stream.resume();
        yield bytes;
      } else if (state.failure !== null) throw state.failure;
      else if (state.isOver) return;
      else
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
    }
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

/** A standby status update in a CopyData message. A server that shuts down waits until the write position reaches the end of its WAL. */
function statusMessage(written: number): Buffer {
  const message = Buffer.alloc(5 + STATUS_BYTES);
  message.write("d");
  message.writeUInt32BE(4 + STATUS_BYTES, 1);
  message[5] = MESSAGE.status;
  message.writeBigUInt64BE(BigInt(written), 6);
  return message;
}

/** Null if the server no longer has that range. It must not reach beyond the server's WAL. */
export function readServerWal(
  source: PostgresqlBackupSource,
  timeline: number,
  { from, to }: { readonly from: number; readonly to: number },
  signal: AbortSignal,
): Promise<Buffer | null> {
  return withTimeout(LOG_STALL_TIMEOUT_MS, signal, async (bounded) => {
    const parts: Buffer[] = [];
    let position = from;
    try {
      for await (const bytes of streamWal(source, timeline, from, bounded)) {
        parts.push(Buffer.from(bytes));
        position += bytes.length;
        if (position >= to) return Buffer.concat(parts, to - from);
      }
    } catch (cause) {
      if (isWalRemoved(cause)) return null;
      throw cause;
    }
    throw walStreamError(
      `the server did not send timeline ${timeline} up to ${formatLsn(to)}`,
      source.displayUrl,
      "check the connection and the server's log",
    );
  });
}
