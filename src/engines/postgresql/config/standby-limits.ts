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
import { join } from "node:path";
import { done, type Outcome, OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { readText, removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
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
 * Describes the limits that are too low, or returns null. `room` and `control` are in pg_controldata's format. Pure.
 */
export function describeLowLimits(room: string, control: string): string | null {
  const short = lowLimits(room, control);
  const words = short.map(
    ({ setting, has, needs }) => `${setting} is ${has} on this standby but ${needs} on the primary`,
  );
  return words.length === 0 ? null : words.join(", ");
}

/** Returns the limits that are too low for a standby to start. */
export const lowLimits = (room: string, control: string) =>
  STANDBY_LIMIT_SETTINGS.flatMap(([words, setting]) => {
    const [has, needs] = [room, control].map((text) => numberAfter(`${words}:`, text));
    return has == null || needs == null || has >= needs ? [] : [{ setting, has, needs }];
  });

/** Returns the limits of the last run, as pg_controldata reports them. Pure. */
export const limitsInControlData = (control: string): StandbyLimits =>
  Object.fromEntries(
    STANDBY_LIMIT_SETTINGS.flatMap(([words, setting]) => {
      const has = numberAfter(`${words}:`, control);
      return has === null ? [] : [[setting, has]];
    }),
  );

function numberAfter(words: string, text: string): number | null {
  const line = text.split("\n").find((each) => each.startsWith(words));
  const value = line === undefined ? Number.NaN : Number.parseInt(line.slice(words.length), 10);
  return Number.isNaN(value) ? null : value;
}

/** Uses a fixed order, so that the texts can be compared. */
const formatLimits = (room: StandbyLimits): string =>
  STANDBY_LIMIT_SETTINGS.flatMap(([, setting]) =>
    room[setting] === undefined ? [] : [`${setting}=${room[setting]}\n`],
  ).join("");

/**
 * SQL that tests whether any limit differs from `asked`. It is false if logical slots exist, which would prevent the
 * start that lower limits need.
 */
const hasOther = (asked: string): string =>
  `NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical') AND (${asked
    .trim()
    .split("\n")
    .map((line) => line.replace(/^(\w+)=(\d+)$/, "current_setting('$1')::bigint <> $2"))
    .join(" OR ")})`;

export interface StandbyLimitsControl {
  /** Returns why the standby must restart, or null if its limits are sufficient or unknown. */
  outgrown(signal: AbortSignal): Promise<string | null>;
  ask(least: StandbyLimits): Promise<Outcome>;
  /** Records that the server has responded, so the limits that it started with work. */
  answered(): Promise<void>;
  /**
   * Restarts and promotes the server if its limits differ from the requested ones. Returns false if it must be promoted
   * as it is.
   */
  promoteAsAsked(running: RunningPostgresql, signal: AbortSignal): Promise<boolean>;
}

export function startStandbyLimits(
  installed: EngineInstallation,
  member: MemberSpec,
  clock: Clock,
): StandbyLimitsControl {
  const { data, room } = postgresqlLayout(member.dataFolder);
  const [asked, tried, vain, next, blind] = ["asked", "tried", "vain", "promote", "blind"].map(
    (end) => `${room}.${end}`,
  ) as [string, string, string, string, string];
  let promoting = false;
  let vainSinceMs: number | null = null;

  async function controlData(signal: AbortSignal): Promise<string | null> {
    const argv = [postgresqlBinary(installed, "pg_controldata"), "-D", data];
    const options = { signal, timeoutMs: CONTROL_DATA_TIMEOUT_MS, env: { LC_ALL: "C" } };
    try {
      const told = await runCommand(
        asUnprivilegedUser(argv, engineOwnedDirectory(member.dataFolder)),
        options,
      );
      return told.code === 0 ? told.stdout : null;
    } catch (cause) {
      if (cause instanceof OutlastError) return null; // aborted or timed out: the next poll retries
      throw cause;
    }
  }

  /** Stops the server, waits for its supervisor to restart it, and signals a promotion until it is the primary. */
  async function startIntoPromotion(
    before: number,
    running: RunningPostgresql,
    signal: AbortSignal,
  ): Promise<void> {
    const wish = join(data, "promote");
    await writeFileAtomic(next, "");
    signalProcess(before, "SIGINT");
    while (!signal.aborted) {
      const pid = await postmasterPid(member);
      if (pid !== null && pid !== before) {
        await writeFileAtomic(wish, "");
        signalProcess(pid, "SIGUSR1"); // as pg_ctl does
        const seen = await running.glance(signal);
        if (seen.kind === "done" && !seen.value.inRecovery) break;
      }
      await clock.sleep(POLL_MS, signal);
    }
    await removeTree(wish);
  }

  return {
    async outgrown(signal) {
      if (promoting) return null;
      if ((await readText(blind)) !== null)
        return "the server was started for a promotion that did not take place";
      const has = await readText(room);
      const control = has === null ? null : await controlData(signal);
      return has === null || control === null ? null : describeLowLimits(has, control);
    },
    async ask(least) {
      const text = formatLimits(least);
      if ((await readText(vain)) === text) {
        vainSinceMs ??= clock.nowMs();
        if (clock.nowMs() - vainSinceMs < RETRY_FAILED_AFTER_MS)
          return definiteFailure(
            "ROOM_NOT_GIVEN",
            `the server did not start with ${text.trim().split("\n").join(", ")}, which a site's configuration requires`,
            describeMemberData(member),
            "check member.log for the cause; add memory to this machine, or lower the setting",
          );
      }
      vainSinceMs = null;
      await removeTree(vain);
      if ((await readText(asked)) !== text) await writeFileAtomic(asked, text);
      return done(undefined);
    },
    async answered() {
      // Repeated at every observation, and the readiness checks report the disk.
      await orDiskFailure(Promise.all([removeTree(tried), removeTree(blind)]));
    },
    async promoteAsAsked(running, signal) {
      const wanted = await readText(asked);
      const before = await postmasterPid(member);
      if (wanted === null || wanted === "" || before === null || (await readText(vain)) === wanted)
        return false;
      const other = await running.sql(`SELECT ${hasOther(wanted)} AS so`, signal);
      if (other.kind !== "done" || other.value[0]?.["so"] !== true) return false;
      const soon = AbortSignal.any([signal, AbortSignal.timeout(CHECKPOINT_WITHIN_MS)]);
      if ((await running.sql("CHECKPOINT", soon)).kind !== "done") return false;
      promoting = true;
      try {
        await startIntoPromotion(before, running, signal);
      } finally {
        promoting = false;
      }
      return true;
    },
  };
}
