// Defines the schema and defaults of the application file.
import * as z from "zod";
import type { JsonValue } from "../../core/plan/application.ts";
import { expected } from "../../platform/yaml/expected.ts";

const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE"] as const;
/** 202 is excluded, because an accepted request may not have been carried out yet. */
const WRITTEN = [200, 201, 204];

const method = z
  .string(expected("a method such as POST"))
  .transform((name) => name.toUpperCase())
  .pipe(z.enum(METHODS, expected(`one of ${METHODS.join(", ")}`)));
const PATH = 'a path such as "/orders" (the host comes from the URL on the command line)';
const path = z.string(expected(PATH)).regex(/^\/[^\s#]*$/, expected(PATH));
const header = z
  .union([z.string(), z.number(), z.boolean()], expected('a string such as "Bearer ${SHOP_TOKEN}"'))
  .transform((value) => String(value).replaceAll("\u00a0", " "))
  .refine((value) => !/[\r\n\0]/.test(value), "a header value cannot contain line breaks or NUL characters");
const NAME = z.string().regex(/^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/, "not a valid HTTP header name");
const headers = z
  .record(NAME, header)
  .transform((all) =>
    Object.fromEntries(Object.entries(all).map(([name, value]) => [name.toLowerCase(), value])),
  )
  .default({});
const json: z.ZodType<JsonValue> = z.json();
const form = z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]).transform(String));

const STATUS = "a status such as 201, or a list of them such as [200, 201]";
const status = z.int(expected(STATUS)).min(200, expected(STATUS)).max(599, expected(STATUS));
const statuses = z.union([status.transform((one) => [one]), z.array(status)], expected(STATUS));

const JSON_PATH = 'a JSON path such as "items.*.reference"';
/** Also accepts jq and JSONPath syntax: .items[].reference, $.items[*].reference */
const jsonPath = z
  .string(expected(JSON_PATH))
  .transform((text) =>
    text
      .trim()
      .replaceAll(/\[(["'])(.+?)\1\]/g, ".$2")
      .replaceAll(/\[\*?\]/g, ".*")
      .replaceAll(/\[(\d+)\]/g, ".$1")
      .replace(/^\$?\.(?=.)/, ""),
  )
  .refine((text) => text !== "" && text.split(".").every((part) => part !== ""), expected(JSON_PATH));

const request = { path, headers, body: json.optional(), form: form.optional() };

export const applicationDocumentSchema = z.strictObject({
  headers,
  write: z.strictObject({
    ...request,
    method: method.default("POST"),
    acknowledged: statuses.default(WRITTEN),
    refused: statuses.default([]),
    answer: jsonPath.optional(),
  }),
  list: z.strictObject({
    ...request,
    method: method.optional(),
    ids: jsonPath.optional(),
    match: z.string(expected("a regular expression")).optional(),
    next: jsonPath.optional(),
    firstPage: z.literal([0, 1], expected("0 or 1")).optional(),
    total: jsonPath.optional(),
  }),
  remove: z
    .strictObject({ ...request, method: method.default("DELETE"), key: jsonPath.optional() })
    .optional(),
});
