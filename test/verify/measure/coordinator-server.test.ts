// Tests which clients the first machine of a measurement answers, and which input it accepts.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { https, requestText } from "../../../src/platform/protocols/http/request.ts";
import { pskClientOptions } from "../../../src/platform/protocols/tcp/tls-psk.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { newId, newToken } from "../../../src/platform/runtime/random.ts";
import {
  type MeasurementCoordinator,
  startCoordinator,
} from "../../../src/verify/sites/external/locations/coordinator.ts";
import { coordinatorClient } from "../../../src/verify/sites/external/locations/coordinator-client.ts";
import { HISTORY_CONTENT_TYPE } from "../../../src/verify/sites/external/locations/messages.ts";
import { NET } from "../../support/loopback.ts";

const HOST = `127.${NET}.77.1`;
const token = newToken();
let root: string;
let first: MeasurementCoordinator;
let port = 0;

before(async () => {
  root = mkdtempSync(join(tmpdir(), "outlast-listener-"));
  first = await startCoordinator({
    address: { host: HOST, port: 0 },
    token,
    version: "1.2.3",
    settings: {
      target: "memory://shared",
      run: "r1",
      location: "here",
      clients: ["pool"],
      ratePerSecond: 1,
      deadlineMs: 100,
      seed: 1,
      replicas: [],
      application: null,
      asked: { recoveryTimeMs: null, loss: null, consistency: null },
    },
    waitMs: 10,
    clock: systemClock,
    onProgress: () => undefined,
    onJoinable: (address) => {
      port = address.port;
    },
  });
  await first.openForJoining({ historyPath: join(root, "history.jsonl"), originNs: systemClock.nowNs() });
});
after(async () => {
  await first.collectHistories(AbortSignal.timeout(1_000));
  await first[Symbol.asyncDispose]();
  await removeTree(root);
});

async function ask(path: string, body: string | null, headers: Readonly<Record<string, string>> = {}) {
  const { status, text } = await requestText(
    `https://${HOST}:${port}${path}`,
    {
      agent: new https.Agent(pskClientOptions(Buffer.from(token))),
      headers: { "content-type": "application/json", ...headers },
      ...(body === null ? {} : { method: "POST", body }),
    },
    Infinity,
  );
  return { status, text, code: /"code":"([A-Z_]+)"/.exec(text)?.[1] ?? null };
}
const joining = (location: string) => JSON.stringify({ place: location, version: "1.2.9", attempt: newId() });

test("only a TLS client with the token gets a response", async ({ signal }) => {
  const timeWith = (key: string) => coordinatorClient({ host: HOST, port }, key).time(signal);
  assert.equal((await timeWith(token)).kind, "done");
  const wrong = await timeWith(newToken());
  assert.equal(wrong.kind === "failed" && wrong.failure.code, "WRONG_TOKEN");
  const options = { headers: { authorization: `Bearer ${token}` }, rejectUnauthorized: false };
  for (const scheme of ["http", "https"])
    await assert.rejects(requestText(`${scheme}://${HOST}:${port}/v1/time`, options, Infinity), scheme);
});

test("unknown or malformed requests are refused, and leave no files", async () => {
  assert.equal((await ask("/v1/join", joining("../rome"))).code, "NOT_UNDERSTOOD");
  assert.equal((await ask("/v1/join", joining("rome").replace("}", ',"more":1}'))).code, "NOT_UNDERSTOOD");
  assert.equal((await ask("/v1/join", JSON.stringify({ place: "x".repeat(5_000) }))).status, 413);
  const word = JSON.stringify({ place: "rome", word: "fault", atNs: 5, by: "key" });
  assert.equal((await ask("/v1/told", word)).code, "NOT_JOINED");
  assert.equal((await ask("/v1/told", word.replace("fault", "end"))).code, "NOT_UNDERSTOOD");
  const history = { "content-type": HISTORY_CONTENT_TYPE };
  assert.equal((await ask("/v1/history/rome", "{}\n", history)).code, "NOT_JOINED");

  assert.equal((await ask("/v1/join", joining("rome"))).status, 200);
  const header = (location: string) =>
    `${JSON.stringify({ history: "outlast/v1", origin: "", uncertaintyNs: 0, meta: { joined: { place: location, run: "r1" } } })}\n`;
  const clock = `${JSON.stringify({ mark: "event", at: 1, name: "clock", detail: { offsetNs: 0, uncertaintyNs: 1 } })}\n`;
  const read = (region: string) =>
    `${JSON.stringify({ process: 0, region, op: "read", invoked: 1, outcome: "unknown" })}\n`;
  for (const [text, code] of [
    ["no history\n", "HISTORY_INVALID"],
    [header("rome"), "HISTORY_REFUSED"],
    [header("oslo") + clock, "HISTORY_REFUSED"],
    [header("rome") + clock + read("here"), "HISTORY_REFUSED"],
  ] as const)
    assert.equal((await ask("/v1/history/rome", text, history)).code, code, text);
  assert.deepEqual(readdirSync(join(root, "joined")), ["rome.json"]);
  assert.equal((await ask("/v1/history/rome", header("rome") + clock + read("rome"), history)).status, 200);
  assert.deepEqual(readdirSync(join(root, "joined")), ["rome.json", "rome.jsonl"]);
});
