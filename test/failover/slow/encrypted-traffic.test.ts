// Runs user databases at sites with certificates. Traffic between the sites is encrypted, and a client that
// impersonates an agent is refused.
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";

const LAB = "encrypted-rows";
const SENDERS = fileURLToPath(new URL("../../verify/lab/wal-senders.ts", import.meta.url));

test("a lab's replication is encrypted by default", async () => {
  const outlast = (...args: string[]) => runCommand(outlastCommand(...args), { timeoutMs: 120_000 });
  const inside = (...args: string[]) => outlast("lab", "exec", "--lab", LAB, ...args);
  try {
    const up = await outlast("lab", "up", "--lab", LAB, "-f", "examples/postgresql-yours.yaml");
    assert.equal(up.code, 0, up.stderr);
    let output = "";
    const served = await until("it serves as promised", 60_000, async () => {
      const { code, stdout, stderr } = await inside("paris", "--", "outlast", "status");
      output = `${code}: ${stdout}${stderr}`;
      return code === 0 ? true : null;
    }).catch(() => false);
    assert.ok(served, output);
    const commandResult = await inside("paris", "--", process.execPath, SENDERS);
    assert.deepEqual(
      JSON.parse(commandResult.stdout || "null"),
      { encrypted: 2, clear: 0 },
      commandResult.stderr,
    );
  } finally {
    await outlast("lab", "down", "--lab", LAB);
  }
});
