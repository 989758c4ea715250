// Describes why a database that Outlast does not run has failed the commit check (docs/how-to/balancer.md).

/** `summary` may reach any DNS client in an extended DNS error, so it is fixed text that quotes nothing from the database. */
export const COMMIT_FAILURES = {
  COMMIT_CHECK_PASSWORD_FILE: { isConfiguration: true, summary: "the check's password file is not usable" },
  COMMIT_CHECK_SETTINGS: { isConfiguration: true, summary: "the check's connection settings are not usable" },
  COMMIT_CHECK_LOGIN_REFUSED: { isConfiguration: true, summary: "the database refuses the check's login" },
  COMMIT_CHECK_WRITE_DENIED: {
    isConfiguration: true,
    summary: "the database does not allow the check's write",
  },
  COMMIT_CHECK_TABLE_UNUSABLE: { isConfiguration: true, summary: "the check's table is not usable" },
  COMMIT_CHECK_UNREACHABLE: { isConfiguration: false, summary: "the database is unreachable" },
  COMMIT_CHECK_READ_ONLY: { isConfiguration: false, summary: "the database is read-only" },
  COMMIT_CHECK_NOT_ACKNOWLEDGED: {
    isConfiguration: false,
    summary: "the database does not acknowledge a write",
  },
} as const;

export type CommitFailureCode = keyof typeof COMMIT_FAILURES;

export interface CommitFailure {
  /** A CommitFailureCode, or one that a later release has added. */
  readonly code: string;
  readonly cause: string;
  readonly remedy: string;
  /** Whether every address of the site's front-end passed its own check in the same probe. */
  readonly frontEndPasses: boolean;
}

export const isConfigurationFailure = ({ code }: CommitFailure): boolean =>
  Object.entries(COMMIT_FAILURES).some(([known, { isConfiguration }]) => known === code && isConfiguration);

export const hasCommitFailureCode = (failure: CommitFailure | undefined, code: CommitFailureCode): boolean =>
  failure?.code === code;
