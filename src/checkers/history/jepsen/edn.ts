// Parses the subset of EDN (https://github.com/edn-format/edn) that Clojure prints, and JSON, which differs mainly in
// its separators. Keywords become strings without the colon, maps become objects, and vectors, lists and sets become
// arrays. Tags and metadata are skipped. Integers beyond 2^53 become strings, because distinct ones could round to the
// same number.
//
// Input arrives in chunks, because a history can exceed the maximum string length. This is the hot path of every
// import, so it works on character codes and interns repeated names.
import { isExactNumber } from "../exact-numbers.ts";
import { extendHash, stringInterner } from "./string-interner.ts";

export interface EdnSyntaxError {
  readonly line: number;
  readonly what: string;
}

export interface EdnItem {
  readonly value: unknown;
  /** The line on which the value begins. */
  readonly line: number;
}

export interface EdnReader {
  /** Adds the next lines of input, without the final newline. */
  add(lines: string): void;
  /** Signals the end of input; from now on, a truncated value is an error. */
  end(): void;
  /**
   * Returns the next value, or null if more input is needed. The elements of a top-level list are returned one by one.
   * Throws an EdnSyntaxError.
   */
  next(): EdnItem | null;
}

const DEPTH_MAX = 200;
const DISCARDED = Symbol("discarded");
/** Thrown if the buffered input ends inside a value, which more input may complete. */
const INCOMPLETE = Symbol("cut");

const [NEWLINE, SPACE, QUOTE, HASH, COMMA] = [10, 32, 34, 35, 44];
const [MINUS, DIGIT_0, DIGIT_9, COLON, SEMICOLON, BACKSLASH, CARET] = [45, 48, 57, 58, 59, 92, 94];
const [LIST, LIST_END, VECTOR, VECTOR_END, MAP, MAP_END] = [40, 41, 91, 93, 123, 125];
const SINGLE_QUOTE = 39;
const EXACT_DIGITS_MAX = 15;

/** Characters that terminate a number or a name. */
const DELIMITERS = new Uint8Array(128);
for (const code of [...Array(33).keys(), COMMA, LIST, LIST_END, VECTOR, VECTOR_END, MAP, MAP_END])
  DELIMITERS[code] = 1;
for (const code of [QUOTE, SEMICOLON]) DELIMITERS[code] = 1;
const isDelimiter = (code: number): boolean => (code < 128 ? DELIMITERS[code] === 1 : isUnicodeSpace(code));
const isUnicodeSpace = (code: number): boolean => /\s/.test(String.fromCharCode(code));

const CHARACTERS: Readonly<Record<string, string>> = { newline: "\n", space: " ", tab: "\t", return: "\r" };
const ESCAPES: Readonly<Record<string, string>> = {
  n: "\n",
  t: "\t",
  r: "\r",
  "\\": "\\",
  "/": "/",
  '"': '"',
  b: "\b",
  f: "\f",
};

/** Parses a token that is neither a plain integer nor a keyword. */
function parseAtom(token: string): unknown {
  if (token === "nil" || token === "null") return null;
  if (token === "true") return true;
  if (token === "false") return false;
  if (/^[+-]?\d+N?$/.test(token)) {
    const text = token.replace("N", "");
    return Number.isSafeInteger(Number(text)) ? Number(text) : text;
  }
  if (/^[+-]?\d+(\.\d*)?([eE][+-]?\d+)?M?$/.test(token)) {
    const text = token.replace("M", "");
    return isExactNumber(text) ? Number(text) : text;
  }
  if (/^\\u[\da-f]{4}$/i.test(token)) return String.fromCharCode(Number.parseInt(token.slice(2), 16));
  if (token.startsWith("\\")) return CHARACTERS[token.slice(1)] ?? token.slice(1);
  return token;
}

/** With `json`, colons separate keys from values instead of starting keywords. */
export function ednReader({ json = false }: { readonly json?: boolean } = {}): EdnReader {
  const names = stringInterner();
  let text = "";
  let at = 0;
  let line = 1;
  let hasInput = false;
  let isInputEnded = false;
  /** The closing bracket of the open top-level list; 0 if there is none. */
  let listEnd = 0;
  /** After a truncated value, the buffered length required before parsing is retried. */
  let retryLength = 0;

  const fail = (message: string): never => {
    const problem: EdnSyntaxError = { line, what: message };
    throw problem;
  };
  const truncated = (message: string): never => {
    if (!isInputEnded) throw INCOMPLETE;
    return fail(message);
  };
  // Per-character loops use local copies of `text` and `at`.
  const skipWhitespace = (): void => {
    const source = text;
    let to = at;
    for (; to < source.length; to += 1) {
      const code = source.charCodeAt(to);
      if (code === SPACE || code === COMMA || (json && code === COLON)) continue;
      if (code === NEWLINE) line += 1;
      else if (code === SEMICOLON) {
        const end = source.indexOf("\n", to);
        to = (end < 0 ? source.length : end) - 1;
      } else if (code > SPACE && (code < 128 || !isUnicodeSpace(code))) break;
    }
    at = to;
  };
  /**
   * Returns the end of the token at `from`. In a character literal such as \(, the first character always belongs to
   * the token, unless it is a line break, at which a chunk may end.
   */
  const tokenEnd = (from: number): number => {
    let end = from;
    if (text.charCodeAt(from) === BACKSLASH && text.charCodeAt(from + 1) !== NEWLINE) end += 2;
    while (end < text.length && !isDelimiter(text.charCodeAt(end))) end += 1;
    return Math.min(end, text.length);
  };
  const token = (): string => {
    const from = at;
    at = tokenEnd(from);
    return text.slice(from, at);
  };
  /** Reads a keyword and returns it without the colon. */
  const keyword = (): string => {
    const source = text;
    const from = at + 1;
    let to = from;
    let hash = 0;
    for (; to < source.length; to += 1) {
      const next = source.charCodeAt(to);
      if (next < 128 ? DELIMITERS[next] === 1 : isUnicodeSpace(next)) break;
      hash = extendHash(hash, next);
    }
    at = to;
    return names.of(source, from, to, hash);
  };
  /** Decodes a string escape; `at` points to the character after the backslash. */
  const readEscape = (): string => {
    const letter = text[at] ?? "";
    if (letter !== "u") return ESCAPES[letter] ?? fail(`unknown escape \\${letter}`);
    const digits = text.slice(at + 1, at + 5);
    if (!/^[\da-f]{4}$/i.test(digits)) fail(`unknown escape \\u${digits}`);
    at += 4;
    return String.fromCharCode(Number.parseInt(digits, 16));
  };
  const string = (): string => {
    const startLine = line;
    let result = "";
    at += 1;
    let hash = 0;
    for (let from = at; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) {
        const rest = names.of(text, from, at, hash);
        at += 1;
        return result === "" ? rest : result + rest;
      }
      if (code === NEWLINE) line += 1;
      if (code !== BACKSLASH) {
        hash = extendHash(hash, code);
        continue;
      }
      result += text.slice(from, at);
      at += 1;
      if (at >= text.length) break;
      result += readEscape();
      from = at + 1;
      hash = 0;
    }
    line = isInputEnded ? startLine : line;
    return truncated("unterminated string");
  };
  /** Reads a regular expression such as #"\d+". Backslashes are kept, and an escaped quote does not end it. */
  const readRegex = (): string => {
    const from = at + 1;
    for (at = from; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      if (code === BACKSLASH) at += 1;
      else if (code === NEWLINE) line += 1;
      else if (code === QUOTE) {
        at += 1;
        return text.slice(from, at - 1);
      }
    }
    return truncated("unterminated regular expression");
  };
  const items = (close: number, depth: number): unknown[] => {
    const list: unknown[] = [];
    at += 1;
    for (;;) {
      skipWhitespace();
      if (at >= text.length) truncated(`"${String.fromCharCode(close)}" is missing`);
      if (text.charCodeAt(at) === close) {
        at += 1;
        return list;
      }
      const item = value(depth + 1);
      if (item !== DISCARDED) list.push(item);
    }
  };
  const map = (depth: number): Record<string, unknown> => {
    const result: Record<string, unknown> = {};
    at += 1;
    let key: unknown = DISCARDED;
    for (;;) {
      skipWhitespace();
      if (at >= text.length) truncated('"}" is missing');
      if (text.charCodeAt(at) === MAP_END) {
        at += 1;
        return key === DISCARDED ? result : fail("a map key has no value");
      }
      const parsed = !json && text.charCodeAt(at) === COLON ? keyword() : value(depth + 1);
      if (parsed === DISCARDED) continue;
      if (key === DISCARDED) {
        key = parsed;
        continue;
      }
      const name = typeof key === "string" ? key : (JSON.stringify(key) ?? "nil");
      if (name === "__proto__")
        Object.defineProperty(result, name, {
          value: parsed,
          enumerable: true,
          configurable: true,
          writable: true,
        });
      else result[name] = parsed;
      key = DISCARDED;
    }
  };
  /** Reads a form that begins with #. */
  const readTagged = (depth: number): unknown => {
    at += 1;
    const code = text.charCodeAt(at);
    if (code === MAP) return items(MAP_END, depth);
    if (code === QUOTE) return readRegex();
    const tag = token();
    if (tag.startsWith("#")) return tag.slice(1); // ##Inf and ##NaN are values
    if (tag.startsWith("_")) {
      at -= tag.length - 1;
      while (value(depth + 1) === DISCARDED); // #_ #_ a b discards both
      return DISCARDED;
    }
    if (tag === "")
      fail("a lone # marks data that was truncated when the history was printed (*print-level*)");
    return value(depth + 1);
  };
  /** Fast path for short integers; returns null for any other token. */
  const readInteger = (first: number): number | null => {
    const source = text;
    const from = first === MINUS ? at + 1 : at;
    let end = from;
    let magnitude = 0;
    let code = source.charCodeAt(end);
    while (code >= DIGIT_0 && code <= DIGIT_9) {
      magnitude = magnitude * 10 + code - DIGIT_0;
      end += 1;
      code = end < source.length ? source.charCodeAt(end) : SPACE;
    }
    if (end === from || end - from > EXACT_DIGITS_MAX || !isDelimiter(code)) return null;
    at = end;
    return first === MINUS && magnitude > 0 ? -magnitude : magnitude;
  };
  const value = (depth: number): unknown => {
    if (depth > DEPTH_MAX) fail(`nested deeper than ${DEPTH_MAX} levels`);
    skipWhitespace();
    if (at >= text.length) return truncated("unexpected end of input: expected a value");
    const code = text.charCodeAt(at);
    if (code === COLON) return keyword();
    if ((code >= DIGIT_0 && code <= DIGIT_9) || code === MINUS) {
      const number = readInteger(code);
      if (number !== null) return number;
    }
    switch (code) {
      case QUOTE:
        return string();
      case VECTOR:
        return items(VECTOR_END, depth);
      case LIST:
        return items(LIST_END, depth);
      case MAP:
        return map(depth);
      case HASH:
        return readTagged(depth);
      case CARET: // metadata, and then what it is about
        at += 1;
        value(depth + 1);
        return value(depth + 1);
      case SINGLE_QUOTE:
        at += 1;
        return value(depth + 1);
      case LIST_END:
      case VECTOR_END:
      case MAP_END:
        return fail(`unmatched "${String.fromCharCode(code)}"`);
      default: {
        const word = token();
        if (word === "...") fail('"..." stands for what was left out when this was printed (*print-length*)');
        return parseAtom(word);
      }
    }
  };
  /** Reads the next item; throws CUT if it is truncated. */
  const item = (): EdnItem | null => {
    for (;;) {
      skipWhitespace();
      if (at >= text.length)
        return isInputEnded && listEnd !== 0 ? fail(`"${String.fromCharCode(listEnd)}" is missing`) : null;
      const code = text.charCodeAt(at);
      if (listEnd !== 0 && code === listEnd) {
        listEnd = 0;
        at += 1;
      } else if (listEnd === 0 && (code === VECTOR || code === LIST)) {
        listEnd = code === VECTOR ? VECTOR_END : LIST_END;
        at += 1;
      } else {
        const startLine = line;
        const parsed = value(1);
        if (parsed !== DISCARDED) return { value: parsed, line: startLine };
      }
    }
  };
  return {
    add(lines) {
      if (at < text.length)
        text = [text.slice(at), lines].join("\n"); // join gives a flat string, which is faster to scan than a concatenation
      else {
        if (hasInput) line += 1;
        text = lines;
      }
      hasInput = true;
      at = 0;
    },
    end() {
      isInputEnded = true;
    },
    next() {
      if (!isInputEnded && text.length - at < retryLength) return null;
      const checkpoint = { line, at, listEnd };
      try {
        retryLength = 0;
        return item();
      } catch (cause) {
        if (cause !== INCOMPLETE) throw cause;
        // Backtrack over everything skipped before the value too, including the opening bracket of a list.
        ({ line, at, listEnd } = checkpoint);
        retryLength = 2 * (text.length - at);
        return null;
      }
    },
  };
}
