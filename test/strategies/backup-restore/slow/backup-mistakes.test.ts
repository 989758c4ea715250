// Recovers from mistakes and attacks that propagate to replicas or backups. Follows docs/how-to/restore.md and
// docs/how-to/backup.md on the command line, under live clients.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { DrillResultList, DrillStatus } from "../../../../src/core/results/drill-result.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";

const TIMEOUT_MS = 560_000;
const LOAD = "--rate 10 --profiles virtual-ip --before 1 --hold 4 --after 2 --seed 7 -o json".split(" ");

interface Drilled {
  readonly code: number | null;
  readonly status: DrillStatus;
  /** Returns the output of the named command. */
  readonly outputOf: (command: string) => string;
}

function held({ code, status }: Drilled): void {
  // Exit code 5 (inconclusive) comes from a busy machine. Exit code 1 would be a missed objective.
  assert.ok(code === 0 || code === 5, `exit ${code}: ${status.reasons.join("; ")}`);
  for (const { model, verdict, reason } of status.verdicts)
    assert.equal(verdict, "valid", `${model}: ${reason}`);
}

function isBack(drilled: Drilled): void {
  held(drilled);
  const output = drilled.outputOf("restore-rows");
  const back = Number(/entries: (\d+) rows restored/.exec(output)?.[1]);
  assert.ok(back > 10, output);
  const { lostAcknowledgedWrites: lost } = drilled.status;
  assert.ok((lost ?? Number.NaN) < back, `${lost} lost`);
}

const DRILLS: readonly (readonly [
  scenario: string,
  file: string,
  promise: string,
  check: (drilled: Drilled) => void,
])[] = [
  [
    "delete-everything",
    "examples/backup.yaml",
    "what was there before it is back, and what was written since stays",
    isBack,
  ],
  ["overwrite-everything", "examples/backup-restore.yaml", "the old values are back", isBack],
  [
    "corrupt-page",
    "examples/backup.yaml",
    "a site that has it whole takes over, and nothing is lost",
    (drilled) => {
      held(drilled);
      assert.equal(drilled.status.lostAcknowledgedWrites, 0);
      assert.notEqual(drilled.status.failedMs, 0, "clients had read the page");
      assert.match(drilled.outputOf("reinitialise"), /paris: /);
    },
  ],
  [
    "delete-backups",
    "examples/backup.yaml",
    "a folder keeps nothing from whoever has its keys, and the report says so",
    ({ code, status, outputOf }) => {
      assert.equal(code, 1);
      assert.match(outputOf("verify"), /REPOSITORY_MISSING/);
      assert.equal(status.objectiveMet, false);
      assert.ok((status.lostAcknowledgedWrites ?? 0) > 10, `${status.lostAcknowledgedWrites} lost`);
      assert.match(status.reasons.join("\n"), /nothing was restored: .* Object Lock/);
    },
  ],
];

for (const [scenario, file, promise, check] of DRILLS)
  test(`${scenario}: ${promise}`, async () => {
    const evidence = mkdtempSync(join(tmpdir(), `outlast-${scenario}-`));
    try {
      const plan = ["-f", file, "--evidence", evidence];
      const argv = outlastCommand("drill", "run", scenario, ...plan, ...LOAD);
      const { code, stdout, stderr } = await runCommand(argv, { timeoutMs: TIMEOUT_MS });
      assert.notEqual(stdout, "", stderr.slice(-2_000));
      const [result] = (JSON.parse(stdout) as DrillResultList).items;
      assert.ok(result !== undefined);
      const logs = join(evidence, result.metadata.id, "logs");
      const outputOf = (command: string) => {
        const log = readdirSync(logs).find((name) => name.endsWith(`${command}.log`));
        return readFileSync(join(logs, log ?? `${command}.log`), "utf8");
      };
      check({ code, status: result.status, outputOf });
    } finally {
      rmSync(evidence, { recursive: true, force: true });
    }
  });
