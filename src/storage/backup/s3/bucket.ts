// Opens the S3 bucket of a repository with the credentials that restic uses for it.
import type { RepositoryLocation } from "../../../core/backup.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import type { Bucket, S3Credentials } from "./contract.ts";
import { awsCredentials, parseAwsCredentials } from "../../../platform/protocols/aws-credentials.ts";
import { regionOfEndpoint } from "./region.ts";

export type BucketLocation = Extract<RepositoryLocation, { readonly kind: "s3" }>;
export type Environment = Readonly<Record<string, string | undefined>>;

/** Sends no request. Without static keys, the AWS SDK looks for a profile, a web identity, or a container or instance role. */
export async function openBucket(
  { address, credentialsFile }: BucketLocation,
  env: Environment,
): Promise<Bucket> {
  const credentials = await findStaticKeys(credentialsFile, env);
  const base = new URL(/^https?:\/\//.test(address) ? address : `https://${address}`);
  const [, name = "", ...rest] = base.pathname.split("/");
  const prefix = rest.flatMap((part) => (part === "" ? [] : `${decodeURIComponent(part)}/`)).join("");
  const region =
    env["AWS_DEFAULT_REGION"] || regionOfEndpoint(base.origin) || env["AWS_REGION"] || "us-east-1";
  const { connectBucket } = await import("./client.ts");
  return connectBucket({ endpoint: base.origin, name, prefix, region, credentials });
}

const KEY_VARIABLES = [
  ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
  ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"],
  ["MINIO_ACCESS_KEY", "MINIO_SECRET_KEY"],
] as const;

/** In restic's order: the environment, then the credentials file. Returns null if there are none. */
async function findStaticKeys(file: string | null, env: Environment): Promise<S3Credentials | null> {
  for (const [idName, secretName] of KEY_VARIABLES) {
    const [id, secret] = [env[idName], env[secretName]];
    if (id && secret) return awsCredentials(id, secret, env["AWS_SESSION_TOKEN"]);
  }
  const path = file ?? env["AWS_SHARED_CREDENTIALS_FILE"] ?? `${env["HOME"] ?? ""}/.aws/credentials`;
  return parseAwsCredentials((await readText(path)) ?? "", env["AWS_PROFILE"] ?? "default");
}
