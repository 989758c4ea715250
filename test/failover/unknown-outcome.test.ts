// Exit code 4 promises that nothing has happened. These tests give the commands' shared path every other kind of answer.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { OutlastError } from "../../src/core/outcome.ts";
import { startOperationStore } from "../../src/failover/agent/operations/store.ts";
import { startStoreClient } from "../../src/failover/agent/store/client.ts";
import { workflowResponseOf } from "../../src/failover/agent/workflow/requests.ts";
import { requestAndFollowWorkflow } from "../../src/failover/client/run-workflow.ts";
import { newWorkflow, type WorkflowRecord } from "../../src/failover/state-machine/workflows/advance.ts";
import type { WorkflowKind } from "../../src/failover/state-machine/workflows/steps.ts";
import type { ConsensusStore } from "../../src/failover/store/contract.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { createMemoryStore } from "./store/memory-store.ts";

const { signal } = new AbortController();
type Answer = ((response: ServerResponse) => void) | "down";
const json = (status: number, body: unknown) => (response: ServerResponse) =>
  void response.writeHead(status).end(JSON.stringify(body));

const workflow = (kind: WorkflowKind, end: Partial<WorkflowRecord>) =>
  json(
    202,
    workflowResponseOf({
      ...newWorkflow("1-a", { kind, from: "a", to: "b", coordinator: "b" }, "me", null),
      ...end,
    }),
  );
const DONE = workflow("pause", { at: 1, ended: "done" });

/** Returns the command's exit code, and the number of agents that received the request. */
async function run(t: TestContext, ...answers: readonly Answer[]): Promise<[number, number]> {
  let received = 0;
  const agents: [string, string][] = [];
  for (const [index, answer] of answers.entries()) {
    const server = createServer((request, response) => {
      if (answer === "down") return void response.destroy();
      if (request.method !== "POST") return json(200, {})(response);
      received += 1;
      answer(response);
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    t.after(() => server.close().closeAllConnections());
    agents.push([`site${index}`, `http://127.0.0.1:${(server.address() as AddressInfo).port}`]);
  }
  const session = { agents, allAgents: agents, token: "t", requester: { by: "me" }, signal, print: () => {} };
  const exitCode = await requestAndFollowWorkflow(session, { kind: "pause" }).then(
    () => 0,
    (cause: unknown) => (cause instanceof OutlastError ? cause.exitCode : Promise.reject(cause)),
  );
  return [exitCode, received];
}

test("an agent that is down is skipped, and a refusal exits with 4", async (t) => {
  assert.deepEqual(await run(t, "down", DONE), [0, 1]);
  assert.deepEqual(await run(t, "down", json(409, { error: "b is already the primary" })), [4, 1]);
  assert.deepEqual(await run(t, "down", "down"), [3, 0]);
});

test("a request that may have arrived exits with 5, and goes to no other agent, whose refusal would be misleading", async (t) => {
  const refusal = json(409, { error: "another operation is running" });
  assert.deepEqual(await run(t, (response) => void response.destroy(), refusal), [5, 1]);
  assert.deepEqual(await run(t, json(503, { error: "not confirmed" }), refusal), [5, 1]);
});

test("release 0.1.0's refusal of a write that may have been applied exits with 5", async (t) => {
  const error =
    "another workflow is in progress, or the consensus store did not answer; see 'outlast status'";
  assert.deepEqual(await run(t, json(409, { error })), [5, 1]);
});

test("a workflow that ends early exits with 4 only if it has done nothing but prepare", async (t) => {
  const exitCode = async (
    kind: WorkflowKind,
    at: number,
    endedBecause: string,
    acting: { by: string } | null = { by: "a" },
  ) => (await run(t, workflow(kind, { at, acting, ended: "refused", endedBecause })))[0];
  const silent = "the agent of a does not answer";
  assert.equal(await exitCode("switchover", 2, "b has not caught up"), 4);
  assert.equal(await exitCode("switchover", 1, silent), 4);
  assert.equal(await exitCode("switchover", 2, silent), 5);
  assert.equal(await exitCode("failover", 1, "not needed"), 4);
  assert.equal(await exitCode("failover", 2, "the sites did not report their final log position"), 5);
  assert.equal(await exitCode("reinitialise", 2, "the clone failed"), 5);
  assert.equal(await exitCode("fence", 0, silent, null), 4);
  assert.equal(await exitCode("fence", 0, silent), 5);
});

/** Applies each swap at once, and responds after `delayMs`. */
function slowStore(delayMs: number): ConsensusStore {
  const store = createMemoryStore().open();
  const failure = {
    code: "STORE_NOT_ANSWERING",
    definite: false,
    what: "late",
    where: "",
    next: "",
  } as const;
  return {
    ...store,
    read: async () => ({ kind: "unknown", failure }),
    async swap(swap, deadline) {
      const outcome = await store.swap(swap, deadline);
      await clock.sleep(delayMs, deadline);
      return deadline.aborted ? { kind: "unknown", failure } : outcome;
    },
  };
}

test("a write to a distant store is confirmed, even if the plan understates the distance", async () => {
  const write = { compare: [], write: [{ key: "key", value: "" }] };
  const swap = (excessRoundTripMs: number, timeoutMs: number) =>
    startStoreClient({
      memberClients: [slowStore(320)],
      authors: ["a"],
      retryMs: 10,
      excessRoundTripMs,
      clock,
    }).swap("a", "token", write, AbortSignal.timeout(timeoutMs));
  assert.equal((await swap(110, 800)).kind, "swapped");
  assert.equal((await swap(0, 3_000)).kind, "swapped");
});

test("an operation whose write is unconfirmed is not reported as refused by a second attempt", async () => {
  const outcomes = [{ kind: "unknown" }, { kind: "refused", currentEntries: null }] as const;
  let attempts = 0;
  const client = {
    readKeys: () => assert.fail("no read is needed"),
    swap: async () => outcomes[attempts++] ?? assert.fail(),
  };
  const stored = {
    running: null,
    scheduled: null,
    settings: {},
    plan: null,
    revisions: { running: 0, scheduled: 0, settings: 0, plan: 0 },
  };
  assert.equal(
    await startOperationStore(client, "a", clock.wall).write(stored, { settings: {} }, signal),
    "unknown",
  );
});
