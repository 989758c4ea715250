// Feeds a history file line by line to the columnar readers. Most lines take the fast path in scan-line.ts, and the
// rest go through decode.ts. Lines are validated as in `readHistory`, with the same errors. For other formats
// (read-other-formats.ts), an operation's 1-based index serves as its line number.
import type { HistoryHeader, HistoryMark, Operation } from "../../../core/history.ts";
import { decodeLineBytes, readByteBatches } from "../../../platform/runtime/files/line-files.ts";
import { decodeText } from "../../../platform/runtime/files/text-encoding.ts";
import { checkProcessOverlaps } from "../check-processes.ts";
import { decodeHeader, decodeLine } from "../decode.ts";
import { historyInvalid, historyUnreadable } from "../errors.ts";
import { openOperations } from "../open-operations.ts";
import { HISTORY_LIMITS, type HistoryLimits } from "../limits.ts";
import { readOtherFormat } from "../read-other-formats.ts";
import type { LineScanner } from "./scan-line.ts";

export interface LineCollector {
  /** Consumes the operation in `scan`. Its offsets refer to `bytes`, which is valid only during the call. */
  takeScanned(bytes: Uint8Array, line: number): void;
  takeDecoded(operation: Operation, line: number): void;
  takeMark?(mark: HistoryMark): void;
}

export async function scanHistory(
  path: string,
  limits: HistoryLimits,
  scan: LineScanner,
  collector: LineCollector,
): Promise<HistoryHeader> {
  const open = openOperations();
  let header: HistoryHeader | null = null;
  let line = 0;
  let operations = 0;
  const refuse = (message: string): never => {
    throw historyInvalid(path, line, message);
  };
  const countOne = (): void => {
    operations += 1;
    if (operations > limits.operationsMax) refuse(`more than ${limits.operationsMax} operations`);
  };
  const takeText = (text: string, isTerminated: boolean): void => {
    if (text.trim() === "") return;
    const decoded = decodeLine(text);
    if (typeof decoded === "string")
      return refuse(isTerminated ? decoded : `the last line is truncated: ${decoded}`);
    if ("mark" in decoded) {
      collector.takeMark?.(decoded);
      return;
    }
    const { process, invoked, completed = Number.POSITIVE_INFINITY } = decoded;
    if (!open.take(process, invoked, completed, line)) refuse(open.problem);
    countOne();
    try {
      collector.takeDecoded(decoded, line);
    } catch (cause) {
      if (cause instanceof RangeError && /call stack/.test(cause.message))
        refuse("a value is nested too deeply");
      throw cause;
    }
  };
  /** Consumes the line that begins at `start` and returns its end offset. */
  const takeLine = (bytes: Buffer, start: number, isTerminated: boolean): number => {
    line += 1;
    let end = header === null ? -1 : scan.scan(bytes, start);
    if (end >= 0) {
      if (!open.take(scan.process, scan.invoked, scan.completed, line)) refuse(open.problem);
      countOne();
      collector.takeScanned(bytes, line);
      return end;
    }
    end = bytes.indexOf(10, start);
    if (end < 0) end = bytes.length;
    const text = decodeLineBytes(bytes.subarray(start, end), refuse);
    if (header === null) {
      const decoded = decodeHeader(text);
      if (typeof decoded === "string") refuse(decoded);
      else header = decoded;
    } else takeText(text, isTerminated);
    return end;
  };
  try {
    const otherHistory = await readOtherFormat(path, limits);
    if (otherHistory !== null) {
      for (const mark of otherHistory.marks) collector.takeMark?.(mark);
      for (const [index, operation] of otherHistory.operations.entries())
        collector.takeDecoded(operation, index + 1);
      return otherHistory.header;
    }
    const refuseNext = (message: string): never => {
      throw historyInvalid(path, line + 1, message);
    };
    for await (const { bytes, isTerminated } of readByteBatches(path, limits.lineBytesMax, refuseNext))
      for (let start = 0; start <= bytes.length; ) start = takeLine(bytes, start, isTerminated) + 1;
    await checkProcessOverlaps(path, open.unordered, limits.lineBytesMax);
  } catch (cause) {
    throw historyUnreadable(path, cause);
  }
  if (header === null) throw historyInvalid(path, 1, "the file is empty");
  return header;
}

/** Returns a line with its only list emptied. */
const withoutList = (line: Buffer): Buffer =>
  Buffer.concat([line.subarray(0, line.indexOf("[") + 1), line.subarray(line.lastIndexOf("]"))]);

/**
 * Re-reads the operations on these lines (in ascending order) for a counterexample. Lines in `emptiedLines`, which are reads
 * of long lists, are returned with an empty list.
 */
export async function readOperationsAt(
  path: string,
  lines: readonly number[],
  limits: HistoryLimits = HISTORY_LIMITS,
  emptiedLines: ReadonlySet<number> = new Set(),
): Promise<Operation[]> {
  const operations: Operation[] = [];
  let line = 0;
  const refuse = (message: string): never => {
    throw historyInvalid(path, line + 1, message);
  };
  try {
    const otherHistory = await readOtherFormat(path, limits);
    if (otherHistory !== null)
      return lines.flatMap((lineNumber) => otherHistory.operations[lineNumber - 1] ?? []);
    for await (const { bytes } of readByteBatches(path, limits.lineBytesMax, refuse))
      for (let start = 0; start <= bytes.length; ) {
        const next = bytes.indexOf(10, start);
        const end = next < 0 ? bytes.length : next;
        line += 1;
        if (line === lines[operations.length]) {
          const whole = bytes.subarray(start, end);
          const decoded = decodeLine(decodeText(emptiedLines.has(line) ? withoutList(whole) : whole));
          if (typeof decoded === "string" || "mark" in decoded)
            throw historyInvalid(path, line, "the file changed while it was being checked");
          operations.push(decoded);
        }
        start = end + 1;
        if (operations.length === lines.length) return operations;
      }
  } catch (cause) {
    throw historyUnreadable(path, cause);
  }
  if (operations.length < lines.length)
    throw historyInvalid(path, line, "the file changed while it was being checked");
  return operations;
}
