// Parses ~/.my.cnf as the MySQL and MariaDB clients do ("Using Option Files"), including quotes, escapes and comments.
// Pure. Within the groups for all clients, the last value wins. Included files are listed but not read.

/** [client] is read by both products, the others only by MariaDB. */
const GROUPS: ReadonlySet<string> = new Set(["client", "client-server", "client-mariadb"]);

export interface MysqlOptionFile {
  /** Names are in lower case, with "-" for "_". An option without a value maps to "". */
  readonly options: ReadonlyMap<string, string>;
  /** Lines such as "!includedir /etc/my.cnf.d", which were not followed. */
  readonly included: readonly string[];
}

const ESCAPED: Readonly<Record<string, string>> = {
  n: "\n",
  t: "\t",
  r: "\r",
  b: "\b",
  s: " ",
  '"': '"',
  "'": "'",
  "\\": "\\",
};

/** A "#" outside quotes starts a comment. */
function withoutComment(line: string): string {
  let quote = "";
  for (let index = 0; index < line.length; index += 1) {
    const character = line.charAt(index);
    if (quote === "") {
      if (character === "#") return line.slice(0, index);
      if (character === '"' || character === "'") quote = character;
    } else if (character === "\\") index += 1;
    else if (character === quote) quote = "";
  }
  return line;
}

function valueOf(text: string): string {
  const quoted = /^(["'])([^]*)\1$/.exec(text)?.[2] ?? text;
  return quoted.replace(/\\(.)/g, (match, character: string) => ESCAPED[character] ?? match);
}

export function parseClientOptionFile(text: string): MysqlOptionFile {
  const options = new Map<string, string>();
  const included: string[] = [];
  let isClientGroup = false;
  for (const line of text.split(/\r\n|\n|\r/)) {
    const trimmed = line.trim();
    if (trimmed === "" || trimmed.startsWith("#") || trimmed.startsWith(";")) continue;
    if (trimmed.startsWith("!")) {
      included.push(trimmed);
      continue;
    }
    const group = /^\[([^\]]*)\]/.exec(trimmed)?.[1];
    if (group !== undefined) {
      isClientGroup = GROUPS.has(group.trim());
      continue;
    }
    if (!isClientGroup) continue;
    const [, name = "", value = ""] = /^([^=]*)(?:=([^]*))?$/.exec(withoutComment(trimmed)) ?? [];
    options.set(name.trim().toLowerCase().replaceAll("_", "-"), valueOf(value.trim()));
  }
  return { options, included };
}
