// Defines the schemas of the scalar values that plans use, with their error messages.
import * as z from "zod";
import { DURATION_PATTERN, POSITIVE_DURATION_PATTERN, parseDurationMs } from "../../core/text/units.ts";
import { expected } from "../../platform/yaml/expected.ts";

/**
 * A string that matches `pattern` and satisfies `isValid`. `what` describes it in errors; editors see only the pattern.
 */
export const text = (what: string, pattern: RegExp, isValid: (value: string) => boolean = () => true) =>
  z
    .string(expected(what))
    .regex(pattern, { ...expected(what), abort: true })
    .refine(isValid, expected(what));

export const duration = (example: string) =>
  text(`a duration such as "${example}"`, DURATION_PATTERN, (value) => parseDurationMs(value) !== null);
export const positiveDuration = (example: string) =>
  text(
    `a positive duration such as "${example}"`,
    POSITIVE_DURATION_PATTERN,
    (value) => (parseDurationMs(value) ?? 0) > 0,
  );

export const name = (what: string) =>
  text(
    `${what}: lower-case letters, digits and "-", at most 32 characters, starting with a letter`,
    /^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$/,
  );
