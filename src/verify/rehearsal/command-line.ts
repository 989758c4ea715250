// Adds the name, the checks and the records of the command line to the rehearsal of one backup, which has no file.
import { formatRepositoryLocation, parseValidationQuery } from "../../core/backup.ts";
import { usageError } from "../../core/outcome.ts";
import { maskPasswords } from "../../core/text/mask-passwords.ts";
import { name as nameSchema } from "../../plan/schema/scalars.ts";
import { withoutTimes } from "../../storage/backup/dumps/names.ts";
import { parseRecordsLocation } from "../../storage/proof/location.ts";
import { digestOf } from "../../storage/proof/encoding.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";
import type { CheckSpec, RehearsalSpec } from "./spec.ts";

export interface CommandLineRehearsal {
  readonly name?: string;
  readonly check?: readonly string[];
  readonly verify?: RehearsalSpec["verify"];
  readonly records?: string;
  readonly credentialsFile?: string;
}

const CHECK_TIMEOUT_MS = 60_000;
const CHECK_NAME_MAX = 200;
/** A colon can also belong to a cast, a time or JSON. */
const NAMES_DATABASE = /^\s*[^\s:{'"]+\s*:(?!:)/;

function checkOf(text: string, server: string): CheckSpec {
  const query = NAMES_DATABASE.test(text) ? parseValidationQuery(text) : { database: "", text: text.trim() };
  if (query === null || query.text === "")
    throw usageError("the check has no query", "--check", "write it as 'shop: select count(*) from orders'");
  return {
    name: maskPasswords(text).replaceAll(/\s+/g, " ").trim().slice(0, CHECK_NAME_MAX),
    probe: { kind: "sql", server, query },
    showsOutput: false,
    timeoutMs: CHECK_TIMEOUT_MS,
  };
}

export function withCommandLine(
  spec: RehearsalSpec,
  { name = spec.name, check = [], verify = spec.verify }: CommandLineRehearsal,
): RehearsalSpec {
  if (name !== spec.name && !nameSchema("a name").safeParse(name).success)
    throw usageError(
      `"${name}" is not a valid name`,
      "--name",
      'use at most 32 lower-case letters, digits and "-", and start with a letter',
    );
  return {
    ...spec,
    name,
    verify,
    sources: spec.sources.map((source) => ({ ...source, name })),
    checks: check.map((text) => checkOf(text, name)),
  };
}

/** Returns null without `--records`. */
export function commandLineProofSubject(
  { name, sources, checks, verify, objectives }: RehearsalSpec,
  options: CommandLineRehearsal,
): ProofSubject | null {
  const { records, credentialsFile } = options;
  if (records === undefined) return null;
  // Under a shared name, the pass of one backup would count as the retest of another.
  if (options.name === undefined)
    throw usageError(
      "records are kept under the name of a rehearsal",
      "--records",
      "add --name, as in --name shop",
    );
  const from = sources.map(({ repository }) => withoutTimes(formatRepositoryLocation(repository.storage)));
  return {
    name,
    location: parseRecordsLocation(records, credentialsFile),
    type: "rehearsal",
    configuration: digestOf([
      from.map((each) => maskPasswords(each)),
      checks.map((check) => check.name),
      verify,
      objectives,
    ]),
    scheduled: [],
  };
}
