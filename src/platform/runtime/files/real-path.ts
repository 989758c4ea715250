// Resolves the symbolic links in a path.
import { realpath } from "node:fs/promises";
import { basename, dirname, isAbsolute, join, relative } from "node:path";
import { ifMissingOrForbidden } from "./expected-errors.ts";

/** A relative path stays relative to the working directory. A pipe has no real path, and keeps the given one. */
export const withoutSymbolicLinks = (path: string): Promise<string> =>
  Promise.all([realpath("."), realpath(path)]).then(
    ([directory, real]) => (isAbsolute(path) ? real : relative(directory, real)),
    // oxlint-disable-next-line outlast/no-discarded-error -- Opening the path reports the error.
    () => path,
  );

/** Resolves as much of an absolute path as exists and can be seen. */
export const realPathOf = async (path: string): Promise<string> =>
  (await realpath(path).catch(ifMissingOrForbidden(null))) ??
  join(await realPathOf(dirname(path)), basename(path));
