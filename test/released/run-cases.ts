// Runs a table of command lines with one release, and records what each one returned.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type CommandResult, runCommand, startProcess } from "../../src/platform/runtime/process.ts";
import { until } from "../support/until.ts";
import type { Observation } from "./compare.ts";

export interface Case {
  /** The arguments, as the release spelled them. Single quotes group words, and `$NAME` is a variable. */
  readonly line: string;
  /** Arguments that only this version gets, because an upgrade step adds them. */
  readonly upgradeStep?: string;
  /** The exit code that every release must return. The default is 0. */
  readonly exit?: number;
  /** A server: it runs until the table is done, and is then stopped with SIGTERM. */
  readonly background?: true;
  /** Repeats the command until it returns `exit` and prints `prints`, to wait for a server. */
  readonly wait?: true;
  readonly prints?: RegExp;
  /** A path that exists afterwards. */
  readonly creates?: string;
}

export interface Session {
  readonly program: readonly string[];
  /** Whether `program` is this version. */
  readonly isCurrent?: boolean;
  readonly directory: string;
  readonly variables?: Readonly<Record<string, string>>;
}

const WAIT_MAX_MS = 60_000;

const argumentsOf = (line: string): string[] =>
  [...line.matchAll(/'([^']*)'|\S+/g)].map(([word, quoted]) => quoted ?? word);

function observe({ line }: Case, { code, stdout, stderr }: CommandResult): Observation {
  const errorCode = /^outlast: ([A-Z][A-Z\d_]+) /m.exec(stderr)?.[1];
  const isJson = / (-o json|--json)\b/.test(line) && stdout !== "";
  return {
    name: line,
    status: code,
    ...(errorCode === undefined ? {} : { errorCode }),
    ...(isJson ? { json: JSON.parse(stdout) as unknown } : {}),
    output: `${stdout}${stderr}`.slice(-2_000),
  };
}

/** Starts a server. The function that it returns stops the server. */
async function startServer(argv: readonly string[], cwd: string): Promise<() => Promise<CommandResult>> {
  const child = await startProcess(argv, { cwd, stdio: ["ignore", "ignore", "pipe"] });
  assert.ok(child.process.stderr);
  const stderr = text(child.process.stderr);
  return async () => {
    await child.stop(WAIT_MAX_MS);
    return { ...(await child.exited), stdout: "", stderr: await stderr };
  };
}

/** Runs the cases in order, then `whileServing`, and then stops the servers. Throws if a case does not do what the table says. */
export async function runCases(
  cases: readonly Case[],
  { program, isCurrent = false, directory, variables = {} }: Session,
  whileServing: () => Promise<readonly Observation[]> = () => Promise.resolve([]),
): Promise<Observation[]> {
  assert.equal(new Set(cases.map(({ line }) => line)).size, cases.length, "each line must be unique");
  const expand = (word: string) =>
    word.replaceAll(
      /\$([A-Z]+)/g,
      (_, name: string) => variables[name] ?? assert.fail(`no variable ${name}`),
    );
  const observations: Observation[] = [];
  const failures: string[] = [];
  const isExpected = ({ exit = 0, prints, creates }: Case, { code, stdout }: CommandResult): boolean =>
    code === exit &&
    (prints?.test(stdout) ?? true) &&
    (creates === undefined || existsSync(join(directory, expand(creates))));
  function record(each: Case, finished: CommandResult): void {
    const observation = observe(each, finished);
    observations.push(observation);
    if (!isExpected(each, finished))
      failures.push(`${each.line}: exit code ${finished.code}\n${observation.output}`);
  }

  {
    await using servers = new AsyncDisposableStack();
    for (const each of cases) {
      const line = isCurrent ? `${each.line} ${each.upgradeStep ?? ""}` : each.line;
      const argv = [...program, ...argumentsOf(line).map(expand)];
      if (each.background === true) {
        const stop = await startServer(argv, directory);
        servers.defer(async () => record(each, await stop()));
        continue;
      }
      const deadline = AbortSignal.timeout(WAIT_MAX_MS);
      const finished = await until(each.line, Infinity, async () => {
        const result = await runCommand(argv, { cwd: directory, timeoutMs: 300_000 });
        // Exit code 2 is a usage error, which waiting does not cure.
        const isFinal = each.wait !== true || result.code === 2 || deadline.aborted;
        return isFinal || isExpected(each, result) ? result : null;
      });
      record(each, finished);
    }
    if (failures.length === 0) observations.push(...(await whileServing()));
  }
  if (failures.length > 0) assert.fail(`unexpected results from ${program.at(-1)}:\n${failures.join("\n")}`);
  return observations;
}
