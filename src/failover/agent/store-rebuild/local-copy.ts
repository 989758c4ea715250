// Keeps a local copy of the store's keys, in case the store loses its quorum for good. It is
// rewritten periodically, and when the epoch, the synchronous set or the control record changes. etcd's own data would
// not do, because a member that restarts without a leader serves no requests.
import { join } from "node:path";
import * as z from "zod";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { tryWriting } from "../readiness/write-failures.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { type SeedEntry, stateEntries } from "./seed.ts";
import type { StoreClient } from "../store/client.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { currentHost } from "../../host.ts";

const copySchema = z.array(z.object({ key: z.string(), value: z.string() }));

const POLL_MS = 900;
const REWRITE_EVERY_MS = 30_000;
/** The history entry of a new epoch is written just after it opens. */
const REWRITE_AFTER_CHANGE_MS = 2_000;
const READ_MAX_MS = 1_000;

export const storeCopyFile = (storeDirectory: string): string => join(storeDirectory, "copy.json");

export interface StoreCopyOptions {
  readonly file: string;
  readonly storeClient: Pick<StoreClient, "readKeys" | "excessRoundTripMs">;
  readonly view: () => ClusterView | null;
  readonly problems: ProblemBoard;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Returns the last copy, updated with the latest view, or null if there is none. Nothing could repair a damaged one without a quorum, so it counts as none. */
export async function readStoreCopy(
  file: string,
  latestView: ClusterView | null,
  log: Pick<Log, "warning">,
): Promise<SeedEntry[] | null> {
  const text = await currentHost().readText(file);
  if (text === null) return null;
  const entries = copySchema.safeParse(parseJsonOrNull(text)).data;
  if (entries === undefined) {
    // The parser's message may quote the file, which holds the engine's password.
    log.warning(`${file} is damaged, and is ignored`);
    return null;
  }
  if (latestView === null) return entries;
  const { lease, epoch, opened } = latestView;
  const newerEntries = stateEntries({
    ...(lease === null ? {} : { lease: lease.value }),
    ...(epoch === null ? {} : { epoch: epoch.value }),
    ...(opened === null ? {} : { opened: opened.value }),
  });
  const keys = new Set(newerEntries.map(({ key }) => key));
  return [...entries.filter(({ key }) => !keys.has(key)), ...newerEntries];
}

export async function maintainStoreCopy(options: StoreCopyOptions): Promise<void> {
  const { file, storeClient, view, problems, clock, signal } = options;
  let copiedVersion = "";
  let dueAtMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    const { storeId, epoch, opened, control } = view() ?? {};
    const version = [storeId, epoch?.revision, opened?.revision, control?.revision].join(" ");
    if (epoch != null && (version !== copiedVersion || clock.nowMs() > dueAtMs)) {
      const readOutcome = await withTimeout(
        linkTimeoutMs(READ_MAX_MS, "storeRequest", storeClient),
        signal,
        (timeoutSignal) => storeClient.readKeys({ prefixes: [""] }, timeoutSignal),
      );
      if (readOutcome.kind === "done") {
        const entries = readOutcome.value.entries.map(({ key, value }) => ({ key, value }));
        const isWritten = await tryWriting(
          problems,
          file,
          currentHost().writeFileAtomic(file, JSON.stringify(entries), OWNER_ONLY),
        );
        dueAtMs = clock.nowMs() + (version === copiedVersion ? REWRITE_EVERY_MS : REWRITE_AFTER_CHANGE_MS);
        copiedVersion = isWritten ? version : "";
      }
    }
    await coalescedSleep(clock, POLL_MS, signal);
  }
}
