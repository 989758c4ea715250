// Finds production's own data among the files that a rehearsal sees of this host. An application that can read its live uploads
// passes its checks, although no backup has them.
import type { Stats } from "node:fs";
import { access, constants, open, stat } from "node:fs/promises";
import { join } from "node:path";
import { type Problem, unverified } from "../../../core/problem.ts";
import { formatCount } from "../../../core/text/quantities.ts";
import { walkDirectoryTree } from "../../../engines/files/backup/walk.ts";
import { isBelow } from "../../../platform/linux/sandbox/host-paths.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { realPathOf } from "../../../platform/runtime/files/real-path.ts";
import { summariseFileCounts } from "../report/wording.ts";
import type { FileCount } from "../result.ts";
import type { CommandSpec, RehearsalSpec } from "../spec.ts";
import { findCheckInputs } from "./check-inputs.ts";
import {
  classifyPaths,
  classifySystemFiles,
  type FileGroups,
  type HostEntry,
  isProgram,
  mayHoldData,
  remainingFiles,
} from "./classify.ts";
import type { HostFileSummary } from "./limitations.ts";
import { systemDataDirectories } from "./system-directories.ts";

const ENTRIES_MAX = 500_000;
const LOCAL_COMMAND = /^\/usr\/local\/s?bin\//;
const ANY_EXECUTE_BIT = 0o111;

export interface HostData extends HostFileSummary {
  readonly problems: readonly Problem[];
  /** Real paths that the environment must not have. */
  readonly hiddenFiles: readonly Buffer[];
}

const NO_HOST_DATA: HostData = { problems: [], hiddenFiles: [], hiddenPaths: [], visiblePaths: [] };

interface FoundEntry extends HostEntry {
  /** Only if the name is not valid UTF-8. */
  readonly pathBytes: Buffer | null;
}

const isPermitted = (path: Buffer, mode: number): Promise<boolean> =>
  access(path, mode).then(() => true, ifMissingOrForbidden(false));

/** Returns none for what cannot hold data. On some network file systems, every file has its execute bits set. */
async function entriesFor(root: string, bytes: Buffer, stats: Stats): Promise<FoundEntry[]> {
  const isDirectory = stats.isDirectory();
  if (!isDirectory && (!stats.isFile() || stats.size === 0)) return [];
  const path = bytes.toString();
  if (
    isDirectory &&
    !(await isPermitted(bytes, constants.R_OK)) &&
    (await isPermitted(bytes, constants.X_OK))
  )
    throw new RangeError(`${path} can be entered, but not listed`);
  const mayBeCommand = stats.isFile() && (stats.mode & ANY_EXECUTE_BIT) !== 0;
  await using file = mayBeCommand ? await open(bytes, "r").catch(ifMissingOrForbidden(null)) : null;
  const head = (await file?.read(Buffer.alloc(4), 0, 4, 0))?.buffer.toString("latin1") ?? "";
  const isCommand = head === "\u007fELF" || head.startsWith("#!");
  return [
    {
      root,
      path,
      ctimeMs: stats.ctimeMs,
      isDirectory,
      isCommand,
      pathBytes: path.includes("\ufffd") ? bytes : null,
    },
  ];
}

async function listEntries(
  paths: readonly string[],
  excluded: readonly string[],
  signal: AbortSignal,
): Promise<FoundEntry[]> {
  const isExcluded = (path: string) => excluded.some((each) => each === path || isBelow(each, path));
  const entries: FoundEntry[] = [];
  for (const root of paths.filter(
    (path) => !isExcluded(path) && !paths.some((each) => isBelow(each, path)),
  )) {
    const rootStats = await stat(root);
    entries.push(...(await entriesFor(root, Buffer.from(root), rootStats)));
    const enters = (name: string) => !isExcluded(join(root, name)) && mayHoldData(root, name);
    if (!rootStats.isDirectory() || !enters("")) continue;
    const options = { withDirectories: true, enters, skipsForbidden: true };
    for await (const { name, path, stats } of walkDirectoryTree(root, options)) {
      signal.throwIfAborted();
      if (entries.length > ENTRIES_MAX)
        throw new RangeError(`they have more than ${formatCount(ENTRIES_MAX)} entries, the last in ${root}`);
      if (!isExcluded(join(root, name))) entries.push(...(await entriesFor(root, path, stats)));
    }
  }
  return entries;
}

const liveDataProblem = (cause: string): Problem => ({
  ...unverified(
    "LIVE_DATA_EXPOSED",
    cause,
    "restore such a directory from a backup with spec.directories, hide it with spec.emptyDirectories, or list it in spec.replaceablePaths if you can recreate it after a disaster",
  ),
  location: "spec.paths",
});

const countsOf = (groups: FileGroups<FoundEntry>): FileCount[] =>
  groups.map(([path, { length }]) => ({ path, files: length }));

const realPaths = async (paths: readonly string[]): Promise<string[]> => [
  ...new Set(await Promise.all(paths.map(realPathOf))),
];

const checkCommandsOf = ({ services, checks }: RehearsalSpec): CommandSpec[] =>
  [...services.map(({ ready }) => ready), ...checks.map(({ probe }) => probe)].flatMap((probe) =>
    probe.kind === "command" ? [probe.command] : [],
  );

const commandsOf = (spec: RehearsalSpec): CommandSpec[] => [
  ...spec.services.map(({ command }) => command),
  ...checkCommandsOf(spec),
];

async function search(
  spec: RehearsalSpec,
  excluded: readonly string[],
  signal: AbortSignal,
): Promise<HostData> {
  const commands = commandsOf(spec);
  const entries = await listEntries(await realPaths(spec.paths), excluded, signal);
  const programs = new Set(
    entries.filter((each) => !each.isDirectory && isProgram(each)).map(({ path }) => path),
  );
  const inputs = await findCheckInputs(
    checkCommandsOf(spec),
    (path) => programs.has(path) || LOCAL_COMMAND.test(path),
  );
  const own = classifyPaths(entries, commands.flatMap(({ argv }) => argv).join(" "), inputs);
  const systemEntries = await listEntries(
    await systemDataDirectories(commands, signal),
    [
      ...excluded,
      ...[...own.live, ...own.hidden].map(([path]) => path).filter((path) => isBelow("/usr", path)),
    ],
    signal,
  );
  const system = classifySystemFiles(systemEntries, inputs);
  const live = [...own.live, ...system.live];
  const hidden = [...own.hidden, ...system.hidden];
  const causes: string[] = [];
  if (live.length > 0)
    causes.push(
      `the application could read files of this host that look like its data or that a check names, and that no backup provided: ${summariseFileCounts(countsOf(live))}`,
    );
  if (hidden.length > 0 && inputs.truncated.length > 0)
    causes.push(
      `${inputs.truncated[0]} is too long to be searched for its inputs, so it may pass only because these files are hidden: ${summariseFileCounts(countsOf(hidden))}`,
    );
  return {
    problems: causes.map(liveDataProblem),
    hiddenFiles: hidden.flatMap(([, files]) =>
      files.map(({ path, pathBytes }) => pathBytes ?? Buffer.from(path)),
    ),
    hiddenPaths: countsOf(hidden),
    visiblePaths: remainingFiles(entries, [...live, ...hidden]).map(([path, files]) => ({
      path,
      ctimesMs: files.map(({ ctimeMs }) => ctimeMs),
    })),
  };
}

/** `ownPaths` hold files of the rehearsal itself, such as its credentials. */
export async function searchHostData(
  spec: RehearsalSpec,
  ownPaths: readonly string[],
  signal: AbortSignal,
): Promise<HostData> {
  if (commandsOf(spec).length === 0) return NO_HOST_DATA;
  const covered = spec.sources.flatMap(({ path, repository: { storage } }) => [
    ...(path === null ? [] : [path]),
    ...(storage.kind === "folder" ? [storage.path] : []),
  ]);
  const excluded = await realPaths([
    ...ownPaths,
    ...covered,
    ...spec.emptyDirectories,
    ...spec.replaceablePaths,
  ]);
  return await search(spec, excluded, signal).catch((cause: unknown) => {
    signal.throwIfAborted();
    const problem = liveDataProblem(`the paths could not be searched for live data: ${errorMessage(cause)}`);
    return { ...NO_HOST_DATA, problems: [problem] };
  });
}
