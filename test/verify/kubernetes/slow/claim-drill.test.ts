// Runs the drill of docs/how-to/replicated-claims.md.
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provideSystemTools, toolDirectories } from "../../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { saveRedisImage } from "../claims/images.ts";
import { KEPT_LOGS } from "../cluster-access.ts";

const EXAMPLE = "examples/replicated-claims";

test("Redis in its own image survives the loss of its cluster", {
  skip: process.getuid?.() !== 0 && "needs root",
}, async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-claims-"));
  t.after(() => removeTree(directory));
  const client = orThrow(await provideSystemTools(["redis-cli"], defaultCacheDirectory(), t.signal));
  const PATH = [...toolDirectories(client), process.env["PATH"]].join(":");
  const args = `drill run lose-site --kubernetes -f ${EXAMPLE}/plan.yaml --manifests ${EXAMPLE}/redis.yaml --deadline 5000 -o json`;
  const { code, stdout, stderr } = await runCommand(
    outlastCommand(
      ...args.split(" "),
      "--image",
      await saveRedisImage(directory, t.signal),
      "--evidence",
      KEPT_LOGS ?? directory,
    ),
    { env: { PATH }, inheritsEnvironment: true, timeoutMs: 1_200_000 },
  );
  assert.equal(code, 0, stderr);
  t.diagnostic(stderr);
  const { acknowledgedWrites, lostAcknowledgedWrites, clients, events } = JSON.parse(stdout).items[0].status;
  assert.partialDeepStrictEqual(clients, [
    { region: "eu-central", counted: true, outages: [{ untilHealed: false }] },
  ]);
  // That client writes once a second, and the fault is held for 44 s. The rest of the drill has no fixed length.
  assert.ok(acknowledgedWrites > 30, `${acknowledgedWrites} writes were acknowledged`);
  assert.equal(lostAcknowledgedWrites, 0);
  assert.partialDeepStrictEqual(events, [{ event: "epoch-changed", phase: "opened", primary: "frankfurt" }]);
});
