// Manages the limits on connections, workers, WAL senders, prepared transactions and locks, which must be at least as
// high on a standby as on its primary. With lower limits PostgreSQL pauses replay until it is restarted; meanwhile it
// keeps acknowledging writes but cannot be promoted. Every site therefore uses the highest limits that any site
// requests. A primary can have lower limits than its predecessor only by restarting during its promotion.
//
// Files in the engine's directory, for the next start (src/engines/postgresql/launch.ts):
//
//   room         the limits that the running server started with, in pg_controldata's format
//   room.asked   the highest limits that any site requests, one setting per line
//   room.tried   a copy of room.asked if it changed a limit of this start, until the server has responded
//   room.vain    the same, if that server never responded; later starts do not try these limits
//   room.promote the next start is for a promotion and uses exactly the requested limits, even if they are lower
//   room.blind   the running server is such a start, and accepts no connections until it is the primary
import { basename, dirname, join } from "node:path";
import { done, type Outcome, OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import {
  listDirectory,
  readText,
  removeTree,
  writeFileAtomic,
} from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import { runCommand, signalProcess } from "../../../platform/runtime/process.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import type { EngineInstallation, MemberSpec, StandbyLimits } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { postmasterPid } from "../data/control-data.ts";
import { postgresqlBinary } from "../launch.ts";
import { postgresqlLayout } from "../layout.ts";
import type { RunningPostgresql } from "../replication/running-member.ts";
import { STANDBY_LIMIT_SETTINGS } from "./user-config.ts";

const CONTROL_DATA_TIMEOUT_MS = 5_000;
/**
 * Limits that failed are retried after this time, because the start may have failed for a reason that has since been
 * fixed.
 */
const RETRY_FAILED_AFTER_MS = 10 * 60_000;
/**
 * Clients are waiting, so a server whose checkpoint takes longer is promoted without a restart. A disk with 150 writes
 * per second needs 1 to 2 s for a small database.
 */
const CHECKPOINT_WITHIN_MS = 5_000;
const POLL_MS = 20;

/**
 * Describes the limits that are too low, or returns null. `startedLimits` and `control` are in pg_controldata's format. Pure.
 */
export function describeLowLimits(startedLimits: string, control: string): string | null {
  const tooLow = lowLimits(startedLimits, control);
  const descriptions = tooLow.map(
    ({ setting, current, required }) =>
      `${setting} is ${current} on this standby but ${required} on the primary`,
  );
  return descriptions.length === 0 ? null : descriptions.join(", ");
}

/** Returns the limits that are too low for a standby to start. */
export const lowLimits = (startedLimits: string, control: string) =>
  STANDBY_LIMIT_SETTINGS.flatMap(([label, setting]) => {
    const [current, required] = [startedLimits, control].map((text) => numberAfter(`${label}:`, text));
    return current == null || required == null || current >= required ? [] : [{ setting, current, required }];
  });

/** Returns the limits of the last run, as pg_controldata reports them. Pure. */
export const limitsInControlData = (control: string): StandbyLimits =>
  Object.fromEntries(
    STANDBY_LIMIT_SETTINGS.flatMap(([label, setting]) => {
      const value = numberAfter(`${label}:`, control);
      return value === null ? [] : [[setting, value]];
    }),
  );

function numberAfter(label: string, text: string): number | null {
  const line = text.split("\n").find((each) => each.startsWith(label));
  const value = line === undefined ? Number.NaN : Number.parseInt(line.slice(label.length), 10);
  return Number.isNaN(value) ? null : value;
}

/** Uses a fixed order, so that the texts can be compared. */
const formatLimits = (limits: StandbyLimits): string =>
  STANDBY_LIMIT_SETTINGS.flatMap(([, setting]) =>
    limits[setting] === undefined ? [] : [`${setting}=${limits[setting]}\n`],
  ).join("");

/**
 * SQL that tests whether any limit differs from `asked`. It is false if logical slots exist, which would prevent the
 * start that lower limits need.
 */
const limitsDifferSql = (requestedLimits: string): string =>
  `NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical') AND (${requestedLimits
    .trim()
    .split("\n")
    .map((line) => line.replace(/^(\w+)=(\d+)$/, "current_setting('$1')::bigint <> $2"))
    .join(" OR ")})`;

export interface StandbyLimitsControl {
  /** Returns why the standby must restart, or null if its limits are sufficient or unknown. */
  limitRestartReason(signal: AbortSignal): Promise<string | null>;
  request(minimums: StandbyLimits): Promise<Outcome>;
  /** Records that the server has responded, so the limits that it started with work. */
  recordResponse(): Promise<void>;
  /**
   * Restarts and promotes the server if its limits differ from the requested ones. Returns false if it must be promoted
   * as it is.
   */
  promoteWithRequestedLimits(running: RunningPostgresql, signal: AbortSignal): Promise<boolean>;
}

export function startStandbyLimits(
  installed: EngineInstallation,
  member: MemberSpec,
  clock: Clock,
): StandbyLimitsControl {
  const { data, limitsFile } = postgresqlLayout(member.memberDirectory);
  const [requestedFile, triedFile, failedFile, promoteFile, noConnectionsFile] = [
    "asked",
    "tried",
    "vain",
    "promote",
    "blind",
  ].map((end) => `${limitsFile}.${end}`) as [string, string, string, string, string];
  let isPromoting = false;
  let failedSinceMs: number | null = null;

  /** They are nearly always absent, and one listing costs much less than two removals that fail. */
  async function removeStartMarkers(): Promise<void> {
    const names = await listDirectory(dirname(limitsFile));
    for (const file of [triedFile, noConnectionsFile])
      if (names.includes(basename(file))) await removeTree(file);
  }

  async function controlData(signal: AbortSignal): Promise<string | null> {
    const argv = [postgresqlBinary(installed, "pg_controldata"), "-D", data];
    const options = { signal, timeoutMs: CONTROL_DATA_TIMEOUT_MS, env: { LC_ALL: "C" } };
    try {
      const result = await runCommand(
        asUnprivilegedUser(argv, engineOwnedDirectory(member.memberDirectory)),
        options,
      );
      return result.code === 0 ? result.stdout : null;
    } catch (cause) {
      if (cause instanceof OutlastError) return null; // aborted or timed out: the next poll retries
      throw cause;
    }
  }

  /** Stops the server, waits for its supervisor to restart it, and signals a promotion until it is the primary. */
  async function startIntoPromotion(
    previousPid: number,
    running: RunningPostgresql,
    signal: AbortSignal,
  ): Promise<void> {
    const promoteSignalFile = join(data, "promote");
    await writeFileAtomic(promoteFile, "");
    signalProcess(previousPid, "SIGINT");
    while (!signal.aborted) {
      const pid = await postmasterPid(member);
      if (pid !== null && pid !== previousPid) {
        await writeFileAtomic(promoteSignalFile, "");
        signalProcess(pid, "SIGUSR1"); // as pg_ctl does
        const seen = await running.quickStatus(signal);
        if (seen.kind === "done" && !seen.value.inRecovery) break;
      }
      await clock.sleep(POLL_MS, signal);
    }
    await removeTree(promoteSignalFile);
  }

  return {
    async limitRestartReason(signal) {
      if (isPromoting) return null;
      if ((await readText(noConnectionsFile)) !== null)
        return "the server was started for a promotion that did not take place";
      const startedLimits = await readText(limitsFile);
      const control = startedLimits === null ? null : await controlData(signal);
      return startedLimits === null || control === null ? null : describeLowLimits(startedLimits, control);
    },
    async request(minimums) {
      const text = formatLimits(minimums);
      if ((await readText(failedFile)) === text) {
        failedSinceMs ??= clock.nowMs();
        if (clock.nowMs() - failedSinceMs < RETRY_FAILED_AFTER_MS)
          return definiteFailure(
            "ROOM_NOT_GIVEN",
            `the server did not start with ${text.trim().split("\n").join(", ")}, which a site's configuration requires`,
            describeMemberData(member),
            "check member.log for the cause; add memory to this machine, or lower the setting",
          );
      }
      failedSinceMs = null;
      await removeTree(failedFile);
      if ((await readText(requestedFile)) !== text) await writeFileAtomic(requestedFile, text);
      return done(undefined);
    },
    async recordResponse() {
      // Repeated at every observation, and the readiness checks report the disk.
      await orDiskFailure(removeStartMarkers());
    },
    async promoteWithRequestedLimits(running, signal) {
      const requestedLimits = await readText(requestedFile);
      const previousPid = await postmasterPid(member);
      if (
        requestedLimits === null ||
        requestedLimits === "" ||
        previousPid === null ||
        (await readText(failedFile)) === requestedLimits
      )
        return false;
      const differs = await running.sql(`SELECT ${limitsDifferSql(requestedLimits)} AS so`, signal);
      if (differs.kind !== "done" || differs.value[0]?.["so"] !== true) return false;
      const checkpointSignal = AbortSignal.any([signal, AbortSignal.timeout(CHECKPOINT_WITHIN_MS)]);
      if ((await running.sql("CHECKPOINT", checkpointSignal)).kind !== "done") return false;
      isPromoting = true;
      try {
        await startIntoPromotion(previousPid, running, signal);
      } finally {
        isPromoting = false;
      }
      return true;
    },
  };
}
