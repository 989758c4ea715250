// Reads the values of connection options, and refuses those that are invalid or cannot be honoured.
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { readPemText } from "../../platform/runtime/files/files.ts";

export const invalidOption = (what: string, where: string, next: string): OutlastError =>
  definiteError("TARGET_OPTION", 2, what, where, next);

/** For an option that protects the connection: ignoring it would give less than the user asked for. */
export const unsupportedOption = (option: string, where: string, next = "remove the option"): OutlastError =>
  invalidOption(`Outlast cannot honour ${option}`, where, next);

/** Throws TARGET_OPTION (exit 2). */
export function parseEnumOption<T extends string>(
  name: string,
  value: string,
  allowed: readonly T[],
  where: string,
): T {
  const match = allowed.find((one) => one === value);
  if (match !== undefined) return match;
  throw invalidOption(`invalid value for ${name}: "${value}"`, where, `use one of: ${allowed.join(", ")}`);
}

/** A name without a value means true. Throws TARGET_OPTION (exit 2). */
export function parseBooleanOption(name: string, value: string, where: string): boolean {
  if (/^(?:|1|t|true|on|yes)$/i.test(value)) return true;
  if (/^(?:0|f|false|off|no)$/i.test(value)) return false;
  throw invalidOption(`invalid value for ${name}: "${value}"`, where, "use true or false");
}

/** Returns milliseconds, where 0 means no limit. Throws TARGET_OPTION (exit 2). */
export function parseTimeoutOption(name: string, seconds: string, where: string): number {
  if (/^\s*-?\d+(?:\.\d+)?\s*$/.test(seconds))
    return Math.min(Math.max(0, Math.ceil(Number(seconds) * 1_000)), 2 ** 31 - 1);
  throw invalidOption(`invalid value for ${name}: "${seconds}"`, where, "use a number of seconds");
}

export const TLS_VERSIONS = ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"] as const;

/** Throws TARGET_FILE (exit 2). `what` describes the file, for example "the CA file (SSL_CERT_FILE)". Pass `read` unless the file is PEM. */
export async function readOptionFile(
  path: string,
  what: string,
  where: string,
  read: (path: string) => Promise<string> = readPemText,
): Promise<string> {
  try {
    return await read(path);
  } catch (cause) {
    throw unreadableFile(what, where, cause);
  }
}

/** Reads the PEM file that the option `name` names, or returns undefined if the option is absent. */
export async function readFileOfOption(
  options: ReadonlyMap<string, string>,
  name: string,
  where: string,
): Promise<string | undefined> {
  const path = options.get(name);
  return path === undefined ? undefined : await readOptionFile(path, name, where);
}

export function unreadableFile(file: string, where: string, cause: unknown): OutlastError {
  const what = `could not read ${file}: ${errorMessage(cause)}`;
  const next = "check that the file exists, is readable and is text, such as a certificate in PEM format";
  return new OutlastError({ code: "TARGET_FILE", definite: true, what, where, next, cause }, 2);
}
