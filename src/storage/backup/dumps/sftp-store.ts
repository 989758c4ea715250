// Finds backups on an SFTP server and downloads them, with OpenSSH's sftp and the user's SSH configuration.
import { dirname, join } from "node:path";
import { usageError } from "../../../core/outcome.ts";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { makeDirectory } from "../../../platform/runtime/files/files.ts";
import { parseSftpAddress, quoteSftpPath } from "../repository/sftp-address.ts";
import type { DumpContext, DumpPlace } from "./contract.ts";
import type { StoredEntry } from "./items.ts";
import { splitPattern } from "./pattern.ts";
import { failureReason, requireInstalled, runTool } from "./tools.ts";
import { DAY_MS } from "./names.ts";

const SSH_OPTIONS = [
  "-oBatchMode=yes",
  "-oConnectTimeout=30",
  "-oServerAliveInterval=30",
  "-oServerAliveCountMax=6",
];
const DEPTH_MAX = 16;
const LISTING_MAX_BYTES = 256 * 2 ** 20;
/** With -n, the client formats each line itself, whatever the server is. */
const LISTED = /^([-dl])\S+ +\S+ +\S+ +\S+ +(\d+) (\w{3} +\d+) +(?:(\d\d:\d\d)|(\d{4})) (.+)$/;
const MINUTE_MS = 60_000;

/** Pure. A listing has the minute of a recent file, and the day of any other. The result is the end of that period. */
export function parseListedTime(
  day: string,
  time: string | undefined,
  year: string | undefined,
  nowMs: number,
): number {
  if (time === undefined) return Date.parse(`${day} ${year} UTC`) + DAY_MS - 1;
  const thisYear = new Date(nowMs).getUTCFullYear();
  const times = [thisYear, thisYear - 1].map((each) => Date.parse(`${day} ${each} ${time} UTC`));
  return (times.find((ms) => ms <= nowMs + DAY_MS) ?? nowMs) + MINUTE_MS - 1;
}

export async function openSftpPlace(address: string, context: DumpContext): Promise<DumpPlace> {
  const where = `sftp:${address}`;
  const server = parseSftpAddress(address);
  if (server === null) throw usageError("invalid SFTP address", where, "use sftp:USER@HOST:/PATH");
  const { user, host, port } = server;
  const { directory: typedDirectory, pattern } = splitPattern(server.path);
  const root = typedDirectory.startsWith("/") ? typedDirectory : `./${typedDirectory}`;
  const argv = [
    [await requireInstalled("sftp", "openssh-client", where), "-S", "ssh", "-b", "-", ...SSH_OPTIONS],
    port === undefined ? [] : ["-P", port],
    user === undefined ? [] : [`-oUser=${user}`],
    ["--", host.includes(":") ? `[${host}]` : host],
  ].flat();

  async function run(commands: readonly string[]): Promise<string> {
    const result = await runTool(argv, context, {
      input: commands.map((command) => `${command}\n`).join(""),
      env: { TZ: "UTC", LC_ALL: "C.UTF-8" },
      outputMaxBytes: LISTING_MAX_BYTES,
    });
    if (result.code === 0) return result.stdout;
    // A server's banner comes before the reason, and "Connection closed" after it.
    const reason = result.stderr
      .split(/\r?\n/)
      .findLast((line) => !/^(?:Connection closed\.?)?\s*$/.test(line));
    throw hostCannotTestError(
      `sftp failed: ${failureReason({ ...result, stderr: reason ?? "" })}`,
      where,
      "check the path, and that this user can log in with sftp without a prompt",
    );
  }

  async function listLevel(directories: readonly string[]): Promise<StoredEntry[]> {
    const output = await run([
      `cd ${quoteSftpPath(root)}`,
      ...directories.map((name) => `ls -lan ${quoteSftpPath(`./${name}`)}`),
    ]);
    const nowMs = Date.parse(context.clock.wall());
    return output.split("\n").flatMap((line) => {
      const [, type, bytes, day = "", time, year, path = ""] = LISTED.exec(line) ?? [];
      // The listing shows a link itself, so only one that the user names is followed.
      const name = path.replace(/^\.\/+/, "");
      if (type === undefined || /(?:^|\/)\.\.?$/.test(name) || (type === "l" && name !== pattern.text))
        return [];
      const isDirectory = type === "d";
      return {
        name,
        isDirectory,
        bytes: isDirectory ? 0 : Number(bytes),
        modifiedMs: parseListedTime(day, time, year, nowMs),
      };
    });
  }

  return {
    pattern,
    store: {
      showsUnfinishedFiles: true,
      async list({ enters }) {
        let [entries, directories]: [StoredEntry[], string[]] = [[], [""]];
        for (let depth = 0; depth < DEPTH_MAX && directories.length > 0; depth += 1) {
          const level = await listLevel(directories);
          entries = entries.concat(level);
          directories = level
            .filter(({ name, isDirectory }) => isDirectory && name !== "lost+found" && enters(name))
            .map(({ name }) => name);
        }
        return entries;
      },
      async fetch(items, directory) {
        const commands = [`cd ${quoteSftpPath(root)}`];
        for (const { name, isDirectory } of items.flatMap(({ entries }) => entries)) {
          const local = join(directory, name);
          await makeDirectory(isDirectory ? local : dirname(local));
          if (!isDirectory) commands.push(`get ${quoteSftpPath(`./${name}`)} ${quoteSftpPath(local)}`);
        }
        await run(commands);
        return directory;
      },
    },
  };
}
