// A place that keeps backups: encrypted, without anything twice, on a folder, an SSH server or an S3 bucket. restic does the keeping
// (docs/dependencies.md); this is the one file that knows its command line.
import { basename, dirname, join, resolve } from "node:path";
import { z } from "zod";
import { type BackupRecord, placeText, type RepositorySpec } from "../domain/backup.ts";
import { OutlastError } from "../domain/outcome.ts";
import { endsWithParent } from "../linux/ends-with-parent.ts";
import { systemClock as clock } from "../runtime/clock.ts";
import { clearFolder, listFolder, readText, sizeOf } from "../runtime/files.ts";
import { type PassedOn, type PassOnOptions, type PassOnProgram, passOn } from "../runtime/pass-on.ts";
import { passByThread } from "../runtime/pass-by-thread.ts";
import { passStraight } from "../runtime/pass-straight.ts";
import { type Finished, run, type RunOptions } from "../runtime/process.ts";
import { startThread } from "../runtime/threads.ts";
import type { Environment } from "./bucket.ts";
import { keepLongerAt } from "./kept-from-deletion.ts";
import { labelsOf, recordOf } from "./labels.ts";
import { NICE } from "./nice.ts";
import type { Packing, PackingTask } from "./packing-thread.ts";
import { repositoryFailure } from "./restic-failures.ts";
import { isQuick } from "./restic-program.ts";
import { withSshReason } from "./ssh-reason.ts";

export interface Repository {
  /** For people: where it is. */
  readonly place: string;
  /** Makes a new one. Throws REPOSITORY_EXISTS where there is one. */
  found(signal: AbortSignal): Promise<void>;
  records(workload: string | null, signal: AbortSignal): Promise<BackupRecord[]>;
  /** What a program writes, as the file `id`/FILE; it is there only when that program has ended well. */
  keepStream(from: PassOnProgram, of: Kept, options: PassOnOptions): Promise<Stored & PassedOn>;
  /** A tar, packed on its way, in parts of that name which are tars by themselves (packing-thread.ts). */
  keepPacked(
    from: PassOnProgram,
    of: Kept & Pick<PackingTask, "member" | "partBytes">,
    options: Omit<PassOnOptions, "through">,
  ): Promise<{ readonly parts: readonly string[] } & Omit<PassedOn, "stdout"> & Pick<Packing, "member">>;
  /** A text, as the file `id`/FILE. */
  keepText(text: string, of: Pick<Kept, "id" | "file">, signal: AbortSignal): Promise<Stored>;
  /** A folder in which nothing changes its name meanwhile. */
  keepFolder(folder: string, of: Pick<Kept, "id">, signal: AbortSignal): Promise<Stored>;
  /** A folder in which anything may change meanwhile. `unread`: restic's lines about what it could not read; null: it read all. */
  keepFiles(
    folder: string,
    of: Pick<Kept, "id">,
    signal: AbortSignal,
  ): Promise<Stored & { readonly unread: string | null }>;
  /** What keepFiles has kept, under its own name in `into`, where an interrupted one may have left some of it. */
  restoreFolder(snapshot: string, into: string, signal: AbortSignal): Promise<void>;
  /** Makes what was kept count: data without a record is no backup. */
  keepRecord(record: BackupRecord, signal: AbortSignal): Promise<void>;
  /** One file into a program's input. `isStraight`: what the program does counts only when this comes back without an error. */
  stream(
    snapshot: string,
    file: string,
    to: PassOnProgram,
    options: PassOnOptions & { readonly isStraight?: boolean },
  ): Promise<void>;
  /**
   * Those records with their data, and data of which no record came within a day. `room`: also frees what nothing needs any more, which
   * takes long and keeps others out.
   */
  drop(ids: readonly string[], room: boolean, signal: AbortSignal): Promise<void>;
  /** Reads the whole structure, and that much of the data: "10%", "100%". */
  check(part: string, signal: AbortSignal): Promise<void>;
}

export interface Kept {
  /** Of the record that will make it count. */
  readonly id: string;
  readonly file: string;
}

export interface Stored {
  readonly snapshot: string;
}

export interface ResticOptions {
  /** The program. */
  readonly restic: string;
  readonly cacheFolder: string;
  /** Where restic finds it, when that is not the place itself: with what was deleted (bucket-versions.ts). Nothing can be kept there. */
  readonly readFrom?: string;
  /** Of the person: the keys of a bucket may stand there. */
  readonly env?: Environment;
}

const CALL_MS = 120_000;
/** What is in a repository: half a million snapshots. */
const LISTED_MAX_BYTES = 256 * 2 ** 20;
const LONG_MS = 24 * 3_600_000;
/** A copy may take long; one whose record has not come then never will. */
const FORSAKEN_MS = 24 * 3_600_000;
/** To take its lock away. */
const GRACE_MS = 10_000;
const LOCKED_MS = 30_000;
const LOCKED_AGAIN_MS = 1_000;
/** Where the database runs on the same machine, its clients come first. */
const GIVING_WAY = ["nice", "-n", String(NICE)] as const;
/** Of a snapshot's name, as restic prints it. */
const SHORT = 8;
const DATA_OF = "data-of=";
/** restic's exit code when it kept all but what it could not read. */
const MISSED_SOME = 3;
/** While room is made nothing else gets in: so never much of it at once. */
const REPACKED_AT_ONCE = "2G";
/** Command lines have an end. */
const DROPPED_AT_ONCE = 500;

const snapshots = z.array(
  z.object({ id: z.string(), tags: z.array(z.string()).nullish(), time: z.string() }),
);
const summary = z.object({ message_type: z.literal("summary"), snapshot_id: z.string() });

export function openRepository(
  { place, passwordFile }: RepositorySpec,
  { restic, cacheFolder, readFrom, env: person = {} }: ResticOptions,
): Repository {
  const where = placeText(place.kind === "folder" ? { ...place, path: resolve(place.path) } : place);
  const env: Record<string, string> = {
    RESTIC_REPOSITORY: readFrom === undefined ? where : `s3:${readFrom}`,
    RESTIC_PASSWORD_FILE: resolve(passwordFile),
    RESTIC_CACHE_DIR: join(cacheFolder, "restic"),
    RESTIC_PROGRESS_FPS: "0.1",
    ...(place.kind === "s3" && place.credentialsFile !== null
      ? { AWS_SHARED_CREDENTIALS_FILE: resolve(place.credentialsFile) }
      : {}),
  };
  const fail = (words: string) => new OutlastError(repositoryFailure(words, where));

  /**
   * What a program that was killed has left locked is let go of: restic knows that it is dead, or half an hour old. Who drops backups of
   * another database there is done in a moment.
   */
  async function unlocking<T>(signal: AbortSignal, doing: () => Promise<T>): Promise<T> {
    const untilMs = clock.nowMs() + LOCKED_MS;
    while (true) {
      try {
        return await doing();
      } catch (cause) {
        const isLocked = cause instanceof OutlastError && cause.failure.code === "REPOSITORY_LOCKED";
        if (!isLocked || clock.nowMs() > untilMs) throw cause;
      }
      await callOnce(["unlock"], signal, {});
      await clock.sleep(LOCKED_AGAIN_MS, signal);
    }
  }
  const call = (args: readonly string[], signal: AbortSignal, more: CallOptions = {}): Promise<Finished> =>
    unlocking(signal, () => callOnce(args, signal, more));

  async function callOnce(
    args: readonly string[],
    signal: AbortSignal,
    more: CallOptions,
  ): Promise<Finished> {
    await needPassword(passwordFile, where);
    const argv = [restic, ...args];
    const ended = await run(more.isBound === true ? endsWithParent(argv, "KILL") : argv, {
      env,
      signal,
      timeoutMs: CALL_MS,
      graceMs: GRACE_MS,
      ...more,
    }).catch((cause: unknown) => {
      if (cause instanceof OutlastError && cause.failure.code === "PROGRAM_TIMED_OUT")
        throw fail(`no answer within ${(more.timeoutMs ?? CALL_MS) / 1_000} s: i/o timeout`);
      throw cause;
    });
    if (ended.code !== 0 && !(more.mayMissSome === true && ended.code === MISSED_SOME))
      throw fail(await withSshReason(ended.stderr || ended.stdout, place, signal));
    return ended;
  }

  /** Of two programs the failure may be either's: restic's own words are told as those of the repository. */
  const orRepositoryFailure = async <T>(passing: Promise<T>): Promise<T> => {
    try {
      return await passing;
    } catch (cause) {
      if (cause instanceof OutlastError && [restic, GIVING_WAY[0]].includes(cause.failure.where))
        throw fail(cause.failure.what);
      throw cause;
    }
  };

  const backup = (labels: readonly string[], ...what: readonly string[]): string[] => [
    "backup",
    "--json",
    "--host",
    "outlast", // so that any machine finds what another one has kept before
    ...labels.flatMap((label) => ["--tag", label]),
    ...what,
  ];

  /** What it keeps comes as its input. */
  const reading = ({ id, file }: Kept): string[] => [
    ...GIVING_WAY,
    restic,
    ...backup([DATA_OF + id], "--stdin", "--stdin-filename", file),
  ];

  const listed = async (workload: string | null, signal: AbortSignal) => {
    const tag = workload === null ? [] : ["--tag", `workload=${workload}`];
    const { stdout } = await call(["snapshots", "--json", "--no-lock", ...tag], signal, {
      outputMaxBytes: LISTED_MAX_BYTES,
    });
    return snapshots.parse(JSON.parse(stdout || "[]") ?? []);
  };

  return {
    place: where,
    async found(signal) {
      await call(["init"], signal).catch((cause: unknown) => {
        if (cause instanceof OutlastError && /already (?:exists|initialized)/.test(cause.failure.what))
          throw new OutlastError(
            {
              code: "REPOSITORY_EXISTS",
              definite: true,
              what: "there is a repository already",
              where,
              next: "use it as it is, or name another place",
            },
            4,
          );
        throw cause;
      });
    },
    async records(workload, signal) {
      return (await listed(workload, signal)).flatMap(({ id, tags }) => recordOf(tags ?? [], id) ?? []);
    },
    async keepStream(from, of, options) {
      await needPassword(passwordFile, where);
      const into = { argv: reading(of), env };
      const passed = await unlocking(options.signal, () => orRepositoryFailure(passOn(from, into, options)));
      return { ...passed, snapshot: snapshotIn(passed.stdout, where) };
    },
    async keepPacked(from, { member, partBytes, ...of }, options) {
      await needPassword(passwordFile, where);
      const into = { argv: reading(of), env: { ...env, RESTIC_COMPRESSION: "off" } };
      const passed = await unlocking(options.signal, async () => {
        await using thread = startThread("./packing-thread", import.meta.url);
        const between = { thread, question: { member, partBytes } };
        return await orRepositoryFailure(passByThread(from, into, between, options));
      });
      const parts = passed.stdouts.map((stdout) => snapshotIn(stdout, where));
      return { said: passed.said, ...(passed.answer as Packing), parts };
    },
    async keepText(text, { id, file }, signal) {
      const args = backup([DATA_OF + id], "--stdin", "--stdin-filename", file);
      const kept = await call(args, signal, { input: text });
      return { snapshot: snapshotIn(kept.stdout, where) };
    },
    async keepFolder(folder, { id }, signal) {
      // A link to a file changes its ctime, not what is in it.
      const args = backup([DATA_OF + id], "--ignore-ctime", basename(resolve(folder)));
      const kept = await call(args, signal, { cwd: dirname(resolve(folder)), timeoutMs: LONG_MS });
      return { snapshot: snapshotIn(kept.stdout, where) };
    },
    async keepFiles(folder, { id }, signal) {
      const args = backup([DATA_OF + id], "--", basename(folder));
      const kept = await call(args, signal, { cwd: dirname(folder), timeoutMs: LONG_MS, mayMissSome: true });
      return { snapshot: snapshotIn(kept.stdout, where), unread: kept.code === 0 ? null : kept.stderr };
    },
    async restoreFolder(snapshot, into, signal) {
      // Before 0.17 it fetches everything again, and trips over what it finds.
      const isBegun = (await listFolder(into)).length > 0;
      if (isBegun && !isQuick((await call(["version"], signal)).stdout)) await clearFolder(into);
      await call(["restore", "--no-lock", "--target", into, snapshot], signal, {
        timeoutMs: LONG_MS,
        isBound: true,
      });
    },
    async keepRecord(record, signal) {
      if (readFrom !== undefined) throw fail("access denied: what was deleted is only read");
      await call(backup(labelsOf(record), "--stdin", "--stdin-filename", "record.json"), signal, {
        input: `${JSON.stringify(record, null, 2)}\n`,
      });
      if (record.kind === "whole" && place.kind === "s3")
        await keepLongerAt(place, { env: person, clock }, signal);
    },
    async stream(snapshot, file, to, options) {
      await needPassword(passwordFile, where);
      const argv = endsWithParent([restic, "dump", "--no-lock", snapshot, file], "KILL");
      const from = { argv, env, name: restic };
      await orRepositoryFailure<unknown>(
        options.isStraight === true ? passStraight(from, to, options) : passOn(from, to, options),
      );
    },
    async drop(ids, room, signal) {
      const all = await listed(null, signal);
      const gone = new Set(ids);
      const recorded = new Set(all.flatMap(({ id, tags }) => recordOf(tags ?? [], id)?.id ?? []));
      const nowMs = Date.parse(clock.wall());
      /** Of a copy in parts the last one counts. */
      const fresh = new Set(
        all.filter(({ time }) => nowMs - Date.parse(time) <= FORSAKEN_MS).map(({ tags }) => dataOf(tags)),
      );
      const those = all.filter(({ id, tags }) => {
        const record = recordOf(tags ?? [], id);
        if (record !== null) return gone.has(record.id);
        const of = dataOf(tags);
        if (of === undefined) return false; // not of Outlast's
        return gone.has(of) || (!recorded.has(of) && !fresh.has(of));
      });
      for (let at = 0; at < those.length; at += DROPPED_AT_ONCE) {
        const some = those.slice(at, at + DROPPED_AT_ONCE).map(({ id }) => id);
        await call(["forget", ...some], signal, { timeoutMs: LONG_MS });
      }
      if (room)
        await call(["prune", `--max-repack-size=${REPACKED_AT_ONCE}`], signal, { timeoutMs: LONG_MS });
    },
    async check(part, signal) {
      const all = await listed(null, signal);
      const there = new Set(all.map(({ id }) => id.slice(0, SHORT)));
      const records = all.flatMap(({ id, tags }) => recordOf(tags ?? [], id) ?? []);
      const ids = new Set(records.map(({ id }) => id));
      const without = records.find(
        ({ kind, snapshot, parts, on = null }) =>
          kind !== "proof" &&
          ((parts ?? [snapshot]).some((part) => !there.has(part.slice(0, SHORT))) ||
            (on !== null && !ids.has(on))),
      );
      if (without !== undefined)
        throw new OutlastError({
          code: "BACKUP_DATA_MISSING",
          definite: true,
          what: `the data of ${without.id}, as it was at ${without.at}, was deleted`,
          where,
          next: "take a new copy now: 'outlast backup now'; then find out who deletes in the repository",
        });
      const check = ["check", ...(readFrom === undefined ? [] : ["--no-lock"])];
      await call(check, signal, { timeoutMs: LONG_MS }); // a missing file is waited for when its data is read
      await call([...check, `--read-data-subset=${part}`], signal, { timeoutMs: LONG_MS });
    },
  };
}

interface CallOptions extends Pick<RunOptions, "timeoutMs" | "cwd" | "input" | "outputMaxBytes"> {
  readonly mayMissSome?: boolean;
  /** It does not outlive this process: the next restore finds nobody at work in its folder. */
  readonly isBound?: boolean;
}

/** undefined: it is a record, or not of Outlast's. */
const dataOf = (tags: readonly string[] | null | undefined): string | undefined =>
  tags?.find((tag) => tag.startsWith(DATA_OF))?.slice(DATA_OF.length);

function snapshotIn(stdout: string, where: string): string {
  for (const line of stdout.trim().split("\n").reverse()) {
    if (!line.includes('"summary"')) continue;
    const found = summary.safeParse(JSON.parse(line));
    if (found.success) return found.data.snapshot_id;
  }
  throw new OutlastError(repositoryFailure("it did not say under which name it kept the backup", where));
}

/** restic would ask a terminal that is not there. */
async function needPassword(file: string, where: string): Promise<void> {
  const password = await readText(file);
  if (password !== null && password.trim() !== "") return;
  const missing = (await sizeOf(file)) === null;
  throw new OutlastError(
    {
      code: "BACKUP_PASSWORD_MISSING",
      definite: true,
      what: `${file} ${missing ? "is not there" : "is empty"}: it has to hold the repository's password`,
      where,
      next: `for a new repository: (umask 077; openssl rand -base64 30 > ${file}), and keep a copy where no lost site takes it along`,
    },
    2,
  );
}
