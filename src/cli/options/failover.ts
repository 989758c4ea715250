// The options with which an operator acknowledges a failover's risks, on servers and with `kubectl outlast`.
import type { Command } from "commander";
import { definiteError } from "../../core/outcome.ts";

export interface FailoverAcknowledgements {
  readonly reason?: string;
  readonly allowDataLoss?: boolean;
  readonly deposePrimary?: boolean;
  /** Site names, separated by commas. */
  readonly lost?: string;
  readonly workload?: string;
  readonly dryRun?: boolean;
}

export const withAcknowledgementOptions = (command: Command): Command =>
  command
    .option("--allow-data-loss", "proceed even if data loss may exceed the RPO objective; requires --reason")
    .option("--depose-primary", "proceed even if the primary is serving; requires --reason")
    .option(
      "--lost <sites>",
      "confirm that these sites, separated by commas, are shut down: one of two, or a majority; requires --reason",
    )
    .option(
      "--workload <name>",
      "with --lost and more than two sites: the workload name, to skip the confirmation prompt",
    )
    .option("--dry-run", "only show the expected data loss");

export const lostSitesOf = ({ lost }: FailoverAcknowledgements): string[] | undefined =>
  lost?.split(",").map((name) => name.trim());

/** Throws REASON_MISSING (exit 2). */
export function requireFailoverReason({
  reason,
  allowDataLoss,
  deposePrimary,
  lost,
}: FailoverAcknowledgements): void {
  const [option] = [
    ...(allowDataLoss === true ? ["--allow-data-loss"] : []),
    ...(deposePrimary === true ? ["--depose-primary"] : []),
    ...(lost === undefined ? [] : ["--lost"]),
  ];
  if (option === undefined || reason !== undefined) return;
  throw definiteError(
    "REASON_MISSING",
    2,
    `${option} requires --reason`,
    option,
    "add --reason with an explanation, which is recorded in the history",
  );
}
