// Handlers for `catch` that accept only the file system errors that a caller expects, and throw all others.

const ifCode =
  (...codes: readonly string[]) =>
  <T>(fallback: T) =>
  (cause: unknown): T => {
    if (codes.includes((cause as NodeJS.ErrnoException).code ?? "")) return fallback;
    throw cause;
  };

const MISSING = ["ENOENT", "ENOTDIR", "ELOOP"];
const FORBIDDEN = ["EACCES", "EPERM"];

/** The path leads to no file. */
export const ifMissing = ifCode(...MISSING);

/** For an optional cache on a file system that may be full or read-only. */
export const ifNotWritable = ifCode(...MISSING, ...FORBIDDEN, "EROFS", "ENOSPC", "EDQUOT");

/** For `readlink`: the path is missing, or is not a symbolic link. */
export const ifNoLink = ifCode(...MISSING, "EINVAL");

/** For a search, or an optional file, where what belongs to another user does not count. */
export const ifMissingOrForbidden = ifCode(...MISSING, ...FORBIDDEN);

/** For a file in /proc/PID: the process has exited, or belongs to another user. */
export const ifProcessHidden = ifCode(...MISSING, ...FORBIDDEN, "ESRCH");
