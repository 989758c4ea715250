// Names a file as a repository knows it.
import { realpath } from "node:fs/promises";
import { isAbsolute, relative } from "node:path";

/** A relative path stays relative to the working directory. A pipe has no real path, and keeps the given one. */
export const withoutSymbolicLinks = (path: string): Promise<string> =>
  Promise.all([realpath("."), realpath(path)]).then(
    ([directory, real]) => (isAbsolute(path) ? real : relative(directory, real)),
    // oxlint-disable-next-line outlast/no-discarded-error -- Opening the path reports the error.
    () => path,
  );
