// Defines the options with which a command without a file keeps proof records.
import { InvalidArgumentError, Option } from "commander";
import { RECORD_NAME } from "../../core/api/proof-record.ts";

function recordName(text: string): string {
  if (RECORD_NAME.test(text)) return text;
  throw new InvalidArgumentError(
    "expected letters, digits, '.', '_' and '-', beginning with a letter or a digit",
  );
}

export const recordsCredentialsOption = (): Option =>
  new Option("--credentials-file <file>", "AWS credentials file, for records on S3");

export const recordsOptions = (subject: string): Option[] => [
  new Option("--name <name>", `name under which the records of ${subject} are kept`).argParser(recordName),
  new Option(
    "--records <location>",
    "where the proof records are: /DIRECTORY or s3:https://HOST/BUCKET/PREFIX",
  ),
  recordsCredentialsOption(),
];
