// Reads and writes the lines of postgresql.conf and postgresql.auto.conf, following the grammar in PostgreSQL's guc-file.l. Pure.

export type PostgresqlSettings = Readonly<Record<string, string>>;

const LINE = /^[ \t\r]*([a-z_][\w$.]*)[ \t]*(?:=[ \t]*)?(?:'((?:[^'\\]|\\.|'')*)'|([^\s#']+))/i;
const ESCAPES: PostgresqlSettings = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };

const unescaped = (quoted: string): string =>
  quoted.replace(/''|\\([0-7]{1,3})|\\(.)/g, (_, octal?: string, other?: string) => {
    if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8));
    return other === undefined ? "'" : (ESCAPES[other] ?? other);
  });

/** Returns the name in lower case, or null for a comment or a blank line. */
export function parseSettingLine(line: string): { readonly name: string; readonly value: string } | null {
  const [, name, quoted, bare = ""] = LINE.exec(line) ?? [];
  if (name === undefined) return null;
  return { name: name.toLowerCase(), value: quoted === undefined ? bare : unescaped(quoted) };
}

/** The last line for a name wins. Includes are not followed. */
export const parseSettings = (text: string): PostgresqlSettings =>
  Object.fromEntries(
    text.split("\n").flatMap((line) => {
      const setting = parseSettingLine(line);
      return setting === null ? [] : [[setting.name, setting.value]];
    }),
  );

const quoted = (value: string): string =>
  `'${value.replaceAll("\\", "\\\\").replaceAll("'", "''").replaceAll("\n", "\\n")}'`;

export const formatSettings = (settings: PostgresqlSettings): string =>
  Object.entries(settings)
    .map(([name, value]) => `${name} = ${quoted(value)}\n`)
    .join("");

/** Turns the lines that set one of `names` into comments. */
export const commentedOut = (text: string, names: readonly string[]): string =>
  text
    .split("\n")
    .map((line) =>
      names.includes(parseSettingLine(line)?.name ?? "") ? `# removed by outlast: ${line}` : line,
    )
    .join("\n");

/** For a boolean setting, and for one such as archive_mode that accepts the spellings of a boolean. */
export const isSettingOn = (value: string | undefined): boolean =>
  value !== undefined && !/^(?:|off?|f(?:alse)?|no?|0)$/i.test(value);

/** Replaces or adds the given settings at the end, and removes those that are null. All other lines stay as they are. */
export function withSettings(text: string, changes: Readonly<Record<string, string | null>>): string {
  const kept = text.split("\n").filter((line) => !Object.hasOwn(changes, parseSettingLine(line)?.name ?? ""));
  const set = Object.entries(changes).flatMap(([name, value]) =>
    value === null ? [] : [[name, value] as const],
  );
  return kept.join("\n").replace(/(?<=[^\n])$/, "\n") + formatSettings(Object.fromEntries(set));
}

/** Where PostgreSQL looks for an entry of local_preload_libraries. */
export const localPreloadPath = (name: string): string =>
  name.includes("/") ? name : `$libdir/plugins/${name}`;
