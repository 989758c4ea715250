// Parses YAML text and validates it against a schema, reporting the position of every error. Pure.
import {
  type Document,
  isMap,
  isNode,
  isPair,
  isScalar,
  LineCounter,
  parseAllDocuments,
  visit,
  type YAMLError,
} from "yaml";
import type { z } from "zod";
import { type YamlFinding, formatYamlPath, type YamlPath } from "./finding.ts";
import { describeSchemaIssues } from "./schema-issues.ts";

export type KeyPosition = Pick<YamlFinding, "line" | "column" | "path">;

export interface YamlReadResult<T> {
  /** The unvalidated document, as `find` returned it. Undefined if the file could not be parsed. */
  readonly raw: unknown;
  /** Null if the document does not match the schema. */
  readonly value: T | null;
  /** `excerpt` is the part of a string that the message is about, which may be many lines below the string's start. */
  add(level: YamlFinding["level"], path: YamlPath, message: string, excerpt?: string): void;
  /** Finds a key, or its nearest ancestor if the file does not have it. */
  readonly locate: (path: YamlPath) => KeyPosition;
  /** Returns all errors and warnings so far, in file order. */
  findings(): YamlFinding[];
}

/** The part of the document to validate and its path, or the reason why there is none. */
export type LocatedDocument =
  | { readonly at: YamlPath; readonly value: unknown }
  | { readonly problem: string };

export interface ReadYamlOptions {
  /** Locates the document within the file. */
  readonly find?: (raw: unknown) => LocatedDocument;
  /** Reads a number as a string if printing it would change it (3.10, 0400), for values that are used as text. */
  readonly keepNumberSpelling?: boolean;
}

const TEXT_MAX = 1024 * 1024;

/** Returns the offset of the value (or key) at `path`, or of its nearest ancestor if it is absent. */
function offsetOf(document: Document, path: YamlPath, atKey: boolean): number {
  for (let length = path.length; length >= 0; length -= 1) {
    const part = path[length - 1];
    const parent: unknown = length === 0 ? null : document.getIn(path.slice(0, length - 1), true);
    if (atKey && length === path.length && isMap(parent)) {
      const pair = parent.items.find(
        (item) => isPair(item) && isScalar(item.key) && String(item.key.value) === part,
      );
      if (pair !== undefined && isNode(pair.key)) return pair.key.range?.[0] ?? 0;
    }
    const node: unknown = length === 0 ? document.contents : document.getIn(path.slice(0, length), true);
    if (isNode(node) && node.range) return node.range[0];
  }
  return 0;
}

/** Unlike its value, the key of a block map or list is on the line where a reader looks for it. */
function keyOffsetOf(document: Document, path: YamlPath): number {
  const length = path.findLastIndex((_, index) => document.hasIn(path.slice(0, index + 1))) + 1;
  return offsetOf(document, path.slice(0, length), true);
}

/**
 * Normalises CR line endings, and the no-break spaces that text copied from a web page has where YAML needs plain
 * spaces. Line and column numbers are preserved.
 */
export const normalisedYaml = (text: string): string =>
  text
    .replaceAll(/\r\n?/g, "\n")
    .replaceAll(/^[ \u00a0]+|(?<=:)\u00a0/gm, (blanks) => " ".repeat(blanks.length));

/** Replaces parser messages that would confuse users. `rest` is the text from the error onwards. */
function syntaxErrorMessage({ code, message }: YAMLError, rest: string): string {
  if (code === "TAB_AS_INDENT")
    return "this line is indented with a tab, but YAML allows only spaces for indentation";
  if (rest.startsWith("```")) return "``` is a Markdown code fence, not YAML: remove this line";
  return rest.startsWith("{") ? `${message} (a string that contains { } must be quoted here)` : message;
}

/** `what` names the document in messages, such as "a plan". */
export function readYaml<S extends z.ZodType>(
  rawText: string,
  fileName: string,
  what: string,
  schema: S,
  { find = (raw) => ({ at: [], value: raw }), keepNumberSpelling = false }: ReadYamlOptions = {},
): YamlReadResult<z.output<S>> {
  const text = normalisedYaml(rawText);
  const lines = new LineCounter();
  const collected: YamlFinding[] = [];
  const positionOf = (offset: number, path: YamlPath): KeyPosition => {
    const { line, col } = lines.linePos(offset);
    return { line: Math.max(1, line), column: Math.max(1, col), path: formatYamlPath(path) };
  };
  const add = (level: YamlFinding["level"], offset: number, path: YamlPath, message: string) =>
    void collected.push({ level, file: fileName, ...positionOf(offset, path), message });
  const findings = () => collected.toSorted((a, b) => a.line - b.line || a.column - b.column);
  const unreadable = {
    raw: undefined,
    value: null,
    findings,
    add: () => undefined,
    locate: (path: YamlPath) => positionOf(0, path),
  };
  if (text.length > TEXT_MAX) {
    add("error", 0, [], `${what} can have at most ${TEXT_MAX} characters, but this file has ${text.length}`);
    return unreadable;
  }
  if (text.includes("\0")) {
    add("error", 0, [], "the file contains NUL characters (it may be UTF-16): save it as UTF-8");
    return unreadable;
  }
  const documents = parseAllDocuments(text, {
    lineCounter: lines,
    prettyErrors: false,
    merge: true,
    logLevel: "error",
  });
  // A trailing "---" or "..." yields an empty document, which is ignored.
  const [document, second] = [...documents].filter(({ contents, errors }) => {
    const empty = contents === null || (isScalar(contents) && contents.value === null && !contents.source);
    return !empty || errors.length > 0;
  });
  if (document === undefined) {
    add("error", 0, [], "the file is empty");
    return unreadable;
  }
  if (second !== undefined && document.errors.length === 0) {
    const offset = second.contents?.range?.[0] ?? 0;
    add(
      "error",
      offset,
      [],
      `a second YAML document begins here (---), but ${what} must be the only document in its file`,
    );
    return unreadable;
  }
  for (const { code, pos } of document.errors)
    if (code === "DUPLICATE_KEY") add("error", pos[0], [], "duplicate key");
  // Only the first syntax error is reported, because later ones are its consequences.
  const syntaxError = document.errors.find((error) => error.code !== "DUPLICATE_KEY");
  if (syntaxError !== undefined) {
    add("error", syntaxError.pos[0], [], syntaxErrorMessage(syntaxError, text.slice(syntaxError.pos[0])));
    return unreadable;
  }
  if (keepNumberSpelling)
    visit(document, {
      Scalar(_key, node) {
        if (typeof node.value === "number" && String(node.value) !== node.source) node.value = node.source;
      },
    });
  let parsed: unknown;
  try {
    parsed = document.toJS({ maxAliasCount: 100 });
    JSON.stringify(parsed); // throws where a YAML alias refers to a node that contains it
  } catch (cause) {
    const { message } = cause as Error;
    const alias = /^Unresolved alias.*: (\S+)$/.exec(message)?.[1];
    if (alias === undefined)
      add(
        "error",
        0,
        [],
        /circular/.test(message) ? "a YAML alias refers to a node that contains it" : message,
      );
    else
      add(
        "error",
        Math.max(0, text.indexOf(`*${alias}`)),
        [],
        `"*${alias}" needs quotes: without them it is a YAML alias, and no anchor has that name`,
      );
    return unreadable;
  }
  const located = find(parsed);
  if ("problem" in located) {
    add("error", offsetOf(document, [], false), [], located.problem);
    return unreadable;
  }
  const raw = located.value;
  const addAt = (
    level: YamlFinding["level"],
    path: YamlPath,
    atKey: boolean,
    message: string,
    excerpt = "",
  ) => {
    const start = offsetOf(document, [...located.at, ...path], atKey);
    add(level, Math.max(start, text.indexOf(excerpt, start)), path, message);
  };
  const result = schema.safeParse(raw, { reportInput: true });
  if (!result.success)
    for (const { path, message, atKey } of describeSchemaIssues(schema, result.error.issues))
      addAt("error", path, atKey, message);
  return {
    raw,
    value: result.success ? result.data : null,
    add: (level, path, message, excerpt) => addAt(level, path, false, message, excerpt),
    locate: (path) => positionOf(keyOffsetOf(document, [...located.at, ...path]), path),
    findings,
  };
}
