// Reports how much memory this process's machine or container has.
import { totalmem } from "node:os";

export const usableMemoryBytes = (): number => Math.min(totalmem(), process.constrainedMemory() || Infinity);
