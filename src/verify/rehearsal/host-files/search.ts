// Finds the files of this host that a rehearsal sees, and that no backup provides. An application that can read its live uploads
// passes its checks, although no backup has them.
import type { Stats } from "node:fs";
import { access, constants, open, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Problem, unverified } from "../../../core/problem.ts";
import { formatCount } from "../../../core/text/quantities.ts";
import { type DirectoryTreeEntry, walkDirectoryTree } from "../../../engines/files/backup/walk.ts";
import {
  isAsPackaged,
  type PackagedFiles,
  readPackagedFiles,
} from "../../../platform/linux/packaged-files.ts";
import { isBelow } from "../../../platform/linux/sandbox/host-paths.ts";
import { programPaths } from "../../../platform/linux/sandbox/program-paths.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { realPathOf } from "../../../platform/runtime/files/real-path.ts";
import { summariseFileCounts } from "../report/wording.ts";
import type { FileCount } from "../result.ts";
import type { RehearsalSpec } from "../spec.ts";
import {
  classifyPaths,
  type FileGroups,
  groupFiles,
  type HostEntry,
  isInPaths,
  mayHoldData,
} from "./classify.ts";
import { type HostFileSummary, mayReadHostFiles } from "./limitations.ts";
import { ANY_EXECUTE_BIT, findUnpackagedFiles } from "./system-files.ts";

const ENTRIES_MAX = 500_000;
/** The user must act on each of them, so more are named than in a summary. */
const NAMED_MAX = 50;
/** Ends a replaceable path that is not searched. */
const EVERYTHING = "/**";

export interface HostData extends HostFileSummary {
  readonly problems: readonly Problem[];
  /** Real paths that the environment must not have. */
  readonly hiddenFiles: readonly Buffer[];
}

export const NO_HOST_DATA: HostData = { problems: [], hiddenFiles: [], hiddenPaths: [], visiblePaths: [] };

const isPermitted = (path: Buffer, mode: number): Promise<boolean> =>
  access(path, mode).then(() => true, ifMissingOrForbidden(false));

/** On some network file systems, every file has its execute bits set. */
async function fileKind(path: Buffer, { size, mode }: Stats): Promise<HostEntry["kind"]> {
  if (size === 0) return "empty-file";
  if ((mode & ANY_EXECUTE_BIT) === 0) return "file";
  await using file = await open(path, "r").catch(ifMissingOrForbidden(null));
  const head = (await file?.read(Buffer.alloc(4), 0, 4, 0))?.buffer.toString("latin1") ?? "";
  return head === "\u007fELF" || head.startsWith("#!") ? "command" : "file";
}

async function listEntries(
  paths: readonly string[],
  excluded: readonly string[],
  packaged: PackagedFiles,
  signal: AbortSignal,
): Promise<HostEntry[]> {
  const isExcluded = (path: string) => isInPaths(excluded, path);
  const entries: HostEntry[] = [];
  async function add(root: string, { name, path: bytes, stats }: DirectoryTreeEntry): Promise<void> {
    signal.throwIfAborted();
    if (entries.length > ENTRIES_MAX)
      throw new RangeError(`they have more than ${formatCount(ENTRIES_MAX)} files, the last in ${root}`);
    const path = join(root, name);
    if (isExcluded(path)) return;
    const entry = { root, path, ctimeMs: stats.ctimeMs };
    if (stats.isFile())
      entries.push({
        ...entry,
        kind: await fileKind(bytes, stats),
        isPackaged: await isAsPackaged(packaged, path, stats.ctimeMs),
      });
    if (!stats.isDirectory()) return;
    if (!mayHoldData(root, name)) entries.push({ ...entry, kind: "directory", isPackaged: false });
    else if (!(await isPermitted(bytes, constants.R_OK)) && (await isPermitted(bytes, constants.X_OK)))
      throw new RangeError(`${path} can be entered, but not listed`);
  }
  for (const root of paths.filter((path) => !paths.some((each) => isBelow(each, path)))) {
    const stats = await stat(root);
    await add(root, { name: "", path: Buffer.from(root), stats });
    const enters = (name: string) => !isExcluded(join(root, name)) && mayHoldData(root, name);
    if (!stats.isDirectory() || !enters("")) continue;
    const options = { withDirectories: true, enters, skipsForbidden: true };
    for await (const entry of walkDirectoryTree(root, options)) await add(root, entry);
  }
  return entries;
}

const liveDataProblem = (cause: string, remedy: string): Problem => ({
  ...unverified("LIVE_DATA_EXPOSED", cause, remedy),
  where: "spec.paths",
});

const countsOf = (groups: FileGroups<unknown>): FileCount[] =>
  groups.map(([path, { length }]) => ({ path, files: length }));

const problemsAbout = (groups: FileGroups, cause: string, declaration: string): Problem[] =>
  groups.length === 0
    ? []
    : [
        liveDataProblem(
          `${cause}: ${summariseFileCounts(countsOf(groups), NAMED_MAX)}`,
          `restore data from a backup with spec.directories, or hide it with spec.emptyDirectories; list what you can recreate without this host in spec.replaceablePaths${declaration}`,
        ),
      ];

const realPaths = async (paths: readonly string[]): Promise<string[]> => [
  ...new Set(await Promise.all(paths.map(realPathOf))),
];

async function search(
  spec: RehearsalSpec,
  excluded: readonly string[],
  signal: AbortSignal,
): Promise<HostData> {
  const paths = await realPaths(spec.paths);
  const seesUsr = mayReadHostFiles(spec) || paths.some((path) => isInPaths(["/usr"], path));
  const packaged: PackagedFiles =
    seesUsr && !excluded.includes("/usr") ? await readPackagedFiles(signal) : new Map();
  const { undeclared, live, accepted } = classifyPaths(
    await listEntries(paths, excluded, packaged, signal),
    await realPaths(spec.replaceablePaths),
  );
  const hiddenFiles = mayReadHostFiles(spec)
    ? await findUnpackagedFiles(packaged, new Set([...excluded, ...paths]), signal)
    : [];
  return {
    problems: [
      ...problemsAbout(
        undeclared,
        "the application could read files of this host that no backup provided, and that are not declared replaceable",
        "",
      ),
      ...problemsAbout(
        live,
        "a directory of programs that is declared replaceable also has files that look like data",
        `, as FILE or DIRECTORY${EVERYTHING}`,
      ),
    ],
    hiddenFiles,
    hiddenPaths: countsOf(
      groupFiles(
        hiddenFiles.map((path) => ({ root: "/usr", path: path.toString() })),
        3,
      ),
    ),
    visiblePaths: accepted.map(([path, files]) => ({ path, ctimesMs: files.map(({ ctimeMs }) => ctimeMs) })),
  };
}

/** `ownPaths` hold files of the rehearsal itself, such as its credentials. */
export async function searchHostData(
  spec: RehearsalSpec,
  ownPaths: readonly string[],
  signal: AbortSignal,
): Promise<HostData> {
  if (!mayReadHostFiles(spec) && spec.paths.length === 0) return NO_HOST_DATA;
  const covered = spec.sources.flatMap(({ path, repository: { storage } }) => [
    // The live journals of a SQLite file are not read, because the copy has its own.
    ...(path === null ? [] : ["", "-wal", "-shm", "-journal"].map((suffix) => path + suffix)),
    ...(storage.kind === "folder" ? [storage.path] : []),
  ]);
  const excluded = await realPaths([
    ...ownPaths,
    ...covered,
    ...spec.emptyDirectories,
    ...(await programPaths([])),
    ...spec.replaceablePaths.filter((path) => path.endsWith(EVERYTHING)).map(dirname),
  ]);
  return await search(spec, excluded, signal).catch((cause: unknown) => {
    signal.throwIfAborted();
    const problem = liveDataProblem(
      `the paths and /usr could not be searched for live data: ${errorMessage(cause)}`,
      `if you can recreate everything in that directory, list it in spec.replaceablePaths as DIRECTORY${EVERYTHING}; a host without dpkg or rpm needs /usr${EVERYTHING}`,
    );
    return { ...NO_HOST_DATA, problems: [problem] };
  });
}
