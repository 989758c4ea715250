// Replaces a site's store, either by rebuilding it from the local copy or by joining one that an operator rebuilt
// elsewhere. The intent is written to disk first, performed when the agent starts, and repeated from the beginning if
// it was interrupted.
import { join } from "node:path";
import * as z from "zod";
import { type ForcedRecovery, forcedRecoverySchema } from "../../../core/api/agent-workflows.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import { OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import { type ConsensusStore, SWAP_KEYS_MAX } from "../../store/contract.ts";
import type { SeedEntry } from "./seed.ts";
import { STATE_PREFIX } from "../store/state-records.ts";
import { currentHost } from "../../host.ts";

/** `recovery` is absent with two sites. */
const newStore = { generation: z.int(), recovery: forcedRecoverySchema.optional() };
const replacementSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("join"), ...newStore }),
  z.object({
    kind: z.literal("found"),
    ...newStore,
    entries: z.array(z.object({ key: z.string(), value: z.string() })),
  }),
]);
export type StoreReplacement = z.infer<typeof replacementSchema>;

const FILE = "next.json";
const RECOVERY_FILE = "forced-recovery.json";
const STOP_MS = 700;
const SEED_TIMEOUT_MS = 30_000;
const RETRY_MS = 100;

export const writeStoreReplacement = (directory: string, replacement: StoreReplacement): Promise<void> =>
  currentHost().writeFileAtomic(join(directory, FILE), JSON.stringify(replacement), OWNER_ONLY);

/** Returns the forced recovery that created this site's store, or null if there was none. */
export async function readForcedRecovery(directory: string): Promise<ForcedRecovery | null> {
  const text = await currentHost().readText(join(directory, RECOVERY_FILE));
  return text === null ? null : forcedRecoverySchema.parse(JSON.parse(text));
}

/**
 * Stops the old store member and moves its data aside. Returns the new store's initial keys, or null if none is to be
 * bootstrapped. `forgetStore` must durably drop whatever else the site has recorded about the old one.
 */
export async function abandonStore(
  directory: string,
  forgetStore: (replacement: StoreReplacement) => Promise<void>,
  clock: Clock,
): Promise<readonly SeedEntry[] | null> {
  const text = await currentHost().readText(join(directory, FILE));
  if (text === null) return null;
  const replacement = replacementSchema.parse(JSON.parse(text));
  await (await currentHost().memberProcess({ dataDirectory: directory, clock }).attach())?.stop(STOP_MS);
  const asideName = `before-${replacement.generation}`;
  const names = await currentHost().listDirectory(directory);
  // If the old data is already aside, an earlier attempt was interrupted, and the member directory holds an incomplete
  // new store.
  if (names.includes(asideName)) await currentHost().removeTree(join(directory, "member"));
  else if (names.includes("member"))
    await currentHost().rename(join(directory, "member"), join(directory, asideName));
  await currentHost().removeTree(join(directory, "founding"));
  await forgetStore(replacement);
  if (replacement.recovery !== undefined)
    await currentHost().writeFileAtomic(
      join(directory, RECOVERY_FILE),
      `${JSON.stringify(replacement.recovery, null, 2)}\n`,
    );
  if (replacement.kind === "found") return replacement.entries;
  await currentHost().removeTree(join(directory, FILE));
  return null;
}

/** Writes the initial keys to a new store. If it throws OutlastError, the agent starts over at its next start. */
export async function seedStore(
  directory: string,
  store: ConsensusStore,
  entries: readonly SeedEntry[],
  clock: Clock,
): Promise<void> {
  const timeoutSignal = abortAfter(SEED_TIMEOUT_MS);
  const stateEntries = entries.filter(({ key }) => key.startsWith(STATE_PREFIX));
  const otherEntries = entries.filter(({ key }) => !key.startsWith(STATE_PREFIX));
  const batches: (readonly SeedEntry[])[] = [];
  for (let index = 0; index < otherEntries.length; index += SWAP_KEYS_MAX)
    batches.push(otherEntries.slice(index, index + SWAP_KEYS_MAX));
  // Write the state last and in one swap, so that readers see all of it or none.
  for (const write of [...batches, stateEntries]) {
    for (;;) {
      const author = `founding-${currentHost().newId()}`;
      // The write is idempotent, so an unknown outcome needs no settling.
      const outcome = await store.swap(
        { author, token: author, cellRevision: 0, compare: [], write },
        timeoutSignal,
      );
      if (outcome.kind === "done") break;
      if (timeoutSignal.aborted)
        throw new OutlastError({
          code: "STORE_NOT_FOUNDED",
          definite: false,
          what: `cannot bootstrap a new consensus store: ${outcome.failure.what}`,
          where: directory,
          next: "check member.log in that directory; the agent retries at its next start",
        });
      await clock.sleep(RETRY_MS, timeoutSignal);
    }
  }
  await currentHost().removeTree(join(directory, FILE));
}
