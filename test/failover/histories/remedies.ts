// Reads `outlast status` as an operator does: finds what it reports, and the commands that it advises. Pure.
import type { WorkloadStatusJson } from "../../../src/failover/client/status-view.ts";

export type StatusAdvice = Pick<WorkloadStatusJson, "next" | "failoverLoss"> & {
  readonly sites: readonly Pick<WorkloadStatusJson["sites"][number], "site" | "remark" | "problems">[];
};

/** The problems, remarks and advice of all sites, one per line. */
export const findingsOf = ({ sites, next, failoverLoss }: StatusAdvice): string[] => [
  ...sites.flatMap(({ site, problems, remark }) => [
    ...problems.map(({ code, cause, remedy }) => `${site}: ${code}: ${cause}: ${remedy}`),
    ...(remark === null ? [] : [`${site}: ${remark}`]),
  ]),
  ...next,
  ...(failoverLoss === null ? [] : [failoverLoss]),
];

export const acceptsDataLoss = (command: readonly string[]): boolean => command.includes("--allow-data-loss");

/** The arguments of each advised command that changes something, as printed. Commands that lose data come last. */
export function advisedCommands(status: StatusAdvice): string[][] {
  const quoted = findingsOf(status).flatMap((line) =>
    [...line.matchAll(/'outlast ([^']+)'/g)].map(([, command = ""]) => command),
  );
  return [...new Set(quoted)]
    .map((command) => command.split(" "))
    .filter(([verb = ""]) => !["agent", "status", "history", "explain"].includes(verb))
    .toSorted((a, b) => Number(acceptsDataLoss(a)) - Number(acceptsDataLoss(b)));
}
