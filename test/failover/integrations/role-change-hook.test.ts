// Role change hooks: which changes count, and what commands and webhooks receive, also when they hang or fail.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, readFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { after, describe, test } from "node:test";
import { hookRunner } from "../../../src/failover/agent/hooks/hook-runner.ts";
import { startHookQueue, QUEUED_HOOKS_MAX } from "../../../src/failover/agent/hooks/role-change-hook.ts";
import { type RoleChange, INITIAL_ROLE, trackRole } from "../../../src/failover/agent/hooks/role-change.ts";
import { newProblemBoard } from "../../../src/failover/agent/readiness/problem-board.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { until } from "../../support/until.ts";
import { withEpochRecord, siteResponse } from "../status/example-responses.ts";
import type { SiteResponse } from "../../../src/failover/status/site-response.ts";

const CHANGE: RoleChange = {
  event: "on_role_change",
  workload: "shop; $(exit 1)",
  site: "london",
  oldRole: "replica",
  newRole: "primary",
  epoch: 8,
  at: "2026-01-01T00:00:00.000Z",
};
const never = new AbortController().signal;

function recordingLog() {
  const warnings: string[] = [];
  return { warnings, info: () => undefined, warning: (line: string) => void warnings.push(line) };
}

describe("roles", () => {
  /** One status a second, with a grace period of two. */
  function rolesOf(...answers: readonly SiteResponse[]): string[] {
    let tracked = INITIAL_ROLE;
    return answers.map(({ status }, second) => {
      assert.ok(status.kind === "known");
      tracked = trackRole(tracked, status.value, second * 1_000, 2_000);
      return tracked.role;
    });
  }
  /** London after its promotion in epoch 8. */
  function promoted(fenceOpenFor: number | null): SiteResponse {
    const answer = siteResponse("paris", {
      fenceOpenFor,
      ...withEpochRecord({ epoch: 8, primary: "london" }),
    });
    assert.ok(answer.status.kind === "known");
    return { ...answer, status: { ...answer.status, value: { ...answer.status.value, site: "london" } } };
  }
  const serving = siteResponse("paris");
  const closed = siteResponse("paris", { fenceOpenFor: null });

  test("a short lapse of the lease is no change; a long one is", () => {
    assert.deepEqual(rolesOf(serving, closed, closed, serving, closed, closed, closed), [
      ...Array.from({ length: 6 }, () => "primary"),
      "down",
    ]);
  });

  test("a primary is down as soon as it knows of another", () => {
    const replaced = { fenceOpenFor: null, ...withEpochRecord({ epoch: 8, primary: "london" }) };
    const follows = siteResponse("london");
    assert.deepEqual(rolesOf(serving, siteResponse("paris", replaced), follows), [
      "primary",
      "down",
      "replica",
    ]);
  });

  test("a promoted standby becomes primary when its fence opens, and is never down before", () => {
    const roles = rolesOf(
      siteResponse("london"),
      promoted(null),
      promoted(null),
      promoted(null),
      promoted(8),
    );
    assert.deepEqual(roles, ["replica", "replica", "replica", "replica", "primary"]);
  });

  test("a standby that is busy replaying WAL stays a replica", () => {
    const busy = siteResponse("london", { role: "down" });
    assert.equal(rolesOf(siteResponse("london"), busy, busy, busy).at(-1), "replica");
  });

  test("a site that does not come up is reported as down", () => {
    assert.deepEqual(rolesOf(closed, closed, closed), ["unknown", "unknown", "down"]);
  });
});

describe("a command", async () => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-hook-"));
  after(() => removeTree(directory));
  const script = (text: string, name: string, timeoutMs = 20_000, log = recordingLog()) =>
    hookRunner(
      { kind: "command", command: ["sh", "-c", text, join(directory, name)], timeoutMs },
      clock,
      log,
    );
  const read = (name: string) => readFile(join(directory, name), "utf8").catch(() => "");
  /** A killed process that nobody has reaped yet counts as gone. */
  const untilGone = (pid: string) =>
    until(`process ${pid} is gone`, 10_000, async () => {
      const stat = await readFile(`/proc/${pid}/stat`, "utf8").catch(() => ") Z");
      return stat.includes(") Z") ? true : null;
    });
  const pidIn = (name: string) =>
    until("the hook runs", 20_000, async () => (await read(name)).trim() || null);
  const HANGS = 'sleep 60 & echo $! >"$0"; wait';

  test("it gets the arguments of a Patroni callback, and the change in its environment", async () => {
    const prints = `printf '%s\\n' "$@" "$OUTLAST_WORKLOAD" $OUTLAST_SITE $OUTLAST_OLD_ROLE $OUTLAST_NEW_ROLE $OUTLAST_EPOCH >"$0"`;
    assert.equal(await script(prints, "arguments")(CHANGE, never), null);
    assert.deepEqual((await read("arguments")).trim().split("\n"), [
      "on_role_change",
      "primary",
      CHANGE.workload,
      CHANGE.workload,
      "london",
      "replica",
      "primary",
      "8",
    ]);
  });

  test("its error output goes to the log, and neither that nor its arguments to status", async () => {
    const log = recordingLog();
    const failure = await script("echo token-123 >&2; exit 3", "none", 20_000, log)(CHANGE, never);
    assert.equal(failure, "sh exited with code 3");
    assert.match(log.warnings.join(), /token-123/);
  });

  test("a missing program is a failure", async () => {
    const command = [join(directory, "missing")];
    const run = hookRunner({ kind: "command", command, timeoutMs: 1_000 }, clock, recordingLog());
    assert.match((await run(CHANGE, never)) ?? "", /missing could not be started/);
  });

  test("the timeout kills its children too", async () => {
    assert.match(
      (await script(HANGS, "timeout", 2_000)(CHANGE, never)) ?? "",
      /within 2000 ms and was killed/,
    );
    await untilGone(await pidIn("timeout"));
  });

  test("an agent that stops kills a running hook", async () => {
    const log = recordingLog();
    const queue = startHookQueue(script(HANGS, "stop", 60_000), newProblemBoard(log), log);
    queue.add(CHANGE);
    const pid = await pidIn("stop");
    await queue[Symbol.asyncDispose]();
    await untilGone(pid);
  });
});

describe("a webhook", () => {
  /** Answers each request with the next status code; 0: never answers. */
  async function deliver(codes: number[], timeoutMs = 20_000) {
    const received: unknown[] = [];
    const server = createServer((request, response) => {
      void json(request).then((body) => {
        received.push([request.method, request.url, request.headers.authorization, body]);
        const code = codes.shift() ?? 0;
        if (code !== 0) response.writeHead(code, { location: "/elsewhere" }).end();
      });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const url = `http://user:secret@${host}/secret?key=secret`;
    const run = hookRunner(
      { kind: "url", url, timeoutMs },
      { ...clock, sleep: async () => undefined },
      recordingLog(),
    );
    const failure = await run(CHANGE, never);
    server.close().closeAllConnections();
    return { received, failure: failure?.replace(host, "HOST") ?? null };
  }

  test("it is posted as JSON, and retried after a transient failure", async () => {
    const request = ["POST", "/secret?key=secret", `Basic ${btoa("user:secret")}`, CHANGE];
    assert.deepEqual(await deliver([503, 429, 204]), {
      received: [request, request, request],
      failure: null,
    });
  });

  test("attempts are bounded, and a failure names only the origin", async () => {
    assert.equal((await deliver([500, 500, 500, 200])).failure, "POST to http://HOST: HTTP 500 (attempt 3)");
    assert.equal(
      (await deliver([], 100)).failure,
      "POST to http://HOST: no response within 100 ms (attempt 3)",
    );
  });

  test("a refusal is not retried, and a redirect is not followed", async () => {
    assert.equal((await deliver([403, 200])).failure, "POST to http://HOST: HTTP 403 (attempt 1)");
    assert.equal((await deliver([307, 200])).failure, "POST to http://HOST: HTTP 307 (attempt 1)");
  });
});

describe("the queue", () => {
  test("hooks run one at a time and in order; if too many wait, the oldest are skipped", async () => {
    const log = recordingLog();
    const first = Promise.withResolvers<null>();
    const ran: (number | null)[] = [];
    const run = async ({ epoch }: RoleChange) => (ran.push(epoch), await first.promise);
    await using queue = startHookQueue(run, newProblemBoard(log), log);
    const epochs = Array.from({ length: QUEUED_HOOKS_MAX + 3 }, (_, index) => index);
    for (const epoch of epochs) queue.add({ ...CHANGE, epoch });
    assert.deepEqual(ran, [0]);
    first.resolve(null);
    await until("all have run", 10_000, () => ran[QUEUED_HOOKS_MAX] ?? null);
    assert.deepEqual(ran, [0, ...epochs.slice(3)]);
    assert.equal(log.warnings.length, 2);
  });

  test("a failure is a warning until the next success", async () => {
    const log = recordingLog();
    const problems = newProblemBoard(log);
    await using queue = startHookQueue(async ({ epoch }) => (epoch === 8 ? "it broke" : null), problems, log);
    queue.add(CHANGE);
    const { code, severity, what } = await until("a problem", 10_000, () => problems.all()[0] ?? null);
    assert.deepEqual([code, severity], ["HOOK_FAILED", "warning"]);
    assert.match(what, /replica to primary, epoch 8.*it broke/);
    queue.add({ ...CHANGE, epoch: 9 });
    await until("no problem", 10_000, () => (problems.all().length === 0 ? true : null));
  });
});
