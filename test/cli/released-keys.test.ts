// Tests that output, files and messages keep their released keys where the types in memory use other names.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { TunnelStatus } from "../../src/core/api/tunnel.ts";
import { failing } from "../../src/core/problem.ts";
import { readAdoptionRecord, writeAdoptionRecord } from "../../src/engines/postgresql/adoption/record.ts";
import { loadPlan } from "../../src/plan/load.ts";
import { serveSocketRpc } from "../../src/platform/protocols/rpc/socket-rpc.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { restoreResultJson } from "../../src/storage/backup/output/restore-messages.ts";
import { encodeAsyncWelcome, parseAsyncWelcome } from "../../src/storage/volumes/asynchronous/messages.ts";
import type { VolumeControlMethods } from "../../src/storage/volumes/control-socket.ts";
import { storedMeasureSettings } from "../../src/verify/sites/external/measurement.ts";
import { privateNamespaces } from "../support/private-namespaces.ts";

const directory = mkdtempSync(join(tmpdir(), "outlast-keys-"));
after(() => rmSync(directory, { recursive: true }));

/** Returns the value of `place` in each problem that the command prints. The command has no network. */
async function printedLocations(...args: string[]): Promise<unknown[]> {
  const { env, unshare } = await privateNamespaces();
  const { stdout, stderr } = await runCommand([...unshare, ...outlastCommand(...args)], {
    env,
    timeoutMs: 60_000,
  });
  assert.notEqual(stdout, "", stderr);
  assert.doesNotMatch(stdout, /"location"/);
  return (JSON.parse(stdout) as { problems: { place: unknown }[] }).problems.map(({ place }) => place);
}

test("the problems of `eastwest status` and `eastwest verify` have the key `place`", async () => {
  const planFile = "examples/east-west.yaml";
  const status: TunnelStatus = {
    network: (await loadPlan(planFile)).name,
    member: "paris",
    address: "fd00::1",
    state: "retired",
    implementation: "wireguard-go",
    publicKey: "key",
    keyCreatedAt: "2026-01-01T00:00:00.000Z",
    incarnation: "1",
    mtu: 1420,
    configuredEndpoint: null,
    rotateKeysEveryMs: 1,
    problem: { code: "TUNNEL_RETIRED", what: "retired", where: "paris", next: "restart it" },
    links: [],
  };
  await using server = createServer((_request, response) => response.end(JSON.stringify(status)));
  await once(server.listen(join(directory, "tunnel.sock")), "listening");
  for (const verb of ["status", "verify"]) {
    const locations = await printedLocations(
      "eastwest",
      verb,
      "-f",
      planFile,
      "--state",
      directory,
      "-o",
      "json",
    );
    assert.ok(locations.includes("paris"), verb);
  }
});

test("the problems of `volume status` have the key `place`", async () => {
  await using _server = await serveSocketRpc<Pick<VolumeControlMethods, "standing">>(
    join(directory, "control.sock"),
    {
      standing: async () => ({
        name: "shop",
        bytes: 2 ** 30,
        role: "follows",
        epoch: 1,
        content: "whole",
        link: "away",
        isAlone: false,
        markedBytes: 0,
        flushedAgoMs: null,
        life: { volume: "v", epochs: [], position: 0 },
        isSealed: false,
      }),
    },
  );
  assert.deepEqual(await printedLocations("volume", "status", "--folder", directory, "--json"), [null]);
});

test("the problems of a restore have the key `place`, and stay absent if there was no check", () => {
  const result = { lastWriteAt: null, databases: [], answers: [], copiedMs: 1, replayedMs: 1, start: null };
  assert.deepEqual(restoreResultJson(result), result);
  assert.deepEqual(
    restoreResultJson({ ...result, problems: [failing("RESTORED_CANNOT_START", "a", "b")] }).problems,
    [{ code: "RESTORED_CANNOT_START", severity: "failing", place: null, cause: "a", remedy: "b" }],
  );
});

test("an adoption record is stored with the keys `place` and `founded`", async () => {
  const fields = {
    home: null,
    log: null,
    system: "1",
    settings: "postgresql.conf",
    access: "pg_hba.conf",
    followed: null,
    slot: "",
    keepsUpstream: false,
    slotRemains: false,
    altered: [],
    startConf: null,
    entries: true,
    adopted: true,
    leaving: null,
  };
  const record = { ...fields, dataPath: directory, isBootstrapped: true };
  await writeAdoptionRecord(directory, record);
  assert.deepEqual(JSON.parse(readFileSync(join(directory, "adopted.json"), "utf8")), {
    ...fields,
    place: directory,
    founded: true,
  });
  assert.deepEqual(await readAdoptionRecord(directory), record);
});

test("a measurement's settings are stored with the key `place`", () => {
  const fields = {
    target: "memory://shared",
    run: "r1",
    clients: [],
    ratePerSecond: 1,
    deadlineMs: 100,
    seed: 1,
    replicas: [],
    application: null,
    asked: { recoveryTimeMs: null, loss: null, consistency: null },
  };
  assert.deepEqual(storedMeasureSettings({ ...fields, location: "rome" }), {
    measure: { ...fields, place: "rome" },
  });
});

test("a secondary lists its complete snapshots under the key `whole`", () => {
  const welcome = { completeSnapshots: ["first"] };
  assert.equal(encodeAsyncWelcome(welcome).toString(), '{"whole":["first"]}');
  assert.deepEqual(parseAsyncWelcome(encodeAsyncWelcome(welcome)), welcome);
});
