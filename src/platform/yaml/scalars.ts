// Defines the schemas of single values that plans and recipes share, with their error messages.
import * as z from "zod";
import { expected } from "./expected.ts";

/** `what` describes a valid value in errors. */
export const integer = (min: number, max: number, what = `an integer from ${min} to ${max}`) =>
  z.int(expected(what)).min(min, expected(what)).max(max, expected(what));

export const oneOf = <const T extends readonly string[]>(values: T) =>
  z.enum(
    values,
    expected(`${values.length === 1 ? "" : "one of "}${values.map((value) => `"${value}"`).join(", ")}`),
  );
