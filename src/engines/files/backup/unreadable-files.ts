// Parses restic's output for the files that it could not read during a backup. Pure.
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
export interface UnreadableFiles {
  /** Files that were deleted before restic reached them. */
  readonly vanished: readonly string[];
  /** Files that exist but could not be read. A backup without them is invalid. */
  readonly unreadable: readonly string[];
}

/** ENOENT. */
const ENOENT = 2;

interface ResticMessage {
  readonly message_type?: string;
  readonly item?: string;
  readonly error?: { readonly Err?: number; readonly message?: string } | null;
}

/** `stderr` is restic's error output, or null if everything was read. */
export function parseUnreadableFiles(stderr: string | null): UnreadableFiles {
  if (stderr === null) return { vanished: [], unreadable: [] };
  const vanished: string[] = [];
  const unreadable: string[] = [];
  let isExplained = false;
  for (const line of stderr.split("\n")) {
    const message = parseLine(line);
    if (message?.message_type !== "error") continue;
    const { item = "something", error } = message;
    isExplained = true;
    // After the repository has lost data, restic reports each file that it stores again as an error.
    if (error?.message?.endsWith("; storing the file again") === true) continue;
    const hasVanished = error?.Err === ENOENT || /no such file or directory/.test(error?.message ?? "");
    (hasVanished ? vanished : unreadable).push(item);
  }
  // At least one file was unreadable, even if a newer restic reports it in an unknown format.
  return { vanished, unreadable: isExplained ? unreadable : ["something"] };
}

function parseLine(line: string): ResticMessage | null {
  return parseJsonOrNull(line) as ResticMessage | null;
}
