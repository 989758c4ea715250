// Decides which of the host's files may be production's data. Pure.
//
// A deployment writes programs and their assets together. So a file is live data if no program file in any of the paths changed within a
// minute or two of it, unless it is configuration, a log or a cache. The change time (ctime) counts, because copying tools keep the other.
// A file that did change with the programs may be an asset, or data that was copied with them. It is hidden, so that no pass depends on it.
import { basename, dirname, extname, join } from "node:path";
import { isBelow } from "../../../platform/linux/sandbox/host-paths.ts";
import type { CheckInputs } from "./check-inputs.ts";

const MINUTE_MS = 60_000;
/** Deeper directories are often named after users or their documents. */
const NAMED_DEPTH_MAX = 2;
const NAMED_FILES_MAX = 5;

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
/** Files that belong to the programs, if they were deployed with them. */
const SHIPPED_FILE =
  /^(?:(?:package(?:-lock)?|composer|staticfiles|.*manifest|.*\.deps)\.json|(?:Gem|Rake|Proc|Make|Pip)file|VERSION|version(?:\.txt)?)$|\.(?:ru|rake|gemspec|inc|phtml|phar|jsp|wsgi|f?cgi|[cm]?ts|vue|ejs|pug|hbs|haml|slim|mustache|proto|graphql|xsd)$/;
const IN_SHIPPED_DIRECTORY =
  /\/(?:conf|config|templates|views|lang(?:uages?)?|locales?|i18n|l10n|migrations|vendor|(?:WEB|META)-INF|\.next|[^/]+\.(?:egg|dist)-info)\//;
const DATABASE_FILE = /\.(?:db|sqlite3?|[mr]db|aof)(?:-wal)?$/;
const DOCUMENT = /\.(?:pdf|docx?|xlsx?|pptx?|od[tsp]|eml)$/i;
const IN_DATA = /.\/(?:data|var|storage)\//;
const IN_ASSETS = /.\/(?:static\w*|assets|build|dist|lib|share|vendor)\/(?:.*\/)?media\//;
const IN_TEMPORARY = /.\/te?mp\//;
/** Whatever is below such a directory may have come from a user, whatever its name is. */
const IN_UPLOADS = /(?:^|\/)(?:media|uploads?|attachments?|storage\/app)\//;
const INSTALLED_DIRECTORY = /^(?:node_modules|site-packages|dist-packages)$/;
/** The last alternative is the report of an earlier rehearsal. */
const IGNORED_DIRECTORY =
  /^(?:\.git|__pycache__|\.?cache|\.\w+_cache|\d{8}-\d{6}-[\da-f]{4}-[a-z][a-z\d-]*)$/;
/** Beside a directory `bin`, these hold installed software, such as a JDK or a conda environment. */
const PREFIX_DIRECTORY = /\/(?:lib(?:64|exec)?|share|include|etc|man|ssl|conda-meta|jmods|legal)(?=\/)/g;

export interface HostEntry {
  /** The path in which it was found. */
  readonly root: string;
  readonly path: string;
  readonly ctimeMs: number;
  /** Otherwise it is a regular file that is not empty. */
  readonly isDirectory: boolean;
  /** It is an executable binary or script. */
  readonly isCommand: boolean;
}

/** The files of each directory, the largest number first. A file that is in no subdirectory is a group of its own. */
export type FileGroups<Entry> = readonly (readonly [path: string, files: readonly Entry[]])[];

interface Classification<Entry> {
  readonly live: FileGroups<Entry>;
  readonly hidden: FileGroups<Entry>;
}

/** `name` is relative to `root`, and empty for the root itself. */
export const mayHoldData = (root: string, name: string): boolean =>
  name === ""
    ? !INSTALLED_DIRECTORY.test(basename(root))
    : IN_UPLOADS.test(join(basename(root), name)) ||
      ![INSTALLED_DIRECTORY, IGNORED_DIRECTORY].some((pattern) => pattern.test(basename(name)));

const fromRoot = ({ root, path }: HostEntry): string => path.slice(root.lastIndexOf("/"));
export const isProgram = ({ path, isCommand }: HostEntry): boolean => isCommand || PROGRAM.test(path);
const isStoredContent = (entry: HostEntry): boolean =>
  STORED_CONTENT.test(fromRoot(entry)) && !isBelow("/etc", entry.path);
const minuteOf = ({ ctimeMs }: HostEntry): number => Math.floor(ctimeMs / MINUTE_MS);

function kindOf(entry: HostEntry): "program" | "data" | "other" {
  const { path, isDirectory } = entry;
  const name = basename(path);
  if (isDirectory) return INSTALLED_DIRECTORY.test(name) ? "program" : "other";
  if (IN_UPLOADS.test(fromRoot(entry))) return name.startsWith(".") ? "other" : "data";
  if (IN_TEMPORARY.test(fromRoot(entry)) && !DATABASE_FILE.test(name)) return "other";
  if (isStoredContent(entry)) return "data";
  if (isProgram(entry)) return "program";
  return NOT_DATA.some((pattern) => pattern.test(name)) || isBelow("/etc", path) ? "other" : "data";
}

/** A module of the application can be named like a directory of uploads, so its programs and templates count as shipped there too. */
function isShipped(entry: HostEntry, prefixes: ReadonlySet<string>): boolean {
  const { path } = entry;
  if (DATABASE_FILE.test(path)) return false;
  if (isProgram(entry) || path.endsWith(".pyc")) return true;
  if (IN_UPLOADS.test(fromRoot(entry)))
    return /\/(?:templates|views)\/.*\.(?:html|erb|twig|tm?pl)$/.test(path);
  return (
    SHIPPED_FILE.test(basename(path)) ||
    isStoredContent(entry) ||
    basename(dirname(path)) === "bin" ||
    (IN_SHIPPED_DIRECTORY.test(fromRoot(entry)) && !IN_DATA.test(fromRoot(entry)) && !DOCUMENT.test(path)) ||
    [...path.matchAll(PREFIX_DIRECTORY)].some(({ index }) => prefixes.has(path.slice(0, index)))
  );
}

function groupOf({ root, path }: HostEntry): string {
  if (path === root || dirname(path) === root) return path;
  return join(
    root,
    ...dirname(path)
      .slice(root.length)
      .split("/", NAMED_DEPTH_MAX + 1),
  );
}

const grouped = <Entry extends HostEntry>(files: readonly Entry[]): FileGroups<Entry> =>
  [...Map.groupBy(files, groupOf)].sort(
    ([a, ofA], [b, ofB]) => ofB.length - ofA.length || a.localeCompare(b),
  );

const prefixesAmong = (entries: readonly HostEntry[]): Set<string> =>
  new Set(entries.filter(({ path }) => basename(path) === "bin").map(({ path }) => dirname(path)));

const looksLikeData = (entry: HostEntry): boolean =>
  DATABASE_FILE.test(entry.path) || (IN_UPLOADS.test(fromRoot(entry)) && !IN_ASSETS.test(fromRoot(entry)));

/** A check that names a directory with programs in it means the application, and not each of its assets. */
function inputMatcher(
  { names, paths }: CheckInputs,
  entries: readonly HostEntry[],
): (file: HostEntry) => boolean {
  const directories = entries
    .filter(({ path, isDirectory }) => isDirectory && (paths.has(path) || paths.has(`${path}/*`)))
    .filter(({ path }) => !entries.some((each) => isProgram(each) && isBelow(path, each.path)));
  return ({ path }) =>
    names.has(basename(path)) ||
    paths.has(path) ||
    paths.has(`${dirname(path)}/*${extname(path)}`) ||
    directories.some((each) => isBelow(each.path, path));
}

/**
 * For the rehearsal's own paths. A directory with live files stays whole, so that the checks can run. What `commandText` or `inputs` name is
 * reported instead of hidden, because a check can also pass for lack of its input.
 */
export function classifyPaths<Entry extends HostEntry>(
  entries: readonly Entry[],
  commandText = "",
  inputs: CheckInputs = { names: new Set(), paths: new Set() },
): Classification<Entry> {
  const { program = [], data = [] } = Object.groupBy(entries, kindOf);
  const deploymentMinutes = new Set(program.map(minuteOf));
  const prefixes = prefixesAmong(entries).add("/usr");
  const commandTokens = new Set(commandText.split(/[^\p{L}\p{N}_.-]/u));
  const isNamed = (file: Entry) =>
    file.path === file.root || [file.path, groupOf(file)].some((path) => commandTokens.has(basename(path)));
  const isInput = inputMatcher(inputs, entries);
  const unshipped = new Set(data.filter((file) => !isShipped(file, prefixes)));
  const isLive = (file: Entry) =>
    ![-1, 0, 1].some((offset) => deploymentMinutes.has(minuteOf(file) + offset)) ||
    (unshipped.has(file) && (looksLikeData(file) || isNamed(file) || isInput(file)));
  const live = grouped(data.filter(isLive));
  const livePaths = new Set(live.map(([path]) => path));
  const uncertain = grouped([...unshipped]);
  // A user who declared the parent of another group replaceable would expose that group too.
  const parents = new Set(uncertain.map(([path]) => dirname(path)));
  const apart = (groups: FileGroups<Entry>) =>
    groups.flatMap(
      ([path, files]): FileGroups<Entry> =>
        parents.has(path) && files.length <= NAMED_FILES_MAX
          ? files.map((file) => [file.path, [file]])
          : [[path, files]],
    );
  return { live: apart(live), hidden: apart(uncertain.filter(([path]) => !livePaths.has(path))) };
}

/** For directories below /usr. Their data may be another application's, so it is only hidden, unless a check gives its path. */
export function classifySystemFiles<Entry extends HostEntry>(
  entries: readonly Entry[],
  { paths }: CheckInputs,
): Classification<Entry> {
  const prefixes = prefixesAmong(entries);
  const isInput = inputMatcher({ names: new Set(), paths }, entries);
  const { live = [], hidden = [] } = Object.groupBy(
    entries.filter((entry) => kindOf(entry) === "data" && !isShipped(entry, prefixes)),
    (file) => (isInput(file) ? "live" : "hidden"),
  );
  return { live: grouped(live), hidden: grouped(hidden) };
}

/** The files that stay visible as programs or configuration, without logs and temporary files. */
export function remainingFiles<Entry extends HostEntry>(
  entries: readonly Entry[],
  classified: FileGroups<Entry>,
): FileGroups<Entry> {
  const known = new Set(classified.flatMap(([, files]) => files));
  const isTransient = (file: Entry) =>
    TRANSIENT.test(basename(file.path)) || IN_TEMPORARY.test(fromRoot(file));
  return grouped(entries.filter((entry) => !entry.isDirectory && !known.has(entry) && !isTransient(entry)));
}
