// Tests that a request is sent only once, whatever happens to its connection.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ledgerHttpRequest } from "../../../src/verify/load/classify-http.ts";
import { startHttpConnections } from "../../../src/verify/load/http-connections.ts";
import { virtualIpAddressing } from "../../../src/verify/load/resolved-address.ts";
import { startHttpProfile } from "../../../src/verify/load/profiles/http.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { NET } from "../../support/loopback.ts";

const HOST = `127.${NET}.66.1`;
const OK = '{"term":1}';
const TIMED_OUT = { outcome: "unknown", error: "DEADLINE" };
const answer = (more = "") =>
  `HTTP/1.1 201 Created\r\ncontent-type: application/json\r\ncontent-length: ${OK.length}\r\n${more}\r\n${OK}`;

/** Counts the requests by the id in their body; `react` is called for each. */
async function withServer(
  react: (socket: Socket, count: number) => void,
  use: (port: number, seen: ReadonlyMap<string, number>) => Promise<void>,
): Promise<void> {
  const seen = new Map<string, number>();
  const sockets = new Set<Socket>();
  let count = 0;
  const server: Server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => undefined);
    let text = "";
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString();
      for (
        let found = /\{"id":"([^"]+)"\}/.exec(text);
        found !== null;
        found = /\{"id":"([^"]+)"\}/.exec(text)
      ) {
        text = text.slice(found.index + found[0].length);
        const id = found[1] ?? "";
        seen.set(id, (seen.get(id) ?? 0) + 1);
        count += 1;
        react(socket, count);
      }
    });
  });
  server.listen(0, HOST);
  await once(server, "listening");
  const bound = server.address();
  try {
    await use(typeof bound === "object" && bound !== null ? bound.port : 0, seen);
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
}

const send = async (port: number, count: number, deadlineMs: number) => {
  await using profile = startHttpProfile(port, systemClock, () => virtualIpAddressing(HOST));
  const results = [];
  for (let i = 0; i < count; i += 1)
    results.push(await profile.send({ op: "append", id: `entry-${i}` }, systemClock.nowMs() + deadlineMs));
  await systemClock.sleep(300); // a repeated request would arrive now
  return results;
};

test("a reset during the request: unknown, and sent once", () =>
  withServer(
    (socket) => socket.resetAndDestroy(),
    async (port, seen) => {
      const results = await send(port, 5, 2_000);
      assert.deepEqual(new Set(results.map(({ outcome }) => outcome)), new Set(["unknown"]));
      assert.deepEqual([...seen.values()], [1, 1, 1, 1, 1]);
    },
  ));

test("a keep-alive connection closed during every second request: unknown, and sent once", () =>
  withServer(
    (socket, count) => (count % 2 === 0 ? socket.destroy() : void socket.write(answer())),
    async (port, seen) => {
      const results = await send(port, 6, 2_000);
      assert.deepEqual(
        results.map(({ outcome }) => outcome),
        ["ok", "unknown", "ok", "unknown", "ok", "unknown"],
      );
      assert.ok([...seen.values()].every((times) => times === 1));
    },
  ));

test("a truncated response: unknown, and sent once", () =>
  withServer(
    (socket) => socket.end("HTTP/1.1 201 Created\r\ncontent-length: 10\r\n\r\n{"),
    async (port, seen) => {
      const results = await send(port, 3, 2_000);
      assert.ok(results.every(({ outcome }) => outcome === "unknown"));
      assert.deepEqual([...seen.values()], [1, 1, 1]);
    },
  ));

test("a reset, an orderly close and an invalid response are recorded with different errors", async () => {
  for (const [react, error] of [
    [(socket: Socket) => socket.resetAndDestroy(), "ECONNRESET"],
    [(socket: Socket) => socket.end(), "CONNECTION_CLOSED"],
    [(socket: Socket) => socket.write("SSH-2.0\r\n\r\n"), "BAD_ANSWER"],
  ] as const)
    await withServer(react, async (port) =>
      assert.deepEqual(await send(port, 1, 2_000), [{ outcome: "unknown", error }]),
    );
});

test("no response: unknown at the deadline, sent once, and the connection is closed later", () => {
  const closed: Promise<unknown>[] = [];
  return withServer(
    (socket) => void closed.push(once(socket, "close")),
    async (port, seen) => {
      await using profile = startHttpProfile(port, systemClock, () => virtualIpAddressing(HOST));
      for (const id of ["first", "second"]) {
        const deadlineAtMs = systemClock.nowMs() + 200;
        assert.deepEqual(await profile.send({ op: "append", id }, deadlineAtMs), TIMED_OUT);
        assert.ok(systemClock.nowMs() >= deadlineAtMs);
      }
      await Promise.all(closed);
      assert.equal(closed.length, 2);
      assert.deepEqual([...seen.values()], [1, 1]);
    },
  );
});

test("a request does not end before its deadline, even if the timer fires early", () =>
  withServer(
    () => undefined,
    async (port) => {
      const slowClock = { ...systemClock, nowMs: () => systemClock.nowMs() / 2 };
      await using connections = startHttpConnections(port, slowClock);
      const deadlineAtMs = slowClock.nowMs() + 50;
      await connections.exchange(HOST, ledgerHttpRequest({ op: "append", id: "first" }), deadlineAtMs);
      assert.ok(slowClock.nowMs() >= deadlineAtMs);
    },
  ));

test("a late response is not taken for the next request's, and its connection is reused", () => {
  const sockets: Socket[] = [];
  return withServer(
    (socket, count) => {
      sockets.push(socket);
      if (count === 2) socket.write(answer("x-outlast-site: second\r\n"));
    },
    async (port) => {
      await using connections = startHttpConnections(port, systemClock);
      const exchange = (id: string, withinMs: number) =>
        connections.exchange(HOST, ledgerHttpRequest({ op: "append", id }), systemClock.nowMs() + withinMs);
      assert.deepEqual(await exchange("first", 500), { kind: "no-answer", code: "DEADLINE" });
      await new Promise((resolve) => sockets[0]?.write(answer("x-outlast-site: first\r\n"), resolve));
      // The response is in the client's socket by now, and the next poll for I/O reads it.
      await setImmediate();
      await setImmediate();
      const second = await exchange("second", 2_000);
      assert.equal(second.kind === "answer" && second.headers["x-outlast-site"], "second");
      assert.equal(sockets[1], sockets[0]);
    },
  );
});

test("a response that closes the connection counts, and the next request uses a new connection", () =>
  withServer(
    (socket) => socket.end(answer("connection: close\r\n")),
    async (port, seen) => {
      const results = await send(port, 4, 2_000);
      assert.deepEqual(
        results,
        results.map(() => ({ outcome: "ok" })),
      );
      assert.deepEqual([...seen.values()], [1, 1, 1, 1]);
    },
  ));

test("a refused connection is a failure", async () => {
  const [result] = await send(1, 1, 1_000);
  assert.deepEqual(result, { outcome: "fail", error: "ECONNREFUSED" });
});
