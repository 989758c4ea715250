// The health endpoints: status codes for each state of a site, the lag limit, and the HTTP that load balancers send.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { describe, test } from "node:test";
import {
  healthResponse,
  parseLagBytes,
  type HealthCheckInputs,
} from "../../../src/failover/agent/health/checks.ts";
import { HEALTH_CONNECTIONS_MAX, startHealthServer } from "../../../src/failover/agent/health/server.ts";
import { replayLagMeter } from "../../../src/failover/agent/health/health-endpoints.ts";
import { newProblemBoard } from "../../../src/failover/agent/readiness/problem-board.ts";
import type { AgentStatus } from "../../../src/core/api/agent.ts";
import type { SiteHealthReport } from "../../../src/core/routing/health.ts";
import type { Reading } from "../../../src/core/outcome.ts";
import type { MemberObservation } from "../../../src/engines/contracts/engine.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { until } from "../../support/until.ts";
import { withEpochRecord, siteResponse } from "../status/example-responses.ts";
import type { SiteResponse } from "../../../src/failover/status/site-response.ts";
import { NET } from "../../support/loopback.ts";

function healthOf(
  { status, report }: SiteResponse,
  reported: Partial<SiteHealthReport> = {},
): HealthCheckInputs {
  assert.ok(status.kind === "known" && report.kind === "known");
  const fullReport = { ...report.value, ableToRead: true, ...reported };
  return { status: status.value, report: fullReport, primaryTakesReaders: true, lagBytes: null };
}
const PRIMARY = healthOf(siteResponse("paris"));
const STANDBY = healthOf(siteResponse("london"));

function codeOf(url: string, health: HealthCheckInputs): number {
  const { pathname, searchParams } = new URL(url, "http://site");
  return healthResponse(pathname, searchParams, health).code;
}

describe("status codes", () => {
  const WRITERS = ["/", "/primary", "/primary/", "/master", "/leader", "/read-write"];
  const READERS = ["/read-only", "/readiness"];
  const SYNC = ["/sync", "/synchronous", "/quorum"];
  const READ_SYNC = ["/read-only-sync", "/read-only-quorum"];
  const ASYNC = ["/async", "/asynchronous"];
  const ALIVE = ["/health", "/liveness"];
  const NEVER = ["/standby-leader", "/v1/workflows", "/replica?tag_zone=a", "/replica?replication_state=x"];
  const ALL = [...WRITERS, "/replica", ...READERS, ...SYNC, ...READ_SYNC, ...ASYNC, ...ALIVE, ...NEVER];
  const down = healthOf(siteResponse("london", { role: "down" }), { ableToRead: false });
  const silent = { kind: "unknown", reason: "password hunter2 rejected", sinceMs: 0 } as const;
  const stopped = {
    ...down,
    status: { ...down.status, member: { ...down.status.member, observed: silent } },
  };
  const hung = { code: "SERVER_HUNG", severity: "blocking", cause: "", remedy: "" } as const;
  const hangs = { readiness: { ageMs: 0, problems: [hung] } };
  const CASES: readonly (readonly [string, HealthCheckInputs, readonly string[]])[] = [
    ["a primary", PRIMARY, [...WRITERS, ...READERS, ...READ_SYNC, ...ALIVE]],
    [
      "a primary that takes no readers",
      { ...PRIMARY, primaryTakesReaders: false },
      [...WRITERS, "/readiness", ...ALIVE],
    ],
    ["a primary with a closed fence", healthOf(siteResponse("paris", { fenceOpenFor: null })), ALIVE],
    ["a primary that cannot commit", healthOf(siteResponse("paris"), { ableToCommit: false }), ["/liveness"]],
    [
      "a standby that is busy replaying WAL",
      healthOf(siteResponse("london", { role: "down" })),
      ["/replica", ...READERS, ...SYNC, ...READ_SYNC, ...ALIVE],
    ],
    ["a synchronous standby", STANDBY, ["/replica", ...READERS, ...SYNC, ...READ_SYNC, ...ALIVE]],
    [
      "a standby outside the synchronous set",
      healthOf(siteResponse("london", withEpochRecord({ standbys: ["frankfurt"] }))),
      ["/replica", ...READERS, ...ASYNC, ...ALIVE],
    ],
    [
      "a standby of an asynchronous plan",
      healthOf(siteResponse("london", withEpochRecord({ acknowledgements: 0 }))),
      ["/replica", ...READERS, ...ASYNC, ...ALIVE],
    ],
    ["a standby that refuses readers", healthOf(siteResponse("london"), { ableToRead: false }), ALIVE],
    [
      "a standby whose postmaster hangs",
      healthOf(siteResponse("london", hangs), { ableToRead: false }),
      ["/liveness"],
    ],
    ["a stopped database", stopped, ["/liveness"]],
  ];
  for (const [name, health, expected] of CASES)
    test(name, () => {
      assert.deepEqual(
        ALL.filter((url) => codeOf(url, health) === 200),
        expected,
      );
    });

  test("the body repeats no message from the database", () => {
    assert.doesNotMatch(JSON.stringify(healthResponse("/health", new URLSearchParams(), stopped)), /hunter2/);
  });
});

describe("lag", () => {
  test("limits have PostgreSQL's units", () => {
    const sizes = ["0", "1048576", "1024kB", "1 MB", "1.5GB", "", "-1", "1mb", "10s", "1e3"];
    const bytes = [0, 2 ** 20, 2 ** 20, 2 ** 20, 1.5 * 2 ** 30, null, null, null, null, null];
    assert.deepEqual(sizes.map(parseLagBytes), bytes);
  });

  test("only a known lag within a valid limit passes", () => {
    for (const path of ["/replica", "/read-only", "/sync", "/readiness"]) {
      const codes = [1_024, 1_025, null].map((lagBytes) =>
        codeOf(`${path}?lag=1kB`, { ...STANDBY, lagBytes }),
      );
      assert.deepEqual(codes, [200, 503, 503], path);
      assert.equal(codeOf(`${path}?lag=much`, { ...STANDBY, lagBytes: 0 }), 503);
    }
    assert.equal(codeOf("/read-only?lag=0", PRIMARY), 200);
  });

  function meter(primary: AgentStatus | null, own: AgentStatus = STANDBY.status) {
    const queriedSites: string[] = [];
    const time = { nowMs: 0 };
    const replication = { flushed: 700, replayed: 500, heard: { position: 700, ageMs: 0 } };
    const measure = replayLagMeter({
      status: () => own,
      observed: () => ({ kind: "known", value: { replication }, atMs: 0 }) as Reading<MemberObservation>,
      fetchSiteStatus: async (name) => (queriedSites.push(name), primary),
      clock: { ...clock, nowMs: () => time.nowMs },
    });
    return { measure, queriedSites, time };
  }

  test("it is the distance from the replay position to the primary's position, requested once a second", async () => {
    const { measure, queriedSites, time } = meter(PRIMARY.status);
    assert.deepEqual(await Promise.all([measure(), measure()]), [400, 400]);
    time.nowMs = 1_000;
    await measure();
    assert.deepEqual(queriedSites, ["paris", "paris"]);
  });

  test("it is unknown without a serving primary of this epoch, and where positions are not bytes", async () => {
    const mariadb = { ...STANDBY.status, engine: { ...STANDBY.status.engine, kind: "mariadb" } };
    assert.equal(await meter(null).measure(), null);
    assert.equal(await meter(healthOf(siteResponse("paris", { fenceOpenFor: 6 })).status).measure(), null);
    assert.equal(await meter(PRIMARY.status, mariadb).measure(), null);
  });
});

describe("the port", () => {
  const address = `127.${NET}.1.1`;
  const port = 8_008;
  const log = { info: () => undefined, warning: () => undefined };
  const open = (problems = newProblemBoard(log)) =>
    startHealthServer({
      address,
      port,
      answer: async (path, query) => healthResponse(path, query, PRIMARY),
      problems,
      clock,
      log,
    });
  function send(requestLine: string): Promise<string> {
    const socket = connect(port, address);
    socket.write(`${requestLine}\r\n\r\n`);
    return text(socket);
  }

  test("GET, HEAD and OPTIONS need no Host header, and only GET has a body", async () => {
    await using _port = await open();
    for (const version of ["1.0", "1.1"])
      for (const method of ["GET", "HEAD", "OPTIONS"]) {
        const [head = "", body] = (await send(`${method} /primary HTTP/${version}`)).split("\r\n\r\n");
        assert.match(head, /^HTTP\/1\.1 200 /);
        assert.equal(body, method === "GET" ? '{"site":"paris","role":"primary","epoch":7}\n' : "");
        assert.match(await send(`${method} /replica?lag=1MB HTTP/${version}`), /^HTTP\/1\.1 503 /);
      }
    assert.match(await send("POST /primary HTTP/1.0"), /^HTTP\/1\.1 405 /);
    assert.match(await send("no request"), /^HTTP\/1\.1 400 /);
  });

  test("idle connections are bounded and do not keep a check out", async () => {
    await using _port = await open();
    const idle = [];
    for (let count = 0; count < HEALTH_CONNECTIONS_MAX + 10; count += 1) {
      const socket = connect(port, address).resume();
      idle.push(socket);
      await once(socket, "connect");
    }
    assert.match(await send("GET /primary HTTP/1.0"), /^HTTP\/1\.1 200 /);
    await Promise.all(
      idle.slice(0, 11).map(async (socket) => socket.closed || (await once(socket, "close"))),
    );
    await send("GET /liveness HTTP/1.0");
    assert.equal(idle[12]?.closed, false, "the others were evicted, and had not merely expired");
  });

  test("a port in use is a problem until it is free", async () => {
    const other = createServer();
    await once(other.listen(port, address), "listening");
    const problems = newProblemBoard(log);
    await using _port = await open(problems);
    const found = problems.all().map(({ code, severity = "failing" }) => [code, severity]);
    other.close();
    assert.deepEqual(found, [["HEALTH_PORT_UNAVAILABLE", "failing"]]);
    await until("the problem clears", 20_000, () => (problems.all().length === 0 ? true : null));
    assert.match(await send("GET / HTTP/1.0"), /^HTTP\/1\.1 200 /);
  });
});
