// Runs `outlast init` with options, and on a pseudo-terminal that script(1) provides.
import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, type TestContext, test } from "node:test";
import { shellQuote } from "../../src/core/text/shell-quote.ts";
import { parsePlan } from "../../src/plan/parse.ts";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import {
  findExecutable,
  outlastCommand,
  runCommand,
  startProcess,
} from "../../src/platform/runtime/process.ts";
import { until } from "../support/until.ts";

const SITES = ["--sites", "paris,frankfurt,london", "--distance", "10ms", "--engine", "postgresql"];
const COMPLETE = [...SITES, "--rto", "30s", "--rpo", "0"];

async function emptyDirectory(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "outlast-init-"));
  t.after(() => removeTree(directory));
  return directory;
}

const run = (cwd: string, ...args: string[]) =>
  runCommand(outlastCommand(...args), { cwd, timeoutMs: 60_000 });

test("the plan passes a strict check, and is replaced only with --force", async (t) => {
  const cwd = await emptyDirectory(t);
  const file = join(cwd, "plan.yaml");
  await writeFile(file, "mine");
  const refused = await run(cwd, "init", ...COMPLETE);
  assert.deepEqual([refused.code, await readFile(file, "utf8")], [4, "mine"]);
  assert.match(refused.stderr, /^outlast: PLAN_EXISTS /);

  const { code, stdout } = await run(cwd, "init", ...COMPLETE, "--force", "-o", "json");
  const { kind, chosen } = JSON.parse(stdout) as { kind: string; chosen: { id: string } };
  assert.deepEqual([code, kind, chosen.id], [0, "PlanChoice", "transaction-synchronous"]);
  const checked = await run(cwd, "check", "--strict", "-f", "plan.yaml");
  assert.equal(checked.code, 0, checked.stdout + checked.stderr);
});

test("-f - prints only the plan on standard output", async (t) => {
  const cwd = await emptyDirectory(t);
  const { code, stdout, stderr } = await run(cwd, "init", ...COMPLETE, "-f", "-");
  assert.deepEqual([code, await readdir(cwd)], [0, []]);
  const parsed = parsePlan(stdout, "-");
  assert.ok("plan" in parsed && parsed.plan.backup !== undefined, stdout);
  assert.match(stderr, /^Printed the plan:/m);
  assert.equal((await run(cwd, "init", ...COMPLETE, "-f", "-", "-o", "json")).code, 2);
});

test("nothing is written for unattainable objectives, without a terminal, or through a link", async (t) => {
  const cwd = await emptyDirectory(t);
  await symlink("elsewhere.yaml", join(cwd, "link.yaml"));
  const cases = [
    [[...SITES, "--rto", "500ms", "--rpo", "0"], 1, /^outlast: NO_STRATEGY_FITS /],
    [SITES, 2, /no terminal.*give --rto, --rpo$/ms],
    [[...COMPLETE, "-f", "link.yaml", "--force"], 3, /^outlast: PLAN_NOT_WRITTEN /],
    [[...COMPLETE, "-f", "absent/plan.yaml"], 3, /^outlast: PLAN_NOT_WRITTEN /],
    [
      [...COMPLETE, "--from", "redis://:secret@127.0.0.1"],
      2,
      /^outlast: USAGE only postgres:\/\/ can be read/,
    ],
  ] as const;
  for (const [args, expected, pattern] of cases) {
    const { code, stderr } = await run(cwd, "init", ...args);
    assert.equal(code, expected, stderr);
    assert.match(stderr, pattern);
  }
  assert.deepEqual(await readdir(cwd), ["link.yaml"]);
});

const script = await findExecutable("script");

describe("on a terminal", { skip: script === null ? "this machine has no script(1)" : false }, () => {
  /** Types each text once its question has appeared. `before` runs just before the last one is typed. */
  async function converse(
    cwd: string,
    dialogue: readonly (readonly [question: string, typed: string])[],
    before?: () => Promise<void>,
  ): Promise<{ code: number | null; screen: string }> {
    const command = `exec ${outlastCommand("init").map(shellQuote).join(" ")}`;
    await using child = await startProcess([script ?? "", "-qec", command, "/dev/null"], {
      cwd,
      stdio: ["pipe", "pipe", "inherit"],
    });
    let screen = "";
    let isClosed = false;
    child.process.stdout?.on("data", (chunk: Buffer) => (screen += chunk.toString()));
    child.process.once("close", () => (isClosed = true));
    for (const [index, [prompt, typed]] of dialogue.entries()) {
      await until(prompt, 60_000, () => screen.includes(prompt));
      if (index === dialogue.length - 1) await before?.();
      child.process.stdin?.write(typed);
    }
    await until("the end of outlast init", 60_000, () => isClosed);
    return { code: child.process.exitCode, screen };
  }

  const ANSWERS = [
    ["Sites", "paris, frankfurt, london\n"],
    ["between paris and frankfurt", "far\n"],
    ["is not a distance", "480km\n340km\n14ms\n"], // Three answers are pasted at once.
    ["Engine", "\n"],
    ["RTO", "20s\n"],
    ["RPO", "\n"],
    ["Data size", "50GiB\n"],
  ] as const;

  test("the answers become a plan", async (t) => {
    const cwd = await emptyDirectory(t);
    const { code, screen } = await converse(cwd, ANSWERS);
    assert.equal(code, 0, screen);
    const text = await readFile(join(cwd, "plan.yaml"), "utf8");
    assert.match(
      text,
      /roundTrip: 9ms \} # estimated from 480 km.*roundTrip: 14ms.*dataSize: 50GiB.*rto: 20s, rpo: 0s/s,
    );
  });

  test("a file that appears during the questions is kept", async (t) => {
    const cwd = await emptyDirectory(t);
    const { code } = await converse(cwd, ANSWERS, () => writeFile(join(cwd, "plan.yaml"), "mine"));
    assert.deepEqual([code, await readFile(join(cwd, "plan.yaml"), "utf8")], [4, "mine"]);
  });

  for (const [name, key, expected, pattern] of [
    ["Ctrl-C", "\u0003", 130, /outlast: INTERRUPTED /],
    ["the end of input", "\u0004", 2, /outlast: USAGE the input ended/],
  ] as const)
    test(`${name} writes nothing`, async (t) => {
      const cwd = await emptyDirectory(t);
      const { code, screen } = await converse(cwd, [ANSWERS[0], ["between paris and frankfurt", key]]);
      assert.match(screen, pattern);
      assert.deepEqual([code, await readdir(cwd)], [expected, []]);
    });
});
