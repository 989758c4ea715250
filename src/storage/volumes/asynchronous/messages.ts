// The messages of asynchronous replication. See ../synchronous/frames.ts for their order.
import * as z from "zod";
import { jsonFrameParser } from "../synchronous/handshake.ts";

const HELLO = z.object({
  name: z.string(),
  bytes: z.int(),
  epoch: z.int().positive(),
  /** The primary's site. */
  site: z.string(),
  copies: z.literal("moments"),
});
const WELCOME = z
  .object({ whole: z.array(z.string()) })
  .transform(({ whole: completeSnapshots }) => ({ completeSnapshots }));
const SNAPSHOT_HEADER = z.object({
  name: z.string(),
  /** The base of an incremental transfer; null for a full one. */
  since: z.string().nullable(),
});
const SNAPSHOT_RECEIPT = z.object({ name: z.string() });

export type AsyncHello = z.infer<typeof HELLO>;
export type AsyncWelcome = z.infer<typeof WELCOME>;
export type SnapshotHeader = z.infer<typeof SNAPSHOT_HEADER>;
export type SnapshotReceipt = z.infer<typeof SNAPSHOT_RECEIPT>;

export const parseAsyncHello = jsonFrameParser(HELLO);
export const parseAsyncWelcome = jsonFrameParser(WELCOME);
export const parseSnapshotHeader = jsonFrameParser(SNAPSHOT_HEADER);
export const parseSnapshotReceipt = jsonFrameParser(SNAPSHOT_RECEIPT);

export const encodeAsyncMessage = (
  message: AsyncHello | z.input<typeof WELCOME> | SnapshotHeader | SnapshotReceipt,
): Buffer => Buffer.from(JSON.stringify(message));

export const encodeAsyncWelcome = ({ completeSnapshots }: AsyncWelcome): Buffer =>
  encodeAsyncMessage({ whole: completeSnapshots });
