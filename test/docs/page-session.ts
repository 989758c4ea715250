// Runs a guide's `sh` blocks in one Bash session, as a reader would, and compares their output with the `text` block that follows each.
import assert from "node:assert/strict";
import { mkdtemp, readFile, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { TestContext } from "node:test";
import { readText, removeTree } from "../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, startProcess } from "../../src/platform/runtime/process.ts";
import { until } from "../support/until.ts";
import { blocksIn, matchesShownLines } from "./markdown.ts";

const BLOCK_TIMEOUT_MS = 900_000;
/** The name that the guides give their lab. */
const LAB_OPTION = "--lab clusters";

export interface PageStep {
  readonly heading: string;
  readonly script: string;
  /** Null if the page shows no output. */
  readonly expectedOutput: string | null;
}

export function stepsOf(text: string): PageStep[] {
  const blocks = blocksIn(text);
  return blocks.flatMap(({ heading, language, body }, index) => {
    const next = blocks[index + 1];
    const expectedOutput = next?.language === "text" && next.heading === heading ? next.body : null;
    return language === "sh" ? [{ heading, script: body, expectedOutput }] : [];
  });
}

/** Values that differ between runs, and what stands for them in a comparison. */
const VARIABLE_VALUES: readonly (readonly [RegExp, string])[] = [
  [/\d{4}-\d\d-\d\d[T ][\d:.]+(Z| UTC)?/g, "TIME"],
  [/\b10\.8[12]\.(\d)\.\d+\b/g, "ADDRESS-IN-CLUSTER-$1"],
  [/:3\d{4}\/UDP/g, ":NODE-PORT"],
  [/\b(shop-(?:switchover|backup|restore|restart))-\w{5}(-[0-9a-f]{8})?\b/g, "$1-SUFFIX"],
  [/\b(\d+m)?\d+(\.\d+)? ?(ms|s|m|min)\b/g, "DURATION"],
  [/[ \t]+/g, " "],
  [/^ | $/gm, ""],
];

const normalised = (text: string): string =>
  VARIABLE_VALUES.reduce((result, [pattern, name]) => result.replaceAll(pattern, name), text).trim();

export const matchesOutput = (expected: string, actual: string): boolean =>
  matchesShownLines(normalised(expected).split("\n"), normalised(actual).split("\n"));

/**
 * Runs the page in a directory that resembles a clone, except the blocks for which `isSkipped` is true. A failing command ends the test.
 * Different output fails only that block's subtest, so that one run reports every difference. `afterwards` gets the name of the
 * page's lab, before that is removed.
 */
export async function followPage(
  t: TestContext,
  path: string,
  isSkipped: (step: PageStep) => boolean,
  afterwards?: (lab: string) => Promise<void>,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "outlast-guide-"));
  const lab = `guide-${process.pid}`;
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => removeTree(directory));
  cleanup.defer(async () => void (await runCommand(outlastCommand("lab", "down", "--lab", lab))));
  for (const name of ["bin", "deploy", "examples"]) await symlink(resolve(name), join(directory, name));
  const shell = await startProcess(["bash"], { cwd: directory, stdio: ["pipe", "ignore", "ignore"] });
  cleanup.defer(() => shell.stop(5_000));
  const send = (line: string) => shell.process.stdin?.write(`${line}\n`);
  send("set -e -o pipefail");

  const steps = stepsOf(await readFile(path, "utf8")).filter((step) => !isSkipped(step));
  for (const [index, { heading, script, expectedOutput }] of steps.entries()) {
    const file = join(directory, `step-${index}`);
    await writeFile(`${file}.sh`, script.replaceAll(LAB_OPTION, `--lab ${lab}`));
    send(`. ${file}.sh </dev/null >${file}.log 2>&1; echo >${file}.done`);
    const isDone = async () => (await readText(`${file}.done`)) !== null;
    const hasEnded = async () => shell.process.exitCode !== null || (await isDone());
    const timeout = await until(heading, BLOCK_TIMEOUT_MS, hasEnded, 200).then(() => "", String);
    const output = (await readText(`${file}.log`)) ?? "";
    assert.ok(await isDone(), `${heading}: a command failed. ${timeout}\n${script}\n${output}`);
    await t.test(`${index + 1}. ${heading}`, (step) => {
      step.diagnostic(output);
      if (expectedOutput === null) return;
      const message = `the page shows:\n${expectedOutput}\nbut the output is:\n${output}`;
      assert.ok(matchesOutput(expectedOutput, output), message);
    });
  }
  await afterwards?.(lab);
}
