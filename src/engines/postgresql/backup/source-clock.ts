// Relates WAL positions to the primary's time. A standby's own clock says nothing about how fresh its data is: its time is that of the last
// transaction it has replayed, unless the primary itself confirms a later one. What cannot be verified never counts as fresh.
import { OutlastError } from "../../../core/outcome.ts";
import { lsnToBytes, WAL_PAGE_BYTES } from "../data/control-data.ts";
import type { TargetHost } from "../../connection-string/target-url.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { querySourceRow, type SourceSession, type PostgresqlBackupSource } from "./source.ts";

/** Every transaction that the primary acknowledged until `atUs` lies before `position`. */
export interface CompleteWalPosition {
  readonly atUs: number;
  readonly position: number;
  /** Null on a standby. */
  readonly timeline: number | null;
}

export interface WalSample {
  readonly own: CompleteWalPosition;
  /** For a streaming standby, the primary's time and position, if the primary could be queried. */
  readonly upstream: CompleteWalPosition | null;
  /** The end of the WAL that the server can send. On a primary the WAL of open transactions and asynchronous commits may lie beyond it. */
  readonly flushed: number;
  /** A primary flushes an asynchronous commit within this time. */
  readonly flushMs: number;
  /** No transaction before `own.position` is later than this. */
  readonly notAfterUs: number;
  /** When the primary began the last checkpoint that this server has completed. */
  readonly checkpointUs: number;
}

export interface WalClock {
  now(): Promise<WalSample>;
  /** Without `upstream`, which costs a connection to the primary. */
  sample(): Promise<WalSample>;
}

const micros = (time: string): string => `(extract(epoch from ${time}) * 1e6)::bigint::float8`;

/** PostgreSQL evaluates the columns in order, so the position is read between the two times. */
const SAMPLE_QUERY = `select
  ${micros("case when standby then greatest(pg_last_xact_replay_timestamp(), checkpoint_time) else date_trunc('milliseconds', clock_timestamp()) end")} as "atUs",
  case when standby then pg_last_wal_replay_lsn() else pg_current_wal_insert_lsn() end::text as position,
  case when standby then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end::text as flushed,
  case when not standby then left(pg_walfile_name(pg_current_wal_lsn()), 8) end as timeline,
  ${micros("greatest(clock_timestamp(), case when standby then pg_last_xact_replay_timestamp() end)")} as "notAfterUs",
  ${micros("checkpoint_time")} as "checkpointUs",
  (select 3 * setting::int from pg_settings where name = 'wal_writer_delay') as "flushMs",
  (select system_identifier::text from pg_control_system()) as cluster,
  (select json_build_object('host', sender_host, 'port', sender_port) from pg_stat_wal_receiver where status = 'streaming') as sender
  from pg_is_in_recovery() as standby, pg_control_checkpoint()`;

interface Row extends Pick<WalSample, "notAfterUs" | "checkpointUs" | "flushMs"> {
  readonly atUs: number;
  readonly position: string;
  readonly flushed: string;
  readonly timeline: string | null;
  readonly cluster: string;
  /** Null also for a role without pg_read_all_stats. */
  readonly sender: TargetHost | null;
}

const PAGE_HEADER_BYTES = 24;
const SEGMENT_HEADER_BYTES = 40;
const CASCADE_MAX = 4;
const RETRY_MS = 60_000;

async function readSample(session: SourceSession, segmentBytes: number) {
  const row = await querySourceRow<Row>(session, SAMPLE_QUERY);
  const insert = lsnToBytes(row.position);
  // The insert position skips the header of a page on which nothing has been written yet, such as after a WAL switch.
  const headerBytes = insert % segmentBytes < WAL_PAGE_BYTES ? SEGMENT_HEADER_BYTES : PAGE_HEADER_BYTES;
  const position =
    row.timeline !== null && insert % WAL_PAGE_BYTES === headerBytes ? insert - headerBytes : insert;
  const timeline = row.timeline === null ? null : Number.parseInt(row.timeline, 16);
  return { ...row, own: { atUs: row.atUs, position, timeline }, flushed: lsnToBytes(row.flushed) };
}

const isLocal = ({ host }: TargetHost): boolean => /^(?:[/@]|localhost$|127\.|::1$)/.test(host);

export function walClockOf(source: PostgresqlBackupSource, progress: (line: string) => void): WalClock {
  const { cluster, segmentBytes } = source.facts;
  let notBeforeMs = 0;
  let lastWarning = "";

  /** Follows a cascade to its primary, with the source's credentials. Returns the reason if that is not possible. */
  async function queryPrimary(first: TargetHost | null): Promise<CompleteWalPosition | string> {
    let [standby, sender] = [source.host, first];
    for (let hops = 0; hops < CASCADE_MAX; hops += 1) {
      if (sender === null) return "replication is not streaming, or the role lacks pg_read_all_stats";
      // Such an address is relative to the standby's machine.
      if (isLocal(sender) && !isLocal(standby)) return `its upstream server is on ${sender.host}`;
      try {
        using session = await source.connect({ host: sender });
        const reading = await readSample(session, segmentBytes);
        if (reading.cluster !== cluster) return `from this host, ${sender.host} leads to a different cluster`;
        if (reading.own.timeline !== null) return reading.own;
        [standby, sender] = [sender, reading.sender];
      } catch (cause) {
        if (!(cause instanceof OutlastError)) throw cause;
        notBeforeMs = clock.nowMs() + RETRY_MS;
        return `its upstream server does not respond: ${cause.failure.what}`;
      }
    }
    return `it is more than ${CASCADE_MAX} servers away from the primary`;
  }

  async function upstreamOf(sender: TargetHost | null): Promise<CompleteWalPosition | null> {
    if (clock.nowMs() < notBeforeMs) return null;
    const positionOrReason = await queryPrimary(sender);
    if (typeof positionOrReason !== "string") return positionOrReason;
    if (positionOrReason !== lastWarning)
      progress(
        `the source is a standby and cannot be compared with the primary (${positionOrReason}): the RPO counts from the last commit it has received`,
      );
    lastWarning = positionOrReason;
    return null;
  }

  return {
    async now() {
      const reading = await readSample(source, segmentBytes);
      return {
        ...reading,
        upstream: reading.own.timeline === null ? await upstreamOf(reading.sender) : null,
      };
    },
    sample: async () => ({ ...(await readSample(source, segmentBytes)), upstream: null }),
  };
}
