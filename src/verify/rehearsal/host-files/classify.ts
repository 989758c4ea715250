// Decides which of the host's files a rehearsal's result must not depend on. Pure.
//
// No name shows that a file is not data, so each one needs a package or the user's declaration. Names and change times only find data that
// the user overlooked in a declared directory of programs. The change time (ctime) counts, because copying tools keep the other.
import { basename, dirname, join } from "node:path";
import { isBelow } from "../../../platform/linux/sandbox/host-paths.ts";

const MINUTE_MS = 60_000;

const PROGRAM =
  /\.(?:py|[cm]?js|[jt]sx|php|rb|p[lm]|lua|sh|go|rs|java|class|[jwe]ar|dll|beam|exs?|wasm|node|so(?:\.\d+)*)$/;
const TRANSIENT =
  /(?<!^\d{6,})[._]log(?:[.-][\w.-]+)?$|\.(?:pid|lock|pyc|tmp)$|~$|^(?:nohup\.out$|celerybeat-)/;
/** Wikis and flat-file content management systems store pages and accounts in the formats of programs and configuration. */
const STORED_CONTENT =
  /^\/[^/]+\/(?:user\/)?(?:data|content)\/(?!.*(?:conf|settings|templates|cache))(?:.*\/)?[^./][^/]*\.(?:html|php|ya?ml|toml)$/;
/** Files that are no data, although they change without any program. */
const NOT_DATA = [
  /^\.|\.(?:ini|conf|cfg|cnf|env|toml|ya?ml(?:\.enc)?|properties|pem|key|crt|service)$|(?:config|settings).*\.(?:json|xml)$/i,
  /\.(?:html|s?css|map|tm?pl|twig|erb|j2|jinja2?|[mp]o)$|^(?:README|LICEN[CS]E|CHANGELOG|requirements)/,
  TRANSIENT,
];
const DATABASE_FILE = /\.(?:db|sqlite3?|[mr]db|aof)(?:-wal)?$/;
const DOCUMENT = /\.(?:pdf|docx?|xlsx?|pptx?|od[tsp]|eml)$/i;
const IN_DATA = /^\/[^/]+\/(?:data|var|storage)\//;
const IN_ASSETS = /.\/(?:static\w*|assets|build|dist|lib|share|vendor|templates|views)\//;
const IN_TEMPORARY = /.\/te?mp\//;
/** Whatever is below such a directory may have come from a user, whatever its name is. */
const IN_UPLOADS = /(?:^|\/)(?:media|uploads?|attachments?|storage\/app)\//;
const INSTALLED_DIRECTORY = /^(?:node_modules|site-packages|dist-packages)$/;
const TOOL_DIRECTORY = /^(?:\.git|\.?cache|\.\w+_cache)$/;
/** Python ignores this bytecode without its source. The other alternative is the report of an earlier rehearsal. */
const DERIVED_FILE =
  /\/__pycache__\/[^/]+\.pyc$|\/\d{8}-\d{6}-[\da-f]{4}-[a-z][a-z\d-]*\/(?:report\.html|result\.json)$/;

export interface HostEntry {
  /** The path in which it was found. */
  readonly root: string;
  readonly path: string;
  readonly ctimeMs: number;
  /** A command is an executable binary or script. A directory stands for its contents, which were not listed. */
  readonly kind: "file" | "empty-file" | "command" | "directory";
  readonly isPackaged: boolean;
}

/** The files of each directory, the largest number first. A file that is in no subdirectory is a group of its own. */
export type FileGroups<Entry = HostEntry> = readonly (readonly [path: string, files: readonly Entry[]])[];

interface Classification {
  /** Neither packaged nor declared replaceable. */
  readonly undeclared: FileGroups;
  /** They look like data, and are declared only as a part of a directory of programs. */
  readonly live: FileGroups;
  /** The other declared files, without logs and temporary files. */
  readonly accepted: FileGroups;
}

/** Whether to list a directory's contents. `name` is relative to `root`, and empty for the root itself. */
export const mayHoldData = (root: string, name: string): boolean =>
  IN_UPLOADS.test(join(basename(root), name)) ||
  ![INSTALLED_DIRECTORY, TOOL_DIRECTORY].some((pattern) => pattern.test(basename(join(root, name))));

/** Names at most `depth` levels below the root, because deeper directories are often named after users or their documents. */
export function groupFiles<Entry extends Pick<HostEntry, "root" | "path">>(
  files: readonly Entry[],
  depth: number,
): FileGroups<Entry> {
  const groupOf = ({ root, path }: Entry): string =>
    path === root || dirname(path) === root
      ? path
      : join(
          root,
          ...dirname(path)
            .slice(root.length)
            .split("/", depth + 1),
        );
  return [...Map.groupBy(files, groupOf)].sort(
    ([a, ofA], [b, ofB]) => ofB.length - ofA.length || a.localeCompare(b),
  );
}

const fromRoot = ({ root, path }: HostEntry): string => path.slice(root.lastIndexOf("/"));
const isProgram = ({ path, kind }: HostEntry): boolean => kind === "command" || PROGRAM.test(path);
const minuteOf = ({ ctimeMs }: HostEntry): number => Math.floor(ctimeMs / MINUTE_MS);
const isTransient = (file: HostEntry): boolean =>
  file.kind === "directory" || TRANSIENT.test(basename(file.path)) || IN_TEMPORARY.test(fromRoot(file));

function roleOf(entry: HostEntry): "program" | "data" | "other" {
  const { path, kind } = entry;
  const name = basename(path);
  if (kind === "empty-file") return "other";
  if (kind === "directory") return INSTALLED_DIRECTORY.test(name) ? "program" : "other";
  if (IN_UPLOADS.test(fromRoot(entry))) return name.startsWith(".") ? "other" : "data";
  if (IN_TEMPORARY.test(fromRoot(entry)) && !DATABASE_FILE.test(name)) return "other";
  if (STORED_CONTENT.test(fromRoot(entry)) && !isBelow("/etc", path)) return "data";
  if (isProgram(entry)) return "program";
  return NOT_DATA.some((pattern) => pattern.test(name)) || isBelow("/etc", path) ? "other" : "data";
}

/** A module of the application can be named like a directory of uploads, so its programs and assets do not count. */
const looksLikeData = (file: HostEntry): boolean =>
  DATABASE_FILE.test(file.path) ||
  IN_DATA.test(fromRoot(file)) ||
  ((DOCUMENT.test(file.path) || IN_UPLOADS.test(fromRoot(file))) &&
    !isProgram(file) &&
    !IN_ASSETS.test(fromRoot(file)));

export const isInPaths = (paths: readonly string[], path: string): boolean =>
  paths.some((each) => each === path || isBelow(each, path));

export function classifyPaths(
  entries: readonly HostEntry[],
  replaceablePaths: readonly string[],
): Classification {
  const programs = entries.filter((entry) => roleOf(entry) === "program");
  const deploymentMinutes = new Set(programs.map(minuteOf));
  const withoutPrograms = replaceablePaths.filter(
    (each) => !programs.some(({ path }) => isBelow(each, path)),
  );
  // A deployment writes programs and their assets together.
  const isDeployed = (file: HostEntry) =>
    [-1, 0, 1].some((offset) => deploymentMinutes.has(minuteOf(file) + offset));
  function classOf(file: HostEntry): keyof Classification {
    if (!isInPaths(replaceablePaths, file.path)) return "undeclared";
    const isSuspect = roleOf(file) === "data" && (looksLikeData(file) || !isDeployed(file));
    return isSuspect && !isInPaths(withoutPrograms, file.path) ? "live" : "accepted";
  }
  const {
    undeclared = [],
    live = [],
    accepted = [],
  } = Object.groupBy(
    entries.filter(({ path, isPackaged }) => !isPackaged && !DERIVED_FILE.test(path)),
    classOf,
  );
  // A directory is named whole only if none of it is accounted for.
  const undeclaredFiles = new Set(undeclared);
  const known = entries.filter((entry) => !undeclaredFiles.has(entry) && !DERIVED_FILE.test(entry.path));
  const partlyKnown = new Set(groupFiles(known, 1).map(([path]) => path));
  return {
    undeclared: groupFiles(undeclared, 1).flatMap(([path, files]) =>
      groupFiles(files, partlyKnown.has(path) ? 2 : 1),
    ),
    live: groupFiles(live, 2),
    accepted: groupFiles(
      accepted.filter((file) => !isTransient(file)),
      2,
    ),
  };
}
