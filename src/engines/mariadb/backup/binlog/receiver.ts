// Runs mariadb-binlog, which writes the server's binlog into a spool until the spool reaches its limit.
import { dirname, join } from "node:path";
import { OutlastError } from "../../../../core/outcome.ts";
import { withParentDeathSignal } from "../../../../platform/linux/parent-death-signal.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { fileSize } from "../../../../platform/runtime/files/files.ts";
import { startProcess } from "../../../../platform/runtime/process.ts";
import { newSeed } from "../../../../platform/runtime/random.ts";
import type { LogArchiverTask } from "../../../backup/contract.ts";
import { LOG_STALL_TIMEOUT_MS, logStalledError } from "../../../backup/tool-errors.ts";
import type { MariadbBackupSource } from "../source.ts";
import { binlogFileName, decodeBinlogPosition } from "./position.ts";
import { spooledFiles } from "./spool.ts";
import { watchBinlogSpool } from "./spool-watch.ts";

const POLL_MS = 20;
const OUTPUT_MAX = 8_192;
/** Errors that mean the server no longer has the next part of the binlog. */
const BINLOG_GAP = /Could not find first log file name|could not find next log|purged|1236/i;

export interface BinlogReceiver extends AsyncDisposable {
  readonly exited: AbortSignal;
  /** Aborted with the error if the receiver was stopped because of its spool. */
  readonly overflow: AbortSignal;
  /** Waits until the spool reaches the position, with no time limit as long as it grows. Returns false if the receiver has exited. */
  receive(position: number): Promise<boolean>;
  /** Why `receive` returned false, unless the cause was an overflow. */
  failure(): OutlastError | "not-contiguous";
}

export async function startBinlogReceiver(
  { signal, progress }: LogArchiverTask,
  source: MariadbBackupSource,
  first: { readonly basename: string; readonly file: number },
  spoolDirectory: string,
): Promise<BinlogReceiver> {
  const child = await startProcess(
    withParentDeathSignal(
      [
        source.programs["mariadb-binlog"] ?? "mariadb-binlog",
        source.defaultsFileOption,
        "--read-from-remote-server",
        "--raw",
        "--stop-never",
        `--stop-never-slave-server-id=${newSeed() || 1}`, // receivers with the same ID disconnect each other
        `--result-file=${spoolDirectory}/`,
        binlogFileName(first.basename, first.file),
      ],
      "KILL",
    ),
    { stdio: ["ignore", "ignore", "pipe"] },
  );
  let stderr = "";
  child.process.stderr?.on("data", (chunk: Buffer) => {
    stderr = (stderr + chunk.toString()).slice(-OUTPUT_MAX);
  });
  const [exit, overflow, stop] = [new AbortController(), new AbortController(), new AbortController()];
  void child.ended().then(() => exit.abort());
  const spoolWatch = watchBinlogSpool(spoolDirectory, stop.signal).catch(async (cause: unknown) => {
    overflow.abort(cause);
    await child.stop();
    if (cause instanceof OutlastError)
      progress(
        `warning: ${cause.failure.code} ${cause.failure.what} (${dirname(spoolDirectory)}). The server must keep its binlog until archiving resumes`,
      );
  });

  async function receive(position: number): Promise<boolean> {
    const { file, offset } = decodeBinlogPosition(position);
    let previousProgress = "";
    let lastProgressMs = clock.nowMs();
    while (!exit.signal.aborted && !signal.aborted) {
      if (((await fileSize(join(spoolDirectory, binlogFileName(first.basename, file)))) ?? 0) >= offset)
        return true;
      const newest = (await spooledFiles(spoolDirectory)).at(-1);
      const currentProgress = newest === undefined ? "" : `${newest.file} ${await fileSize(newest.path)}`;
      if (currentProgress !== previousProgress) lastProgressMs = clock.nowMs();
      previousProgress = currentProgress;
      if (clock.nowMs() - lastProgressMs > LOG_STALL_TIMEOUT_MS) throw logStalledError(source.displayName);
      await clock.sleep(POLL_MS, signal);
    }
    return false;
  }

  return {
    exited: exit.signal,
    overflow: overflow.signal,
    receive,
    failure: () =>
      BINLOG_GAP.test(stderr)
        ? "not-contiguous"
        : receiverError(stderr, source.displayName, exit.signal.aborted),
    async [Symbol.asyncDispose]() {
      await using _stopped = child;
      stop.abort();
      await spoolWatch;
    },
  };
}

const receiverError = (stderr: string, displayName: string, hasExited: boolean): OutlastError =>
  new OutlastError({
    code: "BACKUP_LOG_REFUSED",
    definite: false,
    what: hasExited
      ? `MariaDB stopped sending its binlog: ${stderr.trim().split("\n").at(-1) || "the connection was closed"}`
      : "binlog streaming has stopped",
    where: displayName,
    next: "check that the server is running; archiving resumes automatically from its last position",
  });
