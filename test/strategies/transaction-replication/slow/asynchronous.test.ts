// Checks that a failover of an asynchronous plan never loses more than was predicted. Real agents, engines, store and
// fences run in network namespaces. The isolated primary acknowledges unreplicated writes until its lease expires.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { runRig } from "../../../support/rig/run-rig.ts";
import type { AgentHistoryEntry } from "../../../../src/core/api/agent-workflows.ts";

interface RigReport {
  readonly primary: string;
  readonly next: string;
  readonly back: string;
  /** The proof recorded for the workflow's first step. */
  readonly first: string;
  readonly printed: string | null;
  readonly exit: number | null;
  readonly refusals: readonly {
    readonly exit: number | null;
    readonly told: string;
    readonly serving: boolean;
  }[];
  readonly lost: number;
  readonly lostElsewhere: number;
  readonly lostMs: number;
  readonly overlapMs: number;
  readonly alike: boolean;
  /** The epoch that the failover started. */
  readonly epoch: number;
  readonly past: readonly AgentHistoryEntry[];
  readonly review: { readonly wasAwaited: boolean; readonly printed: string; readonly isAwaited: boolean };
  readonly switched: { readonly exit: number | null; readonly primary: string; readonly lost: number };
}

const boundOf = (message: string): number =>
  Number(/up to (\d+) ms of acknowledged writes/.exec(message)?.[1]);

const lost: number[] = [];

for (const [allowedMs, name] of [
  [5_000, "within the budget it takes over by itself"],
  [1_000, "above the budget it waits for a person"],
] as const)
  describe(`an asynchronous primary's site is lost: ${name}`, () => {
    let run: RigReport;
    before(async () => {
      const [report] = await runRig<RigReport>(
        "test/strategies/transaction-replication/rigs/data-loss-rig.ts",
        [String(allowedMs)],
        400_000,
      );
      assert.ok(report !== undefined);
      run = report;
      lost.push(run.lost);
    });

    test("another site serves, never at the same time as the old one", () => {
      assert.notEqual(run.next, run.primary);
      assert.equal(run.overlapMs, 0);
    });

    test("acknowledged writes are lost, within the estimate made before the failover", () => {
      const bound = boundOf(run.first);
      assert.equal(run.lostElsewhere, 0);
      assert.ok(run.lostMs <= bound, `${run.lostMs} ms were lost, ${bound} ms were said`);
    });

    test("the old primary rejoins as a standby, and all sites have the same data", () => {
      assert.equal(run.back, run.next);
      assert.equal(run.alike, true);
    });

    test("the history has the estimated loss, and the actual loss once the old primary has returned", () => {
      const failover = run.past.find(({ kind, outcome }) => kind === "failover" && outcome === "done");
      assert.equal(failover?.predictedLoss?.ms, boundOf(run.first));
      assert.deepEqual([failover?.from, failover?.to, failover?.epoch], [run.primary, run.next, run.epoch]);
      assert.equal(failover?.steps[0]?.step, "judge-loss");
      const counted = failover?.reallyLost?.transactions ?? 0;
      assert.ok(counted >= run.lost, `${run.lost} acknowledged writes are gone, ${counted} were counted`);
      const refused = run.past.filter(({ outcome, by }) => outcome === "refused" && by === "ada");
      assert.equal(refused.length, run.refusals.length === 0 ? 0 : 1);
      assert.equal(failover?.by, allowedMs < 2_000 ? "ada" : "trigger: automatic");
      assert.match(failover?.why ?? "", allowedMs < 2_000 ? /^paris is under water$/ : /\bparis\b/);
    });

    test("the status fails until a loss beyond the objective has been reviewed", () => {
      const failover = run.past.find(({ kind, outcome }) => kind === "failover" && outcome === "done");
      const lostAmount = failover?.reallyLost?.transactions ?? failover?.predictedLoss?.bytes ?? 0;
      const isBeyond = allowedMs < 2_000 && lostAmount > 0;
      assert.deepEqual([run.review.wasAwaited, run.review.isAwaited], [isBeyond, false]);
      assert.match(run.review.printed, isBeyond ? /^recorded the review/ : /^no data loss awaits/);
    });

    test("a switchover back loses nothing", () => {
      const { exit, primary, lost: missing } = run.switched;
      assert.deepEqual({ exit, missing }, { exit: 0, missing: 0 });
      // This is usually the requested site. docs/how-to/failover.md, "Switchover and failback", says when it is another.
      process.stdout.write(`switched to ${primary}\n`);
    });

    if (allowedMs < 2_000) {
      test("the failover is first refused with the estimate, both automatically and for an operator who accepts no loss", () => {
        const [refused, nameless] = run.refusals;
        assert.equal(refused?.serving, false);
        assert.equal(refused?.exit, 4);
        assert.ok(boundOf(refused?.told ?? "") > allowedMs);
        assert.match(refused?.told ?? "", /--allow-data-loss/);
        assert.equal(nameless?.exit, 2);
      });

      test("the failover proceeds with a name and a reason, after the estimate", () => {
        assert.equal(run.exit, 0);
        const [judged, swapped] = (run.printed ?? "").split("\n");
        assert.match(judged ?? "", /up to \d+ ms .* accepted by ada: paris is under water/);
        assert.match(swapped ?? "", /epoch \d+ has begun/);
      });
    } else
      test("the failover needs no operator", () => {
        assert.deepEqual([run.exit, run.refusals], [null, []]);
      });
  });

test("the drills lost acknowledged writes, without which they would not test the bound", () => {
  assert.ok(Math.max(...lost) > 0);
});
