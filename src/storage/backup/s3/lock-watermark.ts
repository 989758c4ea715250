// Caches how far the locks of a repository's objects have been read, so that a check needs no request for each old object.
import { createHash } from "node:crypto";
import { join } from "node:path";
import * as z from "zod";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { ifNotWritable, ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";

const watermarkSchema = z.object({
  writtenBeforeMs: z.number(),
  lockedUntil: z.iso.datetime(),
  /**
   * A COMPLIANCE lock can only be extended, but a GOVERNANCE lock can be shortened at any time. If there is one of those, the
   * watermark only describes the past, and this is the time of its oldest reading.
   */
  revocableSinceMs: z.number().nullable(),
});
/** `next` is a later pass over the objects, which replaces the watermark once it is complete. */
const cacheSchema = watermarkSchema.extend({ next: watermarkSchema.optional() });

/** Every object written before `writtenBeforeMs` was found locked at least until `lockedUntil`. */
export type LockWatermark = z.output<typeof watermarkSchema>;
type CachedWatermarks = z.output<typeof cacheSchema>;

export interface LockWatermarkCache {
  read(): Promise<CachedWatermarks | null>;
  write(watermarks: CachedWatermarks | null): Promise<void>;
}

/** Without a usable cache, a check only takes longer. */
export function lockWatermarkCache(cacheDirectory: string, address: string): LockWatermarkCache {
  const directory = join(cacheDirectory, "object-lock");
  const file = join(directory, `${createHash("sha256").update(address).digest("hex")}.json`);
  return {
    async read() {
      const text = await readText(file).catch(ifMissingOrForbidden(null));
      return cacheSchema.safeParse(parseJsonOrNull(text ?? "")).data ?? null;
    },
    write: (watermarks) =>
      makeDirectory(directory)
        .then(() => writeFileAtomic(file, JSON.stringify(watermarks)))
        .catch(ifNotWritable(undefined)),
  };
}
