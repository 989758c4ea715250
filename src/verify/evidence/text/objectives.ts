// Formats an objective and its result, consistently for the terminal, the HTML report, JUnit and the result's reasons.
// Pure.
import { isPooledClient, longestOutage, worstCaseOutageOf } from "../../../core/results/client-impact.ts";
import type { DrillStatus, ObjectiveResult } from "../../../core/results/drill-result.ts";
import { formatDuration, formatPlural, formatRpo } from "../../../core/text/quantities.ts";
import { lostWritesOf, rpoMsOf, runFigures } from "../run-figures.ts";

const NOT_RECOVERED = "did not recover";
const NOT_MEASURED = "not measured";

const ABBREVIATIONS = [
  ["recovery time", "RTO"],
  ["recovery point", "RPO"],
] as const;

const DISPLAY_NAMES: ReadonlyMap<string, string> = new Map([
  ["loss as predicted before the fault", "RPO within the prediction"],
  ["loss as judged before the failover", "RPO within the pre-failover estimate"],
  ["age of what was restored", "age of the restored data (RPO)"],
  ["one primary at a time", "no split brain"],
  ["strong consistency but for what was lost", "strong consistency up to the recovery point"],
  ["each side of a cut", "behaviour under network partitions"],
]);

/** The display name, such as "recovery time (RTO)". The stored name is unchanged, because scripts depend on it. */
export function objectiveName({ name }: ObjectiveResult): string {
  const abbreviation = ABBREVIATIONS.find(([prefix]) => name.startsWith(prefix));
  return abbreviation === undefined ? (DISPLAY_NAMES.get(name) ?? name) : `${name} (${abbreviation[1]})`;
}

function formatFigure(unit: ObjectiveResult["unit"], value: number | string | null): string {
  if (value === null) return "unknown";
  if (typeof value === "string") return value;
  return unit === "ms" ? formatDuration(value) : formatPlural(value, "write");
}

export const formatObjectiveLimit = ({ unit, asked }: ObjectiveResult): string => formatFigure(unit, asked);

export function formatObjectiveMeasurement(
  { name, unit, asked, measured, met }: ObjectiveResult,
  status: DrillStatus,
): string {
  const [lost, recoveryPointMs] = [lostWritesOf(status), rpoMsOf(status)];
  if (name.startsWith("recovery point") && lost !== null)
    return recoveryPointMs === null
      ? `at least ${formatPlural(lost, "write")}`
      : `${formatRpo(recoveryPointMs, lost)}, ${formatPlural(lost, "write")}`;
  if (!name.includes("recovery time")) return formatFigure(unit, measured);
  const { clients, hadFault } = runFigures(status);
  const relevantClients = clients.filter((client) =>
    name.startsWith("pool") ? isPooledClient(client) : client.counted,
  );
  if (measured === 0 && !hadFault) return NOT_MEASURED;
  if (measured !== null) {
    const worstMs = worstCaseOutageOf(relevantClients);
    const isInDoubt = met === null && typeof asked === "number" && worstMs > asked;
    return `${formatFigure(unit, measured)}${isInDoubt ? `, at worst ${formatDuration(worstMs)}` : ""}`;
  }
  if (relevantClients.some(({ state }) => state === "failing")) return NOT_RECOVERED;
  const longest = longestOutage(relevantClients);
  return longest === null ? "unknown" : `at least ${formatDuration(longest.lengthMs)}`;
}

const measuredOutcome = ({ met }: ObjectiveResult): string =>
  met === null ? "inconclusive" : met ? "met" : "missed";

/** A miss that stands fails the drill, so a miss in a drill without a verdict is in doubt. */
export const isMissInDoubt = ({ met }: ObjectiveResult, { objectiveMet }: DrillStatus): boolean =>
  met === false && objectiveMet === null;

export const objectiveOutcome = (objective: ObjectiveResult, status: DrillStatus): string =>
  isMissInDoubt(objective, status) ? "possibly missed" : measuredOutcome(objective);

/** "recovery time (RTO) missed: limit 8.00 s, measured 12.1 s" */
export function describeMissedObjective(
  objective: ObjectiveResult,
  status: DrillStatus,
  outcome: string = measuredOutcome(objective),
): string {
  const measured = formatObjectiveMeasurement(objective, status);
  const measurement =
    measured === NOT_RECOVERED
      ? `clients ${measured}`
      : measured === NOT_MEASURED
        ? measured
        : `measured ${measured}`;
  return `${objectiveName(objective)} ${outcome}: limit ${formatObjectiveLimit(objective)}, ${measurement}`;
}
