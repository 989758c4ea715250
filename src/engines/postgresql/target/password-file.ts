// Parses ~/.pgpass as the PostgreSQL manual describes it ("The Password File"). Each line is
// host:port:database:user:password, "*" matches anything, and "\" escapes ":" and "\". The first matching line applies.
// Pure.
export interface PgpassLogin {
  readonly host: string;
  readonly port: number;
  readonly database: string;
  readonly user: string;
}

/**
 * Splits a line into fields. "\" escapes the next character. The password is the rest of the line, and may contain an
 * unescaped ":".
 */
function fieldsOf(line: string): string[] {
  const fields: string[] = [];
  let field = "";
  for (let at = 0; at < line.length; at += 1) {
    const character = line.charAt(at);
    if (character === "\\" && at + 1 < line.length) field += line.charAt(++at);
    else if (character === ":" && fields.length < 4) {
      fields.push(field);
      field = "";
    } else field += character;
  }
  return [...fields, field];
}

/** Returns null if no line matches. */
export function lookUpPgpass(text: string, { host, port, database, user }: PgpassLogin): string | null {
  // A Unix socket matches "localhost".
  const loginFields = [host.startsWith("/") ? "localhost" : host, String(port), database, user];
  for (const line of text.split(/\r?\n/)) {
    if (line.startsWith("#")) continue;
    const fields = fieldsOf(line);
    if (fields.length === 5 && loginFields.every((value, at) => fields[at] === "*" || fields[at] === value))
      return fields[4] as string;
  }
  return null;
}
