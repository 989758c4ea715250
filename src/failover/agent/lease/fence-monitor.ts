// Checks that the fence works on this host, that it is still as it was installed, and that the agent can still change it.
// Missing or changed rules are installed again. If that fails, the engine is stopped and the agent exits, because safety
// rests on them. Any other failure is reported as a problem of the site.
import { failing, type Problem, unpromotableProblem, warning } from "../../../core/problem.ts";
import { type Failure, OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { Fence } from "../../fence/contract.ts";
import type { DataMember } from "../member/data-member.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";

export interface FenceMonitorOptions {
  readonly fence: Pick<Fence, "check" | "audit" | "repair" | "selfTest" | "firewallBypassProblem">;
  readonly member: Pick<DataMember, "stop">;
  readonly problems: Pick<ProblemBoard, "report">;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
  readonly onBeyondRepair: (error: OutlastError) => void;
}

export interface FenceMonitor {
  /** Whether the self-test passes. Until it does, this site must not become the primary. */
  passesSelfTest(): boolean;
  run(): Promise<unknown>;
}

const CHECK_MS = 300;
/** About every 5 s. An audit starts two processes, which costs an idle agent as much as ten renewals. */
const CHECKS_PER_AUDIT = 16;
const DAMAGE_CODES = new Set(["FENCE_MISSING", "FENCE_CHANGED"]);
const STOP_GRACE_MS = 500;
/** Finds a standby's fence broken by a later change to the firewall or to nftables. */
const SELF_TEST_EVERY_MS = 60_000;
const SELF_TEST_RETRY_MS = 5_000;
/** Long enough for monitoring to see it. */
const REPAIR_REPORTED_MS = 10 * 60_000;
/** Every repair may disconnect clients, so a site is not healthy after this many within the period. */
const REPEATED_REPAIRS = { count: 4, withinMs: 60_000 } as const;

const problemOf = ({ code, what, next }: Failure, buildProblem = failing): Problem =>
  buildProblem(code, what, next);

const unusable = (failure: Failure, remedy: string): Problem =>
  failing("FENCE_UNUSABLE", `the agent cannot operate the fence: ${failure.what} (${failure.where})`, remedy);

export function startFenceMonitor(options: FenceMonitorOptions): FenceMonitor {
  const { fence, member, problems, clock, log, signal } = options;
  let passesSelfTest = false;
  let selfTestDueMs = 0;
  /** The latest repairs, newest first. */
  let repairs: readonly { readonly atMs: number; readonly damage: Failure }[] = [];

  function repairProblems(): Problem[] {
    const repairsWithin = (ms: number) => repairs.filter(({ atMs }) => clock.nowMs() - atMs <= ms);
    const [last] = repairsWithin(REPAIR_REPORTED_MS);
    const isRepeated = repairsWithin(REPEATED_REPAIRS.withinMs).length === REPEATED_REPAIRS.count;
    return last === undefined ? [] : [problemOf(last.damage, isRepeated ? failing : warning)];
  }

  async function runSelfTests(): Promise<void> {
    let failures = 0;
    while (!signal.aborted) {
      if (clock.nowMs() >= selfTestDueMs) {
        selfTestDueMs = Number.POSITIVE_INFINITY;
        const testOutcome = await fence.selfTest(signal);
        if (signal.aborted) return;
        failures = testOutcome.kind === "done" ? 0 : failures + 1;
        selfTestDueMs = Math.min(
          selfTestDueMs,
          clock.nowMs() + (failures === 0 ? SELF_TEST_EVERY_MS : SELF_TEST_RETRY_MS),
        );
        // One failure after a pass may be a firewall that was reloading, so the next test decides.
        if (!passesSelfTest || failures !== 1) {
          passesSelfTest = testOutcome.kind === "done";
          problems.report(
            "fence self-test",
            testOutcome.kind === "done" ? [] : [problemOf(testOutcome.failure, unpromotableProblem)],
          );
        }
      }
      await coalescedSleep(clock, CHECK_MS, signal);
    }
  }

  /** Returns whether the fence is in place again. */
  async function repair(damage: Failure): Promise<boolean> {
    const repaired = await fence.repair(signal);
    if (signal.aborted) return false;
    if (repaired.kind !== "done") {
      const what = `${damage.what}, and the fence cannot be installed again: ${repaired.failure.what}`;
      log.error(`${damage.code}: ${what}; stopping the database`);
      await member.stop(STOP_GRACE_MS);
      options.onBeyondRepair(
        new OutlastError({ ...damage, what, next: `${damage.next}; then start the agent again` }),
      );
      return false;
    }
    const cause = `${damage.what}; the agent installed the fence again at ${new Date(clock.wall()).toISOString()}, and clients may have had to reconnect`;
    repairs = [{ atMs: clock.nowMs(), damage: { ...damage, what: cause } }, ...repairs].slice(
      0,
      REPEATED_REPAIRS.count,
    );
    selfTestDueMs = 0; // the cause may be an upgrade of nftables, or a new firewall
    return true;
  }

  async function runChecks(): Promise<void> {
    for (let iteration = 1; !signal.aborted; iteration += 1) {
      const isAudit = iteration % CHECKS_PER_AUDIT === 0;
      const checkOutcome = isAudit ? await fence.audit(signal) : await fence.check();
      if (signal.aborted) return;
      if (checkOutcome.kind === "failed" && DAMAGE_CODES.has(checkOutcome.failure.code)) {
        if (!(await repair(checkOutcome.failure))) return;
      } else if (checkOutcome.kind === "done") problems.report(isAudit ? "fence audit" : "fence check", []);
      else if (isAudit)
        problems.report("fence audit", [
          unusable(checkOutcome.failure, "reinstall nftables and iproute2, so that root can run nft and ip"),
        ]);
      else problems.report("fence check", [unusable(checkOutcome.failure, checkOutcome.failure.next)]);

      const firewallFailure = fence.firewallBypassProblem();
      // Under the unit of an earlier release, some rules cannot be read. That must not keep an upgrade from going on.
      const buildProblem = firewallFailure?.definite === false ? warning : failing;
      problems.report(
        "host firewall",
        firewallFailure === null ? [] : [problemOf(firewallFailure, buildProblem)],
      );
      problems.report("fence repair", repairProblems());
      await coalescedSleep(clock, CHECK_MS, signal);
    }
  }

  return { passesSelfTest: () => passesSelfTest, run: () => Promise.all([runChecks(), runSelfTests()]) };
}
