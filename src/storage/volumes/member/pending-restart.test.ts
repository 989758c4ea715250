import assert from "node:assert/strict";
import { test } from "node:test";
import type { VolumeHostTask } from "./host-task.ts";
import { pendingRestartProblems, volumeHostSettings } from "./pending-restart.ts";

const rome = { name: "rome", host: "192.0.2.2", port: 7410 };
const copies = { everyMs: 2_000, site: "paris", others: [rome] };
const STARTED: VolumeHostTask = {
  folder: "/member",
  name: "data",
  bytes: 1,
  listen: { host: "192.0.2.1", port: 7410 },
  other: rome,
  copies,
  secretFile: "/secret",
  engine: { argv: ["redis-server"], env: {} },
  engineAddress: { host: "192.0.2.1", port: 6379 },
};

function pending(change: Partial<VolumeHostTask>, isRunning = true): string | undefined {
  const sent = JSON.stringify(volumeHostSettings(STARTED, isRunning));
  return pendingRestartProblems(JSON.parse(sent), { ...STARTED, ...change })[0]?.what.split(": ")[1];
}

test("each changed setting is named, and a changed command only while the old one runs", () => {
  const engine = { argv: ["redis-server", "--appendfsync", "always"], env: {} };
  assert.equal(pending({}), undefined);
  assert.equal(pending({ engine }), "the application's command");
  assert.equal(pending({ engine }, false), undefined);
  assert.equal(
    pending({ engine: { ...STARTED.engine, stopSignal: "SIGINT" } }),
    "the application's stop signal",
  );
  assert.equal(
    pending({ engineAddress: { host: "192.0.2.1", port: 6380 } }, false),
    "the application's port",
  );
  assert.equal(
    pending({ copies: { ...copies, everyMs: 1_000, others: [rome, { ...rome, name: "oslo" }] } }),
    "the snapshot interval, the list of data sites",
  );
});

test("a volume host that reports no settings is too old", () => {
  assert.match(pendingRestartProblems(undefined, STARTED)[0]?.what ?? "", /older than 0\.1\.0/);
});
