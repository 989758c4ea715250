// Finds production's own data among the paths that a rehearsal takes from this host. An application that can read its live uploads
// passes its checks, although no backup has them.
//
// A deployment writes programs and their assets together. So a file is live data if no program file in any of the paths changed within a
// minute or two of it, unless it is configuration, a log or a cache. The change time (ctime) counts, because copying tools keep the other.
import type { Stats } from "node:fs";
import { open, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { type Problem, unverified } from "../../core/problem.ts";
import { formatCount, formatPlural } from "../../core/text/quantities.ts";
import { walkDirectoryTree } from "../../engines/files/backup/walk.ts";
import { isBelow } from "../../platform/linux/sandbox/host-paths.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { realPathOf } from "../../platform/runtime/files/real-path.ts";
import type { RehearsalSpec } from "./spec.ts";
import { ifMissingOrForbidden } from "../../platform/runtime/files/expected-errors.ts";

const MINUTE_MS = 60_000;
const ENTRIES_MAX = 500_000;
const NAMED_MAX = 5;
/** Deeper directories are often named after users or their documents. */
const NAMED_DEPTH_MAX = 2;
const ANY_EXECUTE_BIT = 0o111;

const PROGRAM =
  /\.(?:py|[cm]?js|[jt]sx|php|rb|p[lm]|lua|sh|go|rs|java|class|[jwe]ar|dll|beam|exs?|wasm|node|so(?:\.\d+)*)$/;
/** Files that are no data, although they change without any program. */
const NOT_DATA = [
  /^\.|\.(?:ini|conf|cfg|cnf|env|toml|ya?ml(?:\.enc)?|properties|pem|key|crt|service)$|(?:config|settings).*\.(?:json|xml)$/i,
  /\.(?:html|s?css|map|tm?pl|twig|erb|j2|jinja2?|[mp]o)$|^(?:README|LICEN[CS]E|CHANGELOG|requirements)/,
  /[._]log(?:[.-][\w.-]+)?$|\.(?:pid|lock|pyc|tmp)$|~$|^(?:nohup\.out$|celerybeat-)/,
];
/** Whatever is below such a directory may have come from a user, whatever its name is. */
const IN_UPLOADS = /(?:^|\/)(?:media|uploads?|attachments?|storage\/app)\//;
const INSTALLED_DIRECTORY = /^(?:node_modules|site-packages|dist-packages)$/;
/** The last alternative is the report of an earlier rehearsal. */
const IGNORED_DIRECTORY =
  /^(?:\.git|__pycache__|\.?cache|\.\w+_cache|te?mp|\d{8}-\d{6}-[\da-f]{4}-[a-z][a-z\d-]*)$/;

export interface HostEntry {
  /** The entry of `paths` in which it was found. */
  readonly root: string;
  readonly path: string;
  readonly stats: Pick<Stats, "ctimeMs" | "size" | "isFile" | "isDirectory">;
  /** It is an executable binary or script without an extension. */
  readonly isCommand: boolean;
}

/** Pure. */
function kindOf({ root, path, stats, isCommand }: HostEntry): "program" | "data" | "other" {
  const name = basename(path);
  if (stats.isDirectory()) return INSTALLED_DIRECTORY.test(name) ? "program" : "other";
  if (!stats.isFile() || stats.size === 0) return "other";
  if (IN_UPLOADS.test(path.slice(dirname(root).length))) return name.startsWith(".") ? "other" : "data";
  if (PROGRAM.test(name) || isCommand) return "program";
  return NOT_DATA.some((pattern) => pattern.test(name)) || isBelow("/etc", path) ? "other" : "data";
}

/** The directory under which a file is reported, or the file itself if it is not in a subdirectory. Pure. */
function groupOf({ root, path }: HostEntry): string {
  if (path === root || dirname(path) === root) return path;
  return join(
    root,
    ...dirname(path)
      .slice(root.length)
      .split("/", NAMED_DEPTH_MAX + 1),
  );
}

/** Returns how many live files each directory has, the largest number first. */
export async function countLiveFiles(
  entries: AsyncIterable<HostEntry> | Iterable<HostEntry>,
): Promise<(readonly [path: string, count: number])[]> {
  const deploymentMinutes = new Set<number>();
  const dataMinutes = new Map<string, number[]>();
  for await (const entry of entries) {
    const [kind, minute] = [kindOf(entry), Math.floor(entry.stats.ctimeMs / MINUTE_MS)];
    if (kind === "program") for (const near of [minute - 1, minute, minute + 1]) deploymentMinutes.add(near);
    if (kind !== "data") continue;
    const group = groupOf(entry);
    if (dataMinutes.get(group)?.push(minute) === undefined) dataMinutes.set(group, [minute]);
  }
  return [...dataMinutes]
    .map(
      ([path, minutes]) => [path, minutes.filter((minute) => !deploymentMinutes.has(minute)).length] as const,
    )
    .filter(([, count]) => count > 0)
    .sort(([a, countOfA], [b, countOfB]) => countOfB - countOfA || a.localeCompare(b));
}

/** On some network file systems, every file has its execute bits set. */
async function hostEntry(root: string, path: string, stats: Stats): Promise<HostEntry> {
  const mayBeCommand =
    stats.isFile() && !basename(path).includes(".") && (stats.mode & ANY_EXECUTE_BIT) !== 0;
  await using file = mayBeCommand ? await open(path, "r").catch(ifMissingOrForbidden(null)) : null;
  const head = (await file?.read(Buffer.alloc(4), 0, 4, 0))?.buffer.toString("latin1") ?? "";
  return { root, path, stats, isCommand: head === "\u007fELF" || head.startsWith("#!") };
}

async function* hostEntries(
  paths: readonly string[],
  excluded: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<HostEntry> {
  const isExcluded = (path: string) => excluded.some((each) => each === path || isBelow(each, path));
  let count = 0;
  for (const root of paths.filter(
    (path) => !isExcluded(path) && !paths.some((each) => isBelow(each, path)),
  )) {
    const rootStats = await stat(root);
    yield await hostEntry(root, root, rootStats);
    const enters = (name: string) =>
      !isExcluded(join(root, name)) &&
      (IN_UPLOADS.test(join(basename(root), name)) ||
        ![INSTALLED_DIRECTORY, IGNORED_DIRECTORY].some((pattern) => pattern.test(basename(name))));
    if (!rootStats.isDirectory() || INSTALLED_DIRECTORY.test(basename(root))) continue;
    const options = { withDirectories: true, enters, skipsForbidden: true };
    for await (const { name, stats } of walkDirectoryTree(root, options)) {
      signal.throwIfAborted();
      count += 1;
      if (count > ENTRIES_MAX)
        throw new RangeError(`they have more than ${formatCount(ENTRIES_MAX)} entries`);
      if (!isExcluded(join(root, name))) yield await hostEntry(root, join(root, name), stats);
    }
  }
}

const liveDataProblem = (cause: string): Problem => ({
  ...unverified(
    "LIVE_DATA_EXPOSED",
    cause,
    "restore such a directory from a backup with spec.directories, hide it with spec.emptyDirectories, or list it in spec.replaceablePaths if you can recreate it after a disaster",
  ),
  location: "spec.paths",
});

/** `ownPaths` hold files of the rehearsal itself, such as its credentials. */
export async function liveDataProblems(
  spec: RehearsalSpec,
  ownPaths: readonly string[],
  signal: AbortSignal,
): Promise<Problem[]> {
  if (spec.services.length === 0 && spec.checks.every(({ probe }) => probe.kind !== "command")) return [];
  const covered = spec.sources.flatMap(({ path, repository: { storage } }) => [
    ...(path === null ? [] : [path]),
    ...(storage.kind === "folder" ? [storage.path] : []),
  ]);
  const realPaths = async (paths: readonly string[]) => [
    ...new Set(await Promise.all(paths.map(realPathOf))),
  ];
  const excluded = await realPaths([
    ...ownPaths,
    ...covered,
    ...spec.emptyDirectories,
    ...spec.replaceablePaths,
  ]);
  const live = await countLiveFiles(hostEntries(await realPaths(spec.paths), excluded, signal)).catch(
    (cause: unknown) => {
      signal.throwIfAborted();
      return errorMessage(cause);
    },
  );
  if (typeof live === "string")
    return [liveDataProblem(`the paths could not be searched for live data: ${live}`)];
  if (live.length === 0) return [];
  const named = live.slice(0, NAMED_MAX).map(([path, count]) => `${path} (${formatPlural(count, "file")})`);
  const more = live.length > NAMED_MAX ? ` and ${live.length - NAMED_MAX} more` : "";
  return [
    liveDataProblem(
      `the application could read files of this host that were not written together with its programs, and that no backup provided: ${named.join(", ")}${more}`,
    ),
  ];
}
