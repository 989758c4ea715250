// Caches how far the locks of a repository's objects have been read, so that a check needs no request for each old object.
import { createHash } from "node:crypto";
import { join } from "node:path";
import { z } from "zod";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { ifNotWritable, ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";

const watermarkSchema = z.object({ writtenBeforeMs: z.number(), lockedUntil: z.iso.datetime() });

/** Every object written before `writtenBeforeMs` is locked at least until `lockedUntil`. A lock can only be extended. */
export type LockWatermark = z.output<typeof watermarkSchema>;

export interface LockWatermarkCache {
  read(): Promise<LockWatermark | null>;
  write(watermark: LockWatermark): Promise<void>;
}

/** Without a usable cache, a check only takes longer. */
export function lockWatermarkCache(cacheFolder: string, address: string): LockWatermarkCache {
  const directory = join(cacheFolder, "object-lock");
  const file = join(directory, `${createHash("sha256").update(address).digest("hex")}.json`);
  return {
    async read() {
      const text = await readText(file).catch(ifMissingOrForbidden(null));
      return watermarkSchema.safeParse(parseJsonOrNull(text ?? "")).data ?? null;
    },
    write: (watermark) =>
      makeDirectory(directory)
        .then(() => writeFileAtomic(file, JSON.stringify(watermark)))
        .catch(ifNotWritable(undefined)),
  };
}
