// Finds the files that checks name in their commands, variables and scripts. A check can pass for lack of its input, so these must not be
// hidden. A name that a script computes, or that is in a module which it imports, is not found.
import { open, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { realPathOf } from "../../../platform/runtime/files/real-path.ts";
import type { CommandSpec } from "../spec.ts";

export interface CheckInputs {
  /** The names of files in any directory. */
  readonly names: ReadonlySet<string>;
  /** Real paths, most of which do not exist. The last component can have the form "*.txt". */
  readonly paths: ReadonlySet<string>;
}

export interface CheckInputSearch extends CheckInputs {
  /** The scripts and commands that were only searched in part, because they exceed a limit. */
  readonly truncated: readonly string[];
}

const SCRIPT_MAX_BYTES = 65_536;
const TOKENS_MAX = 500;
const NAME_MAX_BYTES = 255;
/** Comment lines, URLs and shell variables. */
const NO_PATH = /^[ \t]*(?:#|\/\/).*|\bhttps?:\/\/[^\s"';|]*|\$\w+/gm;

/** A token without a dot or a slash is more often a variable, a table or a command. */
const pathTokensOf = (text: string): string[] =>
  [...new Set(text.replaceAll(NO_PATH, " ").split(/[^\p{L}\p{N}_./*-]+/u))].filter(
    (token) => /[./]/.test(token) && Buffer.byteLength(token) <= NAME_MAX_BYTES,
  );

/** Empty unless the file is text. It reads one byte past the limit, so that the caller can tell. */
async function scriptText(path: string): Promise<string> {
  const stats = await stat(path).catch(ifMissingOrForbidden(null));
  if (stats === null || !stats.isFile()) return "";
  await using file = await open(path, "r").catch(ifMissingOrForbidden(null));
  if (file === null) return "";
  const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(SCRIPT_MAX_BYTES + 1) });
  const text = buffer.toString("utf8", 0, bytesRead);
  return text.includes("\0") ? "" : text;
}

/** Reads only the files whose real path `mayBeScript` accepts. */
export async function findCheckInputs(
  commands: readonly CommandSpec[],
  mayBeScript: (path: string) => boolean,
): Promise<CheckInputSearch> {
  const [names, paths, truncated] = [new Set<string>(), new Set<string>(), new Set<string>()];
  function addNames(tokens: readonly string[]): void {
    for (const name of tokens.map((token) => basename(token))) if (name.includes(".")) names.add(name);
  }
  async function add(source: string, text: string, directories: readonly string[]): Promise<string[]> {
    const allTokens = pathTokensOf(text);
    const tokens = allTokens.slice(0, TOKENS_MAX);
    addNames(tokens);
    if (allTokens.length > TOKENS_MAX || Buffer.byteLength(text) > SCRIPT_MAX_BYTES) truncated.add(source);
    // A leading slash may have followed a variable, as in "$(dirname "$0")/expected".
    const candidates = tokens.flatMap((token) =>
      directories.flatMap((each) => [resolve(each, token), resolve(join(each, token))]),
    );
    const found = await Promise.all([...new Set(candidates)].map(realPathOf));
    for (const path of found) paths.add(path);
    return found;
  }
  for (const { argv, directory, env } of commands) {
    // The application shares these variables, and its directories of assets are no input of a check.
    addNames(pathTokensOf(Object.values(env).join("\n")));
    for (const path of await add("the command of a check", argv.join(" "), [directory]))
      if (mayBeScript(path)) await add(path, await scriptText(path), [directory, dirname(path)]);
  }
  return { names, paths, truncated: [...truncated] };
}
