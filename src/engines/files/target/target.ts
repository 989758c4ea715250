// Measures a mounted file system: each append is one write(2) of a whole block and one fsync(2), made once.
//
//   DIRECTORY/outlast-measure-RUN/journal-RANDOM   one file for each process, because O_APPEND is not atomic across NFS clients
import { randomUUID } from "node:crypto";
import { join, resolve } from "node:path";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { invalidOption, parseBooleanOption, parseEnumOption } from "../../connection-string/option-values.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import type { ListedPage, MeasurementTarget, TargetOptions, TestConnection } from "../../contracts/engine.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import { createFileHelpers, type FileCaller } from "./file-calls.ts";
import type { DirectoryFacts, ReadPosition, SyncCall } from "./file-operations.ts";
import { cachedReadReason, unmountedReason } from "./mounts.ts";

/** If records shared a page, each append would write the earlier ones again from the cache, and repair their loss. */
const RECORD_BYTES = 4_096;
const ROWS_MAX = 250_000;
const PAGE_MEBIBYTES = 16;
const RUN_DIRECTORY = /^outlast-measure-([a-z0-9]+)$/;
/** Journals, the read-back's probe, and the names that NFS, CIFS and FUSE give to a removed file that is still open. */
const OWN_FILE = /^(?:journal-[0-9a-f-]{36}|probe|\.?(?:nfs|cifs|__smb|fuse_hidden)[0-9a-fA-F]+)$/;
const START: ReadPosition = { offset: 0, carried: "" };

/** The files that remain to be read, and the place in the first. */
type Cursor = readonly [files: readonly string[], position: ReadPosition];

const errorCodeOf = (outcome: Outcome<unknown>): string | undefined =>
  outcome.kind === "done" ? undefined : (outcome.failure.cause as NodeJS.ErrnoException | undefined)?.code;

export async function openFileTarget({
  url,
  run,
  isReplica = false,
}: TargetOptions): Promise<MeasurementTarget> {
  const displayUrl = redactedUrl(url);
  if (url.hosts.length > 0 || url.path === "")
    throw invalidOption(
      "the URL does not name a local directory",
      displayUrl,
      "mount the file system, and write three slashes: file:///mnt/nfs",
    );
  const directory = `/${url.path}`;
  const sync = parseEnumOption<SyncCall>(
    "sync",
    url.options.get("sync") ?? "fsync",
    ["fsync", "fdatasync", "none"],
    displayUrl,
  );
  const trustsDirectIo = parseBooleanOption(
    "trust-direct-io",
    url.options.get("trust-direct-io") ?? "false",
    displayUrl,
  );
  const mountOption = url.options.get("mount");
  if (mountOption?.startsWith("/") === false)
    throw invalidOption(`invalid value for mount: "${mountOption}"`, displayUrl, "use an absolute path");
  let mountPoint = mountOption === undefined ? null : resolve(mountOption);
  const directoryOf = (name: string) => join(directory, `outlast-measure-${name}`);
  const runDirectory = directoryOf(run);
  const journal = join(runDirectory, `journal-${randomUUID()}`);
  const helpers = createFileHelpers(displayUrl);

  /** Runs `use` only if the directory is on the intended file system, which is the first one found there. */
  async function onMount<T>(
    signal: AbortSignal,
    use: (caller: FileCaller, facts: DirectoryFacts) => Outcome<T> | Promise<Outcome<T>>,
  ): Promise<Outcome<T>> {
    const caller = await helpers.take();
    if (caller.kind !== "done") return caller;
    const facts = await caller.value.call("inspect", [directory], signal);
    if (facts.kind !== "done")
      return failureOutcome(
        {
          ...facts.failure,
          next: "check that the directory exists, and that its file system is mounted and responds",
        },
        true,
      );
    const { path, mount, fstab } = facts.value;
    const reason = unmountedReason(path, mount, mountPoint, fstab);
    if (reason !== null)
      return definiteFailure(
        "NOT_MOUNTED",
        reason,
        displayUrl,
        `mount the file system; to measure the one at ${mount.point}, add ?mount=${mount.point}`,
      );
    mountPoint = mount.point;
    return await use(caller.value, facts.value);
  }

  function connectionOver(caller: FileCaller, descriptor: number): TestConnection {
    let closed = false;
    const end = () => {
      if (!closed) caller.close(descriptor);
      closed = true;
    };
    const isClosed = () => closed || !caller.alive();
    return {
      async send(request, signal) {
        if (request.op !== "append")
          return definiteFailure(
            "ONLY_APPENDS",
            `a file does not support ${request.op}`,
            displayUrl,
            "send only appends",
          );
        if (isClosed())
          return definiteFailure("NOT_SENT", "the file has been closed", displayUrl, "try again");
        const appended = await caller.call(
          "append",
          [descriptor, `outlast-measure ${run} ${request.id};`, RECORD_BYTES, sync],
          signal,
        );
        // Linux marks the pages clean after a failed fsync, so a second one would succeed without having written them.
        if (appended.kind === "unknown") end();
        return mapOutcome(appended, () => true);
      },
      isClosed,
      end,
    };
  }

  async function readPage(
    caller: FileCaller,
    after: string | null,
    signal: AbortSignal,
  ): Promise<Outcome<ListedPage>> {
    const cursor: Outcome<Cursor> =
      after === null
        ? mapOutcome(
            await caller.call("listDirectory", [runDirectory, !isReplica], signal),
            (names): Cursor => [names.filter((name) => name.startsWith("journal-")), START],
          )
        : done(JSON.parse(after) as Cursor);
    if (cursor.kind !== "done") return cursor;
    const [[file, ...rest], position] = cursor.value;
    if (file === undefined) return done({ ids: [], next: null });
    const pattern = `outlast-measure ${run} ([^;\\s]+);`;
    const read = await caller.call(
      "readRecords",
      [join(runDirectory, file), pattern, position, PAGE_MEBIBYTES, !trustsDirectIo],
      signal,
    );
    return mapOutcome(read, ({ ids, next }) => {
      const nextCursor: Cursor = next === null ? [rest, START] : [[file, ...rest], next];
      return { ids, next: nextCursor[0].length === 0 ? null : JSON.stringify(nextCursor) };
    });
  }

  async function removeRun(caller: FileCaller, path: string, signal: AbortSignal): Promise<Outcome> {
    const names = await caller.call("listDirectory", [path, false], signal);
    if (names.kind !== "done") return errorCodeOf(names) === "ENOENT" ? done(undefined) : names;
    const foreignFile = names.value.find((name) => !OWN_FILE.test(name));
    return foreignFile === undefined
      ? await caller.call("removeDirectory", [path], signal)
      : definiteFailure(
          "NO_SUCH_RUN",
          `${path} was not removed, because it contains "${foreignFile}", which Outlast did not write`,
          displayUrl,
          "move your files out of the directory, then run `outlast measure clean`",
        );
  }

  return {
    displayUrl,
    supportsRegisters: false,
    stopAfterRequests: ROWS_MAX,
    inspect: (signal) =>
      onMount(signal, (_, { mount, notWritable }) => {
        if (notWritable !== null && notWritable !== "EROFS")
          return definiteFailure(
            "TARGET_RIGHT_MISSING",
            `this user may not create a directory in ${directory} (${notWritable})`,
            displayUrl,
            "grant write access with chown or setfacl; an NFS server maps root to nobody (root_squash)",
          );
        const cacheReason = trustsDirectIo ? null : cachedReadReason(mount);
        return done({
          product: `${mount.type} (${mount.source} on ${mount.point})`,
          writesTo: `directory ${runDirectory}`,
          durability:
            sync === "none"
              ? "sync=none: a write is acknowledged once it is in the page cache"
              : `${sync} has returned success after each write`,
          warnings: cacheReason === null ? [] : [`the RPO will be unknown: ${cacheReason}`],
          readOnly: notWritable === null ? null : `the file system at ${mount.point} is mounted read-only`,
        });
      }),
    prepare: (signal, planned) =>
      onMount(signal, async (caller, { freeBytes }) => {
        const neededBytes = Math.min(planned?.maxWrites ?? ROWS_MAX, ROWS_MAX) * RECORD_BYTES;
        if (freeBytes < 2 * neededBytes)
          return definiteFailure(
            "TARGET_ALMOST_FULL",
            `the run may write ${Math.ceil(neededBytes / 1e6)} MB, which is more than half of the ${Math.floor(freeBytes / 1e6)} MB that are free`,
            displayUrl,
            "free space, or limit the run with --duration or --rate",
          );
        const created = await caller.call("createDirectory", [runDirectory], signal);
        return errorCodeOf(created) === "EEXIST"
          ? definiteFailure(
              "RUN_EXISTS",
              `${runDirectory} already exists`,
              displayUrl,
              "remove the earlier run with `outlast measure clean`",
            )
          : created;
      }),
    async connect(signal) {
      const caller = await helpers.take();
      if (caller.kind !== "done") return caller;
      const opened = await caller.value.call("openJournal", [journal], signal, caller.value.close);
      return opened.kind === "done"
        ? done(connectionOver(caller.value, opened.value))
        : failureOutcome(opened.failure, true);
    },
    list: (after, signal) =>
      onMount(signal, (caller, { mount }) => {
        const cacheReason = trustsDirectIo ? null : cachedReadReason(mount);
        return cacheReason === null
          ? readPage(caller, after, signal)
          : definiteFailure(
              "READ_BACK_UNSUPPORTED",
              `${cacheReason}; remount the file system, then finish with ?trust-direct-io=true in --target`,
              displayUrl,
              "see docs/reference/targets.md",
            );
      }),
    listRuns: (signal) =>
      onMount(signal, async (caller) =>
        mapOutcome(await caller.call("listDirectory", [directory, false], signal), (names) =>
          names.flatMap((name) => RUN_DIRECTORY.exec(name)?.[1] ?? []),
        ),
      ),
    remove: async (leftoverRun, signal) =>
      /^[a-z0-9]+$/.test(leftoverRun)
        ? await onMount(signal, (caller) => removeRun(caller, directoryOf(leftoverRun), signal))
        : definiteFailure(
            "NO_SUCH_RUN",
            `"${leftoverRun}" is not a valid run name`,
            displayUrl,
            "run `outlast measure clean` to find the leftover runs",
          ),
    [Symbol.asyncDispose]: () => Promise.resolve(helpers[Symbol.dispose]()),
  };
}
