// Defines the reasons why a failover cannot fully trust a site's log. A log can have several at once, and no reason implies
// another: an incomplete log counts at the last primary but not at a standby, whether or not the site has also restarted.

/** The names are those of the flags in a stored seal. */
export const LOG_DOUBTS = [
  /** The log may lack commits that the site acknowledged as a standby, so it does not count as a voter's. */
  "incomplete",
  /** The site has lost flushed writes, so its log does not count even if it was the primary. */
  "reverted",
  /** Like "reverted", but the loss shows in the log's position, so the log can still be compared with others. */
  "shortened",
  /** The last primary has restarted since it served, so it may have been rolled back by less than "shortened" can show. */
  "restarted",
  /** Like "restarted", but the failover neither waits nor chooses differently. It only records what it could not check. */
  "restartedWithoutWait",
  /** Like "restartedWithoutWait", for a voter that has not caught up with the primary since it restarted. */
  "restartedVoter",
] as const;

export type LogDoubt = (typeof LOG_DOUBTS)[number];

export interface LogTrust {
  /** Absent or empty if the log is fully trusted. */
  readonly doubts?: readonly LogDoubt[];
}

export const hasDoubt = (log: LogTrust | undefined, doubt: LogDoubt): boolean =>
  log?.doubts?.includes(doubt) === true;

export const withDoubt = <Log extends LogTrust>(log: Log, doubt: LogDoubt): Log => ({
  ...log,
  doubts: [...(log.doubts ?? []), doubt],
});

/** Returns the doubts for which `applies` is true, in the order of `LOG_DOUBTS`. */
export function logTrustOf(applies: (doubt: LogDoubt) => boolean): LogTrust {
  const doubts = LOG_DOUBTS.filter(applies);
  return doubts.length === 0 ? {} : { doubts };
}

/** The site is known to have lost writes that it had on disk. */
export const isRolledBack = (log: LogTrust | undefined): boolean =>
  hasDoubt(log, "reverted") || hasDoubt(log, "shortened");

/** The log has every commit that the site has acknowledged, unless a rollback went unnoticed. */
export const isCompleteLog = (log: LogTrust): boolean => !hasDoubt(log, "incomplete") && !isRolledBack(log);

/** The site has restarted, so a rollback of its disk may have gone unnoticed. */
export const hasRestarted = (log: LogTrust): boolean =>
  hasDoubt(log, "restarted") || hasDoubt(log, "restartedWithoutWait") || hasDoubt(log, "restartedVoter");

/** Sorts reverted logs last, because their positions do not show what they lack. */
export const revertedLast = (a: LogTrust, b: LogTrust): number =>
  Number(hasDoubt(a, "reverted")) - Number(hasDoubt(b, "reverted"));
