import assert from "node:assert/strict";
import { test } from "node:test";
import { failing, warning } from "../../../core/problem.ts";
import {
  type RoutineOperation,
  type OperationRequest,
  operationSteps,
  SWITCHOVER_OVERDUE_MS,
  decideScheduledSwitchover,
  unsetMismatch,
  withOperationFailure,
  withStepResult,
} from "./operation.ts";
import { settingsPendingRestart, commitBlockReason, incompleteRestartReason } from "./restart-rules.ts";
import {
  bestSwitchoverTarget,
  ignoringSharedImpairments,
  type SwitchoverCandidate,
  handoverRefusal,
  promotionRefusal,
} from "../workflows/switchover-target.ts";

type Request = Exclude<OperationRequest, { kind: "apply" }>;
const stepsFor = (request: Request) => operationSteps(request, "a", ["a", "b", "c"]);
const listed = (request: Request) =>
  stepsFor(request)
    .map(({ kind, site }) => `${kind} ${site}`)
    .join(", ");

test("a restart checks every site first, and takes the primary last", () => {
  assert.equal(
    listed({ kind: "restart" }),
    "check b, check c, check a, restart b, restart c, switchover a, restart a, verify b, verify c, verify a",
  );
  assert.equal(listed({ kind: "restart", site: "c" }), "check c, restart c, verify c");
  assert.equal(listed({ kind: "restart", site: "a" }), "check a, switchover a, restart a, verify a");
});

test("a failed change says whether it was stored", () => {
  const request = { kind: "config", changes: { work_mem: null } } as const;
  const started: RoutineOperation = {
    id: "1",
    request,
    summary: "",
    primary: "a",
    by: "ada",
    person: null,
    reason: null,
    askedAt: "",
    changedAt: "",
    steps: stepsFor(request),
    results: [],
    ended: null,
    endedBecause: null,
  };
  const checked = (...values: string[]) =>
    values.reduce(
      (sofar, value) => withStepResult(sofar, { what: null, fallbacks: { work_mem: value } }),
      started,
    );
  assert.equal(unsetMismatch(checked("4", "4", "4")), null);
  assert.match(unsetMismatch(checked("4", "8", "4")) ?? "", /work_mem different values \(b, a versus c\)/);
  assert.equal(withOperationFailure(checked("4", "8", "4"), "no").endedBecause, "no; nothing was changed");
  const committed = withStepResult(checked("4", "4", "4"), { what: null });
  assert.match(withOperationFailure(committed, "no").endedBecause ?? "", /the change is stored/);
});

test("a scheduled switchover runs only on time, unpaused, and under the primary that it was scheduled for", () => {
  const at = "2027-01-31T02:00:00Z";
  const decide = (lateMs: number, primary: string | null = "a", paused = false) =>
    JSON.stringify(
      decideScheduledSwitchover({ primary: "a", at }, { primary, paused, wallMs: Date.parse(at) + lateMs }),
    );
  assert.deepEqual(
    [decide(-1), decide(0), decide(SWITCHOVER_OVERDUE_MS), decide(0, null)],
    ['"wait"', '"run"', '"run"', '"wait"'],
  );
  assert.match(decide(SWITCHOVER_OVERDUE_MS + 1), /could not begin within 5 minutes/);
  assert.match(decide(-1, "b"), /primary has changed from a to b/);
  assert.match(decide(0, "a", true), /paused/);
});

test("a limit above the site's own setting is pending only if no other site asks for it", () => {
  const limits = (has: number, wants: number) => ({ max_connections: { has, wants } });
  assert.deepEqual(
    settingsPendingRestart({ room: limits(100, 120), pendingRestart: ["jit_provider"] }, [null]),
    ["jit_provider", "max_connections"],
  );
  assert.deepEqual(settingsPendingRestart({ room: limits(120, 100) }, [limits(120, 100)]), [
    "max_connections",
  ]);
  assert.deepEqual(
    settingsPendingRestart({ room: limits(120, 100) }, [limits(120, 100), limits(120, 120)]),
    [],
  );
  assert.deepEqual(settingsPendingRestart({ room: limits(120, 100) }, [null]), []);
});

const limit = (has: number, wants: number) => ({ max_connections: { has, wants } });

test("a restart is incomplete while a standby has yet to restart for another site's higher limit", () => {
  const others = [limit(120, 120), limit(120, 100)];
  assert.match(
    incompleteRestartReason({ room: limit(100, 100) }, others, "standby") ?? "",
    /pending for max_conn/,
  );
  assert.equal(incompleteRestartReason({ room: limit(120, 100) }, others, "standby"), null);
  assert.equal(incompleteRestartReason({ room: limit(100, 100) }, others, "primary"), null);
});

test("a lowered limit does not count as applied because another standby is restarting", () => {
  const reason = (has: number, ...others: (ReturnType<typeof limit> | null)[]) =>
    incompleteRestartReason({ room: limit(has, 60) }, others, "standby");
  assert.match(reason(100, limit(60, 60), null) ?? "", /max_connections is 100 instead of 60/);
  assert.match(reason(100, limit(60, 60), limit(60, 60)) ?? "", /pending for max_connections/);
  assert.equal(reason(100, limit(100, 100), null), null);
  assert.equal(reason(60, limit(60, 60), null), null);
});

test("a standby may restart if commits do not need it", () => {
  assert.equal(commitBlockReason("b", { streamingStandbys: ["b", "c"], acknowledgements: 1 }), null);
  assert.equal(commitBlockReason("b", { streamingStandbys: ["b"], acknowledgements: 0 }), null);
  assert.equal(commitBlockReason("b", { streamingStandbys: ["c"], acknowledgements: 1 }), null);
  assert.match(
    commitBlockReason("b", { streamingStandbys: ["b"], acknowledgements: 1 }) ?? "",
    /would stop commits/,
  );
  assert.match(
    commitBlockReason("b", { streamingStandbys: ["b", "c"], acknowledgements: 2 }) ?? "",
    /would stop commits/,
  );
});

const standby = (name: string, more: Partial<SwitchoverCandidate> = {}): SwitchoverCandidate => ({
  name,
  problems: [],
  isFenced: false,
  lagBytes: 0,
  meetsSyncRequirement: true,
  ...more,
});
const problem = (build: typeof failing) => [build("DISK_FULL", "the disk is full", "free space")];

test("the best target is the eligible standby with the least lag, else the plan's preference", () => {
  assert.equal(bestSwitchoverTarget([standby("b", { lagBytes: 900 }), standby("c")]), "b");
  assert.equal(bestSwitchoverTarget([standby("b", { problems: problem(warning) }), standby("c")]), "b");
  const unusable = [failing("DATABASE_UNUSABLE", "no locale", "")];
  const impaired = standby("b", { problems: unusable });
  assert.equal(bestSwitchoverTarget([ignoringSharedImpairments(impaired, unusable), standby("c")]), "b");
  assert.equal(bestSwitchoverTarget([ignoringSharedImpairments(impaired, []), standby("c")]), "c");
  assert.equal(bestSwitchoverTarget([standby("b", { lagBytes: 2 ** 24 }), standby("c")]), "c");
  for (const [unfit, cause, evenIfNamed] of [
    [{ promote: "never" }, /promote: never/, true],
    [{ applyDelayMs: 60_000 }, /delayed standby/, true],
    [{ problems: problem(failing) }, /the disk is full; free space/, true],
    [{ problems: null }, /does not answer/, false],
    [{ isFenced: true }, /fenced/, false],
    [{ lagBytes: null }, /does not stream/, false],
    [{ meetsSyncRequirement: false }, /not a synchronous standby/, false],
  ] as const) {
    assert.equal(bestSwitchoverTarget([standby("b", unfit), standby("c", { lagBytes: 2 ** 30 })]), "c");
    assert.match(JSON.stringify(bestSwitchoverTarget([standby("b", unfit)])), cause);
    assert.equal(promotionRefusal(standby("b", unfit)) !== null, evenIfNamed);
  }
});

test("a named target has to answer and to stream, but need not be a synchronous standby", () => {
  assert.match(handoverRefusal(standby("b", { problems: null })) ?? "", /does not answer/);
  assert.match(handoverRefusal(standby("b", { lagBytes: null })) ?? "", /does not stream/);
  assert.match(handoverRefusal(standby("b", { isFenced: true })) ?? "", /fenced/);
  assert.equal(handoverRefusal(standby("b", { meetsSyncRequirement: false })), null);
});
