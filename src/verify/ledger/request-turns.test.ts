import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import { requestTurns } from "./request-turns.ts";

test("busy connections do not keep new ones waiting in the accept queue", async () => {
  const [busyClients, newClients] = [40, 30];
  let [accepted, served] = [0, 0];
  await using server = createServer((socket) => {
    accepted += 1;
    socket.end();
  });
  const nextTurn = requestTurns(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  for (let i = 0; i < newClients; i += 1)
    connect((server.address() as AddressInfo).port, "127.0.0.1").resume();
  const isDone = () => accepted === newClients;
  const keepRequesting = async () => {
    for (await nextTurn(); !isDone(); await nextTurn()) served += 1;
  };
  await Promise.all(Array.from({ length: busyClients }, keepRequesting));
  assert.ok(served <= busyClients + 2 * newClients, `${served} requests were served first`);
});
