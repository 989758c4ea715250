// Runs the demo as a new user would, and compares its output with the tutorial's transcript.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { sameInEveryRun, storyOf } from "../../../../scripts/transcript-lines.ts";
import { listEvidence } from "../../../../src/verify/evidence/load-evidence.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";

const golden = readFileSync("test/cli/golden/demo.txt", "utf8");

const LINES_MAX = 40;
/** `npm run` prints the script's name and command between two blank lines. */
const LINES_OF_NPM = 4;

test("the demo matches the tutorial's transcript, fits in 40 lines, loses no data and keeps its evidence", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "outlast-demo-"));
  try {
    const finished = await runCommand(outlastCommand("demo", "--evidence", join(root, "evidence")), {
      timeoutMs: 200_000,
      env: { NO_COLOR: "1" },
    });
    // Exit code 5 (inconclusive) comes from a busy machine. Exit code 1 would be a missed objective.
    assert.ok(
      finished.code === 0 || finished.code === 5,
      `exit ${finished.code}\n${finished.stderr.slice(-4_000)}`,
    );
    const output = finished.stderr + finished.stdout;
    t.diagnostic(output);
    assert.ok(LINES_OF_NPM + output.trimEnd().split("\n").length <= LINES_MAX, output);
    assert.doesNotMatch(output, /hold the fault longer/);
    for (const act of output.split(/^Act /m).slice(1))
      assert.equal(/^ *([+−][\d.]+) s /m.exec(act)?.[1], "+0.00", "an act's stamps begin at its own fault");
    const story = storyOf(output).map(sameInEveryRun);
    assert.deepEqual(story, golden.trimEnd().split("\n").map(sameInEveryRun));
    const found = await listEvidence(join(root, "evidence"));
    const repeated = finished.stderr.match(/ Repeating it .*:$/gm) ?? [];
    assert.equal(found.length, 3 + repeated.length);
    for (const one of found) {
      assert.ok(one.kind === "drill");
      assert.equal(one.result.status.phase, "complete");
      assert.equal(one.result.status.lostAcknowledgedWrites, 0);
      assert.ok((one.result.status.acknowledgedWrites ?? 0) > 100);
      assert.deepEqual(
        one.result.status.verdicts.map(({ verdict }) => verdict),
        ["valid", "valid", "valid"],
      );
    }
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
});
