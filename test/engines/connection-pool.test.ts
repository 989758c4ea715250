// Tests the connection pool on loopback, with a fake member that sends one byte when a connection is ready.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { after, before, test } from "node:test";
import { done } from "../../src/core/outcome.ts";
import { startConnectionPool } from "../../src/engines/shared/connection-pool.ts";

const accepted: Socket[] = [];
let greets = true;
/** The member keeps real time when a test stops the timers of the pool. */
const setRealTimeout = setTimeout;
const greet = (socket: Socket) => setRealTimeout(() => socket.write("!"), 10);
const server = createServer((socket) => {
  socket.on("error", () => undefined);
  accepted.push(socket);
  if (greets) greet(socket);
});
before(() => once(server.listen(0, "127.0.0.1"), "listening"));
after(() => {
  for (const socket of accepted) socket.destroy();
  server.close();
});

function pool() {
  let [dialling, most] = [0, 0];
  const started = startConnectionPool<Socket>({
    where: "a member",
    connectionsMax: 40,
    async dial(socket) {
      dialling += 1;
      most = Math.max(most, dialling);
      try {
        socket.connect((server.address() as AddressInfo).port, "127.0.0.1");
        const closed = once(socket, "close").then(() => Promise.reject(new Error("closed")));
        await Promise.race([once(socket, "data"), closed]);
        closed.catch(() => undefined);
        return socket;
      } finally {
        dialling -= 1;
      }
    },
  });
  const call = (signal = AbortSignal.timeout(5_000)) => started.use(async () => done("answered"), signal);
  return { started, call, most: () => most };
}

test("a burst of calls is served by few connections, of which few are dialled at once", async (t) => {
  // The pool stops counting a dial after 100 ms, and on a busy machine any dial may take that long.
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { started, call, most } = pool();
  await using _ = started;
  const seen = accepted.length;
  const answers = await Promise.all(Array.from({ length: 40 }, () => call()));
  assert.ok(answers.every(({ kind }) => kind === "done"));
  assert.equal(most(), 4);
  assert.ok(accepted.length - seen < 12, `${accepted.length - seen} connections`);
});

test("connection attempts that hang do not block other calls for long", async () => {
  const { started, call } = pool();
  await using _ = started;
  greets = false;
  const outcomes = await Promise.all(Array.from({ length: 8 }, () => call(AbortSignal.timeout(30))));
  assert.ok(outcomes.every((each) => each.kind === "failed" && each.failure.code === "NO_CONNECTION"));
  greets = true;
  assert.equal((await call(AbortSignal.timeout(2_000))).kind, "done");
});

/** Queues named calls for one connection, behind a call that holds it until `release`. */
function busyPool(newestFirstIfOverloaded: boolean) {
  const started = startConnectionPool({
    where: "a member",
    connectionsMax: 1,
    newestFirstIfOverloaded,
    dial: async () => null,
  });
  const served: string[] = [];
  const call = (name: string, signal = new AbortController().signal) =>
    started.use(async () => done(served.push(name)), signal);
  async function whileBusy(enqueue: () => Promise<unknown>[]): Promise<string[]> {
    const [isRunning, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const holding = started.use(async () => {
      isRunning.resolve();
      return done(await release.promise);
    }, new AbortController().signal);
    await isRunning.promise;
    const calls = enqueue();
    release.resolve();
    await Promise.all([holding, ...calls]);
    return served.splice(0);
  }
  const withTimeout = () => {
    const deadline = new AbortController();
    const calls = [call("late", deadline.signal), call("old"), call("new")];
    deadline.abort();
    return calls;
  };
  return { started, whileBusy, withTimeout, withoutTimeout: () => [call("old"), call("new")] };
}

test("after a queued call has timed out, the newest call is served first until the queue is empty", async () => {
  const { started, whileBusy, withTimeout, withoutTimeout } = busyPool(true);
  await using _ = started;
  assert.deepEqual(await whileBusy(withoutTimeout), ["old", "new"]);
  assert.deepEqual(await whileBusy(withTimeout), ["new", "old"]);
  assert.deepEqual(await whileBusy(withoutTimeout), ["old", "new"]);
});

test("by default, calls are always served in order of arrival", async () => {
  const { started, whileBusy, withTimeout } = busyPool(false);
  await using _ = started;
  assert.deepEqual(await whileBusy(withTimeout), ["old", "new"]);
});
