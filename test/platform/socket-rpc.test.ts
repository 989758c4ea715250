// Calls a server on another thread, which keeps running while this one is stalled.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempDisposable } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { callSocketRpc } from "../../src/platform/protocols/rpc/socket-rpc.ts";

const SERVER = `const { parentPort, workerData } = require("node:worker_threads");
import(workerData.module)
  .then(({ serveSocketRpc }) => serveSocketRpc(workerData.path, { echo: async (input) => input }))
  .then(() => parentPort.postMessage("listening"));`;
/** Longer than a server keeps an idle connection by default. */
const STALL_MS = createServer().keepAliveTimeout + 2_000;

test("a call succeeds after the caller was stalled with an idle connection", async (t) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-rpc-"));
  const path = join(directory.path, "socket");
  const module = import.meta.resolve("../../src/platform/protocols/rpc/socket-rpc.ts");
  const server = new Worker(SERVER, { eval: true, workerData: { module, path } });
  t.after(() => server.terminate());
  await once(server, "message");
  const echo = (input: number) =>
    callSocketRpc<{ echo: { input: number; output: number } }, "echo">(path, "echo", input, {
      withinMs: null,
    });
  assert.equal(await echo(1), 1);
  await new Promise(setImmediate); // The connection returns to its pool.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
  assert.equal(await echo(2), 2);
});
