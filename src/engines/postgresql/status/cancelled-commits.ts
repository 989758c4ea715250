// Counts commits that were cancelled (by a cancel request or statement timeout) while waiting for a standby. PostgreSQL
// reports them as successful, with a warning, although only the primary may have them. They appear in no statistics,
// only in the server log. The log is therefore tailed wherever the user's settings put it, provided that it is a file
// and in English.
import { isAbsolute, join } from "node:path";
import * as z from "zod";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileId, tailFile, type TailedFile } from "../../../platform/runtime/files/tail-file.ts";
import type { CancelledCommits, MemberSpec } from "../../contracts/engine.ts";
import { postmasterPid } from "../data/control-data.ts";
import { postgresqlLayout } from "../layout.ts";
import type { RunningPostgresql } from "../replication/running-member.ts";

const POLL_MS = 2_000;
const TIMEOUT_MS = 500;
const CHUNK_BYTES = 1024 * 1024;
/** Per poll. If the log grows faster, the next poll continues. */
const CHUNKS_MAX = 16;
/** Allows for the granularity of file timestamps. */
const TIME_STEP_MS = 20;

const WARNING = "canceling wait for synchronous replication due to user request";
/**
 * Matches the severity prefix in plain, CSV and JSON logs. The same text inside a logged statement has no such prefix.
 */
const SEVERITY = /WARNING(?:: {2}|,01000,"|","(?:state_code":"01000",")?message":")$/;
const SEVERITY_BYTES = 64;

/** The agent's session overrides log_min_messages, so the query reads the last value in the server's files instead. */
const LOG_SETTINGS_SQL = `SELECT current_setting('logging_collector') = 'on' AS collected, current_setting('log_destination') AS destination,
  coalesce((SELECT lower(setting) FROM pg_file_settings WHERE name = 'log_min_messages' AND error IS NULL
    ORDER BY seqno DESC LIMIT 1), (SELECT boot_val FROM pg_settings WHERE name = 'log_min_messages')) AS least,
  current_setting('lc_messages') AS language,
  coalesce(pg_current_logfile('stderr'), pg_current_logfile('csvlog'), pg_current_logfile('jsonlog')) AS file`;

const settings = z.object({
  collected: z.boolean(),
  destination: z.string(),
  least: z.string(),
  language: z.string(),
  file: z.string().nullable(),
});
export type ServerLogSettings = z.infer<typeof settings>;

/** Locates the server log. "own" means the server's standard error. Pure. */
export function serverLogLocation({
  collected,
  destination,
  least: minLevel,
  language,
  file,
}: ServerLogSettings): { readonly at: string } | { readonly because: string } {
  if (["error", "log", "fatal", "panic"].includes(minLevel))
    return { because: `log_min_messages is ${minLevel}, so warnings are not logged` };
  if (!/^(?:|C|POSIX|en\b.*|en_.*|C\..*)$/.test(language))
    return { because: `the server log is not in English (lc_messages is ${language})` };
  if (collected && file !== null) return { at: file };
  if (!collected && /\bstderr\b/.test(destination)) return { at: "own" };
  return { because: `the server log is not written to a file (log_destination is ${destination})` };
}

/** `text` must consist of whole lines. Pure. */
export function countCancelled(text: Buffer): number {
  let count = 0;
  for (let at = text.indexOf(WARNING); at !== -1; at = text.indexOf(WARNING, at + WARNING.length))
    if (SEVERITY.test(text.toString("latin1", Math.max(0, at - SEVERITY_BYTES), at))) count += 1;
  return count;
}

export interface CancelledCommitWatcher extends AsyncDisposable {
  /**
   * Returns the last count. The log is polled in the background, so observations neither wait for it nor fail with it.
   */
  current(): CancelledCommits;
}

export function watchCancelledCommits(
  { sql }: Pick<RunningPostgresql, "sql">,
  member: Pick<MemberSpec, "memberDirectory">,
  clock: Clock,
): CancelledCommitWatcher {
  const wallMs = () => Date.parse(clock.wall());
  let current: CancelledCommits = {
    count: null,
    since: clock.wall(),
    because: "the server log has not been read yet",
  };
  let tailedLog: TailedFile | null = null;
  let partialLine = Buffer.alloc(0);
  let polledAtWallMs = Number.POSITIVE_INFINITY;
  let dueMs = Number.NEGATIVE_INFINITY;
  let polling = Promise.resolve();

  const markUnknown = async (reason: string) => {
    if (current.count !== null) current = { count: null, since: clock.wall(), because: reason };
    else current = { ...current, because: reason };
    await tailedLog?.close();
    tailedLog = null;
    partialLine = Buffer.alloc(0);
  };

  async function readOn(file: TailedFile): Promise<void> {
    for (let chunk = 0; chunk < CHUNKS_MAX; chunk += 1) {
      const bytes = await file.read(CHUNK_BYTES);
      if (bytes.length === 0) return;
      const text = Buffer.concat([partialLine, bytes]);
      const end = text.lastIndexOf("\n") + 1;
      current = { ...current, count: (current.count ?? 0) + countCancelled(text.subarray(0, end)) };
      partialLine = Buffer.from(text.subarray(Math.max(end, text.length - CHUNK_BYTES)));
    }
  }

  async function poll(): Promise<void> {
    const reply = await sql(LOG_SETTINGS_SQL, AbortSignal.timeout(TIMEOUT_MS));
    if (reply.kind !== "done") return; // the server is down or busy: try again at the next poll
    const location = serverLogLocation(settings.parse(reply.value[0]));
    if ("because" in location) return await markUnknown(location.because);
    const pid = await postmasterPid(member);
    if (pid === null) return;
    const logFile = location.at === "own" ? `/proc/${pid}/fd/2` : location.at;
    const path = isAbsolute(logFile) ? logFile : join(postgresqlLayout(member.memberDirectory).data, logFile);
    if (tailedLog !== null && (await fileId(path)) !== tailedLog.id) {
      await readOn(tailedLog);
      await tailedLog.close();
      tailedLog = null;
      partialLine = Buffer.alloc(0);
    }
    if (tailedLog === null) {
      tailedLog = await tailFile(path, polledAtWallMs - TIME_STEP_MS);
      if (current.count === null) current = { count: 0, since: clock.wall(), because: null };
    }
    polledAtWallMs = wallMs();
    await readOn(tailedLog);
  }

  return {
    current: () => {
      if (clock.nowMs() >= dueMs) {
        dueMs = Number.POSITIVE_INFINITY; // one poll at a time
        polling = poll()
          .catch((cause: Error) => markUnknown(`could not read the server log: ${cause.message}`))
          .finally(() => {
            dueMs = clock.nowMs() + POLL_MS;
          });
      }
      return current;
    },
    [Symbol.asyncDispose]: async () => {
      dueMs = Number.POSITIVE_INFINITY;
      await polling;
      await tailedLog?.close();
    },
  };
}
