// Finds backups in an S3 bucket, and downloads them.
import { createWriteStream } from "node:fs";
import { dirname, join } from "node:path";
import { unescape as percentDecode } from "node:querystring";
import { pipeline } from "node:stream/promises";
import { OutlastError } from "../../../core/outcome.ts";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { makeDirectory, OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import { forEachConcurrently } from "../../../platform/runtime/for-each-concurrently.ts";
import { type BucketLocation, openBucket } from "../s3/bucket.ts";
import type { DumpContext, DumpPlace } from "./contract.ts";
import type { StoredEntry } from "./items.ts";
import { splitPattern } from "./pattern.ts";

export async function openBucketPlace(
  location: BucketLocation,
  { env, signal }: DumpContext,
): Promise<DumpPlace> {
  const [, address = "", path = ""] = /^((?:https?:\/\/)?[^/]+\/[^/]+)\/*(.*)$/s.exec(location.address) ?? [];
  const bucket = await openBucket({ ...location, address }, env);
  const { directory: prefix, pattern } = splitPattern(percentDecode(path));

  async function download({ name, bytes }: StoredEntry, file: string): Promise<void> {
    const key = prefix + name;
    try {
      const response = await bucket.read({ key }, { method: "GET", range: undefined }, signal);
      if (!("body" in response) || response.body === null)
        throw new Error(`HTTP status ${response.status}${"code" in response ? `, ${response.code}` : ""}`);
      const output = createWriteStream(file, { mode: OWNER_ONLY });
      await pipeline(response.body, output, { signal });
      if (output.bytesWritten !== bytes) throw new Error("its size has changed since it was listed");
    } catch (cause) {
      if (
        signal.aborted ||
        cause instanceof OutlastError ||
        (cause as NodeJS.ErrnoException).code === "ENOSPC"
      )
        throw cause;
      throw hostCannotTestError(
        `${key} cannot be downloaded: ${errorMessage(cause)}`,
        `s3:${address}`,
        "check the connection, the permission s3:GetObject and the object's storage class, and repeat the command",
      );
    }
  }

  return {
    pattern,
    store: {
      showsUnfinishedFiles: false,
      async list({ text, hasWildcards }) {
        const objects = await bucket.objects(
          prefix + (hasWildcards ? text.replace(/[*?[].*/s, "") : text),
          signal,
        );
        return objects
          .map(({ key, bytes, lastModified }) => ({
            name: key.slice(prefix.length).replace(/\/$/, ""),
            isDirectory: key.endsWith("/"),
            bytes,
            modifiedMs: Date.parse(lastModified),
          }))
          .filter(({ name }) => name !== "");
      },
      async fetch(items, directory) {
        await forEachConcurrently(
          items.flatMap(({ entries }) => entries),
          async (entry) => {
            const local = join(directory, entry.name);
            await makeDirectory(entry.isDirectory ? local : dirname(local));
            if (!entry.isDirectory) await download(entry, local);
          },
        );
        return directory;
      },
    },
  };
}
