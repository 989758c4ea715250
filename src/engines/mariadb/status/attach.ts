// Observes a MariaDB member over time: each status, with what earlier ones have shown.
import type { Reading } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type {
  ObservedMember,
  MemberSpec,
  MemberObservation,
  ReplicationView,
} from "../../contracts/engine.ts";
import { mayCommitAlone } from "../../contracts/observation.ts";
import { trackSustainedCondition } from "../../shared/sustained-condition.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { MariadbPool } from "../connection/pool.ts";
import type { BinlogResetRepair } from "../replication/binlog-reset-repair.ts";
import { gtidSequenceOf } from "../replication/gtid.ts";
import { startBinlogSync } from "./binlog-sync.ts";
import { binlogResetFrom, isReplicationSwitchedOff, REPLICATION_SWITCHED_OFF } from "./problems.ts";
import type { StandbyProgress } from "./standby-progress.ts";
import { binlogStreamsOf, mariadbObservation, type MariadbStatus, queryMariadbStatus } from "./member.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

const OBSERVE_TIMEOUT_MS = 500;
/** The agent itself stops replication for a moment when it changes the source or promotes. */
const SWITCHED_OFF_GRACE_MS = 3_000;

export function attachMariadb(
  member: Pick<
    MemberSpec,
    | "name"
    | "address"
    | "listenAddress"
    | "members"
    | "passwordFile"
    | "hasUserDatabases"
    | "excessRoundTripMs"
  >,
  clock: Clock,
  progress: StandbyProgress,
  connections: MariadbPool = startMariadbAgentPool(member),
  maintenanceFindings: () => Pick<
    MemberObservation,
    "leavesBehind" | "unprotected" | "undecided" | "problems"
  > = () => ({}),
  /** Adds what only the local agent knows to each status. */
  amend: (status: MariadbStatus) => Promise<MariadbStatus> = async (status) => status,
  /** Only the local agent repairs its member. */
  resetRepair: BinlogResetRepair | null = null,
): ObservedMember & AsyncDisposable & { rememberPosition(position: number): void } {
  let standbyUntil = clock.wall();
  let highest: { readonly timeline: number | undefined; readonly position: number } | null = null;
  const binlogSync = startBinlogSync(startMariadbAgentPool(member, 1));
  const staysSwitchedOff = trackSustainedCondition(clock, SWITCHED_OFF_GRACE_MS);
  /** A primary sends only what it has synced. The rest matters only if it can acknowledge commits that no standby has. */
  const durablePositionOf = (view: ReplicationView): number =>
    Math.max(
      mayCommitAlone(view) ? binlogSync.syncedUpTo({ timeline: view.timeline, position: view.flushed }) : 0,
      ...view.standbys.map(({ flushed }) => Math.min(flushed, view.flushed)),
    );
  const observeTimeoutMs = linkTimeoutMs(
    OBSERVE_TIMEOUT_MS,
    "observation",
    member.listenAddress === undefined ? member : {},
  );
  return {
    /** Takes a position that this primary had before its agent restarted. */
    rememberPosition(position) {
      if (highest !== null && highest.position < position) highest = { ...highest, position };
    },
    async observe(signal): Promise<Reading<MemberObservation>> {
      const sinceMs = clock.nowMs();
      const earlier = highest; // observations can overlap
      const result = await withTimeout(observeTimeoutMs, signal, (deadline) =>
        queryMariadbStatus(connections, deadline),
      );
      if (result.kind === "unknown") return { ...result, sinceMs };
      const timeline = result.value.timelines.at(-1)?.timeline;
      const positionIn = (mark: typeof highest) =>
        mark !== null && mark.timeline === timeline ? mark.position : 0;
      const value = mariadbObservation(
        { ...(await amend(result.value)), earlierPosition: positionIn(earlier) },
        member,
        progress.positionsOf(binlogStreamsOf(result.value)),
      );
      const isSwitchedOff = staysSwitchedOff(isReplicationSwitchedOff(result.value));
      if (value.role !== "leader") {
        standbyUntil = clock.wall();
        highest = null;
        const problems = [...(value.problems ?? []), ...(isSwitchedOff ? [REPLICATION_SWITCHED_OFF] : [])];
        return { kind: "known", value: { ...value, problems }, atMs: clock.nowMs() };
      }
      highest = { timeline, position: Math.max(positionIn(highest), gtidSequenceOf(result.value.written)) };
      const resetFrom = binlogResetFrom({ ...result.value, earlierPosition: positionIn(earlier) });
      if (resetFrom !== null && value.replication !== undefined)
        resetRepair?.advance(value.replication, binlogStreamsOf(result.value), resetFrom);
      const findings = maintenanceFindings();
      const problems = [...(value.problems ?? []), ...(findings.problems ?? [])];
      // A leader of a group commit waits for all its members, so the count includes sessions that nobody cancelled.
      const count = result.value.status.Rpl_semi_sync_master_no_tx;
      const cancelled =
        member.hasUserDatabases === true
          ? { cancelledCommits: { count, since: standbyUntil, because: null } }
          : {};
      const log =
        value.replication !== undefined && result.value.durable
          ? { replication: { ...value.replication, durable: durablePositionOf(value.replication) } }
          : {};
      return {
        kind: "known",
        value: { ...value, ...log, ...findings, ...cancelled, problems },
        atMs: clock.nowMs(),
      };
    },
    [Symbol.asyncDispose]: async () => {
      await resetRepair?.[Symbol.asyncDispose]();
      await binlogSync[Symbol.asyncDispose]();
      await progress[Symbol.asyncDispose]();
      await connections[Symbol.asyncDispose]();
    },
  };
}
