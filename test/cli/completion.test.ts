// Runs the scripts of `outlast completion` in real shells. bash and zsh get keystrokes on a terminal; fish reports its own completions.
import assert from "node:assert/strict";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { outlastCommand, runCommandOk } from "../../src/platform/runtime/process.ts";
import { debianPackages } from "../support/provisioning.ts";

const home = mkdtempSync(join(tmpdir(), "outlast-completion-"));
after(() => rmSync(home, { recursive: true, force: true }));
mkdirSync(join(home, "plans"));
for (const file of ["plan.yaml", "my history.jsonl"]) writeFileSync(join(home, file), "");

/** What is typed before Tab, and what the last word becomes. An unchanged word means that nothing is offered. */
const CASES: readonly (readonly [typed: string, completed: string])[] = [
  ["swi", "switchover"],
  ["help swi", "switchover"],
  ["backup ver", "verify"],
  ["volume drbd pro", "promote"],
  ["restore --target-t", "--target-time"],
  ["status -o y", "yaml"],
  ["status --output=y", "--output=yaml"],
  ["status -f plan.", "plan.yaml"],
  ["restore --to pl", "plans"],
  ["judge my", "my history.jsonl"],
  ["judge --model linearizable-r", "linearizable-register"],
  ["drill run -f plan.yaml isolate-s", "isolate-site"],
  ["measure --objective mark --repl", "--replica"],
  ["measure postgres://app@db:5432/shop --obj", "--objective"],
  ["measure mark he", "heal"],
  ["measure mark heal he", "he"],
  ["fence --reason plan.", "plan."],
  ["explain MOMENT_IN", "MOMENT_IN_GAP"],
  ["restore-rows --und", "--undo"],
  ["backup run --fol", "--fol"],
  ["sabot", "sabot"],
];

async function saveScript(shell: string, name: string): Promise<void> {
  writeFileSync(join(home, name), (await runCommandOk(outlastCommand("completion", shell))).stdout);
}

async function debianShell(name: string) {
  const { root, env } = await debianPackages([name, `${name}-common`], join("shells", name));
  const [binary] = globSync([`${root}/bin/${name}`, `${root}/usr/bin/${name}`]);
  assert.ok(binary);
  return { root, binary, env };
}

const assertCompleted = (args: readonly string[]): void =>
  assert.deepEqual(
    CASES.map(([typed], at) => [typed, args[at]?.replace(/\/$/, "")]),
    CASES,
  );

/** Types each case, Tab and Enter. `outlast` is a shell function that records its last argument. */
async function typeInto(
  shell: string,
  setup: string,
  env: Readonly<Record<string, string>> = {},
): Promise<string[]> {
  const record = join(home, "record");
  writeFileSync(record, "");
  writeFileSync(join(home, "setup"), `${setup}\noutlast() { printf '%s\\n' "\${@: -1}" >>record; }\n`);
  writeFileSync(
    join(home, "keys"),
    [". ./setup", ...CASES.map(([typed]) => `outlast ${typed}\t`), "exit", ""].join("\n"),
  );
  await runCommandOk(["sh", "-c", 'cd "$HOME" && script -qec "$0" /dev/null <keys', shell], {
    env: { ...env, HOME: home, TERM: "xterm", SHELL: "/bin/sh" },
    timeoutMs: 60_000,
  });
  return readFileSync(record, "utf8").split("\n");
}

test("bash completes commands, flags, choices and paths", async () => {
  await saveScript("bash", "outlast.bash");
  assertCompleted(await typeInto("bash --norc -i", ". ./outlast.bash"));
});

test("zsh completes them, whether the script is autoloaded or sourced", async () => {
  const { root, binary, env } = await debianShell("zsh");
  await saveScript("zsh", "_outlast");
  const paths = `module_path=(${root}/usr/lib/*/zsh/*(/)); fpath=(${root}/usr/share/zsh/functions/**/*(/))`;
  // The line editor is a module, so its path must be known before the first prompt.
  writeFileSync(join(home, ".zshrc"), `${paths}\n`);
  const compinit = "autoload -Uz compinit; compinit -u -D";
  for (const setup of [`fpath+=($HOME); ${compinit}`, `${compinit}; . ./_outlast`])
    assertCompleted(await typeInto(`${binary} -d -i`, setup, { ...env, ZDOTDIR: home }));
});

test("fish completes them", async () => {
  const { binary, env } = await debianShell("fish");
  await saveScript("fish", "outlast.fish");
  // fish also matches fuzzily, so only the offers that extend the typed word count.
  const lines = CASES.map(
    ([typed]) => `echo (complete -C'outlast ${typed}' | string replace -r '\\t.*' '' | string join '|')`,
  );
  const script = ["cd $HOME", "function outlast; end", "source outlast.fish", ...lines].join("\n");
  const { stdout, stderr } = await runCommandOk([binary, "--no-config", "-c", script], {
    env: { ...env, HOME: home },
    timeoutMs: 60_000,
  });
  assert.equal(stderr, "");
  const offers = stdout.split("\n");
  assertCompleted(
    CASES.map(([typed], at) => {
      const word = typed.split(" ").at(-1) ?? "";
      return (
        offers[at]
          ?.split("|")
          .filter((offer) => offer.startsWith(word))
          .join("|") || word
      );
    }),
  );
});
