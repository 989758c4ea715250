// What is reported about a member that exits or does not become ready, from its events instead of a lab.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { EventBody, OutlastEvent } from "../../src/core/event.ts";
import type { OutlastError } from "../../src/core/outcome.ts";
import { unmetExpectation } from "../../src/engines/recipe/expectation.ts";
import { loadRecipePlan } from "../../src/plan/recipe/load.ts";
import { liveOutput } from "../../src/verify/sessions/live-output.ts";
import { applyRecipeEvent, EMPTY_RECIPE_VIEW } from "../../src/verify/sites/recipe/recipe-view.ts";
import {
  type RecipeContext,
  type RecipeWatcher,
  waitForMembers,
} from "../../src/verify/sites/recipe/watch.ts";

const plan = await loadRecipePlan("examples/recipes/consul.yaml");
const inParis = (body: EventBody): OutlastEvent => ({
  at: "1",
  wall: "",
  component: "member",
  place: "paris",
  ...body,
});
const notReady = (because: string) =>
  inParis({ event: "readiness-changed", ready: false, because, where: "r.yaml:7" });

function startFailure(event: OutlastEvent) {
  const view = applyRecipeEvent(EMPTY_RECIPE_VIEW, event);
  const watch = { currentView: () => view, until: () => Promise.resolve(false) } as unknown as RecipeWatcher;
  const lab = { pathOf: (path: string) => `/nonexistent${path}` } as RecipeContext["lab"];
  return waitForMembers(watch, { lab, plan }).then(
    () => assert.fail("ready"),
    ({ failure }: OutlastError) => failure,
  );
}

test("a process that exits successfully is told to stay in the foreground", async () => {
  const exited = (code: number) =>
    startFailure(inParis({ event: "member-exited", member: "consul", code, signal: null }));
  assert.match((await exited(0)).next, /^make consul stay in the foreground/);
  assert.doesNotMatch((await exited(1)).next, /foreground/);
});

test("a member that never becomes ready is reported at its probe's line", async () => {
  assert.equal((await startFailure(notReady("no response"))).where, "r.yaml:7");
});

test("a long response is cut to what the pattern is about, or else to both ends", () => {
  const text = `# Replication\r\nrole:slave\r\nmaster_link_status:down\r\n${"master_repl_offset:1\r\n".repeat(40)}last:1`;
  const unmet = (matches: string) =>
    unmetExpectation({ status: null, json: null, equals: null, matches }, text) ?? "";
  assert.match(
    unmet("master_link_status:up|role:master"),
    /got "\.{3} role:slave \.{3} master_link_status:down \.{3}"$/,
  );
  assert.match(unmet("nope"), /got "# Replication role:slave .{200,300} last:1"$/);
});

test("a probe that keeps failing in the same way is printed once", (t) => {
  const write = t.mock.method(process.stderr, "write", () => true);
  const live = liveOutput({ verbose: true });
  const offset = (bytes: number) =>
    notReady(`expected the response to match /up/, got "down, offset: ${bytes}"`);
  const ready = inParis({ event: "readiness-changed", ready: true, because: "all probes pass" });
  for (const event of [notReady("connection refused"), offset(1), offset(2), ready, offset(3)])
    live({ kind: "event", event });
  write.mock.restore();
  const printed = write.mock.calls.map(
    (call) => /refused|offset: \d|: ready/.exec(String(call.arguments[0]))?.[0],
  );
  assert.deepEqual(printed, ["refused", "offset: 1", ": ready", "offset: 3"]);
});
