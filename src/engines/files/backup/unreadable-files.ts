// Parses restic's output for the files that it could not read during a backup. Pure.
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
export interface UnreadableFiles {
  /** Files that were deleted before restic reached them. */
  readonly vanished: readonly string[];
  /** Files that exist but could not be read. A backup without them is invalid. */
  readonly refused: readonly string[];
}

/** ENOENT. */
const NO_ENTRY = 2;

interface Line {
  readonly message_type?: string;
  readonly item?: string;
  readonly error?: { readonly Err?: number; readonly message?: string } | null;
}

/** `words` is restic's error output, or null if everything was read. */
export function parseUnreadableFiles(words: string | null): UnreadableFiles {
  if (words === null) return { vanished: [], refused: [] };
  const vanished: string[] = [];
  const refused: string[] = [];
  for (const line of words.split("\n")) {
    const told = parseLine(line);
    if (told?.message_type !== "error") continue;
    const { item = "something", error } = told;
    const gone = error?.Err === NO_ENTRY || /no such file or directory/.test(error?.message ?? "");
    (gone ? vanished : refused).push(item);
  }
  // At least one file was unreadable, even if a newer restic reports it in an unknown format.
  return { vanished, refused: vanished.length + refused.length === 0 ? ["something"] : refused };
}

function parseLine(line: string): Line | null {
  return parseJsonOrNull(line) as Line | null;
}
