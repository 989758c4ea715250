// A problem that an agent has found on its site, with the cause and the remedy that `outlast status` prints.

export interface SiteProblem {
  /** Stable, for programs and alert labels: for example "PROGRAM_MISSING". */
  readonly code: string;
  /** A blocking problem prevents the site from serving, taking over or rejoining, and fails the status. A warning does not, yet. */
  readonly severity: "blocking" | "warning";
  readonly cause: string;
  readonly remedy: string;
}
