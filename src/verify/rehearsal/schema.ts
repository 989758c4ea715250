// Defines the schema of a rehearsal file (docs/reference/rehearsal.md).
import { isIPv4 } from "node:net";
import * as z from "zod";
import { parseValidationQuery } from "../../core/backup.ts";
import { API_VERSION } from "../../core/results/drill-result.ts";
import { name, positiveDuration, text } from "../../plan/schema/scalars.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { integer, oneOf } from "../../platform/yaml/scalars.ts";
import { rehearsalProofSchema } from "../../plan/schema/proof.ts";
import { notifySchema } from "../../plan/schema/notify.ts";

const SOURCES_MAX = 32;
const ITEMS_MAX = 200;

const line = (what: string) => text(what, /^[^\0\r\n]+$/);
const path = line("a path");
const port = integer(1, 65_535, "a port from 1 to 65535");
/** A file may write a number or a boolean without quotes where text is meant. */
const scalar = (what: string) => z.union([z.string(), z.number(), z.boolean()], expected(what));
const argument = scalar("an argument");
const command = z.union(
  [z.string().min(1), z.array(argument).min(1)],
  expected("a shell command, or a list of arguments such as [gitea, web]"),
);
const url = text('a URL such as "http://localhost:8000/health"', /^https?:\/\/\S+$/, URL.canParse);
const query = text(
  'a query such as "shop: select count(*) from orders"',
  /:/,
  (value) => parseValidationQuery(value) !== null,
);
const host = text(
  'a host name such as "db.example.com", or an IPv4 address',
  /^[\w-]{1,63}(?:\.[\w-]{1,63}){0,20}$/,
  (value) => !/^[\d.]+$/.test(value) || (isIPv4(value) && !/^(?:0|22[4-9]|2[3-5]\d)\./.test(value)),
);
const list = <T extends z.ZodType>(item: T, max = ITEMS_MAX) =>
  z.array(item).max(max, `at most ${max} entries are allowed`).default([]);

const credentials = { passwordFile: path.optional(), credentialsFile: path.optional() };
const source = {
  name: name("a name"),
  from: line("a repository, a dump or a pattern"),
  workload: line("the backup's name in the repository").optional(),
  ...credentials,
};
const environment = {
  environment: z
    .record(text("the name of a variable", /^[^=\0]+$/), scalar("the value of a variable"))
    .default({}),
  environmentFile: path.optional(),
};
const process = { directory: path.optional(), ...environment };

const database = z.strictObject({
  ...source,
  from: source.from.optional(),
  fetch: text("a shell command", /^[^\0]*\S[^\0]*$/).optional(),
  snapshotPath: path.optional(),
  keyFile: path.optional(),
  maxAge: positiveDuration("26h").optional(),
  path: path.optional(),
  hosts: list(host),
  port: port.optional(),
  dump: z
    .strictObject({
      version: scalar('a version such as "17"').optional(),
      database: line("the name of a database").optional(),
      user: line("the name of a role").optional(),
      password: line("a password").optional(),
      timeQuery: query.optional(),
    })
    .default({}),
});

const service = z.strictObject({
  name: name("a name"),
  command,
  ...process,
  hosts: list(host),
  after: list(name("the name of a service")),
  once: z.boolean(expected("true or false")).default(false),
  ready: z
    .strictObject({
      http: url.optional(),
      port: port.optional(),
      command: command.optional(),
      running: positiveDuration("5s").optional(),
    })
    .optional(),
  timeout: positiveDuration("2m").default("2m"),
});

const check = z.strictObject({
  name: line("a description").refine((value) => value.length <= 200, "at most 200 characters are allowed"),
  sql: query.optional(),
  server: name("the name of an entry of databases").optional(),
  http: url.optional(),
  status: integer(100, 599, "an HTTP status such as 200").optional(),
  contains: scalar("a text").optional(),
  command: command.optional(),
  ...process,
  show: z.boolean(expected("true or false")).default(false),
  timeout: positiveDuration("1m").default("1m"),
});

export const rehearsalSchema = z.strictObject({
  apiVersion: oneOf([API_VERSION]),
  kind: oneOf(["Rehearsal"]),
  metadata: z.strictObject({ name: name("a name") }),
  spec: z.strictObject({
    ...credentials,
    databases: list(database, SOURCES_MAX),
    directories: list(z.strictObject({ ...source, path }), SOURCES_MAX),
    together: z.boolean(expected("true or false")).default(false),
    paths: list(path),
    // A default would change the digest of every file that lacks this key, and so outdate its proof.
    replaceablePaths: list(path).unwrap().optional(),
    emptyDirectories: list(path),
    user: text('a user name such as "git"', /^(?!root$)[a-z_][\w.-]{0,31}$/i).optional(),
    ...environment,
    services: list(service),
    checks: list(check),
    verify: oneOf(["full", "schema"]).optional(),
    objectives: z
      .strictObject({ rto: positiveDuration("15m").optional(), rpo: positiveDuration("1h").optional() })
      .default({}),
    proof: rehearsalProofSchema.optional(),
    notify: notifySchema.optional(),
  }),
});

export type RehearsalDocument = z.output<typeof rehearsalSchema>;
