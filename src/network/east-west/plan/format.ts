// Formats the status and the verification of a plan's tunnel as text. Pure.
import { isFailing } from "../../../core/problem.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { textTable } from "../../../core/text/text-table.ts";
import type { EastWestStatus } from "./assess.ts";
import type { EastWestVerification } from "./verify.ts";
import type { EastWestProblem } from "../problems.ts";

const table = (titles: readonly string[], rows: readonly (readonly string[])[]): string =>
  textTable(
    titles.map((title) => ({ title })),
    rows,
  );

const timeOf = (wall: string | null): string => wall?.replace(/\.\d+Z$/, "Z") ?? "-";
const durationOf = (ms: number | null): string => (ms === null ? "-" : formatDuration(ms));

/** A problem that several members have is printed once. */
function problemSection(problems: readonly EastWestProblem[]): string[] {
  const grouped = Map.groupBy(problems, ({ code, what, next }) => `${what} (${code})\n  remedy: ${next}\n`);
  const lines = [...grouped].map(([text, group]) => {
    const label = group.some(isFailing) ? "PROBLEM" : "unknown";
    return `${label} on ${[...new Set(group.map(({ where }) => where))].join(", ")}: ${text}`;
  });
  return lines.length === 0 ? [] : [lines.join("")];
}

export function formatEastWestStatus({ name, healthy, members, links, problems }: EastWestStatus): string {
  const upCount = links.filter(({ state }) => state === "up").length;
  return [
    `${name}: ${healthy === null ? "unknown" : healthy ? "healthy" : "NOT HEALTHY"}, ${upCount} of ${links.length} links up\n`,
    ...problemSection(problems),
    table(
      ["member", "address", "endpoint", "state", "WireGuard", "key created"],
      members.map(({ endpoint, ...each }) => [
        each.name,
        each.address,
        endpoint === null ? "-" : hostPort(endpoint.host, endpoint.port),
        each.state,
        each.implementation ?? "-",
        timeOf(each.keyCreatedAt),
      ]),
    ),
    table(
      ["from", "to", "state", "round trip", "last handshake"],
      links.map((link) => [
        ...link.between,
        link.state,
        durationOf(link.roundTripMs),
        timeOf(link.lastHandshakeAt),
      ]),
    ),
  ].join("\n");
}

const verdictOf = (passed: boolean | null): string =>
  passed === null ? "unknown" : passed ? "passed" : "FAILED";

export function formatEastWestVerification({ name, passed, links, problems }: EastWestVerification): string {
  return [
    `${name}: ${verdictOf(passed)}, ${links.filter((link) => link.passed === true).length} of ${links.length} links match the plan\n`,
    ...problemSection(problems),
    table(
      ["from", "to", "probes", "round trip", "planned", "largest packet", "result"],
      links.map(({ between, measured, ...link }) => [
        ...between,
        measured === null ? "-" : `${measured.received} of ${measured.sent}`,
        durationOf(measured?.roundTripMs ?? null),
        durationOf(link.plannedRoundTripMs),
        measured?.largestPacketBytes == null ? "-" : `${measured.largestPacketBytes} of ${measured.mtu}`,
        verdictOf(link.passed),
      ]),
    ),
  ].join("\n");
}
