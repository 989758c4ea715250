// Error catalogue entries for the outside tools and the host settings that Outlast requires.
import type { ErrorEntries } from "./entry.ts";

export const REQUIREMENT_ERRORS = {
  CACHE_NOT_EXECUTABLE: {
    exitCodes: [3],
    meaning:
      "Outlast has to download a program, but its cache is on a file system that is mounted with noexec.",
    remedy:
      "Install the program with the system's package manager, or put the cache on a file system that allows execution.",
  },
  TOOL_TOO_OLD: {
    exitCodes: [1, 3],
    meaning: "A tool, the C library or the kernel is older than the minimum version that Outlast requires.",
    remedy:
      "Upgrade it to the version that the message names, which usually means upgrading the distribution. 'outlast check --preflight' lists all versions.",
  },
  TOOL_VERSION_UNKNOWN: {
    exitCodes: [1, 3],
    meaning:
      "A tool did not start, did not answer within 10 seconds, or printed something other than its version.",
    remedy:
      "Run the command that the message quotes. Reinstall the tool's package, or remove the other program of that name from PATH.",
  },
} as const satisfies ErrorEntries;
