// Runs the code blocks of a how-to guide in the page's order. Every `sh` and `sql` block must be run, or assigned to another test.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import {
  type ManagedProcess,
  type CommandResult,
  runCommand,
  startProcess,
} from "../../src/platform/runtime/process.ts";
import { until } from "../support/until.ts";
import { blocksIn } from "./markdown.ts";

/** `restore --target-query` replays the WAL up to three times, which is slow beside another test. */
const WITHIN_MS = 180_000;
/** Commands that run until they are stopped. */
const SERVICE = /^outlast (backup run|volume (serve|attach|ship)) /;

export interface Page {
  /** Takes the next block, which must be under `heading`. Returns its lines, with continued lines joined and without comments. */
  next(heading: string): readonly string[];
  /** Takes the next block without running it. `file` must have a test whose source contains `title`. */
  coveredBy(heading: string, file: string, title: string): void;
  /** The headings of the blocks that have not been taken. */
  remaining(): readonly string[];
  /** The page's first `yaml` block. */
  readonly yaml: string;
  readonly yamls: readonly string[];
}

export function readPage(path: string): Page {
  const blocks = blocksIn(readFileSync(path, "utf8"));
  const queue = blocks.filter(({ language }) => language === "sh" || language === "sql");
  const next: Page["next"] = (expected) => {
    const block = queue.shift();
    assert.ok(block?.heading === expected, `${path}: expected "${expected}", found "${block?.heading}"`);
    const lines = block.body.replaceAll(/ *\\\n */g, " ").split("\n");
    return lines.map((line) => line.trim()).filter((line) => line !== "" && !line.startsWith("#"));
  };
  return {
    next,
    coveredBy(expected, file, title) {
      next(expected);
      assert.ok(readFileSync(file, "utf8").includes(title), `${file} has no test "${title}"`);
    },
    remaining: () => queue.map((block) => block.heading),
    yamls: blocks.flatMap(({ language, body }) => (language === "yaml" ? [body] : [])),
    yaml: blocks.find(({ language }) => language === "yaml")?.body ?? "",
  };
}

export interface Service {
  readonly child: ManagedProcess;
  /** Waits until the output matches. Fails if the service exits first. */
  logs(pattern: RegExp): Promise<void>;
}

/** Example values of the page, and what replaces them. */
export type Placeholders = Readonly<Record<string, string>>;

export interface Typed {
  /** One for each command that ran to its end, except `export`. */
  readonly results: readonly CommandResult[];
  /** The last of `results`, standard output and standard error together. */
  readonly output: string;
  readonly services: readonly Service[];
}

export interface Shell extends AsyncDisposable {
  /** Runs the commands, which must exit with `exitCode`. Services are started, and stopped on disposal. `export` lasts across calls. */
  type(commands: readonly string[], more?: Placeholders, exitCode?: number): Promise<Typed>;
}

/** A shell in `cwd` with this tree's `outlast` on PATH. `timeoutMs` limits each command. */
export function openShell(
  cwd: string,
  placeholders: Placeholders,
  variables: Placeholders = {},
  timeoutMs = WITHIN_MS,
): Shell {
  const env = { ...variables, PATH: `${resolve("bin")}:${process.env["PATH"]}` };
  const exports: string[] = [];
  const running = new AsyncDisposableStack();
  const argv = (command: string) => ["sh", "-c", [...exports, command].join("\n")];

  async function startService(command: string): Promise<Service> {
    const child = await startProcess(argv(`exec ${command}`), {
      cwd,
      env,
      stdio: ["ignore", "pipe", "pipe"],
    });
    running.defer(() => child.stop(20_000));
    let log = "";
    for (const stream of [child.process.stdout, child.process.stderr])
      stream?.on("data", (chunk: Buffer) => (log += chunk.toString()));
    const hasLogged = (pattern: RegExp) => {
      assert.equal(child.process.exitCode ?? child.process.signalCode, null, "the service has exited");
      return pattern.test(log);
    };
    const logs: Service["logs"] = async (pattern) => {
      await until(String(pattern), 60_000, () => hasLogged(pattern)).catch((cause: unknown) => {
        throw new Error(`${command}\n${log}`, { cause });
      });
    };
    return { child, logs };
  }

  return {
    async type(commands, more = {}, exitCode = 0) {
      const results: CommandResult[] = [];
      const services: Service[] = [];
      for (const written of commands) {
        const command = substituted(written, { ...placeholders, ...more });
        if (command.startsWith("export ")) exports.push(command);
        else if (SERVICE.test(command)) services.push(await startService(command));
        else {
          const result = await runCommand(argv(command), { cwd, env, timeoutMs });
          assert.equal(result.code, exitCode, `${command}\n${result.stdout}${result.stderr}`);
          results.push(result);
        }
      }
      const last = results.at(-1);
      return { results, services, output: last === undefined ? "" : last.stdout + last.stderr };
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

/** Replaces in one pass, longest placeholder first, so that no replacement is replaced again. */
export function substituted(text: string, placeholders: Placeholders): string {
  const names = Object.keys(placeholders).toSorted((a, b) => b.length - a.length);
  const escaped = names.map((name) => name.replaceAll(/[^\w -]/g, "\\$&"));
  return text.replaceAll(new RegExp(escaped.join("|"), "g"), (name) => placeholders[name] ?? name);
}
