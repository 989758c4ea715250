// Packs a tar between the program that writes it and the repository (packed.ts). Where the database runs on the same machine, its clients
// come first.
import { readSync, writeSync } from "node:fs";
import { answerAsked, giveWay } from "../runtime/threads.ts";
import { NICE } from "./nice.ts";
import { packedTar } from "./packed.ts";
import { withMember } from "./tar-member.ts";

export interface PackingTask {
  /** Numbers of open files. */
  readonly input: number;
  readonly output: number;
  /** A small file in it that is wanted as well. */
  readonly member: string | null;
  /** After so many it is answered with `more`, and the next question has another output. */
  readonly partBytes: number;
}

export interface Packing {
  readonly more: boolean;
  /** Before they were packed. */
  readonly bytes: number;
  readonly member: string | null;
}

/** Memory is asked for once for so much of what comes: views of it go on. */
const SLAB_BYTES = 4 * 2 ** 20;
const PIPE_BYTES = 2 ** 20;
/** The least that is asked for at once. */
const READ_BYTES = 2 ** 16;

function beginPacking({ input, member, partBytes }: PackingTask): (output: number) => Promise<Packing> {
  let bytes = 0;
  let found: string | null = null;
  async function* read(): AsyncGenerator<Buffer> {
    for (let [slab, at] = [Buffer.allocUnsafeSlow(SLAB_BYTES), 0]; ; ) {
      if (at + READ_BYTES > SLAB_BYTES) [slab, at] = [Buffer.allocUnsafeSlow(SLAB_BYTES), 0];
      const got = readSync(input, slab, at, Math.min(PIPE_BYTES, SLAB_BYTES - at), null);
      if (got === 0) return;
      yield slab.subarray(at, at + got);
      at += got;
      bytes += got;
    }
  }
  const tar =
    member === null ? read() : withMember(read(), member, (content) => void (found = content.toString()));
  const packed = packedTar(tar, partBytes);
  return async (output) => {
    while (true) {
      const { done, value } = await packed.next();
      if (done === true || value === "next-part") return { more: done !== true, bytes, member: found };
      for (let at = 0; at < value.length; ) at += writeSync(output, value, at);
    }
  };
}

giveWay(NICE);
let packPart: ReturnType<typeof beginPacking> | null = null;
answerAsked((question) => {
  const task = question as PackingTask;
  packPart ??= beginPacking(task);
  return packPart(task.output);
});
