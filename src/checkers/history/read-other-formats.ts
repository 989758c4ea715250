// Reads histories that are not native JSONL: Jepsen's history.edn, its JSON equivalent, and a JSON array of native
// operations. Their values may span lines and depend on each other, so the whole history is loaded. The file is parsed
// in chunks, because it can exceed the maximum string length.
import type { History, HistoryHeader, HistoryMark, Operation } from "../../core/history.ts";
import { readFirstChunk, readLineBatches } from "../../platform/runtime/files/line-files.ts";
import { decodeLossy } from "../../platform/runtime/files/text-encoding.ts";
import { type EdnSyntaxError, type EdnItem, ednReader } from "./jepsen/edn.ts";
import { detectHistoryFormat } from "./file-format.ts";
import { historyInvalid, lineRejecter } from "./errors.ts";
import { jepsenEntryCollector } from "./jepsen/entries.ts";
import { jepsenHistory, type HeaderComment, parseHeaderComment } from "./jepsen/import.ts";
import type { HistoryLimits } from "./limits.ts";
import { decodeFields, type HistoryFields, decodeHeaderFields } from "./decode.ts";
import { openOperations } from "./open-operations.ts";

interface ItemCollector {
  take(item: EdnItem): void;
  finish(comment: HeaderComment | null): History;
}

interface NativeItemCollector {
  /** Throws HISTORY_INVALID with file:line. */
  take(item: EdnItem): void;
  finish(): History;
}

const isMap = (value: unknown): value is HistoryFields =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Whether this is a native item rather than a Jepsen one. */
const isNativeItem = (value: unknown): boolean =>
  isMap(value) && ("history" in value || ("op" in value && !("type" in value)));

/** Builds a native history from already parsed objects: a JSON array, or objects that span several lines. */
function nativeItemCollector(file: string): NativeItemCollector {
  let header: HistoryHeader | null = null;
  const entries: { readonly operation: Operation; readonly line: number }[] = [];
  const marks: HistoryMark[] = [];
  return {
    take({ value, line }) {
      if (!isMap(value)) throw historyInvalid(file, line, "expected an operation object");
      if (header === null) {
        const decoded = decodeHeaderFields(value);
        if (typeof decoded === "string") throw historyInvalid(file, line, decoded);
        header = decoded;
        return;
      }
      const decoded = decodeFields(value);
      if (typeof decoded === "string") throw historyInvalid(file, line, decoded);
      if ("mark" in decoded) marks.push(decoded);
      else entries.push({ operation: decoded, line });
    },
    finish() {
      if (header === null) throw historyInvalid(file, 1, "the file is empty");
      const open = openOperations();
      for (const { operation, line } of entries.toSorted(
        (a, b) => a.operation.invoked - b.operation.invoked,
      )) {
        const { process, invoked, completed = Number.POSITIVE_INFINITY } = operation;
        if (!open.take(process, invoked, completed, line)) throw historyInvalid(file, line, open.problem);
      }
      return { header, operations: entries.map(({ operation }) => operation), marks };
    },
  };
}

function jepsenCollector(file: string): ItemCollector {
  const entries = jepsenEntryCollector(file);
  return { take: entries.take, finish: (comment) => jepsenHistory(entries.finish(), comment, file) };
}

const PROGRESS_EVERY = 100_000;

async function readItems(
  path: string,
  json: boolean,
  limits: HistoryLimits,
  onProgress: (operations: number) => void,
): Promise<History> {
  const refuse = lineRejecter(path);
  const reader = ednReader({ json });
  let collector: ItemCollector | null = null;
  let comment: HeaderComment | null = null;
  let count = 0;
  const takeAll = (): void => {
    for (let item = reader.next(); item !== null; item = reader.next()) {
      collector ??= isNativeItem(item.value) ? nativeItemCollector(path) : jepsenCollector(path);
      collector.take(item);
      count += 1;
      // A Jepsen operation consists of two items.
      if (count > 2 * limits.operationsMax)
        refuse({ line: item.line, what: `more than ${limits.operationsMax} operations` });
      if (count % (2 * PROGRESS_EVERY) === 0) onProgress(count / 2);
    }
  };
  try {
    for await (const { lines, firstLine } of readLineBatches(path, limits.lineBytesMax, refuse)) {
      if (firstLine === 1) comment = parseHeaderComment(lines[0] ?? "");
      reader.add(lines.join("\n"));
      takeAll();
    }
    reader.end();
    takeAll();
  } catch (cause) {
    if (cause instanceof Error) throw cause;
    refuse(cause as EdnSyntaxError);
  }
  return (collector ?? jepsenCollector(path)).finish(comment);
}

/**
 * Returns the whole history, or null if the file is native JSONL or unrecognised. Throws HISTORY_INVALID with
 * file:line, and passes file system errors through.
 */
export async function readOtherFormat(
  path: string,
  limits: HistoryLimits,
  onProgress: (operations: number) => void = () => undefined,
): Promise<History | null> {
  const refuse = (message: string): never => {
    throw historyInvalid(path, 1, message);
  };
  const beginning = await readFirstChunk(path, refuse);
  const format = detectHistoryFormat(decodeLossy(beginning), path);
  if (format.kind === "lines") return null;
  if (format.kind === "refused") throw historyInvalid(path, 1, format.message, format.hint);
  return readItems(path, format.json, limits, onProgress);
}
