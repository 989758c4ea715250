// Checks the causes that the history gives for a change of primary against the faults that the run injected.
import type { AgentHistoryEntry } from "../../../src/core/api/agent-workflows.ts";
import type { PrimaryCauseKind } from "../../../src/failover/state-machine/history/primary-term.ts";
import { type FaultName, FILE_FAULTS } from "./faults.ts";
import type { Opening } from "./oracle.ts";

export interface FaultSpan {
  readonly name: FaultName;
  readonly site: string;
  readonly fromMs: number;
  readonly untilMs: number;
}

const UNREACHABLE: readonly FaultName[] = [
  "isolation",
  "cut link",
  "outgoing packets dropped",
  "incoming packets dropped",
  "packet loss",
  "delay",
  "power loss",
  "lost disk",
];
const STORE_FAULTS: readonly FaultName[] = [
  ...UNREACHABLE,
  "frozen machine",
  "killed store member",
  "paused store member",
  "paused store",
  "blocked store ports",
  "restarted agent",
  "slow disk",
  "failing disk",
];

/** The faults that make a cause true: at the former primary, or at any site. Null if an operator's command does. */
const FAULTS_BY_CAUSE: Readonly<
  Record<PrimaryCauseKind | "requested", { own?: readonly FaultName[]; any?: readonly FaultName[] } | null>
> = {
  "database-exited": { own: ["killed database", "failing disk"] },
  "database-restarted": { own: ["paused database", "frozen machine", "slow disk", "failing disk"] },
  "cannot-commit": { own: ["paused database", "frozen machine", "slow disk", "failing disk"] },
  "storage-failed": { own: ["failing disk", ...(Object.keys(FILE_FAULTS) as FaultName[])] },
  "agent-stopped": { own: ["restarted agent"] },
  "agent-ended": { own: ["killed agent"] },
  "machine-restarted": { own: ["power loss", "lost disk"] },
  paused: { own: ["paused agent", "frozen machine"] },
  isolated: { any: UNREACHABLE },
  "store-unreachable": { any: STORE_FAULTS },
  fenced: null,
  requested: null,
};

/** A killed process, or an election that a fault has caused, outlasts the fault's span. */
const AFTERMATH_MS = 10_000;

/** Returns what is untrue of the entry's causes, or null. A later cause may have followed the failover, but the first cannot. */
export function untrueCause(
  { from, by, causes = [] }: AgentHistoryEntry,
  opening: Opening,
  openings: readonly Opening[],
  faults: readonly FaultSpan[],
): string | null {
  const sinceMs = openings.findLast(({ site, atMs }) => site.name === from && atMs < opening.atMs)?.atMs ?? 0;
  for (const [index, { kind, words }] of causes.entries()) {
    const expected = FAULTS_BY_CAUSE[kind as PrimaryCauseKind];
    const isTrue =
      expected === null
        ? (kind === "fenced" ? words : by).includes("operator-")
        : faults.some(
            ({ name, site, fromMs, untilMs }) =>
              (expected.any?.includes(name) === true ||
                (site === from && expected.own?.includes(name) === true)) &&
              untilMs + AFTERMATH_MS >= sinceMs &&
              (index > 0 || fromMs <= opening.atMs),
          );
    if (!isTrue) return `has the cause "${words}", which no fault explains`;
  }
  return null;
}
