// Parses the location of a backup that any program may have written. Pure.
import { createHash } from "node:crypto";
import { basename } from "node:path";
import {
  parseRepositoryLocation,
  REPOSITORY_LOCATION_FORMS,
  type RepositoryLocation,
} from "../../../core/backup.ts";
import { maskPasswords } from "../../../core/text/mask-passwords.ts";
import type { Environment } from "../s3/bucket.ts";

/** The path of a "folder" location that stands for standard input. */
export const STANDARD_INPUT = "-";

export const BACKUP_LOCATION_FORMS = `a dump, a pattern such as '/backups/shop-*.sql.gz', - for standard input, s3://BUCKET/PREFIX, ${REPOSITORY_LOCATION_FORMS}`;

/** Also accepts s3://BUCKET/PREFIX, at the endpoint that the AWS CLI would use. Returns null if the text is no location. */
export function parseBackupLocation(
  text: string,
  credentialsFile: string | null,
  env: Environment,
): RepositoryLocation | null {
  const endpoint = (
    env["AWS_ENDPOINT_URL_S3"] ||
    env["AWS_ENDPOINT_URL"] ||
    "https://s3.amazonaws.com"
  ).replace(/\/+$/, "");
  const spelled =
    text === "/dev/stdin" ? STANDARD_INPUT : text.replace(/^s3:\/\/(?=[^/])/, () => `s3:${endpoint}/`);
  return parseRepositoryLocation(spelled, credentialsFile);
}

export const absoluteLocation = (
  location: RepositoryLocation,
  absolute: (path: string) => string,
): RepositoryLocation =>
  location.kind === "folder" && location.path !== STANDARD_INPUT
    ? { ...location, path: absolute(location.path) }
    : location;

/** Stands for a fetch command in results and records, because the command may contain a key. */
export function fetchLocation(command: string): RepositoryLocation {
  const program = basename(/^\s*([\w./-]+)(?:\s|$)/.exec(command)?.[1] ?? "command");
  const digest = createHash("sha256").update(maskPasswords(command)).digest("hex").slice(0, 4);
  return { kind: "folder", path: `fetch(${program}, ${digest})` };
}
