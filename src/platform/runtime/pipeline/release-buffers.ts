// Frees the buffers of a bulk transfer early. V8 frees a dead Buffer only in a garbage collection, and a transfer creates too few objects to
// cause minor ones. It would get a full collection for every 64 MB instead, which costs as much CPU time as compressing them.
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const COLLECT_EVERY_BYTES = 8 * 2 ** 20;

let collect: NodeJS.GCFunction | undefined;
let pendingBytes = 0;

/** Call this with the size of each buffer that is about to become garbage. */
export function releaseBuffers(bytes: number): void {
  pendingBytes += bytes;
  if (pendingBytes < COLLECT_EVERY_BYTES) return;
  pendingBytes = 0;
  if (collect === undefined) setFlagsFromString("--expose-gc");
  collect ??= runInNewContext("gc") as NodeJS.GCFunction;
  collect({ type: "minor" });
}
