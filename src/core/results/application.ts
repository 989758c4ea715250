// What a drill that started from a backup records about the user's data and application (docs/how-to/drills.md#drill-with-your-data-and-application).

/** The backups from which the lab started. */
export interface DrilledUserData {
  /** The rehearsal's name. */
  readonly name: string;
  /** The source that the plan's sites replicate. The fault does not affect the others. */
  readonly database: string;
  readonly sources: readonly {
    readonly name: string;
    readonly location: string;
    /** Null for a dump. */
    readonly backup: string | null;
    /** Everything up to this time is in the backup. Null if it is unknown. */
    readonly dataTime: string | null;
  }[];
  /** What the drill does not show, because the application ran with files of the host. */
  readonly limitations?: readonly string[];
}

/** How one of the user's checks fared from the fault on. It is repeated throughout the drill. */
export interface CheckRecovery {
  readonly name: string;
  readonly kind: string;
  readonly attempts: number;
  readonly failures: number;
  readonly failuresBeforeFault: number;
  /** An attempt failed, or was held up by the outage. */
  readonly wasAffected: boolean;
  /** From the fault until it passed again. Null if it was not passing steadily at the end. */
  readonly passedAfterMs: number | null;
  /** It is known to have failed until this long after the fault. */
  readonly failedUntilMs: number;
  /** It was failing when the fault was healed. */
  readonly wasFailingAtHeal: boolean;
  /** How long it failed again after the heal; null if it did not. */
  readonly secondOutageMs: number | null;
  /** The longest time from a failed attempt's start to that of another, without a pass between them. */
  readonly longestFailingMs: number;
  /** The longest attempt from the fault on. The application may have hung for that long although the attempt passed. */
  readonly longestAttemptMs?: number;
  /** Why it last failed. It contains no user data. */
  readonly lastFailure: string | null;
}

export interface ApplicationRecovery {
  /** The client region in which the application ran. */
  readonly region: string;
  readonly services: readonly string[];
  readonly exitedServices: readonly string[];
  /** From the fault until every check passed again. Null if one never did, or a service exited. */
  readonly passedAfterMs: number | null;
  readonly checks: readonly CheckRecovery[];
  readonly unresolvedNames: readonly string[];
}
