// What a site keeps of the store for the day on which the other one of two sites, and the store's vote with it, is lost. Written when
// who serves, who counts or what runs has changed, and from time to time. Not etcd's own data: a member without a leader that was
// started anew answers nobody.
import { z } from "zod";
import type { RecoveryView } from "../../recovery/view.ts";
import type { Clock } from "../../runtime/clock.ts";
import { readText, writeFileAtomic } from "../../runtime/files.ts";
import { rest } from "../../runtime/rest.ts";
import { within } from "../../runtime/within.ts";
import { tryWriting } from "../readiness/own-writes.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import type { Founded } from "./lineage.ts";
import type { StoreMembers } from "./members.ts";
import { writesOf } from "./view.ts";

const copy = z.array(z.object({ key: z.string(), value: z.string() }));

const LOOK_MS = 900;
const ANEW_MS = 30_000;
const READ_MAX_MS = 1_000;

export interface StoreCopyOptions {
  readonly file: string;
  readonly stores: Pick<StoreMembers, "readKeys">;
  readonly view: () => RecoveryView | null;
  readonly problems: ProblemBoard;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** The last copy, with what has been seen since; null: there is none. */
export async function readStoreCopy(file: string, seen: RecoveryView | null): Promise<Founded[] | null> {
  const text = await readText(file);
  if (text === null) return null;
  const entries = copy.parse(JSON.parse(text));
  if (seen === null) return entries;
  const { lease, epoch, opened } = seen;
  const newer = writesOf({
    ...(lease === null ? {} : { lease: lease.value }),
    ...(epoch === null ? {} : { epoch: epoch.value }),
    ...(opened === null ? {} : { opened: opened.value }),
  }).flatMap(({ key, value }) => (value === null ? [] : [{ key, value }]));
  const keys = new Set(newer.map(({ key }) => key));
  return [...entries.filter(({ key }) => !keys.has(key)), ...newer];
}

export async function keepStoreCopy(options: StoreCopyOptions): Promise<void> {
  const { file, stores, view, problems, clock, signal } = options;
  let copied = "";
  let atMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    const { storeId, epoch, opened, control } = view() ?? {};
    const now = [storeId, epoch?.revision, opened?.revision, control?.revision].join(" ");
    if (epoch != null && (now !== copied || clock.nowMs() - atMs > ANEW_MS)) {
      const read = await within(READ_MAX_MS, signal, (limit) => stores.readKeys({ prefixes: [""] }, limit));
      if (read.kind === "done") {
        const entries = read.value.entries.map(({ key, value }) => ({ key, value }));
        const written = await tryWriting(problems, file, writeFileAtomic(file, JSON.stringify(entries)));
        copied = written ? now : "";
        atMs = clock.nowMs();
      }
    }
    await rest(clock, LOOK_MS, signal);
  }
}
