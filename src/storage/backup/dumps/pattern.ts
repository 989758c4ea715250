// Splits the path of a backup into a directory and a shell pattern, and matches the names below that directory. Pure.
import { withoutCompanionSuffix, withoutUploadMark } from "./names.ts";

export interface NamePattern {
  /** Empty if it matches the whole directory. */
  readonly text: string;
  readonly hasWildcards: boolean;
  /** Returns the leading components of `name` that match; null if none do. */
  matchOf(name: string): string | null;
  /** Whether anything below this directory can match. */
  enters(directory: string): boolean;
}

const WILDCARD = /[*?]|\[[^\]/]+\]/;
const TOKENS = /\*\*\/|\*+|\?|\[[!^]?[\w-]+\]|[^\w/]/g;

function tokenExpression(token: string): string {
  if (token === "**/") return "(?:.*/)?";
  if (token.startsWith("*")) return "[^/]*";
  if (token === "?") return "[^/]";
  return token.length > 1 ? token.replace("[!", "[^") : `\\${token}`;
}

/** "a/b/c" gives "a", "a/b" and "a/b/c". */
export const leadingPaths = (name: string): string[] =>
  name.split("/").map((_, index, components) => components.slice(0, index + 1).join("/"));

export function namePattern(text: string, hasWildcards: boolean = WILDCARD.test(text)): NamePattern {
  const expression = (part: string) =>
    new RegExp(
      `^${part.replaceAll(hasWildcards ? TOKENS : /[^\w/]/g, hasWildcards ? tokenExpression : (each) => `\\${each}`)}$`,
    );
  const whole = expression(text);
  const parents = leadingPaths(text).slice(0, -1).map(expression);
  // An upload in progress has to match, or an older backup would be taken for the newest.
  const spellings = (path: string) => [
    path,
    withoutCompanionSuffix(path),
    hasWildcards ? withoutUploadMark(path) : path,
  ];
  const matchOf = (name: string) =>
    text === ""
      ? ""
      : (leadingPaths(name).find((path) => spellings(path).some((each) => whole.test(each))) ?? null);
  return {
    text,
    hasWildcards,
    matchOf,
    enters: (directory) =>
      matchOf(directory) !== null || text.includes("**/") || parents.some((parent) => parent.test(directory)),
  };
}

export const WHOLE_DIRECTORY: NamePattern = namePattern("");

/** The pattern begins at the first component with a wildcard, or else at the last. `directory` is empty or ends with "/". */
export function splitPattern(path: string, isLiteral = false): { directory: string; pattern: NamePattern } {
  const trimmed = path.replace(/(?<=.)\/+$/, "");
  const wildcardAt = isLiteral ? -1 : trimmed.search(WILDCARD);
  const start = trimmed.lastIndexOf("/", wildcardAt < 0 ? trimmed.length : wildcardAt) + 1;
  return { directory: trimmed.slice(0, start), pattern: namePattern(trimmed.slice(start), wildcardAt >= 0) };
}
