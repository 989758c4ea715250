// Creates the user's settings and access rules at a site that has none yet, from the site that its data is cloned from
// or from defaults. Files that they refer to in the same directory are copied too. Files elsewhere are machine-specific
// and must already exist.
import { basename, dirname, join, relative } from "node:path";
import * as z from "zod";
import { done, type Outcome } from "../../../core/outcome.ts";
import { makeDirectory, readText, fileSize, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory, foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { postgresqlPeerOptions, startAgentRolePool } from "../connection/agent-pool.ts";
import type { PostgresqlPool } from "../connection/pool.ts";
import { postgresqlLayout } from "../layout.ts";
import { type FileReference, filesInRules, filesInSettings } from "./file-references.ts";
import { resolveDataDirectory } from "../data/data-location.ts";
import { findSiteLocalFiles, writeSiteLocalFiles } from "./site-local-files.ts";
import {
  INITIAL_USER_ACCESS,
  INITIAL_USER_SETTINGS,
  identFileOf,
  type UserConfigPaths,
  readUserConfigPaths,
  USER_CONFIG_PATHS_SQL,
} from "./user-config.ts";

interface ReferencedFile extends Pick<FileReference, "path" | "kind"> {
  readonly content: Uint8Array;
}

export interface UserConfigFiles {
  /** The paths of the two files at the other site. */
  readonly paths: UserConfigPaths;
  readonly files: readonly ReferencedFile[];
  /** The directories that they refer to, including empty ones. */
  readonly directories: readonly string[];
}

/** Limits that guard against include loops and large files. Keys and lists are small. */
const FILES_MAX = 200;
const BYTES_MAX = 4 * 1024 * 1024;
/** Such a file holds a secret, or a list that no other user needs to read. */
const OWNER_ONLY = 0o600;

const READ = `SELECT encode(pg_read_binary_file($1, 0, ${BYTES_MAX}, true), 'base64') AS content`;
const LIST =
  "SELECT name FROM pg_ls_dir($1, true, false) AS name WHERE name ~ '^[^.].*\\.conf$' ORDER BY name";

const pathsRow = z.object({ settings: z.string(), access: z.string(), encrypts: z.boolean() });

/** Existing files are not overwritten. */
export async function createUserConfigFiles(
  memberDirectory: string,
  sourceFiles: UserConfigFiles | null,
): Promise<void> {
  const localPaths = await readUserConfigPaths(memberDirectory);
  const toLocalPath = (path: string): string => {
    if (sourceFiles === null) return path;
    if (path === sourceFiles.paths.settings) return localPaths.settings;
    if (path === sourceFiles.paths.access) return localPaths.access;
    const settings = dirname(sourceFiles.paths.settings);
    return isIn(settings, path)
      ? join(dirname(localPaths.settings), relative(settings, path))
      : join(dirname(localPaths.access), relative(dirname(sourceFiles.paths.access), path));
  };
  // The site's own files from the data directory may currently be saved elsewhere, and will be put back with the clone.
  const savedNames = new Set((await findSiteLocalFiles(memberDirectory)).map(({ name }) => name));
  const inData = [postgresqlLayout(memberDirectory).data, await resolveDataDirectory(memberDirectory)];
  const exists = async (file: string) =>
    (await fileSize(file)) !== null || (inData.includes(dirname(file)) && savedNames.has(basename(file)));
  // The two main files are written last, so if they exist, everything that they refer to exists too.
  if (!(await exists(localPaths.settings))) {
    for (const directory of sourceFiles?.directories ?? []) await makeDirectory(toLocalPath(directory));
    for (const { path, kind, content } of sourceFiles?.files ?? []) {
      const file = toLocalPath(path);
      if (file === localPaths.settings || file === localPaths.access || (await exists(file))) continue;
      await makeDirectory(dirname(file));
      if (kind === "other") await writeAsEngineUser(memberDirectory, file, content);
      else await writeFileAtomic(file, withLocalPaths(content, sourceFiles?.paths, localPaths));
    }
  }
  for (const [file, defaultText] of [
    [localPaths.access, INITIAL_USER_ACCESS],
    [localPaths.settings, INITIAL_USER_SETTINGS],
  ] as const) {
    if (await exists(file)) continue;
    const content = sourceFiles?.files.find(({ path }) => toLocalPath(path) === file)?.content;
    await makeDirectory(dirname(file));
    await writeFileAtomic(
      file,
      content === undefined ? defaultText : withLocalPaths(content, sourceFiles?.paths, localPaths),
    );
  }
}

async function writeAsEngineUser(memberDirectory: string, file: string, content: Uint8Array): Promise<void> {
  const owner = (await foreignOwner(engineOwnedDirectory(memberDirectory))) ?? { uid: 0, gid: 0 };
  await writeSiteLocalFiles([{ name: basename(file), content, mode: OWNER_ONLY, ...owner }], dirname(file));
}

const isIn = (directory: string, path: string): boolean => path.startsWith(`${directory}/`);

/**
 * Rewrites absolute paths in the other site's directories to this site's. Works on bytes, because comments can be in
 * any encoding.
 */
function withLocalPaths(
  content: Uint8Array,
  sourcePaths: UserConfigPaths | undefined,
  localPaths: UserConfigPaths,
): Uint8Array {
  if (sourcePaths === undefined) return content;
  const bytes = (file: string) => Buffer.from(`${dirname(file)}/`).toString("latin1");
  const directories = new Map([
    [bytes(sourcePaths.access), bytes(localPaths.access)],
    [bytes(sourcePaths.settings), bytes(localPaths.settings)],
  ]);
  const words = Buffer.from(content)
    .toString("latin1")
    .split(/(?<=['"@=\s])/);
  const rewritten = words.map((word) => {
    const [from, to] = [...directories].find(([directory]) => word.startsWith(directory)) ?? ["", ""];
    return `${to}${word.slice(from.length)}`;
  });
  return Buffer.from(rewritten.join(""), "latin1");
}

/** Reads the user's files from the running local server. */
export async function readLocalUserConfig(
  member: MemberSpec,
  signal: AbortSignal,
): Promise<Outcome<UserConfigFiles>> {
  await using connections = startAgentRolePool(member, 1);
  const reply = await connections.query({ name: null, text: USER_CONFIG_PATHS_SQL, readOnly: true }, signal);
  if (reply.kind !== "done") return reply;
  const { encrypts: _encrypts, ...paths } = pathsRow.parse(reply.value[0]);
  return await readNamed(connections, paths, signal);
}

/**
 * Reads the user's files from the source. Fails if this site lacks a file that they refer to outside their own
 * directory.
 */
export async function readSourceUserConfig(
  member: MemberSpec,
  source: Pick<MemberSpec, "name" | "address">,
  signal: AbortSignal,
): Promise<Outcome<UserConfigFiles>> {
  await using connections = startAgentRolePool(postgresqlPeerOptions(source, member), 1);
  const reply = await connections.query({ name: null, text: USER_CONFIG_PATHS_SQL, readOnly: true }, signal);
  if (reply.kind !== "done") return reply;
  const { encrypts, ...paths } = pathsRow.parse(reply.value[0]);
  const read = await readNamed(connections, paths, signal);
  if (read.kind !== "done") return read;
  const { externalFiles, ...sourceFiles } = read.value;
  if ((await readText((await readUserConfigPaths(member.memberDirectory)).settings)) !== null)
    return done(sourceFiles);
  for (const { path, directive, optional } of externalFiles)
    if (!optional && (encrypts || !directive.startsWith("ssl_")) && (await fileSize(path)) === null)
      return definiteFailure(
        "FILE_MISSING",
        `${path} does not exist at site ${member.name}, but the configuration of ${source.name} refers to it (${directive})`,
        describeMemberData(member),
        "create the file at this site; the clone then starts automatically",
      );
  return done(sourceFiles);
}

/** Reads the two main files and, recursively, the files in their directories that they refer to. */
async function readNamed(
  connections: PostgresqlPool,
  paths: UserConfigPaths,
  signal: AbortSignal,
): Promise<Outcome<UserConfigFiles & { readonly externalFiles: readonly FileReference[] }>> {
  const query = (name: string, text: string, path: string) =>
    connections.query({ name, text, values: [path], readOnly: true }, signal);
  const pending: FileReference[] = [
    { path: paths.settings, kind: "settings", directive: "", optional: false },
    { path: paths.access, kind: "access", directive: "", optional: false },
    { path: identFileOf(paths), kind: "access", directive: "ident_file", optional: true },
  ];
  const seen = new Set<string>();
  const [files, directories, externalFiles]: [ReferencedFile[], string[], FileReference[]] = [[], [], []];
  for (const reference of pending) {
    const { path, kind, directive } = reference;
    if (seen.has(path) || seen.size >= FILES_MAX) continue;
    seen.add(path);
    if (!Object.values(paths).some((file) => isIn(dirname(file), path))) {
      externalFiles.push(reference);
      continue;
    }
    const isFolder = kind === "folder of settings" || kind === "folder of access";
    const reply = await (isFolder ? query("list", LIST, path) : query("read", READ, path));
    if (reply.kind !== "done") return reply;
    if (isFolder) {
      directories.push(path);
      const each = kind === "folder of settings" ? "settings" : "access";
      for (const { name } of reply.value)
        pending.push({ path: join(path, String(name)), kind: each, directive, optional: true });
      continue;
    }
    const text = reply.value[0]?.["content"];
    if (typeof text !== "string") continue; // the file is missing there too
    const content = Buffer.from(text, "base64");
    files.push({ path, kind, content });
    if (kind === "settings") pending.push(...filesInSettings(content.toString(), path));
    if (kind === "access") pending.push(...filesInRules(content.toString(), path));
  }
  return done({ paths, files, directories, externalFiles });
}
