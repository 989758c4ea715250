// Checks what `outlast history` says of two failovers, with real agents, engines and fences in network namespaces.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runRig } from "../../../support/rig/run-rig.ts";
import type { ExplainedFailovers } from "../rigs/explained-failovers-rig.ts";

test("the history tells a crashed server from a lost site, and finds no loss once an idle primary has returned", async (context) => {
  const rig = "test/strategies/transaction-replication/rigs/explained-failovers-rig.ts";
  const [result] = await runRig<ExplainedFailovers>(rig, [], 300_000);
  assert.ok(result);
  const { afterCrash, whileLost, afterReturn, text, review } = result;
  context.diagnostic(`${text}${review}`);
  assert.match(afterCrash.why ?? "", /^the database at \w+ was killed by SIGKILL$/);

  assert.deepEqual(whileLost.causes, []);
  for (const { words } of whileLost.observations ?? []) assert.match(words, /was unreachable/);
  assert.match(text, /timeline at \w+: last renewal 0.00 s, new epoch .* sealed .* promoted .* serving/);

  // The rig's sites share a kernel, so a lost one returns without a reboot.
  assert.partialDeepStrictEqual(afterReturn, {
    causes: [{ kind: "agent-ended" }],
    reallyLost: { transactions: 0 },
  });
  assert.match(
    review,
    new RegExp(`${afterReturn.from} removes divergent/\\S+ from its agent's directory after`),
  );
});
